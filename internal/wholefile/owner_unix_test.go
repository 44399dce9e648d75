//go:build unix

package wholefile_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/test/need"
)

// TestOwnerIsKept has files of some owner and group in a directory that gives new ones its own group.
func TestOwnerIsKept(t *testing.T) {
	t.Parallel()
	need.Root(t, "change the owner of a file")
	const group = 12345
	for _, owner := range [][2]int{{0, os.Getegid()}, {0, group}, {group + 1, group + 2}} {
		dir := t.TempDir()
		if err := os.Chown(dir, 0, group); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(dir, 0o770|os.ModeSetgid); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, "file")
		write(t, path, "old")
		if err := os.Chown(path, owner[0], owner[1]); err != nil {
			t.Fatal(err)
		}
		if err := wholefile.Replace(path, []byte("new"), wholefile.Kept); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if s, ok := info.Sys().(*syscall.Stat_t); !ok || int(s.Uid) != owner[0] || int(s.Gid) != owner[1] {
			t.Errorf("a file of %v belongs to %+v", owner, info.Sys())
		}
	}
}

// TestShare has root make files in directories of a group, as for a service.
func TestShare(t *testing.T) {
	t.Parallel()
	need.Root(t, "change the owner of a file")
	const group = 12345
	for _, tt := range []struct {
		name string
		gid  int
		mode os.FileMode
		want int
	}{
		{"for the group alone", group, 0o750, group},
		{"which the group may write", group, 0o770, group},
		{"open to everybody", group, 0o755, 0},
		{"closed to the group", group, 0o700, 0},
		{"of root's group", 0, 0o750, 0},
	} {
		dir := filepath.Join(t.TempDir(), "dir")
		if err := errors.Join(os.Mkdir(dir, tt.mode), os.Chmod(dir, tt.mode), os.Chown(dir, 0, tt.gid)); err != nil {
			t.Fatal(err)
		}
		for name, mode := range map[string]os.FileMode{"file": 0o640, "inside": 0o750 | os.ModeDir} {
			path := filepath.Join(dir, name)
			var err error
			if name == "file" {
				err = wholefile.Replace(path, nil, wholefile.Kept)
			} else if err = os.Mkdir(path, 0o700); err == nil {
				err = wholefile.Share(path)
			}
			info, missing := os.Stat(path)
			if err = errors.Join(err, missing); err != nil {
				t.Fatal(err)
			}
			if tt.want == 0 {
				mode &^= 0o070
			}
			if s, ok := info.Sys().(*syscall.Stat_t); !ok || int(s.Gid) != tt.want || info.Mode() != mode {
				t.Errorf("%s: %s has %v and group %d, want %v and %d", tt.name, name, info.Mode(), s.Gid, mode, tt.want)
			}
		}
	}
}
