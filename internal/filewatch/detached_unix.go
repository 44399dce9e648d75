//go:build unix

package filewatch

import (
	"os"
	"syscall"
)

// Detached reports whether a path leads to a file that has been deleted or replaced. That happens to a file that is mounted
// by itself, since the mount keeps the old one.
func Detached(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}
