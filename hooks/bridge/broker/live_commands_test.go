package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Each retained command that is published during a comparison of addresses or a download must arrive exactly once.
// The only exception is that of docs/concepts/delivery.md: the first on a topic that the replay lacks, if it equals the last value.
func TestBridgeHistoriesOfLiveCommands(t *testing.T) {
	t.Parallel()
	for name, o := range commandModes {
		for _, seed := range need.Seeds(t, 1, 2, 300) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					h := newCommandHistory(t, o, name == "AWS", seed)
					faults := []string{"outage", "crash", "upgrade", "lost session"}
					for _, i := range h.Perm(len(faults)) {
						h.commandDuringSync(faults[i])
						h.check()
						if t.Failed() {
							t.Fatal(strings.Join(h.steps, "; "))
						}
					}
				})
			})
		}
	}
}

// commandDuringSync publishes on new topics, on those that the replay has, and on those that it lacks.
func (h *commandHistory) commandDuringSync(fault string) {
	s, last := h.site, map[string]string{}
	topics := []string{"in/a", "in/b", "both/a", "in/lacking/a", "in/lacking/b", "both/lacking"}
	for _, topic := range topics {
		last[topic] = h.write(h.cloud, topic)
	}
	h.steps = append(h.steps, fault)
	s.outage()
	switch fault {
	case "crash":
		s.restart(true)
	case "upgrade":
		s.upgradeFrom06()
	case "lost session":
		h.loseSession()
	}
	newSession := fault == "lost session" || s.options.CleanStart
	downloads := newSession || s.options.RetainedSync != broker.SyncNever || s.options.Version < packets.V5
	omissible := map[string]string{}
	for _, topic := range topics[3:] {
		h.cloud.write(topic, "", 0)
		if downloads && !h.aws {
			omissible[topic] = last[topic]
		}
	}
	if newSession {
		s.awaitSubscription("both/#")
	}
	s.repair()
	for pause := latency; pause < time.Second; pause += pause / 5 {
		wait(time.Duration(h.Int64N(int64(pause))))
		topic := topics[h.IntN(len(topics))]
		switch h.IntN(4) {
		case 0:
			topic = fmt.Sprint("in/new", h.count)
			fallthrough
		case 1:
			last[topic] = h.nextPayload(topic)
		default:
			h.steps = append(h.steps, topic+" again")
		}
		h.cloud.write(topic, last[topic], 1)
		for _, n := range []*node{h.cloud, s.node} {
			d, required := delivery{n, topic, last[topic]}, 1
			if n == s.node && omissible[topic] == last[topic] {
				required = 0
			}
			h.want[d] = span{h.want[d].least + required, h.want[d].most + 1}
		}
		delete(omissible, topic)
	}
	s.reconnect()
	for _, topic := range topics {
		if got := s.value(topic); got != last[topic] {
			h.Errorf("%s is %q, want %q", topic, got, last[topic])
		}
	}
}

// awaitSubscription repairs the network, and returns when a SUBSCRIBE for the filter has reached the remote broker.
func (s *site) awaitSubscription(filter string) {
	var sent atomic.Bool
	inspect := s.inspect
	s.watch(func(pk packets.Packet, outbound bool) bool {
		if subscribesTo(pk, filter) {
			sent.Store(true)
		}
		return inspect == nil || inspect(pk, outbound)
	})
	s.repair()
	for began := time.Now(); !sent.Load(); {
		if time.Since(began) > time.Minute {
			s.t.Fatal("no subscription to", filter)
		}
		wait(latency)
	}
	wait(latency)
	s.watch(inspect)
}

func subscribesTo(pk packets.Packet, filter string) bool {
	subscribe, ok := pk.(*packets.Subscribe)
	return ok && slices.ContainsFunc(subscribe.Subscriptions, func(s packets.Subscription) bool { return s.Filter == filter })
}

// downloadFaults interrupt a download, and keep the remote session.
var downloadFaults = []func(s *site, cloud *node){
	nil,
	func(s *site, _ *node) { s.outage() },
	func(s *site, _ *node) { s.restart(false) },
	func(s *site, cloud *node) {
		s.outage()
		cloud.stop(false)
		cloud.start()
	},
	func(s *site, _ *node) {
		s.outage()
		s.repair()
		wait(3 * time.Second)
		s.restart(false)
	},
}

