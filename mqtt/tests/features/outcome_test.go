package features

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// TestCommandHistories has the other reasons.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	for want, run := range map[string]func(*testkit.Scenario){
		"acknowledged clean": func(sc *testkit.Scenario) {
			d := sc.ConnectClean("clean")
			d.Subscribe("#", 2)
			sc.MustPublish("other", "x", 1)
			sc.MustPublish("cmd/a", "x", 0)
			sc.MustPublish("cmd/a", "x", 2)
			testkit.ExpectMessages(sc.T, d, "x", "x", "x")
		},
		"dropped clean session_ended": func(sc *testkit.Scenario) {
			d := sc.ConnectClean("clean")
			d.Subscribe("#", 1)
			sc.MustPublish("cmd/a", "x", 1)
			d.Close()
		},
		"dropped d qos0_subscriber": func(sc *testkit.Scenario) {
			sc.Offline("d", "cmd/#", 0)
			sc.MustPublish("cmd/a", "x", 1)
		},
		"dropped queue_full": func(sc *testkit.Scenario) {
			sc.AddCollector("linnet:site", mqtt.CollectorOptions{Filters: []string{"#"}, ToBroker: true, MaximumMessages: 1})
			sc.MustPublish("cmd/queued", "x", 1)
			sc.MustPublish("cmd/a", "x", 0)
			sc.MustPublish("cmd/a", "x", 1)
		},
		"dropped session_ended": func(sc *testkit.Scenario) {
			sc.AddCollector("linnet:site", mqtt.CollectorOptions{Filters: []string{"#"}, ToBroker: true})
			sc.MustPublish("cmd/a", "x", 0)
			sc.MustPublish("cmd/a", "x", 1)
			sc.MustEndSession("linnet:site")
		},
		"dropped no_subscriber": func(sc *testkit.Scenario) {
			sc.ConnectClean("monitor").Subscribe("#", 0)
			sc.MustPublish("cmd/a", "x", 1)
		},
		"dropped d no_member": func(sc *testkit.Scenario) {
			sc.ConnectDurable("d").Subscribe("$share/g/cmd/#", 1)
			sc.MustPublish("cmd/a", "x", 1)
			sc.MustEndSession("d")
		},
		"dropped d too_large": func(sc *testkit.Scenario) {
			pk := testkit.DurableConnect(packets.V5, "d")
			pk.Properties.MaximumPacketSize = 200
			mqtttest.Dial(sc.T, sc.Server, pk).Subscribe("cmd/#", 1)
			sc.MustPublish("cmd/a", strings.Repeat("x", 200), 1)
		},
		"dropped no_subscriber own": func(sc *testkit.Scenario) {
			sc.AddCollector("linnet:audit", mqtt.CollectorOptions{Filters: []string{"#"}})
			forged := []packets.UserProperty{{Key: mqtt.OutcomeEventProperty, Value: "acknowledged"}, {Key: "k", Value: "own"}}
			sc.ConnectClean("pub").Send(&packets.Publish{Topic: "cmd/a", QoS: 1, PacketID: 1, Properties: packets.Properties{User: forged}})
		},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rule := new(testkit.OutcomeRule)
				run(testkit.NewScenario(t, packets.V5, rule))
				rule.Expect(t, map[string]int{want: 1})
			})
		})
	}
}

