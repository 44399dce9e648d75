package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/internal/yield"
)

// OpenDir opens the engine's store in an existing directory. Backup and Restore read the
// store once, sequentially, so a small cache is enough.
type OpenDir func(dir string) (kv.KV, error)

// Manifest describes a backup.
type Manifest struct {
	Format    int       `json:"format"` // of the manifest
	Engine    string    `json:"engine"`
	Made      time.Time `json:"made"`
	Inventory Inventory `json:"inventory"`
}

const (
	manifestFormat = 1
	manifestName   = "backup.json"
	backupData     = "store"
)

// Backup copies a live store into dir, which must not exist yet, then reads the copy back and records its
// contents in a manifest. The backup contains every transaction that completed before the call, and no
// partial one. It is built under a temporary name, so dir exists only once it is complete; after an error
// nothing is left behind.
//
// The error matches errors.ErrUnsupported if the engine cannot make snapshots. Damaged records are copied as
// they are, and counted in the manifest. Reading back is throttled while the rest of the program is busy.
func Backup(source kv.Snapshotter, dir, engine string, open OpenDir) (*Manifest, error) {
	m, err := backup(source, filepath.Clean(dir), engine, open)
	if err != nil {
		return nil, fmt.Errorf("back up store to %s: %w", dir, err)
	}
	return m, nil
}

func backup(source kv.Snapshotter, dir, engine string, open OpenDir) (m *Manifest, err error) {
	err = Build(dir, func(partial string) error {
		data := filepath.Join(partial, backupData)
		if err := source.Snapshot(data); err != nil {
			return err
		}
		pace := yield.NewPace()
		defer pace.Close()
		found, err := inspect(data, func(dir string) (kv.KV, error) {
			store, err := open(dir)
			return pacedKV{store, pace}, err
		})
		if err != nil {
			return err
		}
		m = &Manifest{Format: manifestFormat, Engine: engine, Made: time.Now().UTC().Truncate(time.Second), Inventory: *found}
		text, err := json.MarshalIndent(m, "", "\t")
		if err != nil {
			return err
		}
		return writeFile(filepath.Join(partial, manifestName), append(text, '\n'))
	})
	return m, err
}

// pacedKV throttles reads, to leave CPU time for the broker.
type pacedKV struct {
	kv.KV
	pace *yield.Pace
}

// Range implements kv.KV.
func (p pacedKV) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	return p.KV.Range(from, to, reverse, func(k, v []byte) bool {
		p.pace.Pass()
		return fn(k, v)
	})
}

// ReadManifest returns what Backup recorded about the backup in dir.
func ReadManifest(dir string) (*Manifest, error) {
	name := filepath.Join(dir, manifestName)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s is not a backup: %s is missing", dir, manifestName)
	}
	if err != nil {
		return nil, err
	}
	m := new(Manifest)
	if err := json.Unmarshal(text, m); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if m.Format != manifestFormat || m.Inventory.FormatVersion > formatVersion {
		return nil, fmt.Errorf("%s: the backup has format %d and store format %d, but this release reads formats %d and %d; use the release that created it, or a newer one: %w",
			name, m.Format, m.Inventory.FormatVersion, manifestFormat, formatVersion, kv.ErrFormat)
	}
	return m, nil
}

// Restore copies the backup in dir to target, which must not exist yet, and reads
// every record of the copy: target appears only once all of it matches the
// backup. After an error nothing is left behind. The backup is not changed. The copy
// is passed to [MarkRestored].
func Restore(dir, target string, open OpenDir) (*Manifest, error) {
	m, err := ReadManifest(dir)
	if err == nil {
		err = restore(m, dir, filepath.Clean(target), open)
	}
	if err != nil {
		return nil, fmt.Errorf("restore %s to %s: %w", dir, target, err)
	}
	return m, nil
}

