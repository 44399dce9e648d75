package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/command/commands"
)

func TestLinksResolve(t *testing.T) {
	t.Parallel()
	text := page(commands.All())
	anchors := map[string]int{}
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(text, -1) {
		anchors["#"+strings.ToLower(strings.ReplaceAll(m[1], " ", "-"))]++
	}
	for _, m := range regexp.MustCompile(`\]\(([^)]+)\)`).FindAllStringSubmatch(text, -1) {
		if _, err := os.Stat("../../../../../docs/reference/" + m[1]); err != nil && anchors[m[1]] != 1 {
			t.Errorf("broken link %s", m[1])
		}
	}
	if strings.Count(text, "\n| `linnet bridges refused resend ") != 1 || strings.Contains(text, "homeassistant") || strings.Contains(text, "--worker") {
		t.Error("want all subcommands, and nothing that is hidden")
	}
}

func TestPageDoesNotDependOnTheHost(t *testing.T) {
	t.Setenv("LINNET_DATA_DIR", "/elsewhere")
	if strings.Contains(page(commands.All()), "/elsewhere") {
		t.Error("the page shows this host's data directory")
	}
}

func TestProse(t *testing.T) {
	t.Parallel()
	got := prose(`Use --all (-a) or "linnet top" for in-flight <data>; see docs/scale/cluster.md`)
	if want := "Use `--all` (`-a`) or `linnet top` for in-flight \\<data>; see the [cluster guide](../scale/cluster.md)"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
