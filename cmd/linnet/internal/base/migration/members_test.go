package migration

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// These tests have records as releases 0.3 to 0.8 wrote them for a member. test/released opens real stores.

const (
	queueOfB, queueOfC = "linnet:member:b", "linnet:member:c"
	local, forB, forC  = 1, 2, 3 // the numbers of the sessions
	traceparent        = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
)

var (
	discard = slog.New(slog.DiscardHandler)
	large   = strings.Repeat("x", batchBytes) // it ends a write

	// messagesForB is how release 0.9 lists the queue.
	messagesForB = []string{
		`t "\xff\x00" 2 true "raw" [] pub`,
		`jobs "shared" 1 false "" [] pub`,
		`own "xxxxxxxxxxxx" 1 false "" [] pub`,
		`moved "one\ntwo" 1 false "raw" [] pub`,
		`$SYS/member/parcel "{unreadable" 2 false "" [] `,
		`traced "" 1 false "" [{traceparent ` + traceparent + `}] pub`,
	}
)

// memberDisk has the store of a member that was killed. It has messages for b, and none for c. Release 0.9 deletes the
// records without a message when it serves.
func memberDisk(t *testing.T, servedBy09 bool) kv.KV {
	t.Helper()
	const stamp, contentTypeRaw = "\x0b\x02\x0b\x02", "\x03\x00\x03raw"
	d := bridgetest.NewDisk()
	store := openStore(t, d)
	defer store.Close()
	err := commit(store, func(tx mqtt.NoteTx) {
		place := uint64(0)
		enqueue := func(ref mqtt.StoredReference, body mqtt.StoredBody, others ...mqtt.StoredReference) {
			place++
			ref.Place, ref.Total = place, 2*batchBytes*place
			tx.Enqueue(&body, append(others, ref))
		}
		transfer := func(session uint64, record string) {
			enqueue(mqtt.StoredReference{Session: session, QoS: 2}, mqtt.StoredBody{Topic: transferTopic, Payload: []byte(record), QoS: 2})
		}
		for number, id := range map[uint64]string{local: "local", forB: queueOfB, forC: queueOfC} {
			tx.PutSession(&mqtt.StoredSession{Session: number, ClientID: id, Version: packets.V5, SessionExpiryInterval: math.MaxUint32, DisconnectedAt: time.Now()})
		}
		tx.PutSubscription(forB, &mqtt.StoredSubscription{SubscriptionID: 2, Filter: "$share/g/jobs", QoS: 2})
		tx.PutReceived(forB, 7)
		transfer(forB, `{"echo":1}`+"\n")
		enqueue(mqtt.StoredReference{Session: forB, QoS: 2, Retain: true, IDs: []uint32{3, 2, 2}}, mqtt.StoredBody{
			Topic: "t", Payload: []byte{0xff, 0}, QoS: 2, Retain: true, Origin: "pub", Properties: []byte(stamp + contentTypeRaw),
		})
		enqueue(mqtt.StoredReference{Session: forB, QoS: 2}, mqtt.StoredBody{Topic: "t", Payload: []byte("b has it"), QoS: 2})
		tx.Release(forB, place, 2*batchBytes*place)
		enqueue(mqtt.StoredReference{Session: forB, QoS: 1, Share: "$share/g/jobs", IDs: []uint32{9, 1, 1, 5, 5}}, mqtt.StoredBody{
			Topic: "jobs", Payload: []byte("shared"), QoS: 1, Origin: "pub", ExpiresAt: time.Now().Add(time.Minute).UnixNano(),
		})
		enqueue(mqtt.StoredReference{Session: forB, QoS: 1, IDs: []uint32{1}}, mqtt.StoredBody{Topic: "own", Payload: []byte(large), QoS: 1, Origin: "pub"},
			mqtt.StoredReference{Session: local, Place: 1, Total: 2 * batchBytes, QoS: 1})
		transfer(forB, `{"client_id":"x","number":4,"topic":"moved","origin":"pub","properties":"AwADcmF3","qos":1,"ids":[5],"stamp":9}`+"\none\ntwo")
		transfer(forB, `{"client_id":"x","number":4,"subscriptions":[{"filter":"moved","qos":1}]}`+"\n")
		transfer(forB, "{unreadable")
		enqueue(mqtt.StoredReference{Session: forB, QoS: 1, IDs: []uint32{1}}, mqtt.StoredBody{
			Topic: "traced", QoS: 1, Origin: "pub", Properties: []byte("\x26\x00\x0btraceparent\x00\x37" + traceparent),
		})
		transfer(forC, `{"echoed":1}`+"\n")
		notebooks := []string{"members/cleared", "members/doubts", "members/ledgers", "messages-from"}
		if servedBy09 {
			notebooks = []string{"members/checked"}
			tx.DeleteSession(forC)
			for _, place := range []uint64{1, 3, 7} {
				tx.Dequeue(forB, place)
			}
		}
		for _, name := range notebooks {
			tx.PutNote(name, mqtt.Note{Key: "key", Value: []byte("value")})
		}
	})
	if err = errors.Join(err, store.Compact()); err != nil {
		t.Fatal(err)
	}
	return d
}

