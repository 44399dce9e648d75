package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// These tests have records as releases 0.3 to 0.8 wrote them for a member. test/released opens real stores.

const (
	queueOfB, queueOfC = "linnet:member:b", "linnet:member:c"
	transferTopic      = "$SYS/member/parcel"
	contentTypeRaw     = "\x03\x00\x03raw"
	// stamp is the version of a message that was retained 2^24+1 times 16 microseconds after 1970.
	stamp = "\x0b\x02\x0b\x02"
)

// memberScenario has the store of a member that was killed. It has three messages for b, and none for c.
func memberScenario(t *testing.T, o *mqtt.Options) *testkit.Scenario {
	t.Helper()
	sc := testkit.NewScenarioWith(t, packets.V5, o)
	sc.Offline("local", "own", 1)
	sc.EditStore(func(tx mqtt.NoteTx, local uint64) {
		b, c := local+1, local+2
		place := uint64(0)
		enqueue := func(ref mqtt.StoredReference, body mqtt.StoredBody) {
			place++
			ref.Place, ref.Total = place, 200*place
			tx.Enqueue(&body, []mqtt.StoredReference{ref})
		}
		transfer := func(session uint64, record string) {
			enqueue(mqtt.StoredReference{Session: session, QoS: 2}, mqtt.StoredBody{Topic: transferTopic, Payload: []byte(record), QoS: 2})
		}
		for number, id := range map[uint64]string{b: queueOfB, c: queueOfC} {
			tx.PutSession(&mqtt.StoredSession{Session: number, ClientID: id, Version: packets.V5, SessionExpiryInterval: math.MaxUint32})
			tx.PutSubscription(number, &mqtt.StoredSubscription{SubscriptionID: 2, Filter: "$share/g/jobs", QoS: 2})
			tx.PutReceived(number, 7)
		}
		transfer(b, `{"echo":1}`+"\n")
		enqueue(mqtt.StoredReference{Session: b, QoS: 2, Retain: true, IDs: []uint32{3, 2, 2}}, mqtt.StoredBody{
			Topic: "t", Payload: []byte{0xff, 0}, QoS: 2, Retain: true, Origin: "pub", Properties: []byte(stamp + contentTypeRaw),
		})
		enqueue(mqtt.StoredReference{Session: b, QoS: 2}, mqtt.StoredBody{Topic: "t", Payload: []byte("b has it"), QoS: 2})
		tx.Release(b, place, 200*place)
		enqueue(mqtt.StoredReference{Session: b, QoS: 1, Share: "$share/g/jobs", IDs: []uint32{9, 1, 1, 5, 5}}, mqtt.StoredBody{
			Topic: "jobs", Payload: []byte("shared"), QoS: 1, Origin: "pub", ExpiresAt: time.Now().Add(time.Minute).UnixNano(),
		})
		transfer(b, `{"client_id":"x","number":4,"topic":"moved","origin":"pub","properties":"AwADcmF3","qos":1,"ids":[5],"stamp":9}`+"\none\ntwo")
		transfer(b, `{"client_id":"x","number":4,"subscriptions":[{"filter":"moved","qos":1}]}`+"\n")
		transfer(c, `{"echoed":1}`+"\n")

		stamped := mqtt.StoredBody{Topic: "own", Payload: []byte("stamped"), QoS: 1, Retain: true, Properties: []byte(stamp + contentTypeRaw), Seq: 1}
		tx.Retain(&stamped)
		tx.Enqueue(&stamped, []mqtt.StoredReference{{Session: local, Place: 1, Total: 200, QoS: 1}})
		for _, notebook := range []string{"members/cleared", "members/doubts", "members/ledgers", "messages-from"} {
			tx.PutNote(notebook, mqtt.Note{Key: "key", Value: []byte("value")})
		}
		for _, number := range []uint64{local, local + 100} { // the second session has ended
			tx.PutNote("members/connects", mqtt.Note{Key: string(binary.BigEndian.AppendUint64(nil, number)), Value: binary.BigEndian.AppendUint64(nil, 1)})
		}
	})
	return sc
}

