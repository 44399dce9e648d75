package userdb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

// Options configures a DB.
type Options struct {
	// Reviewer may be nil.
	Reviewer Reviewer
	// UnlockedVersion, if set, returns the last version at which restrictions were stored without their author.
	UnlockedVersion func() uint64
	// Logger may be nil.
	Logger *slog.Logger
}

// DB is the user database of one server. It is safe for concurrent use.
//
// The lock order is importSlot, writeSlot, view, and then the locks of the cache.
type DB struct {
	server  *mqtt.Server
	book    *mqtt.Notebook
	private atomic.Pointer[auth.Private]
	log     *slog.Logger

	reviewer        Reviewer      // may be nil
	unlockedVersion func() uint64 // may be nil

	// lifetime ends with Stop. Writes use it instead of their caller's context, so that their outcome is known.
	lifetime   context.Context
	stop       context.CancelFunc
	background sync.WaitGroup

	importSlot chan struct{} // capacity 1; held for an import, and for the cleanup after one
	writeSlot  chan struct{} // capacity 1; held for an Update, and for each batch of other writes

	// Guarded by writeSlot.
	issued  uint64     // the highest version that was given to a transaction
	running *importRun // nil unless an import is running

	// view decides which stored records are visible. Changing its fields also requires writeSlot.
	view   sync.RWMutex
	meta   meta
	hidden map[string][]byte // the previous values of the records that are being written

	cache      cache
	rechecks   rechecker
	tidyWanted chan struct{} // capacity 1
	unsure     atomic.Bool   // memory may differ from the store, because a read or write has failed

	commits, failures atomic.Uint64
}

// Open opens the database in the server's store, or in memory if there is no store. It reads no users. The
// auth.Hook that has the database as a source calls Stop; otherwise the caller must.
func Open(server *mqtt.Server, o Options) (*DB, error) {
	db := &DB{
		server: server, book: server.Notebook(notebook), log: o.Logger, reviewer: o.Reviewer, unlockedVersion: o.UnlockedVersion,
		importSlot: make(chan struct{}, 1), writeSlot: make(chan struct{}, 1), tidyWanted: make(chan struct{}, 1),
	}
	if db.log == nil {
		db.log = slog.New(slog.DiscardHandler)
	}
	db.SetPrivate(nil)
	db.rechecks.init()
	var err error
	if db.meta, err = db.readMeta(); err == nil {
		db.cache.settings, err = db.node(settingsKey)
	}
	if err != nil {
		return nil, fmt.Errorf("open the user database: %w", err)
	}
	db.issued = db.meta.Version
	db.lifetime, db.stop = context.WithCancel(context.Background())
	server.Tenants().Register(db.tenantResource())
	db.background.Go(db.runRechecks)
	db.background.Go(db.runMaintenance)
	signal(db.tidyWanted)
	return db, nil
}

var _ mqtt.Stopper = (*DB)(nil)

// Stop ends the background work. Later changes fail with mqtt.ErrServerClosed.
func (db *DB) Stop() error {
	db.stop()
	db.background.Wait()
	return nil
}

// SetPrivate sets further topics that the defaults do not allow. The caller rechecks the clients.
func (db *DB) SetPrivate(topics auth.Private) { db.private.Store(&topics) }

// HasUsers reports whether a server's store has users, without opening the database.
func HasUsers(server *mqtt.Server) (bool, error) {
	m, err := (&DB{book: server.Notebook(notebook)}).readMeta()
	return m.Counts.Users > 0, err
}

// Durable reports whether the database is in a store, and so survives a restart.
func (db *DB) Durable() bool { return db.book.Durable() }

// Stats describes the database. Commits, Failures and Rechecks count since Open.
type Stats struct {
	Counts
	Version  uint64 // increases with every change
	Cached   int    // objects in memory
	Commits  uint64 // successful updates and imports
	Failures uint64 // writes that the store refused or failed
	Rechecks uint64 // passes over the connected clients
}

// Stats returns the statistics without reading the store.
func (db *DB) Stats() Stats {
	db.view.RLock()
	defer db.view.RUnlock()
	return Stats{
		Counts: db.meta.Counts, Version: db.meta.Version, Cached: db.cache.size(),
		Commits: db.commits.Load(), Failures: db.failures.Load(), Rechecks: db.rechecks.passes.Load(),
	}
}

