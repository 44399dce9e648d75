package datadir

import (
	"os"
	"strings"
	"testing"
)

// TestScripts in package serve compares the table with the directories of real brokers.
func TestTable(t *testing.T) {
	t.Parallel()
	for _, e := range table {
		switch isPattern := strings.Contains(e.Name, "*"); {
		case isPattern && e.Flags&^(Archived|Preserved) != 0:
			t.Errorf("%s is a pattern, so its flags have no effect", e.Name)
		case e.Is(Checked) && e.validate == nil:
			t.Errorf("%s is checked, but has no validator", e.Name)
		case e.Is(Removable) && !e.Is(Replicated):
			t.Errorf("%s is removable, but not replicated", e.Name)
		}
	}
	for name, want := range map[string]bool{
		"crl-mqtts.pem": true, "store.partial-1": true, ".bans.json-123": true, "audit-2026.log.gz": true, "users.json": false, ".state": false,
	} {
		if _, got := Lookup(name); got != want {
			t.Errorf("Lookup(%q) = %t", name, got)
		}
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, e := range table {
		if e.validate == nil {
			continue
		}
		if err := e.Validate(e.Path(dir)); err != nil || Exists(dir, e.Name) {
			t.Errorf("missing %s: error %v, created %t", e.Name, err, Exists(dir, e.Name))
		}
		for content, valid := range map[string]bool{"damaged": false, e.Empty: e.Empty != ""} {
			if err := os.WriteFile(e.Path(dir), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := e.Validate(e.Path(dir)); (err == nil) != valid {
				t.Errorf("%s with %q: %v", e.Name, content, err)
			}
		}
	}
}

func TestFilesWithSecretsArePrivate(t *testing.T) {
	t.Parallel()
	for _, name := range []string{ChangesFile, KeysFile, SecretFile, TicketsFile, ACMEFile} {
		if e, _ := Lookup(name); !e.Is(Private) {
			t.Errorf("%s is not private", name)
		}
	}
}
