//go:build unix

package datadir

import (
	"os"
	"testing"
)

func TestOwnsNewFiles(t *testing.T) {
	dir, user := t.TempDir(), uint32(os.Geteuid())
	if !ownsNewFiles(user, dir) || ownsNewFiles(user+1, dir) || ownsNewFiles(user, dir+"/missing") {
		t.Error("only the owner of a new file may be trusted")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
