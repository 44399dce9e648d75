package passwd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/test/dirsync"
	"github.com/linnetmq/linnet/test/need"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEditKeepsCommentsAndOrder(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "passwords")
	a, b, c := mustHash(t, "a"), mustHash(t, "b"), mustHash(t, "c")
	for _, step := range []struct {
		name, user, hash string
		before           string
		replaced         bool
		want             string
	}{
		{"a file that is missing", "alice", a, "", false, "alice:" + a + "\n"},
		{"a second user", "bob", b, "alice:" + a + "\n", false, "alice:" + a + "\nbob:" + b + "\n"},
		{"no line end", "bob", b, "# users\nalice:" + a, false, "# users\nalice:" + a + "\nbob:" + b + "\n"},
		{"another password", "alice", c, "# users\n\nalice:" + a + "\n# more\nbob:" + b + "\n", true, "# users\n\nalice:" + c + "\n# more\nbob:" + b + "\n"},
	} {
		if step.before != "" {
			write(t, path, step.before)
		}
		replaced, err := Set(path, step.user, step.hash)
		if err != nil || replaced != step.replaced {
			t.Errorf("%s: replaced %t, %v", step.name, replaced, err)
		}
		if got := read(t, path); got != step.want {
			t.Errorf("%s: have %q, want %q", step.name, got, step.want)
		}
	}
	if err := Delete(path, "alice"); err != nil {
		t.Fatal(err)
	}
	if got, want := read(t, path), "# users\n\n# more\nbob:"+b+"\n"; got != want {
		t.Errorf("after Delete: have %q, want %q", got, want)
	}
	if err := Delete(path, "alice"); !errors.Is(err, ErrNoUser) {
		t.Errorf("Delete again: %v", err)
	}
}

func TestEditSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var err error
	dirsync.Expect(t, dir, "passwords", func() { _, err = Set(filepath.Join(dir, "passwords"), "alice", mustHash(t, "a")) })
	if err != nil {
		t.Fatal(err)
	}
}

func TestSetAll(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "passwords")
	a, b, c := mustHash(t, "a"), mustHash(t, "b"), mustHash(t, "c")
	write(t, path, "# users\nbob:"+a+"\nzoe:"+a)
	if n, err := SetAll(path, map[string]string{"dan": c, "bob": b, "ann": c}); n != 1 || err != nil {
		t.Errorf("%d replaced, %v", n, err)
	}
	want := "# users\nbob:" + b + "\nzoe:" + a + "\nann:" + c + "\ndan:" + c + "\n"
	if got := read(t, path); got != want {
		t.Errorf("have %q, want %q", got, want)
	}
	if _, err := SetAll(path, map[string]string{"eve": c, "a:b": c}); err == nil || read(t, path) != want {
		t.Errorf("after a mistake: %v, have %q", err, read(t, path))
	}
}

// TestReaders has a user who may only read get other passwords, and begin anew.
func TestReaders(t *testing.T) {
	t.Parallel()
	a, b := mustHash(t, "a"), mustHash(t, "b")
	path, f := newFile(t, "ann:"+a+"\nbob:"+a+"\n")
	set := func(encoded string) {
		t.Helper()
		if _, err := Set(path, "bob", encoded); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct {
		name   string
		do     func()
		want   string
		reader bool
	}{
		{"at first", func() {}, a, false},
		{"with another right", func() { set(ReadOnly(a)) }, a + ":read-only", true},
		{"with another password", func() { set(b) }, b + ":read-only", true},
		{"with both", func() { set(ReadOnly(a)) }, a + ":read-only", true},
		{"deleted and added", func() {
			if err := Delete(path, "bob"); err != nil {
				t.Fatal(err)
			}
			set(b)
		}, b, false},
	} {
		step.do()
		before := f.Generation()
		if err := f.Reload(); err != nil {
			t.Fatal(err)
		}
		if got, want := read(t, path), "ann:"+a+"\nbob:"+step.want+"\n"; got != want {
			t.Errorf("%s: have %q, want %q", step.name, got, want)
		}
		if f.ReadOnly("bob") != step.reader || f.ReadOnly("ann") || f.ReadOnly("eve") || f.Generation() == before != (step.name == "at first") {
			t.Errorf("%s: may only read: %t, generation %d after %d", step.name, f.ReadOnly("bob"), f.Generation(), before)
		}
	}
	expect(t, f, "bob", "b", true, true)
	set(ReadOnly(a))
	first := f.Reload()
	if err := errors.Join(first, Delete(path, "bob"), f.Reload()); err != nil {
		t.Fatal(err)
	}
	if !f.ReadOnly("bob") {
		t.Error("the Will of a deleted user may be published, though the user never might publish")
	}
	if _, err := Set(path, "bob", a+":readonly"); err == nil {
		t.Error("a right that there is not was written")
	}
}

func TestEditMode(t *testing.T) {
	t.Parallel()
	need.Unix(t, "permission bits")
	path := filepath.Join(t.TempDir(), "passwords")
	hash := mustHash(t, "a")
	for _, tt := range []struct {
		name         string
		before, want os.FileMode
	}{
		{"a new file", 0, 0o600},
		{"a group that may read", 0o640, 0o640},
		{"everybody", 0o666, 0o640},
		{"the owner", 0o600, 0o600},
	} {
		if tt.before != 0 {
			if err := os.Chmod(path, tt.before); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := Set(path, "alice", hash); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != tt.want {
			t.Errorf("%s: mode %v, %v, want %v", tt.name, info.Mode(), err, tt.want)
		}
	}
}

func TestEditFollowsLinks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path, link := filepath.Join(dir, "passwords"), filepath.Join(dir, "link")
	write(t, path, "")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	if _, err := Set(link, "alice", mustHash(t, "a")); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(read(t, path), "alice:") {
		t.Error("the file behind the link did not change")
	}
}

func TestEditRefuses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "passwords")
	hash := mustHash(t, "a")
	set := func(file, user, hash string) error { _, err := Set(file, user, hash); return err }
	const bad = "alice\n"
	write(t, path, bad)
	_, noDirectory := os.Stat(filepath.Join(dir, "none", "p"))
	for _, tt := range []struct {
		name string
		err  error
		want string
	}{
		{"a colon", set(path, "a:b", hash), "contains a colon"},
		{"the end of a line", set(path, "a\nb", hash), "contains a colon or a line break"},
		{"a comment", set(path, "#a", hash), "starts with #, which marks a comment"},
		{"a long name", set(path, strings.Repeat("a", 65536), hash), "65536 bytes"},
		{"no hash", set(path, "a", "plain"), "not hashed"},
		{"a broken file", set(path, "a", hash), ":1: missing colon between the username and the password hash; fix the file first"},
		{"a missing directory", set(filepath.Join(dir, "none", "p"), "a", hash), errors.Unwrap(noDirectory).Error()},
		{"a missing file", Delete(filepath.Join(dir, "none"), "a"), syscall.ENOENT.Error()},
	} {
		if tt.err == nil || !strings.Contains(tt.err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, tt.err, tt.want)
		}
	}
	if read(t, path) != bad {
		t.Error("the broken file was changed")
	}
	write(t, path, "")
	write(t, path+".new", "")
	if err := set(path, "a", hash); err == nil || !strings.Contains(err.Error(), "locked by another process") {
		t.Errorf("two at a time: %v", err)
	}
	if err := os.Remove(path + ".new"); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
