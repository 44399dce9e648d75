package wholefile

import (
	"errors"
	"runtime"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/internal/syserr"
)

type failingDirectory struct{ err error }

func (d failingDirectory) Sync() error { return d.err }
func (failingDirectory) Close() error  { return nil }

func TestSyncDirIgnoresOnlyMissingSupport(t *testing.T) {
	for cause, fails := range map[error]bool{syscall.EINVAL: false, syserr.EROFS: false, errors.ErrUnsupported: false, syscall.EIO: runtime.GOOS != "windows"} {
		if err := SyncDirWith(func(string) (Directory, error) { return failingDirectory{cause}, nil }, "/"); (err != nil) != fails {
			t.Errorf("%v: got %v", cause, err)
		}
	}
}
