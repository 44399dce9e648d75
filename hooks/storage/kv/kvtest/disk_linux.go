package kvtest

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// smallDisk mounts a file system of the given size until the test ends. It requires root.
func smallDisk(t *testing.T, size int) (dir string) {
	t.Helper()
	need.Root(t, "mount a small disk")
	dir = t.TempDir()
	err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", size))
	if errors.Is(err, syscall.EPERM) {
		t.Skip("mounting a small disk needs CAP_SYS_ADMIN")
	}
	if err != nil {
		t.Fatalf("mount a small disk: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}
