package userdb

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// An import writes a batch when it has this many objects or bytes, which bounds its memory.
const (
	batchObjects = 4096
	batchBytes   = 2 << 20
)

// Progress counts the users, groups and roles that an import has written. An object counts each time.
type Progress struct{ Created, Replaced Counts }

// ImportSummary is what the management API reports about an import.
type ImportSummary struct {
	Created  Counts        `json:"created"`
	Replaced Counts        `json:"replaced"`
	DryRun   bool          `json:"dry_run,omitempty"`
	Changes  []UserChanges `json:"changes,omitempty" nullable:"false"`
	Warnings []string      `json:"warnings,omitempty" nullable:"false"`
}

// UserChanges counts the users that an import changes in one way.
type UserChanges struct {
	Change   string   `json:"change" example:"password removed"`
	Users    int      `json:"users"`
	Examples []string `json:"examples" nullable:"false" doc:"The first few usernames."`
}

// importRun is the state of a running import.
type importRun struct {
	flush    func() error
	progress Progress
	failed   error      // of a batch; the import cannot continue
	users    *keyFilter // nil until the first batch has been written

	// Guarded by DB.writeSlot.
	staged   bool            // a batch has been written
	updated  map[string]bool // keys that updates have changed since the last batch
	conflict string          // the key of a record that an update has overwritten
}

// Import is like Update for any number of objects, in bounded memory. It writes them in batches that stay
// invisible until f has returned nil; after an error or a crash, nothing has changed. Roles and groups must
// come before the objects that link to them. progress, if not nil, is called after each batch.
//
// Imports run one at a time, but f may be slow: logins and updates continue meanwhile. If an update changes
// an object that the import has already written, the update wins and the import fails with ErrChanged.
func (db *DB) Import(ctx context.Context, progress func(Progress), f func(*Tx) error) (Progress, error) {
	if err := db.acquire(ctx, db.importSlot); err != nil {
		return Progress{}, err
	}
	defer signal(db.tidyWanted)
	defer func() { <-db.importSlot }()
	if err := db.tidyImport(ctx); err != nil {
		return Progress{}, err
	}
	run, tx := &importRun{updated: map[string]bool{}}, db.newTx(0)
	tx.run = run
	tx.base = func(key string) ([]byte, error) {
		if run.users.lacks(key) {
			return nil, nil
		}
		return db.stored(key)
	}
	run.flush = func() error {
		run.failed = db.writing(ctx, tx.stage)
		if run.failed == nil && run.users == nil {
			run.users, run.failed = db.filterUsers(ctx)
		}
		if run.failed == nil && progress != nil {
			progress(run.progress)
		}
		return run.failed
	}
	if err := db.writing(ctx, func() error {
		db.issued++
		tx.version, db.running = db.issued, run
		return nil
	}); err != nil {
		return Progress{}, err
	}
	defer func() {
		db.writeSlot <- struct{}{}
		db.running = nil
		<-db.writeSlot
	}()
	if err := f(tx); err != nil {
		return Progress{}, err
	}
	if err := db.writing(ctx, func() error { return tx.reportRemovals(tx.finishImport) }); err != nil {
		return Progress{}, err
	}
	db.log.Info("imported into the user database", "created", run.progress.Created.Users, "replaced", run.progress.Replaced.Users)
	return run.progress, nil
}

// Progress returns what an import has written so far.
func (tx *Tx) Progress() Progress { return tx.run.progress }

// count records that an object was written, and writes the batch if it is full. run may be nil.
func (run *importRun) count(tx *Tx, key string, created bool) error {
	switch {
	case run == nil:
		return nil
	case run.failed != nil:
		return run.failed
	case created:
		run.progress.Created.count(key, 1)
	default:
		run.progress.Replaced.count(key, 1)
	}
	if len(tx.changes) < batchObjects && tx.size < batchBytes {
		return nil
	}
	return run.flush()
}

// observe records the changes of an update that is about to be committed. run may be nil. The caller holds
// db.writeSlot.
func (run *importRun) observe(db *DB, update *Tx) error {
	if run == nil {
		return nil
	}
	for key, c := range update.changes {
		raw, err := db.stored(key)
		if err != nil {
			return err
		}
		if version, _ := header(raw); run.staged && version == db.meta.Import {
			run.conflict, c.imported = key, linkedIn(key, raw)
		}
		run.updated[key] = true
	}
	return nil
}

// checkImport returns an error if the import cannot continue. The caller holds db.writeSlot.
func (tx *Tx) checkImport() error {
	run := tx.run
	for key := range run.updated {
		run.users.add(key)
		if tx.changes[key] != nil {
			run.conflict = key
		}
	}
	clear(run.updated)
	if run.conflict != "" {
		return fmt.Errorf("%s %w during the import; run it again", describe(run.conflict), ErrChanged)
	}
	return run.failed
}

// stage writes a batch of an import, and saves the records that it replaces. The index entries of those stay
// until the import is committed. The caller holds db.writeSlot.
func (tx *Tx) stage() error {
	if err := tx.checkImport(); err != nil {
		return err
	}
	db := tx.db
	if !tx.run.staged { // readers must know the version before its first record appears
		next := db.meta
		next.Import, next.Undo = tx.version, true
		if err := db.write(next, nil, nil); err != nil {
			return err
		}
		tx.run.staged = true
	}
	notes := make([]mqtt.Note, 0, 2*len(tx.changes)+1)
	for _, key := range slices.Sorted(maps.Keys(tx.changes)) {
		c := tx.changes[key]
		tx.run.users.add(key)
		if version, _ := header(c.previous); c.previous != nil && version != tx.version {
			notes = append(notes, mqtt.Note{Key: undoPrefix + key, Value: c.previous})
		}
		notes = appendIndex(append(notes, mqtt.Note{Key: key, Value: c.raw}), key, c.linked, nil, []byte{})
	}
	clear(tx.changes)
	clear(tx.ids)
	tx.size = 0
	return db.write(db.meta, notes, nil)
}

// finishImport commits an import. One that fits into a batch is an ordinary commit. The caller holds
// db.writeSlot.
func (tx *Tx) finishImport() error {
	if !tx.run.staged {
		if err := tx.checkImport(); err != nil {
			return err
		}
		return tx.commit()
	}
	if err := tx.stage(); err != nil {
		return err
	}
	db, next := tx.db, tx.db.meta
	next.Import = 0
	next.add(tx.added)
	next.Format = max(next.Format, tx.format)
	db.issued++
	if err := db.write(next, nil, nil); err != nil {
		return err
	}
	db.commits.Add(1)
	tx.logWarnings()
	return nil
}
