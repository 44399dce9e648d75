package migration

import (
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
)

// bridgesNotebook has a record once release 0.5 has paused a bridge, or discarded one of its messages.
const bridgesNotebook = "bridges"

// backlogUntil returns the time up to which queued messages may be from release 0.4, which kept all of them during an
// outage. It is zero if the store shows that 0.5 has run the bridges. If that is unknown, messages are delivered.
func (m *migration) backlogUntil() time.Time {
	until := time.Now().UTC()
	_ = m.server.Notebook(bridgesNotebook).Range("", "", func(string, []byte) bool { // after an error, it is unknown
		until = time.Time{}
		return false
	})
	return until
}

// createdAt returns the current time if a store without a record is new. That of an earlier release has the sessions of its bridges.
func (m *migration) createdAt() time.Time {
	store, ok := m.server.Options().Store.(*storage.Store)
	if !ok {
		return time.Time{}
	}
	empty, err := store.Empty()
	if err != nil || !empty {
		return time.Time{}
	}
	return time.Now().UTC()
}
