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
	case Kept:
		err = keepOwner(file, path)
	case Public:
		err = file.Chmod(0o644)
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
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	err = d.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, d.Close())
}
