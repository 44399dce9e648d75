package migration

import (
	"errors"

	"github.com/linnetmq/linnet/mqtt"
)

// Where the store records that the user database is enabled; see config.Protection.
const ProtectionNotebook, ProtectionKey = "access", "protection"

// ProtectRestored is for a store that was restored without its configuration. Releases up to 0.5 did not record whether the
// user database was enabled, so one that has been used counts as enabled.
func ProtectRestored(store mqtt.NoteStore, tx mqtt.NoteTx) error {
	var hasRecord, hasDatabase bool
	find := func(book string, found *bool) error {
		return store.Notes(book, "", "", func(string, []byte) bool { *found = true; return false })
	}
	err := errors.Join(find(notebook, &hasRecord), find(ProtectionNotebook, &hasRecord), find(usersNotebook, &hasDatabase))
	if err == nil && hasDatabase && !hasRecord {
		tx.PutNote(ProtectionNotebook, mqtt.Note{Key: ProtectionKey, Value: []byte("{}")})
	}
	return err
}
