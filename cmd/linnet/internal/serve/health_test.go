package serve

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// healthState is something that happens at a site. In its settings, URL/404 is an endpoint with that status, and URL/0
// one that closes the connection.
type healthState struct {
	name, alarms, settings string
	run                    func(*site)
}

const (
	thresholdRule = "rules: [{name: r, filters: [plant/+], when: payload.temp > 30, to: [{alarm: 'hot ${topic[1]}'}]}]"
	silenceRule   = "rules: [{name: r, filters: [plant/+], silence: 40s, to: [{alarm: '${topic[1]} is silent'}]}]"
	smallPackets  = "capabilities: {maximum_packet_size: 1KiB}"
)

func httpBridge(status int, body string) string {
	return fmt.Sprintf("bridges: [{name: b, filters: [plant/+], http: {url: URL/%d, body: '%s'}}]", status, body)
}

func ruleWith(settings string) string {
	return "rules: [{name: r, filters: [plant/+], " + settings + "}]"
}

func manyRules() string {
	lines := []string{"rules:"}
	for i := range 6 {
		lines = append(lines, fmt.Sprintf("- {name: r%d, filters: [plant/+], to: [{alarm: hot}]}", i))
	}
	return strings.Join(lines, "\n")
}

func ruleToHTTP(status int) string {
	return fmt.Sprintf("bridges: [{name: b, http: {url: URL/%d}}]\n", status) + ruleWith("to: [{bridge: b}]")
}

func webhookTo(status int) string {
	return fmt.Sprintf("webhooks: [{url: URL/%d, events: [published], filters: [plant/+]}]", status)
}

func traffic(s *site)     { s.repeat(s.report) }
func oneRound(s *site)    { s.report(); s.repeat() }
func largePacket(s *site) { s.app("camera").Write([]byte{0x30, 0xff, 0x7f}) }
func denyApp(s *site)     { s.write("acl", "deny username app 3 #\n"+siteACL); s.reload() }

func edit(file, text string) func(*site) {
	return func(s *site) {
		s.wait(siteStep)
		s.write(file, strings.ReplaceAll(text, "SETTINGS", s.settings))
		s.repeat()
	}
}

func afterMessage(topic, payload string) func(*site) {
	return func(s *site) { s.publish(s.devices[0], topic, payload); s.repeat() }
}

func amidTraffic(topic, payload string) func(*site) {
	return func(s *site) { s.repeat(s.report, func() { s.publish(s.devices[0], topic, payload) }) }
}

func offlineQueue(s *site) {
	s.subscribe(s.app("durable"), "plant/#", 1).Close()
	synctest.Wait()
	oneRound(s)
}

