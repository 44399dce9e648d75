package arch

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

// A test that nothing runs proves nothing. That can be due to its tags, to a module that test/suite does not know,
// or to a part of "make acceptance" that does not select it.
func TestEveryTestIsReached(t *testing.T) {
	t.Parallel()
	root := os.DirFS("../..")
	parts, err := fs.ReadFile(root, "test/suite/parts.go")
	if err != nil {
		t.Fatal(err)
	}
	tests := 0
	err = fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		base := path.Base(name)
		switch {
		case err != nil:
			return err
		case d.IsDir() && (base == "testdata" || base == "node_modules" || name != "." && base[0] == '.'):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		src, err := fs.ReadFile(root, name)
		if err != nil || !strings.Contains(string(src), "\nfunc Test") {
			return err
		}
		tests++
		if why := unreached(string(src)); why != "" {
			t.Errorf("%s: %s", name, why)
		}
		if why := unselected(root, name, string(src)); why != "" {
			t.Errorf("%s: %s", name, why)
		}
		if module := moduleOf(root, path.Dir(name)); module != "." && !strings.Contains(string(parts), `module: "`+module+`"`) {
			t.Errorf("%s: test/suite/parts.go has no part for the module in %s", name, module)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if tests < 100 {
		t.Errorf("only %d files with tests were found", tests)
	}
}

// moduleOf returns the folder of the module that has a folder.
func moduleOf(root fs.FS, dir string) string {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := fs.Stat(root, path.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	return dir
}

func TestUnreached(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		line string
		want bool
	}{
		{"", true},
		{"//go:build !race", true},
		{"//go:build race", true},
		{"//go:build unix && !race", true},
		{"//go:build acceptance", true},
		{"//go:build amd64 || arm64", true},
		{"//go:build windows", false},
		{"//go:build !linux", false},
		{"//go:build integration", false},
	} {
		if got := unreached(tt.line + "\n\npackage p\n"); (got == "") != tt.want {
			t.Errorf("%q: %q", tt.line, got)
		}
	}
}
