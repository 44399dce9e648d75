package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// RestoredFile holds the time of the last restore, salvage or loss of the store, in the format of RFC 3339. It tells the broker
// that the store may lack tenants that existed until then.
const RestoredFile = "restored-at"

// RecordRestore writes the current time to RestoredFile, and forgets the release of the previous data.
func RecordRestore(dir string) error {
	if err := Remove(filepath.Join(dir, releaseFile)); err != nil {
		return err
	}
	now := time.Now().Format(time.RFC3339Nano)
	return wholefile.Replace(filepath.Join(dir, RestoredFile), []byte(now), wholefile.Own)
}

// The names that a restore uses.
const (
	RestoringFile    = "restore-incomplete"      // exists while a restore moves files into place
	ReplacedPrefix   = "replaced-"               // of the directories with the files that a restore has set aside
	StagingDir       = "restore.partial-0"       // holds the files of a restore until they are verified
	ConfigDir        = "config"                  // the default directory for a restored configuration
	RevokedEdgesFile = "revoked-edge-nodes.json" // from an archive; a new cluster imports and deletes it
	ManagedUsersFile = "managed-users.json"      // likewise: a cluster's password file with the API's changes
)

// CheckRestoreFinished returns an error if a directory may have only a part of a backup.
func CheckRestoreFinished(dir string) error {
	if _, err := os.Lstat(filepath.Join(dir, RestoringFile)); err == nil {
		return fmt.Errorf("a restore into %s was interrupted; run it again with --replace", dir)
	}
	return nil
}
