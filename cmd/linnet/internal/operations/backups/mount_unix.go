//go:build unix

package backups

import "syscall"

// deviceOf identifies the file system that contains a path, for as long as it stays mounted.
func deviceOf(path string) (int64, error) {
	var info syscall.Stat_t
	err := syscall.Stat(path, &info)
	return int64(info.Dev), err
}
