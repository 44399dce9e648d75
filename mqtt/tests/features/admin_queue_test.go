package features

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// wantQueue pages through the queue of client d. A payload in want has an asterisk if it was sent.
func wantQueue(t *testing.T, s *mqtttest.Server, want string) {
	t.Helper()
	var got []string
	for cursor, more := "", true; more; more = cursor != "" {
		page, err := s.QueuedMessages(t.Context(), "d", cursor, 2)
		if err != nil || len(page.Messages) > 2 {
			t.Fatal(page, err)
		}
		for _, m := range page.Messages {
			got = append(got, string(m.Packet.Payload)+map[bool]string{true: "*"}[m.Sent])
		}
		cursor = page.Next
	}
	if strings.Join(got, " ") != want {
		t.Errorf("the queue is %v, want %s", got, want)
	}
}

func TestListAndPurgeQueue(t *testing.T) {
	t.Parallel()
	for _, connect := range []func(packets.Version, string) *packets.Connect{testkit.DurableConnect, testkit.CleanConnect} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5, new(testkit.OutcomeRule))
			d := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(connect(packets.V5, "d"), 1))
			d.Subscribe("cmd/#", 1)
			d.Subscribe("$share/g/job", 1)
			for i, topic := range []string{"cmd/a", "cmd/a", "cmd/b", "job", "cmd/a"} {
				sc.MustPublish(topic, fmt.Sprint(i), 1)
			}
			testkit.Publish(t, sc.Server, "cmd/r", "5", 1, true)
			wantQueue(t, sc.Server, "0* 1 2 3 4 5")
			testkit.WantPurge(t, sc.Server, "+/a", mqtt.PurgeResult{Removed: 2, Sent: 1})
			wantQueue(t, sc.Server, "0* 2 3 5")
			testkit.WantPurge(t, sc.Server, "", mqtt.PurgeResult{Removed: 1, Sent: 1, Shared: 1, Retained: 1})
			sc.MustPublish("cmd/a", "6", 1)
			testkit.ExpectMessages(t, d, "0", "3", "5", "6")
			if n := sc.Stats().Dropped["purged"]; n != 3 {
				t.Errorf("%d purged messages are counted, want 3", n)
			}
			for _, invalid := range [][2]string{{"nobody", ""}, {"d", "a/#/b"}, {"d", "$share/g/job"}} {
				if _, err := sc.PurgeQueue(t.Context(), invalid[0], invalid[1]); err == nil {
					t.Errorf("the purge %q is accepted", invalid)
				}
			}
		})
	}
}

func TestPurgeAfterRestart(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		durability mqtt.Durability
		connected  bool
		want       mqtt.PurgeResult
	}{
		"offline":         {want: mqtt.PurgeResult{Removed: 2}},
		"connected":       {connected: true, want: mqtt.PurgeResult{Removed: 1, Sent: 1}},
		"durability none": {durability: mqtt.DurabilityNone, want: mqtt.PurgeResult{Removed: 1, Sent: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Durability: tc.durability})
				d := sc.ConnectDurable("d")
				d.Subscribe("cmd", 1)
				sc.MustPublish("cmd", "delivered", 1)
				d.Message()
				d.Disconnect(0)
				testkit.Advance(time.Second)
				sc.Crash() // the sequence numbers of the empty queue start again
				if tc.connected {
					sc.ConnectDurable("d")
				}
				sc.MustPublish("cmd", "before", 1)
				testkit.Advance(time.Second)
				sc.Crash()
				sc.MustPublish("cmd", "after", 1)
				testkit.WantPurge(t, sc.Server, "", tc.want)
			})
		})
	}
}

func TestPurgeNeedsAWorkingStoreButNoSpace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rule := new(testkit.OutcomeRule)
		sc := testkit.NewScenario(t, packets.V5, rule)
		sc.Offline("d", "cmd/#", 1)
		sc.MustPublish("cmd/a", "a", 1)
		sc.MustPublish("cmd/b", "b", 1)
		sc.Fail(kv.ErrNoSpace)
		testkit.WantPurge(t, sc.Server, "cmd/a", mqtt.PurgeResult{Removed: 1})
		if dropped := rule.Dropped(); dropped["not_stored"] != 1 || sc.Stats().Dropped["not_stored"] < 1 { // the alarm reads the latter
			t.Errorf("the lost outcome is counted as %v", dropped)
		}
		sc.Fail(errors.New("the disk has failed"))
		if result, err := sc.PurgeQueue(t.Context(), "d", ""); err == nil || result.Removed > 0 {
			t.Errorf("purge without a store: %+v, %v", result, err)
		}
	})
}

// A repeat does not keep later commands from being purged, and neither does a restart.
func TestPurgeOfRepublishedCommands(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"rule/", "$delayed/1/", "$delayed/1/rule/"} {
		for qos := byte(1); qos <= 2; qos++ { // QoS 2 passes through the rule's queue
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5, testkit.CommandRule(t))
				sc.Offline("d", "cmd/#", 1)
				testkit.Advance(time.Second)
				sc.Crash(testkit.CommandRule(t))
				testkit.Advance(time.Second)
				for i, want := range []mqtt.PurgeResult{{Removed: 1}, {Sent: 1}, {Removed: 1}} {
					topic := fmt.Sprint("cmd/d/", i)
					sc.ConnectClean(topic).Send(&packets.Publish{Topic: prefix + topic, QoS: qos, PacketID: 1, Dup: want.Sent > 0})
					testkit.Advance(2 * time.Second)
					testkit.WantPurge(t, sc.Server, topic, want)
				}
			})
		}
	}
}

