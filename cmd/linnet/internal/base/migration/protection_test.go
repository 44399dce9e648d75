package migration

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt"
)

func TestOnlyEarlierUsersAreProtectedAfterRestore(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ users, upgraded, want bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		s := newSite(t, false)
		if tt.users {
			s.put(usersNotebook, usersMetaKey, "{}")
		}
		if tt.upgraded {
			s.run()
		}
		store := s.server.Options().Store.(mqtt.NoteStore)
		tx, done := store.Begin().(mqtt.NoteTx), make(chan error, 1)
		s.check(ProtectRestored(store, tx))
		tx.Commit(mqtt.StoreSynced, func(err error) { done <- err })
		s.check(<-done)
		if got := s.get(ProtectionNotebook, ProtectionKey); (got != "") != tt.want {
			t.Errorf("%+v: the record is %q", tt, got)
		}
	}
}