// A remote Linnet sends a backlog of new messages before the rest of a replay. It stems from the outage, from a burst, or from
// steady traffic behind those. Meanwhile, the link may fail, or either broker may restart. No command may arrive twice, a newer
// remote value must win, and the state must end as "on". This needs package retainedmark, and so MQTT 5.0.
func TestBridgeHistoriesOfSlowDownloads(t *testing.T) {
	t.Parallel()
	command, reading := strings.Repeat("c", 4000), strings.Repeat("r", 1000)
	for _, seed := range need.Seeds(t, 20, 40, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			o := broker.Options{Version: packets.V5, RetainedSync: []broker.RetainedSync{broker.SyncAuto, broker.SyncNever}[seed%2], Topics: inboundTopics("t/#:1")}
			o.Topics = append(o.Topics, broker.Topic{Pattern: "both/#", Direction: broker.Both, QoS: 1}, broker.Topic{Pattern: "out/#", QoS: 1})
			keepsSession, fault := seed%4 < 2, downloadFaults[int(seed/4)%len(downloadFaults)]
			withSite(t, o, func(t *testing.T, s *site, cloud *node) {
				for i := range 40 {
					cloud.write(fmt.Sprint("t/", i), command, 1)
				}
				cloud.write("t/gate", "open", 1)
				s.write("both/mode", "old", 1)
				s.write("out/state", "on", 1)
				s.reconnect()
				s.outage()
				var isProlonged, isReadUnanswered atomic.Bool
				s.watch(func(pk packets.Packet, _ bool) bool {
					if ack, ok := pk.(*packets.Unsuback); ok && len(ack.Properties.User) > 0 {
						isProlonged.Store(true)
					}
					if value, ok := pk.(*packets.Publish); subscribesTo(pk, "out/state") || ok && value.Topic == "out/state" {
						isReadUnanswered.Store(!ok)
					}
					return true
				})
				gate, repeatCommand := []string{"open"}, func() {}
				if fault == nil { // waiting for the rest of the replay must not cost an equal command on a topic that it lacks
					cloud.write("t/gate", "", 0)
					gate, repeatCommand = append(gate, "open"), sync.OnceFunc(func() { cloud.write("t/gate", "open", 1) })
				}
				sent := 0
				send := func(count int, qos byte) {
					for range count {
						cloud.send("t/live", reading, qos)
					}
					sent += count
				}
				s.change(func() { s.byteTime = 10 * time.Microsecond }) // 100 readings a second
				if keepsSession {
					cloud.write("both/mode", "new", 1)
					send(random.IntN(800), 1)
					s.repair()
					wait(500 * time.Millisecond) // QoS 0 needs the connection
				} else {
					s.loseSession(cloud)
					cloud.write("both/mode", "new", 1)
					s.awaitSubscription("t/#")
					wait(latency) // the remote broker has handled it
				}
				send(random.IntN(3)*400, byte(random.IntN(2)))
				faultAt := random.IntN(400)
				for i := range 400 {
					if fault != nil && i == faultAt {
						fault(s, cloud)
						s.repair()
					}
					if isProlonged.Load() {
						repeatCommand()
					}
					wait(20 * time.Millisecond)
					send(1, 1)
				}
				s.settle()
				repeatCommand()
				if isReadUnanswered.Load() { // a known fault, and the remedy that the log gives
					t.Log("the remote broker was too busy to answer the read of out/state")
					s.write("out/state", "on", 1)
				}
				wait(time.Minute) // for the next verification
				for i := range 40 {
					if got := len(s.history(fmt.Sprint("t/", i))); got != 1 {
						t.Fatalf("command %d arrived %d times", i, got)
					}
				}
				if got := len(s.history("t/live")); fault == nil && got != sent {
					t.Errorf("%d of %d readings arrived", got, sent)
				}
				s.expect("t/gate", gate...)
				cloud.expect("both/mode", "old", "new")
				if got := s.value("both/mode"); got != "new" {
					t.Errorf("the local two-way value is %q", got)
				}
				if o.RetainedSync == broker.SyncAuto {
					s.expectSync("on")
				}
			})
		})
	}
}

// Each lost session sends the outbound-only values again, once, and without waiting for a backlog that delays the download.
// What another client then writes there must stay. A two-way value is sent only if the complete download lacks it.
func TestBridgeHistoriesOfSessionsLostBeforeSlowDownloads(t *testing.T) {
	t.Parallel()
	command, reading := strings.Repeat("c", 4000), strings.Repeat("r", 1000)
	for _, seed := range need.Seeds(t, 5, 10, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			o := broker.Options{Version: packets.V5, Topics: inboundTopics("t/#:1")}
			o.Topics = append(o.Topics, broker.Topic{Pattern: "both/#", Direction: broker.Both, QoS: 1}, broker.Topic{Pattern: "out/#", QoS: 1})
			fault, losses := downloadFaults[int(seed)%len(downloadFaults)], 1+int(seed)/len(downloadFaults)%2
			withSite(t, o, func(t *testing.T, s *site, cloud *node) {
				for i := range 40 {
					cloud.write(fmt.Sprint("t/", i), command, 1)
				}
				s.write("both/mode", "old", 1)
				s.write("both/lost", "kept", 1)
				s.write("out/state", "on", 1)
				s.reconnect()
				s.change(func() { s.byteTime = 10 * time.Microsecond }) // 100 readings a second
				want := []string{"on"}
				for loss := range losses {
					s.outage()
					s.loseSession(cloud)
					if loss == 0 {
						cloud.write("both/mode", "new", 1)
						cloud.write("both/lost", "", 1)
					}
					s.awaitSubscription("t/#")
					wait(latency) // the remote broker has handled it
					for range 2000 + random.IntN(1000) {
						cloud.send("t/live", reading, 1)
					}
					wait(8 * time.Second)
					written := []string{"off", ""}[random.IntN(2)]
					cloud.write("out/state", written, 1)
					want = append(want, "on", written)
					wait(time.Duration(random.Int64N(int64(5 * time.Second))))
					if fault != nil {
						fault(s, cloud)
						s.repair()
						wait(time.Duration(random.Int64N(int64(5 * time.Second))))
					}
				}
				s.settle()
				wait(2 * time.Minute)
				cloud.expect("out/state", want...)
				cloud.expect("both/mode", "old", "new")
				cloud.expect("both/lost", "kept", "", "kept")
				s.expect("t/0", command)
			})
		})
	}
}

