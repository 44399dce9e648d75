package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// RestoreOptions specifies where a backup is restored.
type RestoreOptions struct {
	// DataDir must be locked by the caller.
	DataDir string
	// ConfigDir gets the configuration and its files. It defaults to a directory in DataDir.
	ConfigDir string
	// DataOnly restores only what was in the data directory, for a broker that still has its configuration.
	DataOnly bool
	// Replace sets existing files aside. Without it, they are an error.
	Replace bool
	// WrapStore, if set, lets the caller observe the verification of the store.
	WrapStore func(storage.OpenDir) storage.OpenDir
}

// restoration is a restore in progress. Until commit, it changes only staging directories.
type restoration struct {
	RestoreOptions
	data         *destination
	destinations []*destination // including data
	storeOnly    bool           // the backup has no configuration
	report       strings.Builder
}

// RestoreDir restores a backup of the store from its directory, and returns a report for the operator.
func RestoreDir(dir string, o RestoreOptions) (string, error) {
	return restore(o, func(r *restoration) error { return r.stageStoreBackup(dir, false) })
}

// Restore is like RestoreDir, for an archive or a downloaded backup of the store.
func Restore(archive io.Reader, o RestoreOptions) (string, error) {
	return restore(o, func(r *restoration) error {
		dir := filepath.Join(r.data.dir, datadir.StagingDir, "unpacked")
		m, names, err := unpack(archive, dir)
		if err != nil {
			return err
		}
		if m != nil {
			return r.stageArchive(m, dir, names)
		}
		names = slices.DeleteFunc(names, func(name string) bool { return filepath.Base(name) != "backup.json" })
		if len(names) != 1 {
			return damaged(fmt.Errorf("it contains %d backups", len(names)))
		}
		return r.stageStoreBackup(filepath.Join(dir, filepath.Dir(names[0])), true)
	})
}

func restore(o RestoreOptions, stage func(*restoration) error) (report string, err error) {
	r := &restoration{RestoreOptions: o}
	if r.data, err = r.open(o.DataDir); err != nil {
		return "", err
	}
	defer func() {
		for _, d := range r.destinations {
			err = errors.Join(err, d.close())
		}
	}()
	if datadir.Exists(o.DataDir, datadir.LockFile) {
		err = r.data.inheritOwner(datadir.LockFile)
	}
	if err := cmp.Or(err, r.data.setAside(datadir.StoreDir), r.checkConflicts()); err != nil { // before a long copy
		return "", err
	}
	if err := stage(r); err != nil {
		return "", fmt.Errorf("%w\nnothing was restored", err)
	}
	if err := r.commit(); err != nil {
		return "", err
	}
	return r.report.String(), nil
}

func (r *restoration) open(dir string) (*destination, error) {
	d, err := openDestination(dir)
	if err == nil {
		r.destinations = append(r.destinations, d)
	}
	return d, err
}

func (r *restoration) reportf(format string, args ...any) {
	r.report.WriteString(fmt.Sprintf(format, args...) + "\n")
}

func (r *restoration) checkConflicts() error {
	for _, d := range r.destinations {
		if len(d.obsolete) > 0 && !r.Replace {
			return fmt.Errorf("%s already exists; pass --replace to set the existing files aside, or choose another directory", filepath.Join(d.dir, d.obsolete[0]))
		}
	}
	return nil
}

// commit puts the staged files in place. If it is interrupted, a marker keeps the broker from starting with a part of them.
func (r *restoration) commit() error {
	err := r.checkConflicts()
	for _, d := range r.destinations {
		err = cmp.Or(err, d.finishStaging())
	}
	if err != nil {
		return err
	}
	if slices.Contains(r.data.obsolete, datadir.ClusterDir) {
		r.reportf("Warning: this was a cluster node. The backup takes effect only if you stop all other data nodes, and start them with empty data directories.")
	}
	root := r.data.root
	err = cmp.Or(root.WriteFile(datadir.RestoringFile, nil, 0o600), wholefile.SyncDir(r.data.dir))
	for _, d := range r.destinations {
		if err == nil {
			err = d.commit()
		}
		if d.aside != "" {
			r.reportf("The previous files are in %s; delete it when you no longer need them.", d.aside)
		}
	}
	if err == nil { // removing the file first keeps a symbolic link from redirecting the write
		err = cmp.Or(root.RemoveAll(datadir.RestoredFile), datadir.RecordRestore(r.data.dir), r.data.inheritOwner(datadir.RestoredFile))
	}
	if err != nil {
		return fmt.Errorf("%w; the restore is incomplete, so fix the cause and run it again with --replace", err)
	}
	return cmp.Or(root.Remove(datadir.RestoringFile), wholefile.SyncDir(r.data.dir))
}