// The queue takes several pages, and more memory than pending outcomes may use.
func TestOutcomesOfALongQueue(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.NoRace(t)
	const half = 300
	for name, tc := range map[string]struct {
		run  func(*testkit.Scenario, *testkit.OutcomeRule)
		want map[string]int
	}{
		"purge": {func(sc *testkit.Scenario, _ *testkit.OutcomeRule) {
			testkit.WantPurge(sc.T, sc.Server, "cmd/0", mqtt.PurgeResult{Removed: half})
			testkit.ReceiveMessages(sc.T, sc.ConnectDurable("d"), half)
		}, map[string]int{"dropped d purged": half, "acknowledged d": half}},
		"stalled disk": {func(sc *testkit.Scenario, _ *testkit.OutcomeRule) {
			d := sc.ConnectDurable("d")
			defer sc.Stop()()
			testkit.ReceiveMessages(sc.T, d, 2*half)
		}, map[string]int{"acknowledged d": 2 * half}},
		"crash while the session ends": {func(sc *testkit.Scenario, rule *testkit.OutcomeRule) {
			release := sc.HoldReads()
			sc.ConnectClean("d")
			sc.Fail(testkit.ErrCrashed)
			release()
			sc.Close()
			sc.Fail(nil)
			sc.Crash(rule)
		}, map[string]int{"dropped d session_ended": 2 * half}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rule := new(testkit.OutcomeRule)
				sc := testkit.NewScenario(t, packets.V5, rule)
				sc.Offline("d", "cmd/#", 1)
				for i := range 2 * half {
					sc.MustPublish(fmt.Sprint("cmd/", i%2), strings.Repeat("x", 10_000), 1)
				}
				tc.run(sc, rule)
				rule.Expect(t, tc.want)
				synctest.Wait() // the last PUBACK changes two counters
				sc.ExpectAccounted()
			})
		})
	}
}

func TestOutcomesOfDeniedMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rule, acl := new(testkit.OutcomeRule), testkit.NewSecrecy(false)
		sc := testkit.NewScenario(t, packets.V5, rule, acl)
		rule.SetOptions(mqtt.CollectorOptions{Filters: []string{"secret/#"}, Outcomes: mqtt.OutcomeDropped})
		sc.Offline("d", "#", 1)
		sc.MustPublish("secret/1", "denied in the queue", 1)
		acl.On.Store(true)
		sc.ConnectDurable("d").Ping()
		sc.MustPublish("secret/2", "denied on arrival", 1)
		rule.Expect(t, map[string]int{"dropped d not_authorized": 2})
	})
}

// The device connects while its previous session is still being emptied, and then the server crashes.
func TestOutcomesOfASessionThatIsReplacedWhileItEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testkit.Scenario, *mqtttest.Client){
		"deleted": func(sc *testkit.Scenario, _ *mqtttest.Client) {
			go func() { _ = sc.DeleteSession("d") }() //arch:ok ends with the hook
		},
		"expired": func(_ *testkit.Scenario, d *mqtttest.Client) { d.Close() },
	} {
		for _, clean := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", clean ", clean), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					rule, held := new(testkit.OutcomeRule), make(chan struct{})
					defer close(held)
					sc := testkit.NewScenario(t, packets.V5, rule, testkit.FnUnsubscribed(func(*mqtt.Client, *packets.Unsubscribe) { <-held }))
					pk := testkit.DurableConnect(packets.V5, "d")
					pk.Properties.SessionExpiryInterval = 10
					d := mqtttest.Dial(t, sc.Server, pk)
					d.Subscribe("cmd/#", 1)
					sc.MustPublish("cmd/a", "x", 1)
					end(sc, d)
					testkit.Advance(20 * time.Second)
					if clean {
						sc.ConnectClean("d")
					} else {
						testkit.ExpectPresent(t, sc.ConnectDurable("d"), false)
					}
					testkit.Advance(time.Second)
					rule = new(testkit.OutcomeRule)
					sc.Crash(rule)
					rule.Expect(t, map[string]int{"dropped d session_ended": 1})
					sc.Expect("d")
				})
			})
		}
	}
}