func openStore(t *testing.T, d kv.KV) *storage.Store {
	t.Helper()
	store, err := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// convert does what the program does with a store before it serves.
func convert(t *testing.T, d kv.KV) error {
	t.Helper()
	store := openStore(t, d)
	defer store.Close()
	return ConvertMembers(store, discard)
}

func mustConvert(t *testing.T, d kv.KV) {
	t.Helper()
	if err := convert(t, d); err != nil {
		t.Fatal(err)
	}
}

func serveFrom(t *testing.T, d kv.KV) *mqtttest.Server {
	t.Helper()
	return mqtttest.NewServerWith(t, &mqtt.Options{Store: openStore(t, d), Logger: discard, Capabilities: mqtt.Capabilities{MaximumSessionExpiryInterval: 600}})
}

func listed(t *testing.T, s *mqtttest.Server, clientID string) (all []string) {
	t.Helper()
	for cursor := ""; ; {
		page, err := s.QueuedMessages(t.Context(), clientID, cursor, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range page.Messages {
			pk := m.Packet
			if !m.Sent || m.Shared || len(pk.Properties.SubscriptionIDs) > 0 || pk.Topic == "own" && string(pk.Payload) != large {
				t.Errorf("the message on %s is sent: %t, shared: %t, with the identifiers %v and %d bytes", pk.Topic, m.Sent, m.Shared, pk.Properties.SubscriptionIDs, len(pk.Payload))
			}
			all = append(all, fmt.Sprintf("%s %.12q %d %t %q %v %s", pk.Topic, pk.Payload, pk.QoS, pk.Retain, pk.Properties.ContentType, pk.Properties.User, m.Publisher))
		}
		if cursor = page.Next; cursor == "" {
			return all
		}
	}
}

func expectConverted(t *testing.T, s *mqtttest.Server) {
	t.Helper()
	if got := listed(t, s, queueOfB); !slices.Equal(got, messagesForB) {
		t.Fatalf("got %q, want %q", got, messagesForB)
	}
	if info, _ := s.Session(queueOfB); info.Queued != len(messagesForB) || info.Subscriptions != 0 || info.InflightReceived != 0 || !info.ExpiresAt.IsZero() {
		t.Errorf("the session is %+v", info)
	}
	if _, exists := s.Session(queueOfC); exists {
		t.Error("the queue without messages still exists")
	}
	for _, name := range memberNotebooks {
		if value, err := s.Notebook(name).Get("key"); value != nil || err != nil {
			t.Errorf("the notebook %s has %q, %v", name, value, err)
		}
	}
}

// failingDisk fails from one write on, and counts the reads of sessions and queues.
type failingDisk struct {
	kv.KV
	failure
	writesLeft, scans atomic.Int64
}

type failure struct {
	err       error
	isApplied bool // the first write that fails takes effect
}

func (d *failingDisk) Apply(b *kv.Batch, durable bool) error {
	if errors.Is(d.err, kv.ErrNoSpace) && !b.Grows() {
		return d.KV.Apply(b, durable)
	}
	switch left := d.writesLeft.Add(-1); {
	case left >= 0:
		return d.KV.Apply(b, durable)
	case left == -1 && d.isApplied:
		return errors.Join(d.KV.Apply(b, durable), d.err)
	}
	return d.err
}

func (d *failingDisk) Range(from, to []byte, reverse bool, f func(k, v []byte) bool) error {
	if len(from) > 0 && strings.IndexByte("sqr", from[0]) >= 0 {
		d.scans.Add(1)
	}
	return d.KV.Range(from, to, reverse, f)
}

// A crash leaves the same data as a write that fails, and so does a backup of that moment.
func TestMemberConversionSurvivesEveryFailure(t *testing.T) {
	t.Parallel()
	broken := errors.New("the disk is broken")
	for name, f := range map[string]failure{"full": {err: kv.ErrNoSpace}, "lost": {err: broken}, "applied": {broken, true}} {
		for _, servedBy09 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/served by 0.9: %t", name, servedBy09), func(t *testing.T) {
				t.Parallel()
				for writes, finished := int64(0), false; !finished; writes++ {
					synctest.Test(t, func(t *testing.T) { finished = failAndContinue(t, memberDisk(t, servedBy09), f, writes) })
					if t.Failed() || finished && writes < 4 {
						t.Fatalf("after %d writes", writes)
					}
				}
			})
		}
	}
}

