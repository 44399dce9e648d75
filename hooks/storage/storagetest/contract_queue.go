package storagetest

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
)

func reference(session, seq uint64) mqtt.StoredReference {
	return mqtt.StoredReference{Session: session, Place: seq, Total: seq * 100, QoS: 1}
}

func message(n int) *mqtt.StoredBody {
	return &mqtt.StoredBody{Topic: fmt.Sprint("t/", n), Payload: fmt.Appendf(nil, "payload %0*d", n%2*300, n), QoS: 1, Origin: "p"} // a store may share only large ones
}

func seqs(list []*mqtt.StoredDelivery) (got []uint64) {
	for _, d := range list {
		got = append(got, d.Reference.Place)
	}
	return got
}

func wantSeqs(t *testing.T, store mqtt.Store, session uint64, want ...uint64) {
	t.Helper()
	if got := seqs(queue(t, store, session, 0, math.MaxUint64)); !slices.Equal(got, want) {
		t.Errorf("session %d has the places %v, want %v", session, got, want)
	}
	first, last, err := store.QueueEnds(session)
	if err != nil {
		t.Errorf("QueueEnds(%d): %v", session, err)
	}
	if len(want) == 0 {
		if first.Session != 0 || last.Session != 0 || first.Place != 0 || last.Place != 0 {
			t.Errorf("QueueEnds(%d) = %v, %v; want none", session, first, last)
		}
		return
	}
	for _, end := range []struct {
		got   mqtt.StoredReference
		place uint64
	}{{first, want[0]}, {last, want[len(want)-1]}} {
		if end.got.Session != session || end.got.Place != end.place || end.got.Total != end.place*100 {
			t.Errorf("QueueEnds(%d) = %+v, %+v; want the places %d and %d", session, first, last, want[0], want[len(want)-1])
		}
	}
}

func testQueue(t *testing.T, store mqtt.Store) {
	refs := []mqtt.StoredReference{
		{Session: 7, Place: 1, Total: 100},
		{Session: 7, Place: 2, Total: 200, QoS: 2, Retain: true, IDs: []uint32{1, 268_435_455}, Share: "$share/g/t/+"},
		{Session: 7, Place: 255, Total: 25500, QoS: 1},
		{Session: 7, Place: 256, Total: 25600, QoS: 1},
		{Session: 7, Place: 1 << 40, Total: 100 << 40, IDs: []uint32{5}},
		{Session: 8, Place: 1, Total: 100},
	}
	messages := bodies()
	commit(t, store, func(tx mqtt.StoreTx) {
		for i, r := range refs {
			tx.Enqueue(&messages[i], []mqtt.StoredReference{r})
		}
		tx.Enqueue(&messages[0], nil)
	})
	got := queue(t, store, 7, 0, math.MaxUint64)
	if len(got) != 5 {
		t.Fatalf("%d deliveries, want 5", len(got))
	}
	for i, d := range got {
		if !reflect.DeepEqual(d.Reference, refs[i]) || !reflect.DeepEqual(d.Body, messages[i]) || d.Released {
			t.Errorf("delivery %d: %.300v", i, fmt.Sprintf("%+v", d))
		}
	}
	wantSeqs(t, store, 7, 1, 2, 255, 256, 1<<40)
	wantSeqs(t, store, 8, 1)
	if got := seqs(queue(t, store, 7, 2, 256)); !slices.Equal(got, []uint64{2, 255}) {
		t.Errorf("from 2 to 256: %v", got)
	}
	n := 0
	if err := store.Queue(7, 0, math.MaxUint64, func(*mqtt.StoredDelivery) bool { n++; return n < 2 }); err != nil || n != 2 {
		t.Errorf("Queue went on: %d, %v", n, err)
	}
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.Dequeue(7, 1)
		tx.Dequeue(7, 256)
		tx.Dequeue(7, 3)
	})
	wantSeqs(t, store, 7, 2, 255, 1<<40)
	wantSeqs(t, store, 8, 1)
}

