package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// archiveSource is a broker that is running or stopped.
type archiveSource struct {
	config       *config.Config
	store        kv.Snapshotter // nil unless hasLocalStore
	clusterFiles map[string][]byte
	scratch      string // replaces scratchDir
	invalid      bool   // see Manifest
}

// scratchDir returns where the store is copied to. Pebble needs only hard links if that is on the store's file system.
func scratchDir(cfg *config.Config) string {
	if cfg.Store.Engine == config.Bolt || cfg.Store.Engine == config.Badger {
		return Dir(cfg)
	}
	return cfg.DataDir
}

// withTempDir calls f with a new directory, which stores.RemovePartial removes after a crash.
func withTempDir(parent string, f func(dir string) error) error {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(parent, "archive.partial-")
	if err != nil {
		return err
	}
	return errors.Join(f(dir), os.RemoveAll(dir))
}

func (s *archiveSource) write(ctx context.Context, w io.Writer) (*Manifest, error) {
	c, err := collect(s.config)
	if err != nil {
		return nil, err
	}
	c.Invalid = s.invalid
	for name, content := range s.clusterFiles {
		c.files[dataArea+name] = content
	}
	switch {
	case !hasLocalStore(c.Engine):
		return &c.Manifest, writeArchive(ctx, w, &c.Manifest, c.files, "")
	case s.store == nil:
		return nil, errors.New("the store is not available")
	}
	return &c.Manifest, withTempDir(cmp.Or(s.scratch, scratchDir(s.config)), func(dir string) error {
		dir = filepath.Join(dir, storeArea)
		copied, err := storage.Backup(s.store, dir, c.Engine, stores.Engines[c.Engine].Inspect(ctx))
		if err != nil {
			return err
		}
		c.Records, c.Damaged = stores.CountRecords(&copied.Inventory), copied.Inventory.Damaged
		return writeArchive(ctx, w, &c.Manifest, c.files, dir)
	})
}

// WriteStopped writes an archive of a stopped broker. cfg has no stored changes yet.
func WriteStopped(ctx context.Context, cfg *config.Config, w io.Writer) (err error) {
	info, err := os.Stat(cfg.DataDir)
	if err != nil {
		return fmt.Errorf("%w; pass the broker's data directory with --data", err)
	}
	if err := checkOwner(info); err != nil {
		return err
	}
	if cfg.Cluster.Address != "" || datadir.Exists(cfg.DataDir, datadir.ClusterDir) {
		return fmt.Errorf("%s belongs to a cluster node, whose data may be out of date; run the command while the cluster is running", cfg.DataDir)
	}
	lock, err := datadir.Open(cfg.DataDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	changes, err := datadir.ChangesIn(cfg.DataDir).Load()
	if err = cmp.Or(datadir.CheckRestoreFinished(cfg.DataDir), err); err != nil {
		return err
	}
	datadir.KeepListenerIDs(cfg)
	source := new(archiveSource)
	if source.config, err = cfg.WithStored(changes, (*config.Config).Validate); err != nil {
		return err
	}
	if !hasLocalStore(cfg.Store.Engine) {
		_, err = source.write(ctx, w)
		return err
	}
	store, err := stores.Find(cfg.DataDir)
	if err != nil {
		return err
	}
	if err := checkEngine(store.Name, cfg); err != nil {
		return err
	}
	return store.Use(func(opened kv.KV) error {
		source.store, _ = opened.(kv.Snapshotter)
		_, err := source.write(ctx, w)
		return err
	})
}

func checkEngine(found string, cfg *config.Config) error {
	if found != cfg.Store.Engine {
		return fmt.Errorf("the store uses the %s engine, but store.engine is %s; use the broker's configuration and environment variables", found, cfg.Store.Engine)
	}
	return nil
}

var _ rest.Archives = (*Manager)(nil)

// UseCluster adds a cluster's state to archives, as files by their names in the data directory. Call it before Start.
func (m *Manager) UseCluster(files func() (map[string][]byte, error)) { m.clusterFiles = files }

// AdminsMayDownload implements rest.Archives.
func (m *Manager) AdminsMayDownload() bool { return m.config().Backups.AdminsDownloadArchives }

// WriteArchive implements rest.Archives.
func (m *Manager) WriteArchive(ctx context.Context, w io.Writer) error {
	made, err := m.writeArchive(ctx, w)
	if err == nil {
		m.log.Info("archive exported", "records", made.Records)
	}
	return err
}

func (m *Manager) writeArchive(ctx context.Context, w io.Writer) (_ *Manifest, err error) {
	source := &archiveSource{config: m.config()}
	if err := m.checkSpace(scratchDir(source.config), m.scratchBytes()+minFreeBytes); err != nil {
		if source.scratch = os.TempDir(); m.checkSpace(source.scratch, m.storeBytes()+minFreeBytes) != nil {
			return nil, err
		}
	}
	source.invalid = m.CheckFiles != nil && m.CheckFiles(source.config) != nil
	if m.clusterFiles != nil {
		if source.clusterFiles, err = m.clusterFiles(); err != nil {
			return nil, err
		}
	}
	source.store, _ = m.store.(kv.Snapshotter)
	return source.write(ctx, w)
}

func (m *Manager) storeBytes() int64 {
	if store, ok := m.store.(*storage.Store); ok {
		return int64(store.Stats().Engine.DiskBytes)
	}
	return 0
}

// scratchBytes returns the space that is needed in scratchDir.
func (m *Manager) scratchBytes() int64 {
	if scratchDir(m.config()) == m.dataDir {
		return 0
	}
	return m.storeBytes()
}

// CreateArchive implements rest.Archives.
func (m *Manager) CreateArchive(ctx context.Context, name string) (path string, records, damaged int64, err error) {
	if err := checkManualName(name); err != nil {
		return "", 0, 0, err
	}
	defer m.rescan()
	b, err := m.saveArchive(ctx, name)
	return b.Directory, b.Records, b.Damaged, err
}

// saveArchive writes an archive to the backup directory. It gets its name only once it is complete.
func (m *Manager) saveArchive(ctx context.Context, name string) (apitypes.Backup, error) {
	b := apitypes.Backup{Directory: absolute(filepath.Join(m.dir, filepath.Base(name)+archiveSuffix))}
	if err := cmp.Or(m.checkUnused(name), m.checkSpace(m.dir, m.storeBytes()+m.scratchBytes()+2*minFreeBytes)); err != nil {
		return b, err
	}
	err := withTempDir(m.dir, func(dir string) error {
		partial := filepath.Join(dir, "archive")
		err := createSynced(partial, func(w io.Writer) error {
			made, err := m.writeArchive(ctx, w)
			if err == nil {
				b.Records, b.Damaged = made.Records, made.Damaged
			}
			return err
		})
		if err = cmp.Or(err, m.checkUnused(name)); err != nil {
			return err
		}
		return errors.Join(os.Rename(partial, b.Directory), wholefile.SyncDir(m.dir))
	})
	return b, err
}

// OpenArchive implements rest.Archives.
func (m *Manager) OpenArchive(name string) (io.ReadCloser, error) {
	b, err := m.find(name)
	if err != nil || !b.Archive {
		return nil, fs.ErrNotExist
	}
	return os.Open(b.Directory)
}