// stageStore stages and verifies the store of a backup directory. If that is a temporary copy, the store is moved.
func (r *restoration) stageStore(dir string, temporary bool) error {
	m, err := storage.ReadManifest(dir)
	if err != nil {
		return err
	}
	engine, known := stores.Engines[m.Engine]
	if !known {
		return fmt.Errorf("the backup uses the store engine %q, which this version does not support", m.Engine)
	}
	open := engine.Inspect(context.Background())
	if r.WrapStore != nil {
		open = r.WrapStore(open)
	}
	target, err := r.data.stage(datadir.StoreDir)
	switch {
	case err != nil:
	case temporary:
		err = moveStore(filepath.Join(dir, datadir.StoreDir), stores.Engine{Name: m.Engine, Open: open}.At(target), &m.Inventory)
	default:
		_, err = storage.Restore(dir, target, open)
	}
	if err != nil {
		return err
	}
	r.reportf("store %s: %d records restored, as of %s", filepath.Join(r.DataDir, datadir.StoreDir), stores.CountRecords(&m.Inventory), m.Made.Format("2006-01-02 15:04:05 UTC"))
	if m.Inventory.Damaged > 0 {
		r.reportf(`Warning: %d records were already damaged when the backup was made; "linnet store check" lists them.`, m.Inventory.Damaged)
	}
	r.reportCA(engine.At(target))
	return engine.At(target).FinishRestore(r.storeOnly)
}

// reportCA says which devices the restored store will refuse.
func (r *restoration) reportCA(restored stores.Offline) {
	der, err := restored.BrokerCA()
	if err != nil {
		r.reportf("Warning: cannot read the broker's CA in the backup: %v", err)
		return
	}
	for _, ca := range datadir.KnownCAs(r.DataDir) {
		if !bytes.Equal(ca.Raw, der) {
			r.reportf("Warning: the backup does not have the broker's CA %q. Devices that trust it or have its certificates will be locked out. "+
				"If there are any, restore a later backup, or put the previous store back, before you start the broker.", ca.Subject.CommonName)
		}
	}
	if der != nil {
		r.reportf(`Device certificates that were issued after the backup are refused until you readmit them; see "linnet certs refused" and "linnet certs readmit".`)
	}
}

func moveStore(from string, to stores.Offline, want *storage.Inventory) error {
	if err := os.Rename(from, to.Dir); err != nil {
		return damaged(err)
	}
	opened, err := to.Open(to.Dir)
	if err != nil {
		return damaged(err)
	}
	found, err := storage.Check(opened, to.Dir, func(*storage.Problem) {})
	if err == nil && (found.Digest != want.Digest || found.Damaged != want.Damaged) {
		err = damaged(errors.New("the store's records differ from those that were backed up"))
	}
	if err == nil {
		err = storage.MarkRestored(opened)
	}
	return errors.Join(err, opened.Close())
}

// stageStoreBackup stages a backup that has only the store, and perhaps keys and bans. It never replaces those: older
// files would bring back revoked keys.
func (r *restoration) stageStoreBackup(dir string, temporary bool) error {
	r.storeOnly = true
	if err := r.stageStore(dir, temporary); err != nil {
		return err
	}
	for e := range datadir.Entries(datadir.BackedUp) {
		switch content, err := os.ReadFile(e.Path(dir)); {
		case errors.Is(err, fs.ErrNotExist):
		case datadir.Exists(r.DataDir, e.Name):
			r.reportf("%s: already exists, and was kept instead of the backup's copy", e.Path(r.DataDir))
		default:
			if err := cmp.Or(err, e.Validate(e.Path(dir)), r.data.stageFile(e.Name, content)); err != nil {
				return err
			}
			r.reportf("%s: restored", e.Path(r.DataDir))
		}
	}
	r.reportf("%s", Omissions(stores.HasKeysOrBans(dir)))
	if !r.Replace {
		return nil
	}
	return cmp.Or(r.data.setAside(datadir.ClusterDir), r.data.setAside(datadir.PartialImportFile))
}

// Omissions explains what a backup of the store lacks.
func Omissions(hasKeysAndBans bool) string {
	lacks := "API keys, bans, "
	if hasKeysAndBans {
		lacks = ""
	}
	return "This backup omits " + lacks + "the configuration and its run-time changes, password, ACL and certificate files, revoked edge certificates and the admin secret.\n" +
		"It has the user database and the broker's own CA, if there are any, so protect it like a private key.\n" +
		`To back up the whole broker, run "linnet backup --output FILE".`
}
