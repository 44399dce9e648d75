package commands

import (
	"strings"
	"testing"
)

func TestStandardVerbs(t *testing.T) {
	t.Parallel()
	root := All()
	for verbs, nouns := range map[string]string{
		"list show add set delete": "users groups roles tenants accounts listeners rules bridges history retained",
		"list show add delete":     "keys cluster",
		"list show delete":         "sessions backups",
		"list add delete":          "bans subscriptions passwd",
		"list show":                "clients topics sources config",
		"list":                     "alarms changes connections delayed drops certs",
	} {
		for noun := range strings.FieldsSeq(nouns) {
			for verb := range strings.FieldsSeq(verbs) {
				if find(root, noun+" "+verb) == nil {
					t.Errorf("linnet %s %s is missing", noun, verb)
				}
			}
		}
	}
}

func TestHelpFitsTwoScreens(t *testing.T) {
	t.Parallel()
	lines := strings.Split(output(t, "--help"), "\n")
	if len(lines) > 2*24 {
		t.Errorf("%d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > 80 {
			t.Errorf("too wide: %s", line)
		}
	}
}
