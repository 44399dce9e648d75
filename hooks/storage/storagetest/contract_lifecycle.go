package storagetest

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func testAtomic(t *testing.T, store mqtt.Store) {
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.PutSession(&mqtt.StoredSession{Session: 1, ClientID: "a"})
		tx.DeleteSession(1)
		tx.PutSession(&mqtt.StoredSession{Session: 2, ClientID: "a"})
		tx.Enqueue(message(1), []mqtt.StoredReference{reference(2, 1)})
		tx.Dequeue(2, 1)
		tx.Enqueue(message(2), []mqtt.StoredReference{reference(2, 2)})
	})
	wantSeqs(t, store, 2, 2)
	if got := load(t, store).Sessions; len(got) != 1 || got[0].Session != 2 {
		t.Errorf("sessions %+v", got)
	}
	bad := mqtt.StoredSession{Session: 3, ClientID: "b", Will: &packets.Will{Topic: "t"}}
	bad.Will.Properties.ContentType = strings.Repeat("x", 70_000)
	tx := store.Begin()
	tx.Enqueue(message(3), []mqtt.StoredReference{reference(2, 3)})
	tx.PutSession(&bad)
	result := make(chan error, 1)
	tx.Commit(mqtt.StoreSynced, func(err error) { result <- err })
	if err := <-result; err == nil {
		t.Error("a will that cannot be sent was stored")
	}
	wantSeqs(t, store, 2, 2)
}

func testOrder(t *testing.T, store mqtt.Store) {
	const commits = 300
	results := make(chan int, commits)
	for i := range commits {
		tx := store.Begin()
		if i%7 != 0 {
			tx.Enqueue(message(i), []mqtt.StoredReference{reference(1, uint64(i)+1)})
		}
		tx.Commit(mqtt.StoreLevel(i%3), func(err error) {
			if err != nil {
				t.Errorf("Commit: %v", err)
			}
			results <- i
		})
	}
	for i := range commits {
		if got := <-results; got != i {
			t.Fatalf("commit %d was done as number %d", got, i)
		}
	}
	if store.Pending() != 0 {
		t.Errorf("Pending = %d", store.Pending())
	}
}

func testDiscard(t *testing.T, store mqtt.Store) {
	tx := store.Begin()
	tx.Enqueue(message(1), []mqtt.StoredReference{reference(1, 1), reference(2, 1)})
	tx.Retain(message(1))
	tx.Discard()
	commit(t, store, func(tx mqtt.StoreTx) { tx.Enqueue(message(2), []mqtt.StoredReference{reference(1, 2)}) })
	wantSeqs(t, store, 1, 2)
	wantSeqs(t, store, 2)
	if got := load(t, store).Retained; len(got) > 0 {
		t.Errorf("retained %v", got)
	}
}

func testClose(t *testing.T, store mqtt.Store) {
	results := make(chan error, 2)
	done := func(err error) { results <- err }
	tx := store.Begin()
	tx.Retain(message(1))
	tx.Commit(mqtt.StoreLazy, done)
	tx = store.Begin()
	tx.Retain(message(2))
	if err := store.Close(); err != nil {
		t.Fatalf("Close: %v", err)
	}
	if err := <-results; err != nil {
		t.Errorf("a commit before Close: %v", err)
	}
	tx.Commit(mqtt.StoreSynced, done)
	if err := <-results; err == nil {
		t.Error("a commit after Close succeeded")
	}
	if _, err := store.Load(); err == nil {
		t.Error("Load after Close succeeded")
	}
	if err := store.Queue(1, 0, 1, func(*mqtt.StoredDelivery) bool { return true }); err == nil {
		t.Error("Queue after Close succeeded")
	}
	if err := store.Close(); err != nil {
		t.Errorf("second Close: %v", err)
	}
}

// testEnded covers sessions without a ClientID, which have ended and owe messages to others.
func testEnded(t *testing.T, store mqtt.Store) {
	commit(t, store, func(tx mqtt.StoreTx) {
		for session := range uint64(3) {
			tx.PutSession(&mqtt.StoredSession{Session: session + 1})
			tx.Enqueue(message(1), []mqtt.StoredReference{reference(session+1, 1)})
		}
	})
	if state := load(t, store); len(state.Sessions) != 3 {
		t.Errorf("sessions %+v, want all three", state.Sessions)
	}
	commit(t, store, func(mqtt.StoreTx) {})
	for session := range uint64(3) {
		wantSeqs(t, store, session+1, 1)
	}
}

