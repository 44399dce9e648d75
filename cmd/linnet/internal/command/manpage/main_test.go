package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := write(dir, "1.2.3", "2026-01-02"); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ file, want string }{
		{"man1/linnet.1", `.TH "LINNET" "1" "Jan 2026" "Linnet 1.2.3"`},
		{"man1/linnet.1", ".SH EXIT STATUS"},
		{"man1/linnet.1", "linnet-serve(1)"},
		{"man1/linnet-passwd-add.1", "linnet passwd add file user"},
		{"man1/linnet-serve.1", "--config"},
		{"linnet.bash", "__start_linnet"},
	} {
		text, err := os.ReadFile(filepath.Join(dir, tt.file))
		if err != nil || !strings.Contains(string(text), tt.want) {
			t.Errorf("%s has no %q: %v", tt.file, tt.want, err)
		}
		if strings.Contains(string(text), "Auto generated") {
			t.Errorf("%s has the generator's footer", tt.file)
		}
	}
	pages, _ := filepath.Glob(filepath.Join(dir, "man1", "*")) // the pattern is valid
	for _, page := range pages {
		if text, err := os.ReadFile(page); err != nil || strings.Contains(string(text), `\\_`) {
			t.Errorf("%s shows a Markdown escape: %v", page, err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "man1", "linnet-homeassistant.1")); err == nil {
		t.Error("a hidden command has a page")
	}
}

func TestHelpIsNoMarkdown(t *testing.T) {
	t.Parallel()
	const want = "\\*.pem \\<a\\_b\\> C:\\\\x\n\n      linnet sub -t '#'\n\nend"
	if got := markdown("*.pem <a_b> C:\\x\n  linnet sub -t '#'\nend"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
