// Package backups manages the backup directory of a running broker: the schedule, retention, the list for the
// management API, and the alarm. Package stores makes the copies. The directory is their only list, so operators
// may move and delete backups at any time. The package also writes archives of the whole broker, and restores both kinds.
package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// minFreeBytes is the free space below which the default engine stops accepting writes.
const minFreeBytes = 64 << 20

// Manager manages the backups of one broker.
type Manager struct {
	// CheckFiles, if set before Start, validates the files of each archive.
	CheckFiles func(*config.Config) error

	config       func() *config.Config // the current one
	dir, dataDir string
	log          *slog.Logger
	store        mqtt.Store
	copy         stores.BackupFunc // nil without a store
	disk         vfs.FS
	deviceOf     func(path string) (int64, error)
	clusterFiles func() (map[string][]byte, error) // nil without a cluster

	reloaded chan struct{} // capacity 1

	totalSize slowness.Reading[int64]
	scans     slowness.Meter

	mu       sync.Mutex
	started  time.Time // of the scheduled backup in progress; zero if there is none
	lastGood time.Time // zero if there is no good backup
	since    time.Time // when the schedule or the alarm was enabled; zero while both are off
	failure  error     // of the last scheduled backup
	failures int

	misplaced bool // the directory has backups, but its disk is missing
}

// New returns the manager for a store, which may be nil.
func New(current func() *config.Config, store mqtt.Store, log *slog.Logger) *Manager {
	cfg := current()
	return &Manager{
		config: current, dir: Dir(cfg), dataDir: cfg.DataDir, log: log, store: store, copy: stores.Backups(cfg.Store.Engine, store, Dir(cfg)), disk: vfs.Default,
		deviceOf: deviceOf, reloaded: make(chan struct{}, 1),
	}
}

// Dir returns the backup directory.
func Dir(cfg *config.Config) string {
	return cmp.Or(cfg.Backups.Directory, filepath.Join(cfg.DataDir, datadir.BackupDir))
}

// Manage adds the backups to the management API's options, and their size to the store's state if that is already set.
func (m *Manager) Manage(o *rest.Options) {
	o.Archives = m
	if o.Backups = m; m.copy != nil {
		o.Backup = m.createManual
	}
	if store := o.Store; store != nil {
		o.Store = func() apitypes.StoreState {
			state := store()
			state.BackupBytes = m.size()
			return state
		}
	}
}

// size returns the total size of the backups that can be read, or the last known one if the directory is slow.
func (m *Manager) size() int64 { return m.totalSize.Get(m.readSize) }

func (m *Manager) readSize() (bytes int64) {
	all, _ := m.List()
	for _, b := range all {
		bytes += b.Bytes
	}
	return bytes
}

func checkManualName(name string) error {
	if ownerOf(name) != "" {
		return fmt.Errorf("names such as %s are reserved for scheduled backups; choose another name", name)
	}
	return nil
}

func (m *Manager) checkUnused(name string) error {
	for _, path := range []string{filepath.Join(m.dir, name), filepath.Join(m.dir, name+archiveSuffix)} {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%s already exists; delete it or choose another name", path)
		}
	}
	return nil
}

func (m *Manager) createManual(ctx context.Context, name string) (apitypes.Backup, error) {
	if err := checkManualName(name); err != nil {
		return apitypes.Backup{}, err
	}
	if b, _ := m.find(name); b.Archive {
		return apitypes.Backup{}, fmt.Errorf("%s already exists; delete it or choose another name", b.Directory)
	}
	defer m.rescan()
	return m.create(ctx, name, minFreeBytes)
}

// checkSpace creates a directory, and returns an error if its disk has too little free space.
func (m *Manager) checkSpace(dir string, needed int64) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	if disk, err := m.disk.GetDiskUsage(dir); err == nil && int64(disk.AvailBytes) < needed {
		return fmt.Errorf("%s has %s of free space, but a backup requires %s; delete old backups, or set backups.directory to another disk",
			dir, bytesize.Format(int64(disk.AvailBytes)), bytesize.Format(needed))
	}
	return nil
}