func testReopen(t *testing.T, open Open) {
	dir := t.TempDir()
	store := open(t, dir)
	want := sessions()
	retained := bodies()
	commit(t, store, func(tx mqtt.StoreTx) {
		for i := range want {
			tx.PutSession(&want[i])
		}
		for i := range retained {
			tx.Retain(&retained[i])
		}
		tx.PutReceived(2, 5)
		for seq := range uint64(5) {
			tx.Enqueue(message(int(seq)), []mqtt.StoredReference{reference(1, seq+1), reference(2, seq+1)})
		}
	})
	for round := range 3 {
		tx := store.Begin()
		tx.Dequeue(1, uint64(round)+1)
		tx.Commit(mqtt.StoreLazy, nil)
		if err := store.Close(); err != nil {
			t.Fatalf("Close: %v", err)
		}
		store = open(t, dir)
		state := load(t, store)
		equalSessions(t, state.Sessions, want)
		if len(state.Retained) != len(retained) || len(state.Received) != 1 {
			t.Errorf("%d retained, %d received", len(state.Retained), len(state.Received))
		}
		wantSeqs(t, store, 1, []uint64{1, 2, 3, 4, 5}[round+1:]...)
		wantSeqs(t, store, 2, 1, 2, 3, 4, 5)
		if got := queue(t, store, 2, 3, 4); len(got) != 1 || !reflect.DeepEqual(got[0].Body, *message(2)) {
			t.Errorf("delivery 3 is %+v", got)
		}
		// New messages must not overwrite old ones.
		commit(t, store, func(tx mqtt.StoreTx) {
			tx.Enqueue(message(77), []mqtt.StoredReference{reference(3, uint64(round)+1), reference(4, uint64(round)+1)})
		})
	}
	if err := store.Close(); err != nil {
		t.Fatalf("Close: %v", err)
	}
}

func testNextSession(t *testing.T, open Open) {
	dir := t.TempDir()
	used := uint64(0)
	for round := range 4 {
		store := open(t, dir)
		next := load(t, store).NextSession
		if next <= used {
			t.Errorf("round %d: NextSession = %d, but %d was used", round, next, used)
		}
		for range 1500 {
			used = next
			next++
			tx := store.Begin()
			tx.PutSession(&mqtt.StoredSession{Session: used, ClientID: "c"})
			tx.Commit(mqtt.StoreLazy, nil)
		}
		for back := range uint64(5) { // the highest ones leave no trace of their own
			tx := store.Begin()
			tx.DeleteSession(used - back)
			tx.Commit(mqtt.StoreLazy, nil)
		}
		if err := store.Close(); err != nil {
			t.Fatalf("Close: %v", err)
		}
	}
}

func testDuplicateSessions(t *testing.T, open Open) {
	dir := t.TempDir()
	store := open(t, dir)
	commit(t, store, func(tx mqtt.StoreTx) {
		for session := range uint64(6) {
			tx.PutSession(&mqtt.StoredSession{Session: session + 1, ClientID: fmt.Sprint("c", session%2)})
			sub := subscription(session+1, "f", nil)
			tx.PutSubscription(session+1, &sub)
			tx.Enqueue(message(1), []mqtt.StoredReference{reference(session+1, 1)})
		}
	})
	for range 2 {
		state := load(t, store)
		if len(state.Sessions) != 2 || state.Sessions[0].Session+state.Sessions[1].Session != 11 {
			t.Errorf("sessions %+v", state.Sessions)
		}
		if len(state.Subscriptions) != 2 {
			t.Errorf("subscriptions %+v", state.Subscriptions)
		}
		commit(t, store, func(mqtt.StoreTx) {})
		wantSeqs(t, store, 5, 1)
		wantSeqs(t, store, 6, 1)
		if err := store.Close(); err != nil {
			t.Fatalf("Close: %v", err)
		}
		store = open(t, dir)
	}
	if err := store.Close(); err != nil {
		t.Fatalf("Close: %v", err)
	}
}
