// Package migration records in the store which release has served from it, and adapts the data of earlier releases.
// It is the only place that infers where a store came from. docs/dev/migrations.md states what it promises.
package migration

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/mqtt"
)

// Where the Record is stored.
const notebook, recordKey = "release", "record"

// The origins of a store's tenants, besides datadir.UnknownRelease.
const (
	release04 datadir.Release = "0.4"
	release05 datadir.Release = "0.5"
)

// writeTimeout bounds how long a hung disk delays a start.
const writeTimeout = 10 * time.Second

// Record describes a store. Its zero value asks for no special treatment.
type Record struct {
	// Release is the last one that has served from the store, among those that write this record.
	Release datadir.Release `json:"release"`
	// Origin is the release that had managed the store's tenants before there was a record. It never changes.
	Origin datadir.Release `json:"origin"`
	// UsersVersion is the last version of the user database that release 0.4 may have written.
	UsersVersion uint64 `json:"users_version,omitempty"`
	// BacklogUntil is the time up to which release 0.4 may have queued messages for bridges. It never changes.
	BacklogUntil time.Time `json:"backlog_until,omitzero"`
	// CreatedAt is the time of the first start, if the store had no sessions or retained messages then. It never changes.
	CreatedAt time.Time `json:"created_at,omitzero"`

	// MissesDeletions reports that deleted tenants may lack a record, because Run has failed.
	MissesDeletions bool `json:"-"`
	// IsUpgrade reports that the record was from another release, so this is the first start since that has served.
	IsUpgrade bool `json:"-"`
}

// Run migrates the store of a server that does not serve yet. A failure does not prevent the start, because only a
// running broker can drain a full store. The result is then still safe to use, and the next start tries again.
func Run(server *mqtt.Server, log *slog.Logger) Record {
	if !server.Notebook(notebook).Durable() {
		return Record{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()
	m := &migration{server: server, log: log}
	if err := m.run(ctx); err != nil {
		log.Warn("cannot finish migrating the store; the next start tries again", "err", err, "new_tenants_refuse_earlier_credentials", m.MissesDeletions)
	}
	return m.Record
}

// IsUnrecorded reports whether a server has a store that Run has never seen, so it is new or from a release up to 0.5.
func IsUnrecorded(server *mqtt.Server) bool {
	book := server.Notebook(notebook)
	if !book.Durable() {
		return false
	}
	value, err := book.Get(recordKey)
	return value == nil && err == nil
}

// migration is one run of the steps.
type migration struct {
	Record
	server *mqtt.Server
	log    *slog.Logger
}

// run migrates a store once. The record is written last, so an interrupted migration is repeated.
func (m *migration) run(ctx context.Context) error {
	m.MissesDeletions = true
	var stored Record
	if err := m.read(notebook, recordKey, &stored); err != nil {
		return err
	}
	if stored.Origin != "" {
		m.Record = stored
	} else if err := m.migrateUnrecorded(ctx); err != nil {
		return err
	}
	m.Release = datadir.CurrentRelease()
	m.IsUpgrade = stored.Release != "" && stored.Release != m.Release
	if m.Record == stored {
		return nil
	}
	return m.write(ctx, notebook, recordKey, m.Record)
}

// migrateUnrecorded adapts a store without a record, which is new or from a release up to 0.5.
func (m *migration) migrateUnrecorded(ctx context.Context) error {
	found, err := m.examineTenants()
	if err != nil {
		return err
	}
	m.Origin = found.origin()
	m.BacklogUntil = m.backlogUntil()
	m.CreatedAt = m.createdAt()
	m.MissesDeletions = m.Origin != release05 && len(found.deleted) > 0
	if m.Origin == release04 {
		m.log.Info("migrating the tenants of release 0.4; they keep control of their users")
		if found.logIsFull {
			m.log.Warn("the change log may no longer list every tenant that release 0.4 has deleted; before you reuse the name of one, revoke its certificates and tokens")
		}
		if err := m.unlockUsers(); err != nil {
			return err
		}
	}
	return m.recordDeletions(ctx, found)
}

// read decodes a JSON record. It leaves v unchanged if there is none.
func (m *migration) read(book, key string, v any) error {
	value, err := m.server.Notebook(book).Get(key)
	if value == nil || err != nil {
		return err
	}
	if err := json.Unmarshal(value, v); err != nil {
		return fmt.Errorf("record %q of notebook %s is damaged; restore a backup: %w", key, book, err)
	}
	return nil
}

func (m *migration) write(ctx context.Context, book, key string, v any) error {
	value, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return m.server.Notebook(book).Write(ctx, mqtt.Note{Key: key, Value: value})
}
