package interop

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// TestDefectsPageNamesRealTests keeps docs/dev/defects.md true: each test is where the
// page says, and every line has one.
func TestDefectsPageNamesRealTests(t *testing.T) {
	t.Parallel()
	root := os.DirFS("../..")
	page, err := fs.ReadFile(root, "docs/dev/defects.md")
	if err != nil {
		t.Fatal(err)
	}
	place := regexp.MustCompile("in `([^`]+)`")
	name := regexp.MustCompile(`\bTest[A-Z]\w+`)
	sources := map[string]string{} // by directory
	lines := 0
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(line, " | ")
		if !strings.HasPrefix(line, "| ") || len(cells) != 2 || strings.HasPrefix(line, "| Defect |") || strings.HasPrefix(line, "| ---") {
			continue
		}
		lines++
		named := name.FindAllString(cells[1], -1)
		if len(named) == 0 {
			t.Errorf("no test in the line %s", line)
		}
		dirs := []string{"mqtt", "mqtt/tests/*"}
		for _, in := range place.FindAllStringSubmatch(cells[1], -1) {
			dirs = append(dirs, in[1])
		}
		for _, test := range named {
			found := false
			for _, dir := range dirs {
				if _, read := sources[dir]; !read {
					sources[dir] = testsIn(t, root, dir)
				}
				found = found || strings.Contains(sources[dir], "func "+test+"(")
			}
			if !found {
				t.Errorf("docs/dev/defects.md names %s, which is not in %s", test, strings.Join(dirs, " or "))
			}
		}
	}
	if lines < 60 {
		t.Errorf("the page has %d lines only", lines)
	}
}

// testsIn returns the source of a directory's tests.
func testsIn(t *testing.T, root fs.FS, dir string) string {
	t.Helper()
	names, err := fs.Glob(root, path.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, name := range names {
		text, err := fs.ReadFile(root, name)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