var brokenStates = []healthState{
	{"wrong password file", "logins_refused", "", func(s *site) { s.setUsers(siteDevices); s.reload(); s.repeat(s.connectAll) }},
	{"wrong password file at a restart", "logins_refused", "", func(s *site) { s.setUsers(siteDevices); s.restart(); s.repeat(s.connectAll) }},
	{"some devices get a wrong password", "logins_refused", "", func(s *site) {
		s.cut(2)
		s.repeat(func() { s.login(0, "d0", "d0", "new"); s.login(1, "d1", "d1", "new") })
	}},
	{"devices with random IDs are refused", "logins_refused", "", func(s *site) {
		s.cut(2)
		s.repeat(func() { s.login(0, time.Now().String(), "d0", "new"); s.login(1, time.Now().String(), "d1", "new") })
	}},
	{"sleeping devices are refused", "logins_refused", "", func(s *site) {
		s.cut(siteDevices)
		for range 3 {
			s.login(0, "d0", "d0", "new")
			s.wait(4 * time.Minute)
		}
	}},
	{"devices reject a new certificate", "handshakes_failing", "", func(s *site) { s.cut(4); s.repeat(func() { s.failHandshakes(0, 4) }) }},
	{"devices reject a certificate after a restart", "handshakes_failing", "", func(s *site) { s.restart(); s.repeat(func() { s.failHandshakes(0, siteDevices) }) }},
	{"the consumer's subscription is refused", "subscription_refused", "", func(s *site) {
		s.subscribe(s.app("scada"), "plant/#", 0).Close()
		denyApp(s)
		s.subscribe(s.app("scada"), "plant/#", 0)
		s.repeat()
	}},
	{"the connected consumer loses its permission", "subscription_refused", "", func(s *site) { s.subscribe(s.app("scada"), "plant/#", 0); denyApp(s); traffic(s) }},
	{"a switch fails", "connections_fell", "", func(s *site) { s.wait(8 * time.Minute); s.cut(8); s.repeat() }},
	{"a switch fails at a site with many rules", "connections_fell", manyRules(), func(s *site) { s.wait(8 * time.Minute); s.cut(8); s.repeat() }},
	{"no device returns after a restart", "connections_fell", "", func(s *site) { s.wait(8 * time.Minute); s.restart(); s.wait(4 * time.Minute) }},
	{"a camera's packets are too large", "client_errors", smallPackets, func(s *site) { s.repeat(func() { largePacket(s) }) }},
	{"a client sends malformed packets", "client_errors", "", func(s *site) { s.repeat(func() { s.app("buggy").Write([]byte{0x36, 0}) }) }},
	{"two programs share an ID", "client_takeover", "", func(s *site) {
		for range 7 {
			s.app("twin")
			s.wait(time.Second)
		}
	}},
	{"two slow devices share an ID", "client_takeover", "", func(s *site) {
		for i := range 9 {
			s.login(50+i%2, "twin", "app", "password")
			s.wait(20 * time.Second)
		}
	}},
	{"the connection limit is reached", "connections", "limits: {maximum_clients: 12}", oneRound},
	{"the ACL denies all readings", "messages_lost", "", func(s *site) { s.write("acl", "allow clientid * 3 other/#\n"); s.reload(); traffic(s) }},
	{"some payloads are too large", "messages_lost", "capabilities: {maximum_payload_size: 20}", amidTraffic("photo", strings.Repeat("x", 30))},
	{"a consumer does not acknowledge", "silent_client", "", func(s *site) { s.subscribe(s.app("scada"), "plant/#", 1); oneRound(s) }},
	{"a consumer is slow", "slow_subscriber", "", func(s *site) {
		c, _ := s.dial(100, "scada", "app", "password")
		c.Subscribe("plant/#", 1)
		s.report()
		s.repeat(func() { c.Message() })
	}},
	{"a queue is nearly full", "queue_nearly_full", "queues: {durable_maximum_messages: 14}", offlineQueue},
	{"a queue is nearly full after a restart", "queue_nearly_full", "queues: {durable_maximum_messages: 14}", func(s *site) { offlineQueue(s); s.restart(); s.wait(siteStep) }},
	{"a queue overflows", "messages_lost queue_nearly_full", "queues: {durable_maximum_messages: 5}", offlineQueue},
	{"a bridge's target is down", "bridge", httpBridge(0, "${payload}"), oneRound},
	{"a bridge's target is overloaded", "bridge", httpBridge(503, "${payload}"), oneRound},
	{"a bridge has a wrong path", "bridge", httpBridge(404, "${payload}"), oneRound},
	{"a bridge's target rejects everything", "bridge", httpBridge(400, "${payload}"), oneRound},
	{"one odd reading under a bridge", "dead_letters", httpBridge(200, "${payload.temp}"), afterMessage("plant/0", "unavailable")},
	{"a bridge cannot convert some messages", "dead_letters", httpBridge(200, "${payload.temp}"), amidTraffic("plant/0", "unavailable")},
	{"a bridge has a wrong field", "empty_placeholder", httpBridge(200, `{"t": ${payload.t}}`), oneRound},
	{"a bridge has a wrong topic level", "empty_placeholder", httpBridge(200, "room ${topic[2]}"), oneRound},
	{"a removed bridge has left messages", "orphaned_queue", httpBridge(0, "${payload}"), func(s *site) {
		oneRound(s)
		s.write("linnet.yaml", regexp.MustCompile(`(?m)^bridges:.*`).ReplaceAllString(s.settings, ""))
		s.restart()
		s.connectAll()
		s.repeat()
	}},
	{"an edit keeps a rule from reporting silence", "silence_unreported", silenceRule, func(s *site) {
		s.report()
		s.write("linnet.yaml", strings.Replace(s.settings, "{alarm: '${topic[1]} is silent'}", "{publish: other}", 1))
		s.reload()
		s.repeat()
	}},
	{"a webhook is down", "webhook", webhookTo(0), oneRound},
	{"a webhook rejects everything", "bridge_refusing", webhookTo(400), oneRound},
	{"a rule's target is down", "rule_target", ruleToHTTP(0), oneRound},
	{"a rule's target rejects everything", "rule_target", ruleToHTTP(400), oneRound},
	{"a rule has a wrong field", "rule_failing", ruleWith("when: payload.t > 30, to: [{publish: hot}]"), traffic},
	{"a rule's template has a wrong field", "empty_placeholder", ruleWith("to: [{publish: out, payload: 'it is ${payload.t}'}]"), oneRound},
	{"a rule has too many keys", "rule_limit", ruleWith("when: changed(payload), state: {maximum_keys: 11}, to: [{publish: out}]"), oneRound},
	{"a reading is too high", "rule_alarm", thresholdRule, afterMessage("plant/0", `{"temp":40}`)},
	{"a sensor is silent", "rule_alarm", silenceRule, afterMessage("plant/0", reading)},
	{"sensors are still silent after a restart", "rule_alarm", silenceRule, func(s *site) { oneRound(s); s.restart() }},
	{"too many delayed messages", "delayed_limit messages_lost", "delayed: {maximum_messages: 1}", func(s *site) {
		s.publish(s.devices[0], "$delayed/900/a", "1")
		s.publish(s.devices[0], "$delayed/900/b", "1")
	}},
	{"the ACL file is invalid", "file_invalid", "", edit("acl", "alow all\n")},
	{"the password file is gone", "file_invalid", "", func(s *site) { s.check(os.Remove(filepath.Join(s.dir, "users"))); s.repeat() }},
	{"the configuration is invalid", "file_invalid", "", edit("linnet.yaml", "limts: {}\n")},
	{"a change is not reloaded", "reload_required", "", edit("linnet.yaml", "SETTINGS"+smallPackets)},
	{"a change needs a restart", "restart_required", "", edit("linnet.yaml", "SETTINGSdelayed: {enabled: false}")},
}

