package mqtt

import (
	"os"
	"strings"
	"testing"
)

// The page for who embeds the server names every event.
func TestEventsAreDocumented(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/reference/embedding.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		if !strings.Contains(string(page), "`"+e.name+"`") {
			t.Errorf("docs/reference/embedding.md does not name %s", e.name)
		}
	}
}