// The device stays offline. Its queue takes several pages, and the expiries are in no order.
func TestExpiryIsReportedOnTime(t *testing.T) {
	t.Parallel()
	const each = 300
	for _, event := range []string{"nothing", "no store", "crash", "new rule", "full store"} {
		t.Run(event, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rule, o := new(testkit.OutcomeRule), &mqtt.Options{}
				o.Capabilities.DropExpiredResends = true
				o.Capabilities.MaximumQueueMessages, o.Capabilities.MaximumDurableQueueMessages = 10*each, 10*each
				sc := &testkit.Scenario{Disk: testkit.NewDisk(), T: t, Version: packets.V5, StartOptions: o}
				switch event {
				case "no store":
					sc.Server = mqtttest.NewServerWith(t, o, rule)
				case "new rule":
					sc.StartServer()
				default:
					sc.StartServer(rule)
				}
				d := sc.ConnectLimited("d", 1)
				d.Subscribe("#", 1)
				send := func(topic string, seconds uint32) {
					if err := sc.PublishPacket(&packets.Publish{Topic: topic, QoS: 1, Properties: packets.Properties{MessageExpiryInterval: seconds}}); err != nil {
						t.Fatal(err)
					}
				}
				send("cmd/in-flight", 20)
				mqtttest.Expect[*packets.Publish](d)
				d.Close()
				for range each {
					send("cmd/late", 100)
					send("cmd/early", 20)
					send("other", 1000)
				}
				testkit.Advance(time.Second)
				switch event {
				case "crash":
					rule = new(testkit.OutcomeRule)
					sc.Crash(rule)
				case "new rule":
					if err := sc.AddHook(rule, nil); err != nil {
						t.Fatal(err)
					}
				case "full store":
					sc.FillUp()
					testkit.Advance(30 * time.Second)
					sc.Fail(nil)
				}
				expectQueued := func(after time.Duration, want int) {
					t.Helper()
					testkit.Advance(after)
					if info, _ := sc.Session("d"); info.Queued+info.Inflight != want {
						t.Errorf("%d messages are queued and %d in flight, want %d in all", info.Queued, info.Inflight, want)
					}
				}
				if event != "full store" {
					expectQueued(18*time.Second, 3*each+1)
				}
				expectQueued(10*time.Second, 2*each)
				expectQueued(80*time.Second, each)
				rule.Expect(t, map[string]int{"dropped d expired": 2*each + 1})
				sc.ExpectAccounted()
			})
		})
	}
}

func TestOutcomesOfARemovedBridge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rule := new(testkit.OutcomeRule)
		sc := testkit.NewScenario(t, packets.V5, rule)
		site, err := sc.Server.AddCollector("linnet:site", mqtt.CollectorOptions{Filters: []string{"#"}, ToBroker: true})
		if err != nil {
			t.Fatal(err)
		}
		sc.MustPublish("cmd/a", "x", 1)
		sc.ConnectClean("backend").Send(&packets.Publish{Topic: "cmd/b", QoS: 1, PacketID: 1, Properties: packets.Properties{MessageExpiryInterval: 5}})
		testkit.Advance(time.Second)
		site.Remove()
		testkit.Advance(15 * time.Second)
		sc.MustEndSession("linnet:site")
		rule.Expect(t, map[string]int{"dropped expired": 1, "dropped session_ended": 1})
	})
}

func TestCollectorWithoutReasonCodeIsNotCountedAsUnspecifiedError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		collector, err := sc.AddCollector("linnet:database", mqtt.CollectorOptions{Filters: []string{"t"}})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := collector.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c := mqtttest.NewClient(t, conn, packets.V5)
		c.Send(mqtttest.Connect("bridge"))
		mqtttest.Expect[*packets.Connack](c)
		for _, code := range []packets.Code{packets.ErrUnspecified, packets.ErrNotAuthorized} {
			sc.MustPublish("t", "x", 1)
			c.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID, Code: code})
		}
		synctest.Wait()
		if st := sc.Stats(); st.Refused["unspecified error"] != 0 || st.Refused["not authorized"] != 1 || st.Dropped["refused"] != 2 {
			t.Errorf("refused %v, dropped %v", st.Refused, st.Dropped)
		}
	})
}