var harmlessStates = []healthState{
	{"normal traffic", "", thresholdRule, func(s *site) { s.subscribe(s.app("scada"), "plant/#", 0); traffic(s) }},
	{"a working bridge and webhook", "", httpBridge(200, "${payload.temp}") + "\n" + webhookTo(200), oneRound},
	{"an idle webhook", "", webhookTo(0), func(s *site) { s.repeat() }},
	{"an offline phone", "", "", func(s *site) { s.subscribe(s.app("durable"), "plant/#", 0).Close(); traffic(s) }},
	{"a subscriber leaves with messages in flight", "", "", func(s *site) {
		c := s.subscribe(s.app("once"), "plant/#", 1)
		s.report()
		c.Disconnect(packets.CodeSuccess)
		s.repeat()
	}},
	{"a new comment", "", "", edit("linnet.yaml", "SETTINGS# a comment\n")},
	{"retained messages are deleted under a rule", "", thresholdRule, func(s *site) { s.repeat(func() { s.publish(s.devices[0], "plant/0", "") }) }},
	{"a target rejects deletions of retained messages", "", httpBridge(400, "${payload.temp}"), func(s *site) { s.repeat(func() { s.publish(s.devices[0], "plant/0", "") }) }},
	{"one odd reading under a rule", "", thresholdRule, afterMessage("plant/0", "unavailable")},
	{"one sensor is unavailable", "", thresholdRule, amidTraffic("plant/0", "unavailable")},
	{"an optional field", "", httpBridge(200, "battery ${payload.battery}"), func(s *site) { s.publish(s.devices[0], "plant/0", `{"battery":1}`); oneRound(s) }},
	{"one denied publish", "", "", afterMessage("secret/a", "1")},
	{"a topic is blocked on purpose", "", "", amidTraffic("secret/a", "1")},
	{"a subscription that was never allowed", "", "", func(s *site) { s.subscribe(s.app("curious"), "secret/#", 0); s.repeat() }},
	{"a subscriber may see only a part", "", "", func(s *site) {
		s.subscribe(s.app("scada"), "#", 0)
		s.repeat(func() { s.check(s.broker.Publish("secret/a", []byte("1"), false, 0)) })
	}},
	{"a sensor sleeps without DISCONNECT", "", "", func(s *site) {
		s.wait(siteStep)
		s.repeat(func() { s.connect(0) })
	}},
	{"scanners guess passwords", "", "", func(s *site) {
		s.repeat(func() {
			for i := range siteDevices {
				s.login(200+i, "scan", fmt.Sprint("d", i), "guess")
			}
		})
	}},
	{"scanners fail their handshakes", "", "", func(s *site) { s.repeat(func() { s.failHandshakes(200, 250) }) }},
	{"a mistyped password", "", "", func(s *site) { s.cut(siteDevices); s.login(0, "d0", "d0", "typo"); s.repeat() }},
	{"one device is retired", "", "", func(s *site) { s.setUsers(1); s.reload(); s.repeat(func() { s.connect(0) }) }},
	{"the fleet is banned", "", "", func(s *site) {
		s.call("POST /bans", `{"network":"192.0.2.0/24"}`, "204")
		s.repeat(s.connectAll)
	}},
	{"one packet is too large", "", smallPackets, func(s *site) { largePacket(s); s.repeat() }},
	{"a short network failure", "", "", func(s *site) {
		s.wait(8 * time.Minute)
		s.cut(siteDevices)
		s.wait(2 * siteStep)
		s.connectAll()
		s.repeat()
	}},
	{"the fleet is shut down", "", "", func(s *site) {
		s.wait(8 * time.Minute)
		for _, c := range s.devices {
			c.Send(&packets.Disconnect{})
		}
		s.repeat()
	}},
	{"a restart", "", "", func(s *site) {
		s.wait(8 * time.Minute)
		s.restart()
		s.wait(time.Minute)
		s.connectAll()
		s.wait(3 * time.Minute)
	}},
}

