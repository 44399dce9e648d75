package features

import (
	"strconv"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestDelayedMessagesAreLimitedPerPublisher(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDelayedMessagesPerPublisher: 2, MaximumDelayedBytesPerPublisher: 1000}})
		try := func(clientID, username string, size int, want packets.Code) {
			t.Helper()
			pk := mqtttest.Connect(clientID)
			pk.Username, pk.UsernameFlag = username, username != ""
			if got := answerTo(mqtttest.Dial(t, sc.Server, pk), "$delayed/60/a", string(make([]byte, size))); got != want {
				t.Errorf("%s of user %q: %v, want %v", clientID, username, got, want)
			}
		}
		try("1", "ann", 1, packets.CodeSuccess)
		try("2", "ann", 1, packets.CodeSuccess)
		try("ann", "", 600, packets.CodeSuccess)
		sc.Crash()
		try("3", "ann", 1, packets.ErrQuotaExceeded)
		try("ann", "", 600, packets.ErrQuotaExceeded)
		try("4", "bob", 1, packets.CodeSuccess)
		testkit.Advance(61 * time.Second)
		try("3", "ann", 1, packets.CodeSuccess)
	})
}

func TestDelayedMessagesLeaveHalfOfTheMemoryBudget(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, &mqtt.Options{MemoryBudget: 1 << 20})
		pub, accepted := sc.ConnectClean("pub"), 0
		for answerTo(pub, "$delayed/60/a", "") == packets.CodeSuccess {
			accepted++
		}
		testkit.Advance(time.Second)
		if held := sc.Stats().HeldBytes; accepted != 512 || held < 1<<19 {
			t.Errorf("%d messages were accepted, and %d bytes are held", accepted, held)
		}
		sc.ConnectClean("other").Publish("a", "", 1, false)
	})
}

func TestDelayedMessagesWaitForAFullQueue(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, &mqtt.Options{Capabilities: mqtt.Capabilities{QueuePolicy: mqtt.RejectPublish, MaximumDurableQueueMessages: 2}})
		sc.Offline("sub", "a", 1)
		other, pub := testkit.Watcher(t, sc.Server, "b"), sc.ConnectClean("pub")
		for i := range 5 {
			pub.Publish("$delayed/1/a", strconv.Itoa(i), 1, false)
		}
		pub.Publish("$delayed/2/b", "another topic", 1, false)
		testkit.Advance(time.Minute)
		testkit.ExpectMessages(t, other, "another topic")
		if got := sc.DelayedStats(); got.Postponed != 3 || got.Dropped != 0 {
			t.Errorf("while the queue is full: %+v", got)
		}
		sub := sc.ConnectDurable("sub")
		for i := range 5 {
			if m := mqtttest.ExpectWithin[*packets.Publish](sub, time.Minute); string(m.Payload) != strconv.Itoa(i) {
				t.Fatalf("message %d is %q", i, m.Payload)
			} else {
				sub.Send(&packets.Puback{PacketID: m.PacketID})
			}
		}
		testkit.Advance(time.Second)
		if got := sc.DelayedStats(); got != (mqtt.DelayedStats{Published: 6}) {
			t.Errorf("at the end: %+v", got)
		}
	})
}

func TestDelayedMessageThatNeedsNoStoreIsPublishedWhileItIsFull(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenario(t, v)
		sc.Offline("sub", "stored", 1)
		live, pub := testkit.Watcher(t, sc.Server, "+"), sc.ConnectClean("pub")
		pub.Publish("$delayed/5/stored", "waits", 1, false)
		pub.Publish("$delayed/5/pump", "now", 1, false)
		sc.FailNow(kv.ErrNoSpace)
		testkit.Advance(time.Minute)
		for m := live.Message(); m.Topic != "pump"; m = live.Message() {
			if m.Topic == "stored" {
				t.Fatal("a message that cannot be stored was published")
			}
		}
		testkit.ExpectNothing(t, live)
		sc.Fail(nil)
		testkit.Advance(2 * time.Minute)
		testkit.ExpectMessages(t, live, "waits")
		testkit.ExpectNothing(t, live)
		sc.Expect("sub", "waits")
	})
}

func TestDelayedMessageObeysNoLocal(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenario(t, v)
		own := sc.ConnectClean("own")
		own.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "a", NoLocal: true})
		for _, c := range []*mqtttest.Client{sc.ConnectClean("before"), own, sc.ConnectClean("after")} {
			c.Publish("$delayed/1/a", "x", 1, false)
		}
		testkit.ExpectMessages(t, own, "x", "x")
		testkit.ExpectNothing(t, own)
	})
}
