package mqtt_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// expect reads all outcomes, and compares their numbers by "event receiver reason".
func (r *outcomeRule) expect(t *testing.T, want map[string]int) {
	t.Helper()
	advance(time.Second)
	info, _ := r.Session()
	conn, err := r.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, got := mqtttest.NewClient(t, conn, packets.V5), map[string]int{}
	c.Send(withReceiveMaximum(mqtttest.Connect("rule"), 1))
	mqtttest.Expect[*packets.Connack](c)
	for range info.Queued {
		var values []string
		for _, u := range c.Message().Properties.User[1:] {
			values = append(values, u.Value)
		}
		got[strings.Join(strings.Fields(strings.Join(values, " ")), " ")]++
	}
	if !maps.Equal(got, want) {
		t.Errorf("outcomes %v, want %v", got, want)
	}
}

// TestCommandHistories has the other reasons.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	for want, run := range map[string]func(*scenario){
		"acknowledged clean": func(sc *scenario) {
			d := sc.connectClean("clean")
			d.Subscribe("#", 2)
			sc.publish("other", "x", 1)
			sc.publish("cmd/a", "x", 0)
			sc.publish("cmd/a", "x", 2)
			expectMessages(sc.t, d, "x", "x", "x")
		},
		"dropped clean session_ended": func(sc *scenario) {
			d := sc.connectClean("clean")
			d.Subscribe("#", 1)
			sc.publish("cmd/a", "x", 1)
			d.Close()
		},
		"dropped qos0_subscriber": func(sc *scenario) {
			sc.offline("d", "cmd/#", 0)
			sc.publish("cmd/a", "x", 1)
		},
		"dropped bridged": func(sc *scenario) {
			sc.AddCollector("linnet:site", mqtt.CollectorOptions{Filters: []string{"#"}, ToBroker: true})
			sc.publish("cmd/a", "x", 1)
		},
		"dropped d no_member": func(sc *scenario) {
			sc.connect("d").Subscribe("$share/g/cmd/#", 1)
			sc.publish("cmd/a", "x", 1)
			sc.endSession("d")
		},
		"dropped d too_large": func(sc *scenario) {
			pk := durableConnect(packets.V5, "d")
			pk.Properties.MaximumPacketSize = 200
			mqtttest.Dial(sc.t, sc.Server, pk).Subscribe("cmd/#", 1)
			sc.publish("cmd/a", strings.Repeat("x", 200), 1)
		},
		"dropped no_subscriber own": func(sc *scenario) {
			sc.AddCollector("linnet:audit", mqtt.CollectorOptions{Filters: []string{"#"}})
			forged := []packets.UserProperty{{Key: mqtt.OutcomeEventProperty, Value: "acknowledged"}, {Key: "k", Value: "own"}}
			sc.connectClean("pub").Send(&packets.Publish{Topic: "cmd/a", QoS: 1, PacketID: 1, Properties: packets.Properties{User: forged}})
		},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rule := new(outcomeRule)
				run(newScenario(t, packets.V5, rule))
				rule.expect(t, map[string]int{want: 1})
			})
		})
	}
}

// The queue takes several pages, and more memory than pending outcomes may use.
func TestOutcomesOfALongQueue(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const half = 300
	for name, tc := range map[string]struct {
		run  func(*scenario, *outcomeRule)
		want map[string]int
	}{
		"purge": {func(sc *scenario, _ *outcomeRule) {
			wantPurge(sc.t, sc.Server, "cmd/0", mqtt.PurgeResult{Removed: half})
			receiveMessages(sc.t, sc.connect("d"), half)
		}, map[string]int{"dropped d purged": half, "acknowledged d": half}},
		"stalled disk": {func(sc *scenario, _ *outcomeRule) {
			d := sc.connect("d")
			defer sc.stop()()
			receiveMessages(sc.t, d, 2*half)
		}, map[string]int{"acknowledged d": 2 * half}},
		"crash while the session ends": {func(sc *scenario, rule *outcomeRule) {
			release := sc.holdReads()
			sc.connectClean("d")
			sc.fail(errCrashed)
			release()
			sc.Close()
			sc.fail(nil)
			sc.crash(rule)
		}, map[string]int{"dropped d session_ended": 2 * half}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rule := new(outcomeRule)
				sc := newScenario(t, packets.V5, rule)
				sc.offline("d", "cmd/#", 1)
				for i := range 2 * half {
					sc.publish(fmt.Sprint("cmd/", i%2), strings.Repeat("x", 10_000), 1)
				}
				tc.run(sc, rule)
				rule.expect(t, tc.want)
				synctest.Wait() // the last PUBACK changes two counters
				sc.expectAccounted()
			})
		})
	}
}

func TestOutcomesOfDeniedMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rule, acl := new(outcomeRule), newSecrecy(false)
		sc := newScenario(t, packets.V5, rule, acl)
		rule.SetOptions(mqtt.CollectorOptions{Filters: []string{"secret/#"}, Outcomes: mqtt.OutcomeDropped})
		sc.offline("d", "#", 1)
		sc.publish("secret/1", "denied in the queue", 1)
		acl.on.Store(true)
		sc.connect("d").Ping()
		sc.publish("secret/2", "denied on arrival", 1)
		rule.expect(t, map[string]int{"dropped d not_authorized": 2})
	})
}

func TestOutcomesAndPurgesAreRefusedWithMembers(t *testing.T) {
	t.Parallel()
	s := mqtt.New(&mqtt.Options{Members: &mqtt.MembersOptions{Name: "a"}})
	defer s.Close()
	_, ofPurge := s.PurgeQueue(t.Context(), "d", "")
	for _, err := range []error{ofPurge, new(outcomeRule).Attach(s)} {
		if err == nil || !strings.Contains(err.Error(), "member") {
			t.Errorf("got %v", err)
		}
	}
}

// The device connects while its previous session is still being emptied, and then the server crashes.
func TestOutcomesOfASessionThatIsReplacedWhileItEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*scenario, *mqtttest.Client){
		"deleted": func(sc *scenario, _ *mqtttest.Client) {
			go func() { _ = sc.DeleteSession("d") }() //arch:ok ends with the hook
		},
		"expired": func(_ *scenario, d *mqtttest.Client) { d.Close() },
	} {
		for _, clean := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", clean ", clean), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					rule, held := new(outcomeRule), make(chan struct{})
					defer close(held)
					sc := newScenario(t, packets.V5, rule, fnUnsubscribed(func(*mqtt.Client, *packets.Unsubscribe) { <-held }))
					pk := durableConnect(packets.V5, "d")
					pk.Properties.SessionExpiryInterval = 10
					d := mqtttest.Dial(t, sc.Server, pk)
					d.Subscribe("cmd/#", 1)
					sc.publish("cmd/a", "x", 1)
					end(sc, d)
					advance(20 * time.Second)
					if clean {
						sc.connectClean("d")
					} else {
						expectPresent(t, sc.connect("d"), false)
					}
					advance(time.Second)
					rule = new(outcomeRule)
					sc.crash(rule)
					rule.expect(t, map[string]int{"dropped d session_ended": 1})
					sc.expect("d")
				})
			})
		}
	}
}