// A broken state raises exactly its alarms, and a harmless one none at any time.
func TestHealthVerdict(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.URL.Path[1:])
		if status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Connection", "close") // an idle connection would stop the fake time
		w.WriteHeader(status)
	}))
	t.Cleanup(endpoint.Close)
	for _, state := range slices.Concat(brokenStates, harmlessStates) {
		t.Run(state.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, strings.ReplaceAll(state.settings, "URL", endpoint.URL))
				state.run(s)
				s.expectAlarms(state.alarms)
				if past := s.broker.in.alarms.Past(); state.alarms == "" && past != nil {
					t.Errorf("past alarms: %+v", past)
				}
			})
		})
	}
}

func TestAlarmsClear(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, silenceRule)
		s.report()
		s.wait(8 * time.Minute)
		s.setUsers(siteDevices)
		s.reload()
		s.repeat(s.connectAll)
		s.expectAlarms("connections_fell logins_refused rule_alarm")
		s.setUsers(0)
		s.reload()
		s.connectAll()
		s.report()
		s.expectAlarms("")
	})
}

func TestRejectedCertificateIsExplained(t *testing.T) {
	t.Parallel()
	var h handshakes
	var got error
	h.onFailure(func(_ string, _ net.Addr, err error) { got = err })
	h.failed("tls", nil, errors.New("TLS handshake: local error: tls: bad record MAC"))
	if !strings.Contains(got.Error(), "check its CA file") {
		t.Error(got)
	}
}

