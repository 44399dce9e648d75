package stores

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/migration"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// BackupFunc makes a backup. Unless dataDir is empty, it includes the API keys and bans from there.
type BackupFunc func(ctx context.Context, name, dataDir string) (apitypes.Backup, error)

// Backups returns a function that backs up a running broker's store under the directory parent, or nil if the
// broker stores nothing.
func Backups(kind string, store mqtt.Store, parent string) BackupFunc {
	if kind == config.Redis {
		return func(context.Context, string, string) (apitypes.Backup, error) {
			return apitypes.Backup{}, errors.New(`the store is in Redis; to back it up, run "redis-cli BGSAVE" on the Redis server and copy the resulting file`)
		}
	}
	source, ok := store.(*storage.Store)
	engine, known := Engines[kind]
	if !ok || !known {
		return nil
	}
	return func(ctx context.Context, name, dataDir string) (apitypes.Backup, error) {
		dir := filepath.Join(parent, filepath.Base(name))
		m, err := storage.Backup(withKeysAndBans{source, dataDir}, dir, engine.Name, engine.Inspect(ctx))
		if err != nil {
			return apitypes.Backup{}, err
		}
		if dir, err = filepath.Abs(dir); err != nil {
			return apitypes.Backup{}, err
		}
		return Summarize(dir, m), nil
	}
}

// Summarize describes a backup for the management API.
func Summarize(dir string, m *storage.Manifest) apitypes.Backup {
	return apitypes.Backup{Directory: dir, Records: CountRecords(&m.Inventory), Damaged: m.Inventory.Damaged}
}

// Inspect returns an opener for a copy that is read once, alongside a running broker. Reading fails when ctx
// is done.
func (e Engine) Inspect(ctx context.Context) storage.OpenDir {
	open := e.Open
	if e.Name == config.Pebble {
		open = openPebble(pebble.Options{CacheSize: 1 << 20, MemTableSize: 1 << 20, FS: pacedFS{vfs.Default, ctx.Err}})
	}
	return func(dir string) (kv.KV, error) {
		opened, err := open(dir)
		return engineOf(cancelableKV{opened, ctx.Err}, err)
	}
}

// cancelableKV stops a Range as soon as canceled returns an error.
type cancelableKV struct {
	kv.KV
	canceled func() error
}

// Range implements kv.KV.
func (c cancelableKV) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	err := c.KV.Range(from, to, reverse, func(k, v []byte) bool { return c.canceled() == nil && fn(k, v) })
	return cmp.Or(c.canceled(), err)
}

// LoginsNotebook is the name of the bucket that holds the dashboard's login sessions.
const LoginsNotebook = "logins"

// FinishRestore deletes the dashboard's login sessions, since those in a backup may have been revoked after it
// was made. storeOnly means that the backup has no configuration.
func (s Offline) FinishRestore(storeOnly bool) error {
	opened, err := storage.New(func() (kv.KV, error) { return s.Open(s.Dir) }, storage.Options{Name: s.Dir})
	if err != nil {
		return err
	}
	commitErr := commitNotes(opened, func(tx mqtt.NoteTx) {
		tx.DeleteNotes(LoginsNotebook, "", "")
		if storeOnly {
			err = migration.ProtectRestored(opened, tx)
		}
	})
	return errors.Join(err, commitErr, opened.Close())
}

// BrokerCA returns the certificate of the broker's CA in DER, or nil if the store has none that can be read.
func (s Offline) BrokerCA() (der []byte, err error) {
	opened, err := storage.New(func() (kv.KV, error) { return s.Open(s.Dir) }, storage.Options{Name: s.Dir})
	if err != nil {
		return nil, err
	}
	var record struct{ Certificate []byte }
	err = opened.Notes(datadir.CANotebook, datadir.CAKey, datadir.CAKey+"\x00", func(_ string, value []byte) bool { return json.Unmarshal(value, &record) == nil })
	return record.Certificate, errors.Join(err, opened.Close())
}

// RemovePartial removes the leftovers of killed backups and restores from directories that belong to
// this process.
func RemovePartial(log *slog.Logger, dirs ...string) {
	for _, dir := range dirs {
		removed, err := storage.RemovePartial(dir)
		if len(removed) > 0 {
			log.Info("removed files left by an interrupted backup or restore", "paths", removed)
		}
		if err != nil {
			log.Warn("cannot remove files left by an interrupted backup or restore", "err", err)
		}
	}
}
