package config

import (
	"slices"
	"testing"
)

func TestEntryCopiedFromAWholeFile(t *testing.T) {
	rules := &ListText{list: "rules"}
	for _, text := range []string{"---\nname: a\n", "rules:\n  - name: a\n", "\n--- # one\r\nrules: \n- name: a\n"} {
		if lines, err := rules.entryOf(text); err != nil || !slices.Equal(lines, []string{"- name: a"}) {
			t.Errorf("%q: got %q, %v", text, lines, err)
		}
	}
	if _, err := rules.entryOf("rules:\n- name: a\n- name: b\n"); err == nil {
		t.Error("two entries are accepted as one")
	}
}
