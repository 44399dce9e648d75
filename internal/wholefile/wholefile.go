// Package wholefile atomically replaces small files: API keys, bans, passwords, secrets. A reader, even after
// a crash or a power cut, finds either the old content or the new one. It does not know what is in them, and
// does not keep two writers from undoing each other's work.
package wholefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/linnetmq/linnet/internal/syserr"
)

// Permissions specifies the owner and permissions of the new file.
type Permissions int

const (
	// Own files belong to the user of this process, and nobody else may read them.
	Own Permissions = iota
	// Kept files belong to the owner and the group of the old one. The group may read the new
	// one if it could read the old one.
	Kept
	// Public files belong to the user of this process, and everybody may read them.
	Public
)

// Replace replaces the content of the file at path, which need not exist. When it returns nil,
// the new content is on disk. If path is a symbolic link, its target is replaced. After an
// error the file is as it was, unless the error is that the directory cannot be synced.
func Replace(path string, content []byte, rights Permissions) error {
	path = Target(path)
	// Use a fresh name, so that nobody else can have created the file we write to.
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	switch rights {
	case Own:
		err = Restrict(file.Name())
	case Kept:
		err = keepOwner(file, path)
	case Public:
		err = widen(file, 0o644)
	}
	if err == nil {
		_, err = file.Write(content)
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		_ = os.Remove(file.Name()) // the earlier error is the one that matters
		if errors.Is(err, syscall.EBUSY) {
			return fmt.Errorf("%w; an individually mounted file cannot be replaced, so mount its directory instead", err)
		}
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// widen adds permissions to a file that this process has created. A share with a fixed owner refuses that, and decides
// the permissions itself.
func widen(file *os.File, mode fs.FileMode) error {
	err := file.Chmod(mode)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// CreatePrivate creates a file for secrets, which must not exist, and opens it for writing.
func CreatePrivate(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := Restrict(path); err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(path))
	}
	return file, nil
}

// MkdirPrivate creates a directory for secrets, and its parents. An existing one keeps its permissions.
func MkdirPrivate(path string) error {
	_, missing := os.Stat(path)
	if err := os.MkdirAll(path, 0o700); err != nil || missing == nil {
		return err
	}
	return Restrict(path)
}

// Target returns the file that path leads to, following all symbolic links. It need not exist:
// a link may point to a file not yet written.
func Target(path string) string {
	target, err := filepath.EvalSymlinks(path)
	if err == nil {
		return target
	}
	link, notLink := os.Readlink(path)
	if notLink != nil || !errors.Is(err, fs.ErrNotExist) { // a link cycle gives a different error
		return path
	}
	if !filepath.IsAbs(link) {
		link = filepath.Join(Target(filepath.Dir(path)), link)
	}
	return Target(link)
}

// SyncDir flushes a directory's entries to disk, so that they survive a power failure. It does nothing where
// that is not possible: on Windows, on file systems that do not support it, and for directories that this
// process may not open.
func SyncDir(dir string) error { return SyncDirWith(os.Open, dir) }

// Directory is an open directory.
type Directory interface {
	Sync() error
	Close() error
}

// SyncDirWith is SyncDir for a virtual or confined file system.
func SyncDirWith[D Directory](open func(string) (D, error), dir string) error {
	d, err := open(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	err = d.Sync()
	unsupported := errors.Is(err, syscall.EINVAL) || errors.Is(err, syserr.EROFS) || errors.Is(err, errors.ErrUnsupported) // see fsync(2)
	if unsupported || runtime.GOOS == "windows" {
		err = nil
	}
	return errors.Join(err, d.Close())
}
