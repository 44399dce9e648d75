package stores

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// keysAndBans are the files of a data directory that a backup can include, next to its manifest.
var keysAndBans = []string{datadir.KeysFile, datadir.BansFile}

// withKeysAndBans adds those files to a backup before it becomes visible.
type withKeysAndBans struct {
	kv.Snapshotter
	dataDir string // "" to leave them out
}

// Snapshot implements kv.Snapshotter. storage.Backup passes a subdirectory of the backup.
func (w withKeysAndBans) Snapshot(dir string) error {
	for _, name := range keysAndBans {
		if w.dataDir != "" && exists(w.dataDir, name) {
			if err := copyFile(name, w.dataDir, filepath.Dir(dir)); err != nil {
				return err
			}
		}
	}
	return w.Snapshotter.Snapshot(dir)
}

// HasKeysOrBans reports whether a backup includes API keys or bans.
func HasKeysOrBans(backup string) bool {
	return slices.ContainsFunc(keysAndBans, func(name string) bool { return exists(backup, name) })
}

// restoreKeysAndBans never replaces a file: an older one would bring back revoked keys.
func (s *storeCommand) restoreKeysAndBans(backup string) error {
	for _, name := range keysAndBans {
		if !exists(backup, name) {
			continue
		}
		result := "restored"
		if exists(s.data, name) {
			result = "already exists, and was kept instead of the backup's copy"
		} else if err := copyFile(name, backup, s.data); err != nil {
			return fmt.Errorf("the store was restored, but %s was not; copy it from the backup: %w", name, err)
		}
		if err := s.std.Print(filepath.Join(s.data, name) + ": " + result + "\n"); err != nil {
			return err
		}
	}
	return nil
}

func exists(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return !errors.Is(err, fs.ErrNotExist)
}

func copyFile(name, from, to string) error {
	content, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		return err
	}
	return wholefile.Replace(filepath.Join(to, name), content, wholefile.Own)
}
