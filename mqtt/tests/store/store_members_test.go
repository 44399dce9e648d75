package store

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// These tests have records as releases 0.3 to 0.8 wrote them for a member. Package migration tests the queues for
// other members, and test/released opens real stores.

func TestMemberStoreKeepsItsMessagesWithoutTheirStamps(t *testing.T) {
	t.Parallel()
	const (
		contentTypeRaw = "\x03\x00\x03raw"
		stamp          = "\x0b\x02\x0b\x02" // retained 2^24+1 times 16 microseconds after 1970
	)
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, testkit.QuietOptions())
		sc.Offline("local", "own", 1)
		sc.EditStore(func(tx mqtt.NoteTx, local uint64) {
			stamped := mqtt.StoredBody{Topic: "own", Payload: []byte("stamped"), QoS: 1, Retain: true, Properties: []byte(stamp + contentTypeRaw), Seq: 1}
			tx.Retain(&stamped)
			tx.Enqueue(&stamped, []mqtt.StoredReference{{Session: local, Place: 1, Total: 200, QoS: 1}})
			for _, number := range []uint64{local, local + 100} { // the second session has ended
				tx.PutNote("members/connects", mqtt.Note{Key: string(binary.BigEndian.AppendUint64(nil, number)), Value: binary.BigEndian.AppendUint64(nil, 1)})
			}
		})
		sc.StartServer()
		for _, c := range []*mqtttest.Client{sc.ConnectDurable("local"), testkit.Watcher(t, sc.Server, "own")} {
			if pk := c.Message(); string(pk.Payload) != "stamped" || pk.Properties.ContentType != "raw" || len(pk.Properties.SubscriptionIDs) > 0 {
				t.Errorf("got %+v", pk)
			}
		}
		if m, _ := sc.RetainedMessage("own"); m.PublishedAt.UnixMicro() != (1<<24+1)*16 {
			t.Errorf("the retained message was published at %v", m.PublishedAt)
		}
		testkit.Advance(time.Second)
		if n := countNotes(t, sc, "members/connects"); n != 1 {
			t.Errorf("%d connect times are left, want that of the existing session", n)
		}
	})
}

func countNotes(t *testing.T, sc *testkit.Scenario, notebooks ...string) (n int) {
	t.Helper()
	for _, name := range notebooks {
		err := sc.Notebook(name).Range("", "", func(string, []byte) bool {
			n++
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return n
}

// A member did not set the end of the old messages until it had caught up with the others.
func TestReplayThatAMemberHadNotBegun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, testkit.HistoryOptions(mqtt.MessageHistory{}))
		sc.Offline("sub", "other", 1)
		sc.Keep("s/1", "old", "last")
		sc.EditStore(func(tx mqtt.NoteTx, session uint64) {
			tx.PutSubscription(session, &mqtt.StoredSubscription{
				Filter: "s/#", QoS: 1,
				Replay: mqtt.StoredReplay{Asked: true, Running: true, Last: 1, LastUntil: -1},
			})
		})
		sc.StartServer()
		sc.Expect("sub", "last")
	})
}
