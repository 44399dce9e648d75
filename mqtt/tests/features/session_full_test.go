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
)

// smallQueues returns options with which a durable session has room for three messages from bigPayload, and a clean one for one.
func smallQueues() *mqtt.Options {
	return &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{GuaranteedQueueBytes: 10_000}}
}

func bigPayload(n int) string { return fmt.Sprint(n, strings.Repeat(" ", 11_000)) }

func publishBig(sc *testkit.Scenario, count int) {
	for n := range count {
		sc.MustPublish("cmd/a", bigPayload(n), 1)
	}
	synctest.Wait()
}

func TestFullSessionEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rule := new(testkit.OutcomeRule)
		sc := testkit.NewScenarioWith(t, packets.V5, smallQueues(), rule)
		sc.Offline("d", "cmd/#", 1)
		publishBig(sc, 4)
		if st := sc.Stats(); st.SessionsFull != 1 || st.Dropped["queue_full"] < 1 {
			t.Errorf("%d sessions are full, and the drops are %v", st.SessionsFull, st.Dropped)
		}
		sc.Crash(rule)
		sc.MustPublish("cmd/a", "it would fit", 1)
		d := sc.ConnectDurable("d")
		testkit.ExpectPresent(t, d, true)
		testkit.ExpectMessages(t, d, bigPayload(0), bigPayload(1), bigPayload(2))
		d.ExpectDisconnect(packets.ErrQuotaExceeded)
		testkit.ExpectPresent(t, sc.ConnectDurable("d"), false)
		sc.Notebook("$full").Range("", "", func(string, []byte) bool {
			t.Error("the store still has the seal")
			return false
		})
	})
}

func TestOutcomesOfFullSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rule, o := new(testkit.OutcomeRule), smallQueues()
		sc := testkit.NewScenarioWith(t, packets.V5, o, rule)
		rule.SetOptions(mqtt.CollectorOptions{Filters: []string{"cmd/#"}, Outcomes: mqtt.OutcomeDropped, MaximumBytes: 1 << 20})
		sc.Offline("d", "cmd/#", 1)
		clean := mqtttest.Dial(t, sc.Server, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "clean"), 1))
		clean.Subscribe("cmd/#", 1)
		publishBig(sc, 3)
		mqtttest.Expect[*packets.Publish](clean)
		clean.ExpectDisconnect(packets.ErrQuotaExceeded)
		publishBig(sc, 2)
		rule.Expect(t, map[string]int{"dropped d queue_full": 2, "dropped clean queue_full": 1, "dropped clean session_ended": 2})
	})
}

func TestChosenLimitsStillDrop(t *testing.T) {
	t.Parallel()
	for name, choose := range map[string]func(*mqtt.Capabilities){
		"messages": func(c *mqtt.Capabilities) { c.MaximumDurableQueueMessages = 3 },
		"bytes":    func(c *mqtt.Capabilities) { c.MaximumDurableQueueBytes = 40_000 },
		"total":    func(c *mqtt.Capabilities) { c.MaximumQueuedMessages = 3 },
		"policy":   func(c *mqtt.Capabilities) { c.QueuePolicy = mqtt.DropNewest },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := smallQueues()
				choose(&o.Capabilities)
				sc := testkit.NewScenarioWith(t, packets.V5, o)
				sc.Offline("d", "cmd/#", 1)
				publishBig(sc, 5)
				d := sc.ConnectDurable("d")
				testkit.ExpectMessages(t, d, bigPayload(0), bigPayload(1), bigPayload(2))
				sc.MustPublish("cmd/a", "later", 1)
				testkit.ExpectMessages(t, d, "later")
			})
		})
	}
}

// A group loses a message only if all of its subscribers are full, and no default limit stops a move.
func TestFullSubscribersOfASharedSubscription(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, smallQueues())
		sc.Offline("a", "$share/g/cmd/#", 1)
		sc.Offline("b", "$share/g/cmd/#", 1)
		publishBig(sc, 6)
		if st := sc.Stats(); st.SessionsFull != 0 {
			t.Fatal("a session has ended although another had room")
		}
		publishBig(sc, 2)
		if st := sc.Stats(); st.SessionsFull != 2 {
			t.Fatalf("%d of 2 sessions end, although both have missed a message", st.SessionsFull)
		}
		sc.MustEndSession("a")
		synctest.Wait()
		b := sc.ConnectDurable("b")
		testkit.ReceiveMessages(t, b, 6)
		b.ExpectDisconnect(packets.ErrQuotaExceeded)
	})
}

// No other subscriber makes these publishers wait for the store.
func TestDroppedMessagesWaitUntilTheSessionIsStoredAsFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, smallQueues())
		sc.Offline("d", "cmd/#", 1)
		publishBig(sc, 3)
		publishers := []*mqtttest.Client{sc.ConnectClean("first"), sc.ConnectClean("second")}
		resume, before := sc.Stop(), sc.Stats().PacketsSent
		for _, c := range publishers {
			c.Send(&packets.Publish{Topic: "cmd/a", Payload: []byte(bigPayload(3)), QoS: 1, PacketID: 1})
			testkit.Advance(time.Second)
		}
		early := sc.Stats().PacketsSent - before
		resume()
		if early > 0 {
			t.Fatalf("%d messages were acknowledged while a crash could still undo the seal", early)
		}
		for _, c := range publishers {
			mqtttest.Expect[*packets.Puback](c)
		}
	})
}
