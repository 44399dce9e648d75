//go:build unix

package wholefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// keepOwner gives file the owner and group of the one it will replace, and its
// owner permissions and group read permission, so that the broker can still
// read what root has changed.
func keepOwner(file *os.File, path string) error {
	old, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Share(file.Name())
	}
	if err != nil {
		return err
	}
	created, err := file.Stat() // its group may be that of the directory
	if err != nil {
		return err
	}
	oldStat, _ := old.Sys().(*syscall.Stat_t)
	stat, _ := created.Sys().(*syscall.Stat_t)
	if oldStat.Uid != stat.Uid || oldStat.Gid != stat.Gid {
		if err := file.Chown(int(oldStat.Uid), int(oldStat.Gid)); err != nil {
			return fmt.Errorf("preserve file owner: %w; run the command as the owner or as root", err)
		}
	}
	return widen(file, 0o600|old.Mode().Perm()&0o040)
}

// writable returns an error if this process may not write a file or directory.
func writable(path string) error {
	const write = 2 // W_OK of access(2)
	if err := syscall.Access(path, write); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// Share lets a service read what root creates for it. If a directory is open to its group and
// closed to others, as /etc/linnet is, a new file or directory that root creates in it is
// opened to the same group.
func Share(path string) error {
	parent, err := os.Stat(filepath.Dir(path))
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	stat, _ := parent.Sys().(*syscall.Stat_t)
	if stat.Gid == 0 || parent.Mode().Perm()&0o057 != 0o050 {
		return nil
	}
	mode := os.FileMode(0o640)
	if info.IsDir() {
		mode = 0o750
	}
	return errors.Join(os.Chown(path, -1, int(stat.Gid)), os.Chmod(path, mode))
}
