package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/golden"
)

// What was committed is what the table says now.
func TestDocsAreCurrent(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, filepath.Dir(docsPage)), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := writeDocs(dir, os.DirFS("../../../../docs")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{docsPage, docsSchema} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		golden.Check(t, filepath.Join("../../../../docs", name), string(text))
	}
}

// A key is found by its name: the contents of the page lead to a heading of each mapping.
func TestContentsOfReference(t *testing.T) {
	t.Parallel()
	page := Markdown()
	for _, want := range []string{
		"| [listeners\\[N\\].tls](#listenersntls) | `internal_ca`, `hosts`, ",
		"\n## listeners[N].tls\n",
		"| [Top-level settings](#top-level-settings) | `data_dir`, ",
		"See [scale/cluster.md](../scale/cluster.md).",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	for _, s := range sections() {
		if n := strings.Count(page, "\n## "+s.name+"\n"); n != 1 {
			t.Errorf("%s has %d headings", s.name, n)
		}
	}
}

// The files in the documentation can be used.
func TestFilesInTheDocs(t *testing.T) {
	t.Parallel()
	seen := 0
	names, err := filepath.Glob("../../../../docs/[gr]*/*bridge*.md")
	if err != nil || len(names) < 7 {
		t.Fatalf("%q, %v", names, err)
	}
	for _, name := range append(names, "../../../../docs/guides/configuration.md", "../../../../docs/reference/access-reference.md", "../../../../docs/guides/browser.md", "../../../../README.md") {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for i, part := range strings.Split(string(page), "```yaml\n")[1:] {
			text, _, _ := strings.Cut(part, "```")
			if strings.HasPrefix(text, "users:") {
				continue // a ledger, which hooks/auth tries
			}
			if strings.HasPrefix(text, "name:") { // for linnet config apply
				text = "bridges:\n- " + strings.ReplaceAll(text, "\n", "\n  ")
			}
			c, err := Parse(name, []byte(text))
			if err == nil {
				err = c.Validate()
			}
			if err != nil {
				t.Errorf("%s, file %d: %v", name, i+1, err)
			}
			seen++
		}
	}
	if seen < 2 {
		t.Errorf("%d files only", seen)
	}
}