func TestPurgeLeavesACommandWhoseRepeatIsStillDelayed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("d", "cmd", 1)
		for _, dup := range []bool{false, true} {
			sc.ConnectClean("backend").Send(&packets.Publish{Topic: "$delayed/3/cmd", QoS: 1, PacketID: 1, Dup: dup})
			testkit.Advance(2 * time.Second)
		}
		sc.Crash()
		testkit.WantPurge(t, sc.Server, "", mqtt.PurgeResult{Sent: 1})
	})
}

// The rule has published a result, but cannot acknowledge its cause, as when a second target is down.
func TestPurgeLeavesAResultThatItsRuleMayRepeat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		sc.Offline("d", "cmd", 1)
		pass := func(pk *packets.Publish, _ *mqtt.Collected) [][]byte { return [][]byte{pk.Payload} }
		collector, err := sc.AddCollector("linnet:r", mqtt.CollectorOptions{Filters: []string{"cause"}, Choose: pass})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := collector.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		rule := mqtttest.NewClient(t, conn, packets.V5)
		rule.Send(mqtttest.Connect("r"))
		mqtttest.Expect[*packets.Connack](rule)
		sc.MustPublish("cause", "x", 1)
		cause := mqtttest.Expect[*packets.Publish](rule)
		rule.Publish("cmd", "x", 1, false)
		testkit.WantPurge(t, sc.Server, "", mqtt.PurgeResult{Sent: 1})
		time.AfterFunc(time.Second/2, func() { rule.Send(&packets.Puback{PacketID: cause.PacketID}) })
		testkit.WantPurge(t, sc.Server, "", mqtt.PurgeResult{Removed: 1})
	})
}

// After a crash, the first rule or the source may publish the command again.
func TestPurgeLeavesCommandsOfChainedRulesAndSources(t *testing.T) {
	t.Parallel()
	for _, next := range []string{"rule/cmd/d/1", "$delayed/1/rule/cmd/d/1"} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenario(t, packets.V5, testkit.CommandRule(t), testkit.RepublishingRule(t, "first", next))
			sc.Offline("d", "cmd/#", 1)
			testkit.Advance(time.Second)
			sc.MustPublish("first", "x", 2)
			testkit.Advance(2 * time.Second)
			testkit.WantPurge(t, sc.Server, "", mqtt.PurgeResult{Sent: 1})
			err := sc.Notebook("offsets").Publish(sc.NewClient(nil, "local", "source", true), func(b *mqtt.Batch) []mqtt.Note {
				b.Publish(&packets.Publish{Topic: "cmd/d/2", QoS: 1})
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			testkit.WantPurge(t, sc.Server, "", mqtt.PurgeResult{Sent: 2})
		})
	}
}

func TestPurgeOfSentMessages(t *testing.T) {
	t.Parallel()
	for _, after := range []string{"a dead link", "a crash", "a dead link without a store"} {
		t.Run(after, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rule := new(testkit.OutcomeRule)
				sc := &testkit.Scenario{Disk: testkit.NewDisk(), T: t, Version: packets.V5}
				if strings.HasSuffix(after, "store") {
					sc.Server = mqtttest.NewServer(t, rule)
				} else {
					sc.StartServer(rule)
				}
				purge := func(want mqtt.PurgeResult) {
					t.Helper()
					if got, err := sc.Purge(t.Context(), mqtt.PurgeOptions{ClientID: "d", Sent: true}); err != nil || got != want {
						t.Errorf("got %+v, %v; want %+v", got, err, want)
					}
				}
				d, backend, began := sc.ConnectDurable("d"), sc.ConnectClean("backend"), time.Now()
				d.Subscribe("cmd/#", 2)
				for qos := range byte(2) {
					backend.Publish("cmd/a", fmt.Sprint("QoS ", qos+1), qos+1, false)
					mqtttest.Expect[*packets.Publish](d)
				}
				purge(mqtt.PurgeResult{Sent: 2})
				if after == "a crash" {
					rule = new(testkit.OutcomeRule)
					sc.Crash(rule)
				}
				d.Close()
				testkit.Advance(time.Minute)
				page, err := sc.QueuedMessages(t.Context(), "d", "", 1)
				if err != nil || page.Messages[0].QueuedAt.Sub(began).Abs() > time.Second {
					t.Errorf("the queue is %+v, %v; want the time %v", page, err, began)
				}
				sc.MustPublish("cmd/a", "unsent", 1)
				purge(mqtt.PurgeResult{Removed: 1, Sent: 1, MayHaveArrived: 1})
				rule.Expect(t, map[string]int{"dropped d purged": 1, "dropped d purged_sent": 1})
				sc.Expect("d", "QoS 2")
				sc.ExpectAccounted()
			})
		})
	}
}

func TestPurgeOfAllSessionsCountsWhatStays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenario(t, packets.V5)
		for id, toBroker := range map[string]bool{"linnet:site": true, "linnet:audit": false} {
			if _, err := sc.Server.AddCollector(id, mqtt.CollectorOptions{Filters: []string{"cmd/#"}, ToBroker: toBroker}); err != nil {
				t.Fatal(err)
			}
		}
		sc.Offline("d", "cmd/#", 1)
		backend := sc.ConnectClean("backend")
		for _, topic := range []string{"cmd/open", "cmd/open", "cmd/other", "$delayed/60/cmd/open", "$delayed/60/cmd/other"} {
			backend.Publish(topic, "x", 1, false)
		}
		for _, want := range []mqtt.PurgeResult{{Removed: 2, InBridges: 2, Delayed: 1}, {InBridges: 2, Delayed: 1}} {
			if got, err := sc.Purge(t.Context(), mqtt.PurgeOptions{Filter: "cmd/open", Sent: true}); err != nil || got != want {
				t.Errorf("the purge returns %+v, %v; want %+v", got, err, want)
			}
		}
	})
}
