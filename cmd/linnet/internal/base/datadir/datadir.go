// Package datadir manages a broker's data directory: the table of its contents (table.go), its lock, and the
// files through which local commands find the broker.
package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// errLocked is the system's answer when another process holds the lock.
var errLocked = errors.New("locked by another process")

// Dir is a data directory that belongs to this process until Close.
type Dir struct {
	path string
	lock *os.File
}

// Open creates the directory if it is missing, for its owner only, and
// locks it. The lock ends with the process, however that ends.
func Open(path string) (*Dir, error) {
	if err := wholefile.MkdirPrivate(path); err != nil {
		return nil, fmt.Errorf("data directory %s: %w; create it, or choose another with --data", path, cli.PlainPath(err))
	}
	makeVolumePrivate(path)
	name := filepath.Join(path, LockFile)
	lock, err := lockFile(name)
	for i := 0; i < lockRetries && errors.Is(err, errLocked); i++ {
		time.Sleep(lockRetryInterval) //nolint:forbidigo // a file lock cannot be awaited with a timeout
		lock, err = lockFile(name)
	}
	if errors.Is(err, errLocked) {
		return nil, &inUseError{path, Holder(name)}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock data directory %s: %w; make it writable for this user, or choose another with --data", path, cli.PlainPath(err))
	}
	d := &Dir{path, lock}
	_ = writePID(lock) // on a full disk, others report "another process"
	_ = Forget(path)   // left by a crash; Announce reports a file that cannot be removed
	return d, nil
}

// Open retries the lock because Crashed holds it for a moment.
const (
	lockRetries       = 20
	lockRetryInterval = 10 * time.Millisecond
)

// Crashed reports whether the last process that opened a directory has exited without closing it. It is false
// between the two instances of a restart or an upgrade, and if the lock cannot be tested.
func Crashed(path string) bool {
	lock, err := lockShared(filepath.Join(path, LockFile))
	if err != nil {
		return false
	}
	defer func() { _ = lock.Close() }() // read-only, so the error does not matter
	info, err := lock.Stat()
	return err == nil && info.Size() > 0
}

// IsLocked reports whether a process has a directory open. It creates nothing.
func IsLocked(path string) bool {
	lock, err := lockShared(filepath.Join(path, LockFile))
	if err != nil {
		return !errors.Is(err, os.ErrPermission) && MayBeInUse(path)
	}
	_ = lock.Close() // read-only, so the error does not matter
	return false
}

// inUseError says who uses a data directory.
type inUseError struct{ path, holder string }

func (e *inUseError) Error() string {
	return fmt.Sprintf("data directory %s is in use by %s; stop that process, or choose another directory with --data", e.path, e.holder)
}

// Unwrap returns errLocked.
func (*inUseError) Unwrap() error { return errLocked }

// writePID records which process holds the lock.
func writePID(lock *os.File) error {
	if err := lock.Truncate(0); err != nil {
		return err
	}
	_, err := lock.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return err
}

// Holder names the process that holds a lock.
func Holder(name string) string {
	file, err := os.Open(name)
	if err != nil {
		return "another process"
	}
	defer func() { _ = file.Close() }() // read-only, so the error does not matter
	text, err := io.ReadAll(io.LimitReader(file, 32))
	if pid := strings.TrimSpace(string(text)); err == nil && pid != "" {
		return "process " + pid
	}
	return "another process"
}

// Close releases the directory. The file stays: removing it would let two
// processes lock two files of the same name.
func (d *Dir) Close() error {
	_ = d.lock.Truncate(0) // for MayBeInUse and Crashed
	return d.lock.Close()
}

// reopenTime is how long a broker may leave its directory closed during a restart or an upgrade.
const reopenTime = 2 * time.Second

// MayBeInUse reports whether a process has a directory open, or has closed it so recently that it may be
// restarting. It is also true after a crash. It does not try the lock, so it is safe to poll.
func MayBeInUse(path string) bool {
	info, err := os.Stat(filepath.Join(path, LockFile))
	return err == nil && (info.Size() > 0 || time.Since(info.ModTime()).Abs() < reopenTime)
}