// create backs up the store if the disk has enough free space.
func (m *Manager) create(ctx context.Context, name string, needed int64) (apitypes.Backup, error) {
	if err := m.checkSpace(m.dir, needed); err != nil {
		return apitypes.Backup{}, err
	}
	if m.config().Backups.IncludeKeysAndBans {
		return m.copy(ctx, name, m.dataDir)
	}
	return m.copy(ctx, name, "")
}

// List returns the complete backups, newest first.
func (m *Manager) List() ([]apitypes.BackupInfo, error) {
	all, err := m.scan()
	for i := range all {
		b := &all[i]
		if b.Archive {
			continue
		}
		b.Bytes, _ = stores.DirSize(b.Directory) // 0 if it is being deleted
		b.KeysAndBans = stores.HasKeysOrBans(b.Directory)
	}
	return all, err
}

// scan is like List, but reads only the manifests.
func (m *Manager) scan() (all []apitypes.BackupInfo, err error) {
	defer m.scans.Begin().End()
	entries, err := os.ReadDir(m.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		name := e.Name()
		if e.Type().IsRegular() {
			name = strings.TrimSuffix(name, archiveSuffix)
		}
		if b, err := m.find(name); err == nil && filepath.Base(b.Directory) == e.Name() {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, func(a, b apitypes.BackupInfo) int {
		return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(b.Name, a.Name))
	})
	return all, err
}

// find returns fs.ErrNotExist for anything but a backup, since the directory may also hold the operator's files.
func (m *Manager) find(name string) (apitypes.BackupInfo, error) {
	dir, err := filepath.Abs(filepath.Join(m.dir, name))
	if err != nil || filepath.Base(dir) != name {
		return apitypes.BackupInfo{}, fs.ErrNotExist
	}
	manifest, err := storage.ReadManifest(dir)
	if err != nil {
		return findArchive(name, dir+archiveSuffix)
	}
	return apitypes.BackupInfo{Backup: stores.Summarize(dir, manifest), Name: name, Created: manifest.Made, Engine: manifest.Engine, Scheduled: ownerOf(name) != ""}, nil
}

func findArchive(name, path string) (apitypes.BackupInfo, error) {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return apitypes.BackupInfo{}, fs.ErrNotExist
	}
	m, err := readManifest(path)
	if err != nil {
		return apitypes.BackupInfo{}, fs.ErrNotExist
	}
	return apitypes.BackupInfo{
		Directory: path, Records: m.Records, Damaged: m.Damaged,
		Name: name, Created: m.Created, Engine: m.Engine, Bytes: info.Size(), Scheduled: ownerOf(name) != "", KeysAndBans: true, Archive: true,
	}, nil
}

// Open returns the files of a backup that is not an archive.
func (m *Manager) Open(name string) (fs.FS, error) {
	b, err := m.find(name)
	if b.Archive {
		return nil, fs.ErrNotExist
	}
	return os.DirFS(b.Directory), err
}

// Delete deletes a backup.
func (m *Manager) Delete(name string) error {
	b, err := m.find(name)
	if err != nil {
		return err
	}
	defer m.rescan()
	return m.remove(&b)
}

// remove first moves the backup into a directory that stores.RemovePartial recognizes, so that a crash cannot
// leave a partial backup in the list. A full disk may have no room for that directory.
func (m *Manager) remove(b *apitypes.BackupInfo) error {
	trash, err := os.MkdirTemp(m.dir, "deleted.partial-")
	if err != nil {
		return os.RemoveAll(b.Directory)
	}
	return errors.Join(os.Rename(b.Directory, filepath.Join(trash, "backup")), os.RemoveAll(trash))
}

// rescan updates the time of the last good backup and the state of the disk, and returns this broker's scheduled backups, newest first.
func (m *Manager) rescan() (own []apitypes.BackupInfo) {
	all, _ := m.scan() // an unreadable directory counts as empty, which raises the alarm
	id := m.readID()
	var lastGood time.Time
	for _, b := range all {
		if b.Scheduled && ownerOf(b.Name) != id || b.Created.After(time.Now()) { // another broker's, or made while the clock was wrong
			continue
		}
		if b.Scheduled {
			own = append(own, b)
		}
		if b.Damaged == 0 && lastGood.IsZero() {
			lastGood = b.Created
		}
	}
	isDiskMissing := m.trackDisk()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastGood = lastGood
	m.misplaced = isDiskMissing && len(all) > 0 // a disk may be mounted only for each backup
	return own
}
