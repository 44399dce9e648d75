package storage_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// refuseCommits has a full store refuse one commit per second, as a running server does.
func refuseCommits(t *testing.T, store mqtt.Store, seconds int) {
	t.Helper()
	for range seconds {
		if err := try(store, func(tx mqtt.StoreTx) { tx.Retain(body(0)) }); !errors.Is(err, mqtt.ErrStoreFull) {
			t.Fatalf("commit without space: %v, want ErrStoreFull", err)
		}
		<-time.After(time.Second)
	}
}

// However a queue is emptied, a full store deletes its messages within seconds, shared ones included.
func TestFullStoreDeletesMessages(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(tx mqtt.StoreTx, session uint64){
		"delete the session": func(tx mqtt.StoreTx, session uint64) { tx.DeleteSession(session) },
		"acknowledge":        func(tx mqtt.StoreTx, session uint64) { tx.Dequeue(session, 1) },
		"remove a range":     func(tx mqtt.StoreTx, session uint64) { tx.DequeueBefore(session, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := newDisk()
				store := mustOpen(t, d.open, storage.Options{SweepAfter: time.Hour})
				defer mustClose(t, store)
				commit(t, store, func(tx mqtt.StoreTx) {
					tx.PutSession(&mqtt.StoredSession{Session: 1, ClientID: "a"})
					tx.PutSession(&mqtt.StoredSession{Session: 2, ClientID: "b"})
					tx.Enqueue(body(1), to(2, 1))
				})
				d.set(func(d *disk) { d.refuse = kv.ErrNoSpace })
				refuseCommits(t, store, 1)
				for i, left := range []int{1, 0} {
					commit(t, store, func(tx mqtt.StoreTx) { remove(tx, uint64(i+1)) })
					refuseCommits(t, store, 5)
					wantBodies(t, d, left)
					if got := len(d.keys(t, "q")); got != left {
						t.Errorf("%d references, want %d", got, left)
					}
				}
				passes := store.Stats().SweepPasses
				refuseCommits(t, store, 60)
				if got := store.Stats().SweepPasses - passes; got > 0 {
					t.Errorf("%d sweeps although nothing was removed", got)
				}
			})
		})
	}
}

// A session deleted from a full store stays deleted, and its number is not reused, even if it was never stored.
func TestSessionDeletedFromFullStoreStaysDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		store := mustOpen(t, d.open, storage.Options{})
		defer func() { mustClose(t, store) }()
		commit(t, store, func(tx mqtt.StoreTx) { tx.PutSession(&mqtt.StoredSession{Session: 1, ClientID: "a"}) })
		d.set(func(d *disk) { d.refuse = kv.ErrNoSpace })
		for _, session := range []uint64{1, 5000} {
			refuseCommits(t, store, 1)
			commit(t, store, func(tx mqtt.StoreTx) { tx.DeleteSession(session) })
		}
		mustClose(t, store)
		store = mustOpen(t, d.open, storage.Options{})
		if state := mustLoad(t, store); len(state.Sessions) > 0 || state.NextSession <= 5000 {
			t.Errorf("sessions %v, next number %d; want none, and more than 5000", state.Sessions, state.NextSession)
		}
	})
}

// A queue is purged however long the deletion of its session takes to commit.
func TestPurgeAfterSlowCommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newDisk()
		store := mustOpen(t, d.open, storage.Options{})
		defer mustClose(t, store)
		commit(t, store, func(tx mqtt.StoreTx) { tx.Enqueue(body(1), to(1, 1)) })
		commit(t, store, func(tx mqtt.StoreTx) {
			tx.DeleteSession(1)
			<-time.After(time.Minute)
		})
		<-time.After(5 * time.Second)
		if left := d.keys(t, "q"); len(left) > 0 {
			t.Errorf("references %q were not purged", left)
		}
	})
}