func TestMuteIsDeletedWithItsRule(t *testing.T) {
	t.Parallel()
	for _, apply := range []func(*site){(*site).reload, func(s *site) { s.restart(); s.connectAll() }} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, thresholdRule)
			raise := afterMessage("plant/0", `{"temp":40}`)
			raise(s)
			s.call("PUT /alarms/rule_alarm/mute?subject=r:+plant/0", `{"duration":"1d"}`, "204")
			apply(s)
			raise(s)
			s.call("GET /health", "", `"alarms":[]`)
			for _, text := range []string{strings.Replace(s.settings, "name: r,", "name: other,", 1), s.settings} {
				s.write("linnet.yaml", text)
				apply(s)
			}
			raise(s)
			s.call("GET /health", "", `"alarms":["rule_alarm"]`)
		})
	}
}

func TestRuleAlarmTextIsNotPublished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, thresholdRule)
		afterMessage("plant/0", `{"temp":40}`)(s)
		s.wait(2 * siteStep)
		s.call("GET /retained/message?topic="+alarmsTopic, "", "rule r has raised an alarm")
		s.call("GET /alarms", "", "hot 0")
	})
}

func TestMuteAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const mute, healthy, raised = " /alarms/rule_alarm/mute", `"alarms":[]`, `"alarms":["rule_alarm"]`
		s := newSite(t, thresholdRule)
		s.call("PUT"+mute, `{"duration":"5m"}`, "no active or past alarm")
		afterMessage("plant/0", `{"temp":40}`)(s)
		s.call("PUT"+mute, `{"duration":"400d"}`, "422")
		s.call("PUT"+mute+"?subject=r:+plant/0", `{"duration":"5m"}`, "204")
		s.call("GET /health", "", healthy)
		afterMessage("plant/1", `{"temp":40}`)(s)
		s.call("GET /health", "", `["hot 1"]`)
		s.call("DELETE"+mute, "", "204")
		s.call("GET /health", "", `["hot 0","hot 1"]`)
		s.call("DELETE"+mute, "", "not muted")
		s.call("PUT"+mute, `{"duration":"2m"}`, "204")
		s.restart()
		s.connectAll()
		s.call("GET /health", "", healthy)
		s.call("GET /alarms", "", "muted_until")
		s.wait(3 * time.Minute)
		s.call("GET /health", "", raised)
		afterMessage("plant/0", `{"temp":20}`)(s)
		afterMessage("plant/1", `{"temp":20}`)(s)
		s.call("GET /health", "", healthy)
	})
}

func TestWhyClaimsOnlyWhatItChecked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const why, verdict = "GET /why?topic=plant/1", `"verdict":"`
		s := newSite(t, thresholdRule)
		s.call("GET /why?topic=other", "", verdict+"not_delivered")
		s.call(why, "", "no client has a subscription")
		s.call(why, "", verdict+"perhaps")
		s.subscribe(s.devices[0], "plant/#", 0)
		s.call(why, "", verdict+"delivered")
		s.call("GET /why?topic=/plant/1&client_id=d0", "", `it has \"plant/#\"`)
		s.call(why+"&client_id=d0&publisher=unknown", "", verdict+"perhaps")
		denyApp(s)
		sensor := s.app("sensor")
		s.publish(sensor, "plant/1", reading)
		sensor.Close()
		s.login(50, "refused", "app", "guess")
		s.wait(siteStep)
		for publisher, want := range map[string]string{"sensor": "not_delivered", "refused": "not_delivered", "": "perhaps", "d1": "delivered"} {
			s.call(why+"&client_id=d0&publisher="+publisher, "", verdict+want)
		}
	})
}