func expectQueueOfB(t *testing.T, sc *testkit.Scenario) {
	t.Helper()
	page, err := sc.QueuedMessages(t.Context(), queueOfB, "", 0)
	var got []string
	for _, m := range page.Messages {
		pk := m.Packet
		got = append(got, fmt.Sprintf("%s %q %d %t %q %v %s", pk.Topic, pk.Payload, pk.QoS, pk.Retain, pk.Properties.ContentType, pk.Properties.SubscriptionIDs, m.Publisher))
	}
	want := []string{`t "\xff\x00" 2 true "raw" [] pub`, `jobs "shared" 1 false "" [] pub`, `moved "one\ntwo" 1 false "raw" [] pub`}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %q, %v; want %q", got, err, want)
	}
	if info, _ := sc.Session(queueOfB); info.Queued != len(want) || info.Subscriptions != 0 || info.InflightReceived != 0 || !info.ExpiresAt.IsZero() {
		t.Errorf("the session is %+v", info)
	}
	if _, exists := sc.Session(queueOfC); exists {
		t.Error("the queue without messages still exists")
	}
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

func TestMemberQueueStaysUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := testkit.QuietOptions()
		o.Capabilities = mqtt.Capabilities{MaximumSessionExpiryInterval: 600, MaximumDurableQueueMessages: 2, MaximumQueuedMessages: 3, QueuePolicy: mqtt.DropOldest}
		sc := memberScenario(t, o)
		sc.StartServer()
		sc.Expect("local", "stamped")
		sc.Offline("other", "other", 1) // the queue for b does not use up the total limit
		sc.MustPublish("other", "1", 1)
		sc.MustPublish("other", "2", 1)
		sc.Expect("other", "1", "2")

		for range 2 {
			sc.MustPublish("jobs", "not for b", 1)
			worker := sc.ConnectClean("worker")
			worker.Subscribe("$share/g/jobs", 1)
			testkit.Advance(time.Hour)
			testkit.ExpectNothing(t, worker)
			expectQueueOfB(t, sc)
			sc.Crash()
		}
		mqtttest.DialRefused(t, sc.Server, testkit.CleanConnect(packets.V5, queueOfB))
		_, collectorErr := sc.AddCollector(queueOfB, mqtt.CollectorOptions{})
		_, subscribeErr := sc.SubscribeClient(queueOfB, []packets.Subscription{{Filter: "#", QoS: 1}}, 0)
		_, purgeErr := sc.PurgeQueue(t.Context(), queueOfB, "")
		if collectorErr == nil || subscribeErr == nil || purgeErr == nil {
			t.Errorf("a change was accepted: %v, %v, %v", collectorErr, subscribeErr, purgeErr)
		}
		expectQueueOfB(t, sc)

		worker := sc.ConnectClean("worker")
		worker.Subscribe("$share/g/jobs", 1)
		if err := sc.DeleteSession(queueOfB); err != nil {
			t.Fatal(err)
		}
		testkit.ExpectNothing(t, worker)
		sc.Crash()
		testkit.Advance(time.Second)
		if _, exists := sc.Session(queueOfB); exists || countNotes(t, sc, "members/checked") != 0 {
			t.Error("something is left of the deleted queue")
		}
	})
}

func TestMemberStoreKeepsItsMessagesWithoutTheirStamps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := memberScenario(t, testkit.QuietOptions())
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
		if n := countNotes(t, sc, "members/cleared", "members/doubts", "members/ledgers", "messages-from"); n != 0 {
			t.Errorf("%d obsolete records are left", n)
		}
		if n := countNotes(t, sc, "members/connects"); n != 1 {
			t.Errorf("%d connect times are left, want that of the existing session", n)
		}
	})
}

// A start that can write nothing is like one that crashes at once.
func TestMemberStoreIsCleanedUpAfterAFailedStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := memberScenario(t, testkit.QuietOptions())
		store := sc.Store(t)
		sc.Fail(errors.New("the disk is broken"))
		failed := mqtt.New(&mqtt.Options{Store: store, Logger: slog.New(slog.DiscardHandler)})
		if _, exists := failed.Session(queueOfB); !exists {
			t.Error("the store was not loaded")
		}
		_ = failed.Close()
		sc.Fail(nil)
		sc.StartServer()
		expectQueueOfB(t, sc)
	})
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
