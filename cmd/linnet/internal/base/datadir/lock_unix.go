//go:build unix

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// lockFile opens a file and locks it, without waiting.
func lockFile(name string) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		return file, nil
	}
	_ = file.Close() // the earlier error is the one to report
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errLocked
	}
	return nil, err
}

// lockShared opens a file for reading, unless lockFile has locked it. lockFile fails until it is closed.
func lockShared(name string) (*os.File, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// OwnedByUs refuses a credentials file planted by another user, who would know
// them. That can happen in a directory that others may write to, or once owned.
func OwnedByUs(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok || s.Uid == 0 || int(s.Uid) == os.Geteuid() {
		return nil
	}
	if ownsNewFiles(s.Uid, filepath.Dir(path)) {
		return nil
	}
	return fmt.Errorf("%s is owned by another user (%d), who can read it; chown it if that user is you, or remove it to generate a new one", path, s.Uid)
}

// ownsNewFiles reports whether the files that this process creates in dir belong to a user, as on a share with a fixed
// owner (CIFS with uid=, or NFS with squashing).
func ownsNewFiles(uid uint32, dir string) bool {
	probe, err := os.CreateTemp(dir, ".owner-*")
	if err != nil {
		return false
	}
	info, err := probe.Stat()
	if errors.Join(err, probe.Close(), os.Remove(probe.Name())) != nil {
		return false
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && s.Uid == uid
}

func setPrivateUmask() { syscall.Umask(0o077) }
