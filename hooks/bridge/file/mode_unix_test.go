//go:build unix

package file_test

import (
	"os"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/file"
)

// The umask belongs to the process, so this test is not parallel.
func TestModeIgnoresUmask(t *testing.T) {
	dir := t.TempDir()
	defer syscall.Umask(syscall.Umask(0o077))
	target, _ := open(t, file.Options{Directory: dir, Name: "x"})
	if err := send(t, target, from("pump", "1")); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		t.Fatalf("%v, %v", entries, err)
	}
	if info, err := entries[0].Info(); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("%v, %v", info, err)
	}
}
