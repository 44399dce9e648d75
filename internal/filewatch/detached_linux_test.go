package filewatch

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

func TestDetached(t *testing.T) {
	need.FullRun(t)
	need.Root(t, "mounting a file")
	host, mounted := filepath.Join(t.TempDir(), "host"), filepath.Join(t.TempDir(), "mounted")
	if err := errors.Join(os.WriteFile(host, nil, 0o600), os.WriteFile(mounted, nil, 0o600), syscall.Mount(host, mounted, "", syscall.MS_BIND, "")); err != nil {
		t.Fatal(err)
	}
	before, removed, after := Detached(mounted), os.Remove(host), Detached(mounted)
	if err := errors.Join(removed, syscall.Unmount(mounted, 0)); err != nil || before || !after {
		t.Errorf("detached before the removal: %t, after it: %t; %v", before, after, err)
	}
}
