package userdb

import (
	"fmt"
	"iter"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
)

var _, testHash, _ = passwd.NewSecret()

// disk is an engine that can be full. Like a real one, it then refuses batches that only add.
type disk struct {
	*memory.Store
	full atomic.Bool
	// refused is set after a refusal, since the committer then retries with the replacements only.
	refused bool
}

func (d *disk) Apply(b *kv.Batch, durable bool) error {
	if d.refused = d.full.Load() && b.Grows() && !d.refused; d.refused {
		return fmt.Errorf("raise the maximum%.0w", kv.ErrNoSpace)
	}
	return d.Store.Apply(b, durable)
}

func newServer(t testing.TB) (*mqtt.Server, *disk) {
	d := &disk{Store: memory.New()}
	store, err := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{})
	must(t, err)
	t.Cleanup(func() { store.Close() })
	return mqtt.New(&mqtt.Options{Store: store}), d
}

func open(t testing.TB, server *mqtt.Server) *DB {
	db, err := Open(server, Options{})
	must(t, err)
	t.Cleanup(func() { db.Stop() })
	return db
}

// newDB returns a database without a store.
func newDB(t testing.TB, objects ...Object) *DB {
	db := open(t, mqtt.New(nil))
	put(t, db, objects...)
	return db
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func putAll(objects ...Object) func(*Tx) error {
	return func(tx *Tx) error {
		for _, o := range objects {
			if err := tx.Put(o); err != nil {
				return err
			}
		}
		return nil
	}
}

func put(t testing.TB, db *DB, objects ...Object) {
	t.Helper()
	must(t, db.Update(t.Context(), putAll(objects...)))
}

func remove(t testing.TB, db *DB, kind Kind, name string) {
	t.Helper()
	must(t, db.Update(t.Context(), func(tx *Tx) error { return tx.Delete(kind, name) }))
}

func links(names ...string) (all []Link) {
	for _, name := range names {
		all = append(all, Link{Name: name})
	}
	return all
}

func allow(a Action, topic string) Rule { return Rule{Allow: true, Action: a, Topic: topic} }
func deny(a Action, topic string) Rule  { return Rule{Action: a, Topic: topic} }

// devices writes n users that hold the role "device".
func devices(tx *Tx, n int) error {
	for i := range n {
		if err := tx.Put(&User{Name: device(i), PasswordHash: testHash, Roles: links("device")}); err != nil {
			return err
		}
	}
	return nil
}

// device returns names that are not in ascending order.
func device(i int) string { return fmt.Sprintf("device-%08x", uint32(i)*2654435761) }

func names(t testing.TB, users iter.Seq2[*User, error]) (all []string) {
	t.Helper()
	for u, err := range users {
		must(t, err)
		all = append(all, u.Name)
	}
	return all
}

// records returns how many records with a prefix are stored.
func records(t testing.TB, db *DB, prefix string) (n int) {
	must(t, db.book.Range(prefix, string(rune(prefix[0]+1)), func(string, []byte) bool { n++; return true }))
	return n
}
