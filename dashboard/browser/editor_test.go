package browser

import (
	"os"
	"strings"
	"testing"
)

func TestEditBridgesAndHistories(t *testing.T) {
	t.Parallel()
	file := configured(t, "# Ours.\n")
	p := logIn(t, startBroker(t, "--config", file))
	p.open("#/bridges")
	p.click("Create bridge")
	p.click("YAML")
	p.fill("Bridge YAML", "name: out\nfilters: [s/#]\nfile: {directory: out}")
	p.click("Save")
	p.see("[role=alert]", "set file.subdirectory instead")
	p.fill("Bridge YAML", "name: out\nfilters: [s/#]\nfile: {subdirectory: out}")
	p.click("Test connection")
	p.see("[aria-label=Test]", "Files can be written")
	p.accessible("the bridge editor")
	p.click("Save")
	p.see("[aria-label=out]", "bridge-files")
	p.see("[aria-label=out]", "s/#")
	p.click("Edit: out")
	p.click("Delete")
	p.confirm("entries_deleted", "out")
	p.see("main", "No bridges are configured")

	p.open("#/histories")
	p.click("Create history")
	p.click("Save")
	p.see("[aria-label=sensors]", "sensors/#")
	p.accessible("a history")
	p.click("Edit: sensors")
	p.fill("Filters", "lower/#")
	p.fill("Age", "1h")
	p.click("Save")
	p.see("[aria-label=sensors]", "lower/#")
	saved, err := os.ReadFile(file)
	if err != nil || !strings.HasPrefix(string(saved), "# Ours.\n") {
		t.Fatalf("%v, and the file has\n%s", err, saved)
	}
	p.click("Edit: sensors")
	p.see("main", "Source: stored")
}