// A steady download also delays the remote broker's acknowledgments. Values that were sent again meanwhile would fill the
// window ahead of new messages, and each interruption would repeat them.
func TestLostValuesWaitForASteadyDownload(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	command := strings.Repeat("c", 4000)
	for i, fault := range downloadFaults {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			o := broker.Options{Version: packets.V5, Inflight: 20, Topics: inboundTopics("t/#:1")}
			o.Topics = append(o.Topics, broker.Topic{Pattern: "out/#", QoS: 1})
			withSite(t, o, func(t *testing.T, s *site, cloud *node) {
				for i := range 400 {
					cloud.write(fmt.Sprint("t/", i), command, 1)
				}
				for i := range 50 {
					s.write(fmt.Sprint("out/", i), "on", 1)
				}
				s.reconnect()
				s.change(func() { s.byteTime = 10 * time.Microsecond }) // the download takes 16 seconds
				s.outage()
				s.loseSession(cloud)
				for i := range 50 {
					cloud.write(fmt.Sprint("out/", i), "", 1)
				}
				s.awaitSubscription("t/#")
				wait(2 * time.Second)
				s.send("out/alarm", "fire", 1)
				wait(time.Second)
				cloud.expect("out/alarm", "fire")
				if fault != nil {
					fault(s, cloud)
					s.repair()
				}
				s.settle()
				wait(time.Minute)
				for i := range 50 {
					cloud.expect(fmt.Sprint("out/", i), "on", "", "on")
				}
			})
		})
	}
}

// An open replay delays the outbound values that the remote broker has lost, and omits a repeated command on a topic that it lacks.
func TestSteadyTrafficDoesNotProlongAReplay(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		sync   broker.RetainedSync
		during func(s *site, cloud *node)
	}{
		{"outage", broker.SyncAuto, func(*site, *node) {}},
		{"store lost", broker.SyncAuto, func(_ *site, cloud *node) { cloud.wipe() }},
		{"store lost and one value published again", broker.SyncAuto, func(_ *site, cloud *node) {
			cloud.wipe()
			cloud.write("in/status", "online", 1)
		}},
		{"command cleared at QoS 0", broker.SyncAuto, func(_ *site, cloud *node) { cloud.write("in/gate", "", 0) }},
		{"session lost and command cleared", broker.SyncNever, func(s *site, cloud *node) {
			s.loseSession(cloud)
			cloud.write("in/gate", "", 1)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			withSite(t, broker.Options{Version: packets.V5, RetainedSync: test.sync}, func(t *testing.T, s *site, cloud *node) {
				cloud.write("in/gate", "open", 1)
				cloud.write("in/status", "online", 1)
				s.write("out/state", "on", 1)
				s.reconnect()
				s.outage()
				test.during(s, cloud)
				s.awaitSubscription("in/#")
				for range 2000 {
					wait(latency / 2)
					cloud.send("in/live", "reading", 0)
				}
				if got := cloud.value("out/state"); got != "on" {
					t.Errorf("the remote value is %q", got)
				}
				if test.name == "outage" {
					s.expectSync("on")
				}
				cloud.write("in/gate", "open", 1)
				s.reconnect()
				s.expect("in/gate", "open", "open")
			})
		})
	}
}

func TestComparingAddressesTriggersNoWill(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{URLs: twoAddresses, StateTopic: "state"}, func(_ *testing.T, s *site, cloud *node) {
		s.options.NoState = false
		s.upgradeFrom06()
		s.reconnect()
		cloud.expect("state", "1")
		s.outage()
		cloud.expect("state", "1", "0")
	})
}

func TestExactValueCanceledByUnsubscribeIsRequestedAgain(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5, Topics: inboundTopics("t/#:1 t/a:1 t/b:1")}, func(_ *testing.T, s *site, cloud *node) {
		s.loseSession(cloud)
		s.watch(func(pk packets.Packet, outbound bool) bool {
			if pk, ok := pk.(*packets.Subscribe); ok && len(pk.Subscriptions) > 1 {
				pk.Subscriptions[1].RetainHandling = 2 // the UNSUBSCRIBE arrives before this value is sent
			}
			return omitWildcardReplay(pk, outbound)
		})
		cloud.write("t/a", "1", 1)
		cloud.write("t/b", "1", 1)
		s.settle()
		s.expect("t/a", "1")
		s.expect("t/b", "1")
	})
}