// User returns a user, or ErrNotFound.
func (db *DB) User(name string) (*User, error) {
	return fetch(db.get, userPrefix+name, db.user)
}

// Group returns a group, or ErrNotFound.
func (db *DB) Group(name string) (*Group, error) {
	return fetch(db.get, groupPrefix+name, (*record).group)
}

// Role returns a role, or ErrNotFound.
func (db *DB) Role(name string) (*Role, error) {
	return fetch(db.get, rolePrefix+name, (*record).role)
}

// Settings returns the settings.
func (db *DB) Settings() (*Settings, error) { return fetch(db.get, settingsKey, (*record).settings) }

func (db *DB) readMeta() (meta, error) {
	m := meta{Format: initialFormat, Version: initialVersion}
	raw, err := db.book.Get(metaKey)
	if err == nil && raw != nil {
		err = json.Unmarshal(raw, &m)
	}
	if err == nil && m.Format > format {
		err = fmt.Errorf("it has format %d, but this release reads only format %d; upgrade Linnet", m.Format, format)
	}
	return m, err
}

// get returns the committed value of a record.
func (db *DB) get(key string) ([]byte, error) {
	db.view.RLock()
	defer db.view.RUnlock()
	return db.getLocked(key)
}

// getLocked is like get. The caller holds db.view.
func (db *DB) getLocked(key string) ([]byte, error) {
	raw, err := db.stored(key)
	if err != nil {
		return nil, err
	}
	return db.committedLocked(key, raw)
}

// stored returns what the store has for an object, whether or not it is committed.
func (db *DB) stored(key string) ([]byte, error) {
	if len(key) > 1+MaximumName {
		return nil, nil
	}
	return db.book.Get(key)
}

// committedLocked returns the committed value of a record for which the store has raw. The caller holds db.view.
func (db *DB) committedLocked(key string, raw []byte) ([]byte, error) {
	if previous, ok := db.hidden[key]; ok {
		return previous, nil
	}
	if version, _ := header(raw); version != 0 && version == db.meta.Import {
		return db.book.Get(undoPrefix + key)
	}
	return raw, nil
}

// acquire takes a slot.
func (db *DB) acquire(ctx context.Context, slot chan<- struct{}) error {
	if db.lifetime.Err() != nil {
		return mqtt.ErrServerClosed
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case slot <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-db.lifetime.Done():
		return mqtt.ErrServerClosed
	}
}

// writing calls f with db.writeSlot held, once memory agrees with the store.
func (db *DB) writing(ctx context.Context, f func() error) error {
	if err := db.acquire(ctx, db.writeSlot); err != nil {
		return err
	}
	defer func() { <-db.writeSlot }()
	if db.unsure.Swap(false) {
		m, err := db.readMeta()
		if err != nil {
			db.markUnsure()
			return err
		}
		db.issued = max(db.issued, m.Version)
		db.publish(m, nil, true)
	}
	return f()
}

// write commits notes together with next. previous has the committed values of the objects that change;
// readers see those until the write is on disk. The caller holds db.writeSlot.
func (db *DB) write(next meta, notes []mqtt.Note, previous map[string][]byte) error {
	next.Version = db.issued
	raw, err := json.Marshal(next)
	if err != nil {
		return err
	}
	db.view.Lock()
	db.hidden = previous
	db.view.Unlock()
	if err = db.book.Write(db.lifetime, append(notes, mqtt.Note{Key: metaKey, Value: raw})...); err == nil {
		db.publish(next, previous, db.meta.Import != 0 && next.Import == 0)
		return nil
	}
	db.failures.Add(1)
	db.publish(db.meta, nil, false)
	if !errors.Is(err, mqtt.ErrStoreFull) && !errors.Is(err, mqtt.ErrStoreDown) { // it may have been stored
		db.markUnsure()
	}
	return err
}

// publish makes a write visible, and applies it to connected clients. It reloads the cached objects whose keys
// are in changed, or all of them. The caller holds db.writeSlot.
func (db *DB) publish(m meta, changed map[string][]byte, all bool) {
	db.view.Lock()
	defer db.view.Unlock()
	db.meta, db.hidden = m, nil
	if nodes := db.cache.inUse(changed, all); db.reloadLocked(nodes) {
		db.rechecks.request(nodes)
	}
}

func (db *DB) markUnsure() {
	db.unsure.Store(true)
	signal(db.tidyWanted)
}

// signal wakes the goroutine that waits on a channel of capacity 1.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