// failAndContinue reports whether the conversion has finished before the failure.
func failAndContinue(t *testing.T, d kv.KV, f failure, writes int64) bool {
	t.Helper()
	failing := &failingDisk{KV: d, failure: f}
	failing.writesLeft.Store(writes)
	err := convert(t, failing)
	if hasFailed := failing.writesLeft.Load() < 0; hasFailed != (err != nil) {
		t.Fatalf("a write has failed: %t, but the result is %v", hasFailed, err)
	}

	// The library alone refuses the store, or else finds it converted.
	store := openStore(t, d)
	_, refusal := store.Load()
	_ = store.Close() // nothing was written
	switch {
	case refusal == nil:
	case err == nil || !errors.Is(refusal, kv.ErrFormat) || !strings.Contains(refusal.Error(), queueOfB):
		t.Fatalf("the conversion returned %v, and the library %v", err, refusal)
	default:
		mustConvert(t, d)
	}
	s := serveFrom(t, d)
	expectConverted(t, s)
	if got := listed(t, s, "local"); len(got) != 1 {
		t.Errorf("the session that shared a message with b has %q", got)
	}
	return err == nil
}

func TestMemberQueueStaysUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := memberDisk(t, false)
		for _, deletes := range []bool{false, true} {
			mustConvert(t, d)
			s := serveFrom(t, d)
			expectConverted(t, s)
			worker := mqtttest.Dial(t, s, &packets.Connect{Version: packets.V5, ClientID: "worker", CleanStart: true})
			worker.Subscribe("$share/g/jobs", 1)
			<-time.After(time.Hour)
			mqtttest.DialRefused(t, s, &packets.Connect{Version: packets.V5, ClientID: queueOfB, CleanStart: true})
			expectConverted(t, s)
			if deletes {
				if err := s.DeleteSession(queueOfB); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Wait()
			worker.Publish("jobs", "not for b", 0, false)
			if pk := worker.Message(); string(pk.Payload) != "not for b" {
				t.Errorf("the worker got %q", pk.Payload)
			}
			_ = s.Close() // the next round or the check below reads what it has left
		}
		if _, exists := serveFrom(t, d).Session(queueOfB); exists {
			t.Error("the deleted queue is back")
		}
	})
}

func TestStoreWithoutMembersIsSearchedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := bridgetest.NewDisk()
		_ = openStore(t, d).Close() // it only writes the version
		full := &failingDisk{KV: d, err: kv.ErrNoSpace}
		mustConvert(t, full)
		mustConvert(t, d)
		later := &failingDisk{KV: d, err: errors.New("no write is expected")}
		mustConvert(t, later)
		if first, scans, writes := full.scans.Load(), later.scans.Load(), -later.writesLeft.Load(); first != 1 || scans != 0 || writes != 0 {
			t.Errorf("the first start has %d scans, and a later one %d scans and %d writes", first, scans, writes)
		}
	})
}