func restore(m *Manifest, dir, target string, open OpenDir) (err error) {
	return Build(target, func(partial string) error {
		if err := os.CopyFS(partial, os.DirFS(filepath.Join(dir, backupData))); err != nil {
			return err
		}
		if err := syncTree(partial); err != nil {
			return err
		}
		found, err := inspect(partial, open)
		if err != nil {
			return err
		}
		if found.Digest != m.Inventory.Digest || found.Damaged != m.Inventory.Damaged || found.total() != m.Inventory.total() {
			return fmt.Errorf("the backup is damaged: it contains %s (%d damaged), but was created with %s (%d damaged)",
				found.total(), found.Damaged, m.Inventory.total(), m.Inventory.Damaged)
		}
		store, err := open(partial)
		if err != nil {
			return err
		}
		return errors.Join(MarkRestored(store), store.Close())
	})
}

func (i *Inventory) total() string {
	var all KindCounts
	for _, c := range i.Records {
		all.Records += c.Records
		all.Bytes += c.Bytes
	}
	return fmt.Sprintf("%d records of %d bytes", all.Records, all.Bytes)
}

// inspect reads a whole store, which must not be in use.
func inspect(dir string, open OpenDir) (*Inventory, error) {
	store, err := open(dir)
	if err != nil {
		return nil, err
	}
	found, err := Check(store, dir, func(*Problem) {})
	return found, errors.Join(err, store.Close())
}

// Build creates the directory dir, which must not exist. fill writes into a temporary
// directory next to it, so dir appears only once it is complete. After an error nothing is
// left behind.
func Build(dir string, fill func(partial string) error) (err error) {
	partial, err := makePartial(dir)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(partial))
		}
	}()
	if err = fill(partial); err != nil {
		return err
	}
	return finishPartial(partial, dir)
}

// makePartial creates an empty directory next to dir, which must not exist.
// It becomes dir once complete.
func makePartial(dir string) (string, error) {
	if _, err := os.Lstat(dir); err == nil {
		return "", fmt.Errorf("%s already exists; move it or choose another path: %w", dir, fs.ErrExist)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o750); err != nil {
		return "", err
	}
	return os.MkdirTemp(filepath.Dir(dir), filepath.Base(dir)+partialMark)
}

// partialMark separates the name of an unfinished directory from its random suffix.
const partialMark = ".partial-"

// RemovePartial removes what Backup and Restore left in the directory parent when
// their process was killed, and returns what it removed. No Backup or Restore may be
// running there.
func RemovePartial(parent string) (removed []string, err error) {
	names, err := filepath.Glob(filepath.Join(parent, "*"+partialMark+"*"))
	for _, name := range names {
		_, number, _ := strings.Cut(filepath.Base(name), partialMark)
		if strings.Trim(number, "0123456789") != "" {
			continue
		}
		if _, e := os.Lstat(filepath.Join(name, manifestName)); !errors.Is(e, fs.ErrNotExist) {
			continue // a real backup that happens to have such a name
		}
		if e := os.RemoveAll(name); e != nil {
			err = errors.Join(err, e)
			continue
		}
		removed = append(removed, name)
	}
	return removed, err
}

// finishPartial renames a complete directory to its final name.
func finishPartial(partial, dir string) error {
	_ = os.Chmod(partial, 0o750) //nolint:gosec // lets the group read it, like a store; a share with a fixed owner refuses that
	if err := syncPath(partial); err != nil {
		return err
	}
	if err := os.Rename(partial, dir); err != nil {
		return err
	}
	return syncPath(filepath.Dir(dir))
}

func writeFile(name string, text []byte) error {
	if err := os.WriteFile(name, text, 0o600); err != nil {
		return err
	}
	return syncPath(name)
}

// syncTree syncs files and directories to disk.
func syncTree(dir string) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return syncPath(path)
	})
}

// syncPath syncs a file or a directory to disk.
func syncPath(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return wholefile.SyncDir(path)
	}
	access := os.O_RDONLY
	if runtime.GOOS == "windows" { // it syncs only files that are open for writing
		access = os.O_RDWR
	}
	f, err := os.OpenFile(path, access, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
