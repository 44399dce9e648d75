package auth_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
)

// The example files of docs/migrate/acl-files.md are valid.
func TestACLPage(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "migrate", "acl-files.md"))
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(string(page), "```")
	checked := 0
	for i := 1; i < len(blocks); i += 2 {
		kind, text, _ := strings.Cut(blocks[i], "\n")
		switch {
		case strings.HasPrefix(text, "access:"): // the program's configuration, whose package tries it
			continue
		case kind == "yaml":
			err = new(auth.Ledger).Unmarshal([]byte(text))
			checked++
		case strings.HasPrefix(text, "# allow|deny"):
			_, err = auth.ParseACL("docs", []byte(text))
			checked++
		default:
			continue
		}
		if err != nil {
			t.Errorf("%s example: %v", kind, err)
		}
	}
	if checked != 2 {
		t.Errorf("%d examples were checked, want 2", checked)
	}
}
