package manual

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// isSection reports whether an address names a page or one of its headings.
func isSection(files map[string][]byte, to string) bool {
	file, anchor, _ := strings.Cut(to, "#")
	if anchor == "" {
		return files[file] != nil
	}
	return slices.ContainsFunc([]string{"h1", "h2", "h3", "h4", "h5"}, func(level string) bool {
		return bytes.Contains(files[file], []byte("<"+level+` id="`+anchor+`"`))
	})
}

var (
	citedPath = regexp.MustCompile(`docs/((?:[a-z]+/)?[a-z-]+\.md)`)
	citedPage = regexp.MustCompile(`(?:'|docs/)([a-z-]+\.html(?:#[\w-]+)?)`)
)

// exempt lists the files that cite RabbitMQ's documentation, or test wrong addresses.
var exempt = []string{"hooks/bridge/rabbitmq/inflight.go", "hooks/bridge/rabbitmq/message.go", "dashboard/dashboard_test.go"}

// The source and the dashboard name pages that exist.
func TestCitedAddresses(t *testing.T) {
	t.Parallel()
	files, root := made(t), os.DirFS("../../..")
	paths, pages := 0, 0
	err := fs.WalkDir(root, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", "bin", "linnet-data", "node_modules", "testdata"}, entry.Name()) {
			return fs.SkipDir
		}
		if entry.IsDir() || !slices.Contains([]string{".go", ".js", ".sh", ".yaml"}, path.Ext(file)) {
			return nil
		}
		text, err := fs.ReadFile(root, file)
		if err != nil || slices.Contains(exempt, file) {
			return err
		}
		for _, found := range citedPath.FindAllStringSubmatch(string(text), -1) {
			paths++
			if _, err := fs.Stat(root, "docs/"+found[1]); err != nil || path.Dir(found[1]) == "." {
				t.Errorf("%s cites docs/%s, which is not a page", file, found[1])
			}
		}
		if !strings.HasPrefix(file, "dashboard/static/") {
			return nil
		}
		for _, found := range citedPage.FindAllStringSubmatch(string(text), -1) {
			pages++
			if !isSection(files, found[1]) {
				t.Errorf("%s links to %s, which is not a section", file, found[1])
			}
		}
		return nil
	})
	if err != nil || paths == 0 || pages == 0 {
		t.Fatalf("checked %d paths and %d links: %v", paths, pages, err)
	}
}
