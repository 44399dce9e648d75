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

// Each key has its row in its own section, or is named there with a link to the section that has the same row.
func TestReferenceStatesSharedSettingsOnce(t *testing.T) {
	t.Parallel()
	page, byAnchor := Markdown(), map[string]string{}
	for _, part := range strings.Split(page, "\n## ")[1:] {
		name, text, _ := strings.Cut(part, "\n")
		byAnchor[anchor(name)] = text
	}
	for _, s := range sections() {
		own := byAnchor[anchor(s.name)]
		_, shared, _ := strings.Cut(own, " the same as in [")
		_, shared, _ = strings.Cut(shared, "](#")
		shared, _, _ = strings.Cut(shared, "\n")
		original, names, _ := strings.Cut(shared, "): ")
		for _, e := range s.keys {
			isLinked := strings.Contains(names, code(lastName(e.Key))) && strings.Contains(byAnchor[original], e.row())
			if isLinked == strings.Contains(own, e.row()) {
				t.Errorf("%s: want either its row or a link to it", e.Key)
			}
		}
	}
	if n := strings.Count(page, "\n| `eab_key_id` |"); n != 1 {
		t.Errorf("the ACME settings appear %d times", n)
	}
}

// The files in the documentation can be used.
func TestFilesInTheDocs(t *testing.T) {
	t.Parallel()
	seen := 0
	names, err := filepath.Glob("../../../../docs/[gr]*/*bridge*.md")
	if err != nil || len(names) < 3 {
		t.Fatalf("%q, %v", names, err)
	}
	for _, name := range append(names, "../../../../docs/guides/configuration.md", "../../../../docs/guides/users.md", "../../../../README.md") {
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
