package wholefile_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/test/dirsync"
)

func TestReplace(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		before os.FileMode // 0: there is none
		rights wholefile.Permissions
		want   os.FileMode
	}{
		{"a new file", 0, wholefile.Own, 0o600},
		{"a file that others can read", 0o644, wholefile.Own, 0o600},
		{"a new file with rights that there are not", 0, wholefile.Kept, 0o600},
		{"a file that others can write", 0o666, wholefile.Kept, 0o640},
		{"a file that its owner alone can read", 0o600, wholefile.Kept, 0o600},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			path, link := filepath.Join(dir, "file"), filepath.Join(t.TempDir(), "link")
			if tt.before != 0 {
				write(t, path, "what was there")
				if err := os.Chmod(path, tt.before); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.Symlink(path, link); err != nil {
				t.Fatal(err)
			}
			if tt.before == 0 {
				link = path
			}
			dirsync.Expect(t, dir, "file", func() {
				if err := wholefile.Replace(link, []byte("new"), tt.rights); err != nil {
					t.Error(err)
				}
			})
			expectAlone(t, path, "new")
			info, err := os.Stat(path)
			if err != nil || info.Mode().Perm() != tt.want && runtime.GOOS != "windows" {
				t.Errorf("mode %v, %v, want %v", info.Mode(), err, tt.want)
			}
		})
	}
}

// TestLinkToNothingYet has links to a file that the first content makes: a link is never replaced.
func TestLinkToNothingYet(t *testing.T) {
	t.Parallel()
	data, etc := t.TempDir(), t.TempDir()
	file, first, second := filepath.Join(data, "deep", "file"), filepath.Join(etc, "first"), filepath.Join(data, "second")
	dir := filepath.Join(etc, "dir") // what is beside the second link is not beside this one
	if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o700), os.Symlink(data, dir),
		os.Symlink(filepath.Join("deep", "file"), second), os.Symlink(filepath.Join(dir, "second"), first)); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"made", "replaced"} {
		if err := wholefile.Replace(first, []byte(text), wholefile.Kept); err != nil {
			t.Fatal(err)
		}
		expectAlone(t, file, text)
	}
	circle := filepath.Join(t.TempDir(), "circle")
	if err := os.Symlink(circle, circle); err != nil {
		t.Fatal(err)
	}
	if got := wholefile.Target(circle); got != circle {
		t.Errorf("a link to itself leads to %s", got)
	}
}

func TestReplaceThatFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := wholefile.Replace(filepath.Join(dir, "none", "file"), nil, wholefile.Own); err == nil {
		t.Error("a file was written to a directory that does not exist")
	}
	if err := os.Mkdir(filepath.Join(dir, "taken"), 0o700); err != nil {
		t.Fatal(err)
	}
	inside := filepath.Join(dir, "taken", "inside")
	write(t, inside, "mine")
	if err := wholefile.Replace(filepath.Join(dir, "taken"), nil, wholefile.Own); err == nil {
		t.Error("a directory was replaced by a file")
	}
	expectAlone(t, inside, "mine")
	expectNames(t, dir, "taken")
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// expectAlone expects a file with a text, and nothing beside it.
func expectAlone(t *testing.T, path, want string) {
	t.Helper()
	if text, err := os.ReadFile(path); err != nil || string(text) != want {
		t.Errorf("%s has %q, %v, want %q", path, text, err, want)
	}
	expectNames(t, filepath.Dir(path), filepath.Base(path))
}

func expectNames(t *testing.T, dir, want string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 || entries[0].Name() != want {
		t.Errorf("%s has %v, %v, want %s alone", dir, entries, err, want)
	}
}