func testShared(t *testing.T, store mqtt.Store) {
	const receivers = 300
	body := bodies()[1]
	var to []mqtt.StoredReference
	for i := range uint64(receivers) {
		r := reference(1000-i*3, i+1)
		if i%2 == 0 {
			r.IDs, r.QoS = []uint32{uint32(i + 1)}, 2
		}
		to = append(to, r)
	}
	commit(t, store, func(tx mqtt.StoreTx) { tx.Enqueue(&body, to) })
	for _, r := range to {
		got := queue(t, store, r.Session, 0, math.MaxUint64)
		if len(got) != 1 || !reflect.DeepEqual(got[0].Reference, r) || !reflect.DeepEqual(got[0].Body, body) {
			t.Fatalf("session %d: %v", r.Session, got)
		}
	}
	for i, r := range to[:receivers-1] {
		commit(t, store, func(tx mqtt.StoreTx) {
			switch i % 4 {
			case 0:
				tx.Dequeue(r.Session, r.Place)
			case 1:
				tx.DequeueBefore(r.Session, r.Place+1)
			case 2:
				tx.Release(r.Session, r.Place, r.Total)
			case 3:
				tx.DeleteSession(r.Session)
			}
		})
	}
	last := to[receivers-1]
	if got := queue(t, store, last.Session, 0, math.MaxUint64); len(got) != 1 || !reflect.DeepEqual(got[0].Body, body) {
		t.Errorf("the last one has lost its message: %v", got)
	}
	commit(t, store, func(tx mqtt.StoreTx) { tx.Dequeue(last.Session, last.Place) })
	wantSeqs(t, store, last.Session)
}

func testRelease(t *testing.T, store mqtt.Store) {
	commit(t, store, func(tx mqtt.StoreTx) {
		for seq := range uint64(3) {
			tx.Enqueue(message(int(seq)), []mqtt.StoredReference{reference(1, seq+1)})
		}
	})
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.Release(1, 1, 100)
		tx.Release(1, 3, 300)
	})
	wantSeqs(t, store, 1, 1, 2, 3)
	for i, d := range queue(t, store, 1, 0, math.MaxUint64) {
		if released := i != 1; d.Released != released || (d.Body.Topic == "") != released || d.Reference.Total != uint64(i+1)*100 {
			t.Errorf("delivery %d: %+v", i, d)
		}
	}
	commit(t, store, func(tx mqtt.StoreTx) { tx.Dequeue(1, 1) })
	wantSeqs(t, store, 1, 2, 3)
}

func testDequeueBefore(t *testing.T, store mqtt.Store) {
	commit(t, store, func(tx mqtt.StoreTx) {
		for seq := range uint64(600) {
			tx.Enqueue(message(int(seq)), []mqtt.StoredReference{reference(1, seq+1), reference(2, seq+1)})
		}
	})
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.DequeueBefore(1, 598)
		tx.DequeueBefore(2, 0)
		tx.DequeueBefore(3, 100)
	})
	wantSeqs(t, store, 1, 598, 599, 600)
	if got := queue(t, store, 2, 0, math.MaxUint64); len(got) != 600 || got[599].Body.Topic != "t/599" {
		t.Errorf("the other session has %d deliveries", len(got))
	}
	commit(t, store, func(tx mqtt.StoreTx) { tx.DequeueBefore(1, math.MaxUint64) })
	wantSeqs(t, store, 1)
}

func testDeleteSession(t *testing.T, store mqtt.Store) {
	commit(t, store, func(tx mqtt.StoreTx) {
		for _, session := range []uint64{1, 2} {
			tx.PutSession(&mqtt.StoredSession{Session: session, ClientID: fmt.Sprint("c", session)})
			sub := subscription(session, "f", nil)
			tx.PutSubscription(session, &sub)
			tx.PutReceived(session, 9)
			tx.Enqueue(message(1), []mqtt.StoredReference{reference(session, 1)})
		}
	})
	commit(t, store, func(tx mqtt.StoreTx) { tx.DeleteSession(1) })
	state := load(t, store)
	if len(state.Sessions) != 1 || len(state.Subscriptions) != 1 || len(state.Received) != 1 || state.Sessions[0].Session != 2 ||
		state.Subscriptions[0].Session != 2 || state.Received[0].Session != 2 {
		t.Errorf("left: %+v", state)
	}
	wantSeqs(t, store, 2, 1)
	if state.NextSession <= 2 {
		t.Errorf("NextSession = %d", state.NextSession)
	}
}
