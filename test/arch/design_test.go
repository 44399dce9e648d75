package arch

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const designPage = "docs/dev/design.md"

var (
	// mapHeader matches the first cell of a table that lists packages or files, and captures their directory.
	mapHeader = regexp.MustCompile("^(packages|files)(?: in `([^`]+)/`)?$")
	codeSpan  = regexp.MustCompile("`([^`]+)`")
)

// designEntries returns the names in the first column of the page's tables of a kind, "packages" or "files", as
// paths from the root of the repository. It also returns the directories of those tables.
func designEntries(page, kind string) (entries, dirs []string) {
	inTable := false
	for line := range strings.Lines(page) {
		row, isRow := strings.CutPrefix(line, "|")
		cell, _, _ := strings.Cut(row, "|")
		header := mapHeader.FindStringSubmatch(strings.TrimSpace(cell))
		switch {
		case !isRow:
			inTable = false
		case header != nil && header[1] == kind:
			inTable = true
			dirs = append(dirs, header[2])
		case inTable:
			for _, name := range codeSpan.FindAllStringSubmatch(cell, -1) {
				entries = append(entries, path.Join(dirs[len(dirs)-1], name[1]))
			}
		}
	}
	return entries, dirs
}

// goFiles returns the Go files of all modules in the repository, for all systems and build tags.
func goFiles(root fs.FS) (files []string, err error) {
	err = fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		base := path.Base(name)
		ignored := name == "bin" || base == "testdata" || base == "node_modules" || (name != "." && base[0] == '.')
		switch {
		case err != nil:
			return err
		case d.IsDir() && ignored:
			return fs.SkipDir
		case !d.IsDir() && path.Ext(name) == ".go":
			files = append(files, name)
		}
		return nil
	})
	return files, err
}

// packageComplaints compares the page's tables of packages with the directories of the files.
func packageComplaints(page string, files []string) (complaints []string) {
	entries, dirs := designEntries(page, "packages")
	var packages []string
	for _, file := range files {
		packages = append(packages, path.Dir(file))
	}
	slices.Sort(packages)
	for _, pkg := range slices.Compact(slices.Clone(packages)) {
		if slices.Contains(entries, pkg) {
			continue
		}
		table, name := "packages", pkg
		for _, dir := range dirs {
			if rest, ok := strings.CutPrefix(pkg, dir+"/"); ok && len(rest) < len(name) {
				table, name = "packages in `"+dir+"/`", rest
			}
		}
		complaints = append(complaints, fmt.Sprintf("package %s is missing; add `%s` to the first column of the table %q, with its responsibility", pkg, name, table))
	}
	for _, entry := range entries {
		if !slices.Contains(packages, entry) {
			complaints = append(complaints, fmt.Sprintf("package %s does not exist; remove or rename its entry", entry))
		}
	}
	return complaints
}

// fileGroupComplaints compares the page's table of files with the source files of package mqtt.
func fileGroupComplaints(page string, files []string) (complaints []string) {
	groups, _ := designEntries(page, "files")
	used := map[string]bool{}
	for _, file := range files {
		if path.Dir(file) != "mqtt" || strings.HasSuffix(file, "_test.go") {
			continue
		}
		name := strings.TrimSuffix(file, ".go")
		found := false
		for _, group := range groups {
			if ok, _ := path.Match(group, name); ok { // an invalid pattern is reported as unused
				used[group], found = true, true
			}
		}
		if !found {
			prefix, _, _ := strings.Cut(path.Base(name), "_")
			complaints = append(complaints, fmt.Sprintf("%s is in no group; give the file the prefix of a group, or add `%s*` to the table \"files in `mqtt/`\"", file, prefix))
		}
	}
	for _, group := range groups {
		if !used[group] {
			complaints = append(complaints, fmt.Sprintf("%s matches no source file; remove or rename its entry", group))
		}
	}
	return complaints
}

func designComplaints(t *testing.T, root fs.FS) []string {
	t.Helper()
	page, err := fs.ReadFile(root, designPage)
	if err != nil {
		t.Fatal(err)
	}
	files, err := goFiles(root)
	if err != nil {
		t.Fatal(err)
	}
	return slices.Concat(packageComplaints(string(page), files), fileGroupComplaints(string(page), files))
}

func TestDesignNamesEveryPackageAndFileGroup(t *testing.T) {
	t.Parallel()
	for _, complaint := range designComplaints(t, os.DirFS("../..")) {
		t.Errorf("%s: %s", designPage, complaint)
	}
}

func TestDesignComplaints(t *testing.T) {
	t.Parallel()
	const page = "| packages | |\n|---|---|\n| `mqtt` | uses `topics` |\n\n" +
		"| packages in `internal/` | |\n|---|---|\n| `a`, `b` | |\n\n" +
		"| files in `mqtt/` | |\n|---|---|\n| `will*`, `message` | |\n\n" +
		"| type | |\n|---|---|\n| `delivery` | |\n"
	for _, tt := range []struct{ add, remove, want string }{
		{},
		{add: "mqtt/other_test.go"},
		{add: "mqtt/testdata/c/c.go"},
		{add: "topics/t.go", want: "add `topics` to the first column of the table \"packages\""},
		{add: "internal/a/c/c_test.go", want: "add `a/c` to the first column of the table \"packages in `internal/`\""},
		{remove: "internal/b/b.go", want: "package internal/b does not exist"},
		{add: "mqtt/message_size.go", want: "add `message*`"},
		{remove: "mqtt/will_stored.go", want: "mqtt/will* matches no source file"},
	} {
		root := fstest.MapFS{designPage: {Data: []byte(page)}}
		for name := range strings.FieldsSeq("internal/a/a.go internal/b/b.go mqtt/message.go mqtt/will_stored.go " + tt.add) {
			root[name] = &fstest.MapFile{}
		}
		delete(root, tt.remove)
		got := strings.Join(designComplaints(t, root), "\n")
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) || strings.Contains(got, "\n") {
			t.Errorf("with %q and without %q: %q, want %q", tt.add, tt.remove, got, tt.want)
		}
	}
}
