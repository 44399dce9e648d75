package config

import (
	"strings"
	"testing"
)

const commentedRules = `# The house.
log: {level: warn}
rules: # in the order of their age
  # Since the fire.
  - name: hot # attic
    filters: [a]
    when: |
      - payload
      > 30

    to:
    - publish: b
    # or: c

  # - name: old
  -
      name: cold
      enabled: true # in winter
      filters: [a]
  - {name: "mild", filters: [ä]}

# Last.
sys: {}
`

type ruleEdit func(*ListText) (*ListText, error)

func adding(text string) ruleEdit {
	return func(t *ListText) (*ListText, error) { return t.Add(text) }
}

func replacing(i int, text string) ruleEdit {
	return func(t *ListText) (*ListText, error) { return t.Replace(i, text) }
}

func switching(i int, to ...bool) ruleEdit {
	return func(t *ListText) (_ *ListText, err error) {
		for _, on := range to {
			if t, err = t.Switch(i, on); err != nil {
				return nil, err
			}
		}
		return t, nil
	}
}

func edited(file string, edit ruleEdit) (string, error) {
	t, err := ReadList(RuleList, "f", []byte(file))
	if err == nil {
		t, err = edit(t)
	}
	if err != nil {
		return "", err
	}
	return string(t.Bytes()), nil
}

func TestRulesAreChangedLineByLine(t *testing.T) {
	t.Parallel()
	with := func(old, replacement string) string { return strings.Replace(commentedRules, old, replacement, 1) }
	hot := commentedRules[strings.Index(commentedRules, "  - name: hot"):strings.Index(commentedRules, "\n  # - name: old")]
	own := func(t *ListText) (*ListText, error) { return t.Replace(0, t.Entries()[0].Text) }
	for _, tt := range []struct {
		name, file string
		edit       ruleEdit
		want       string
	}{
		{"its own text", commentedRules, own, commentedRules},
		{"another text", commentedRules, replacing(0, "name: warm # now\n\nfilters: [b]"), with(hot, "  - name: warm # now\n\n    filters: [b]\n")},
		{"added with a dash", commentedRules, adding("\n   - name: n\n     when: x\n\n"), with("[ä]}\n", "[ä]}\n  - name: n\n    when: x\n")},
		{"off", commentedRules, switching(0, false), with("# attic\n", "# attic\n    enabled: false\n")},
		{"off and on", commentedRules, switching(0, false, true), commentedRules},
		{"off where it says on", commentedRules, switching(1, false), with("true # in", "false # in")},
		{"off in braces", commentedRules, switching(2, false), with("{name", "{enabled: false, name")},
		{"on in braces", "rules:\n- {name: a, when: ä, enabled: false}\n", switching(0, true), "rules:\n- {name: a, when: ä, enabled: true}\n"},
		{"an empty file", "", adding("name: n"), "rules:\n  - name: n\n"},
		{"comments alone", "# rules:", adding("# why\nname: n"), "# rules:\n\nrules:\n  - # why\n    name: n\n"},
		{"an indented file", " sys: {}\n", adding("name: n"), " sys: {}\n\n rules:\n   - name: n\n"},
		{"an empty list", "rules: [] # none\nsys: {}\n", adding("name: n"), "rules: # none\n  - name: n\nsys: {}\n"},
		{"of Windows", "\ufeffrules:\r\n- name: a\r\n", adding("name: n\r\nwhen: x\n"), "rules:\r\n- name: a\r\n- name: n\r\n  when: x\r\n"},
		{"UTF-16", "\xff\xfe#\x00\r\x00\n\x00", adding("name: n"), "#\r\n\r\nrules:\r\n  - name: n\r\n"},
		{"with an alias", "rules:\n- {name: a, filters: &f [a]}\n- name: b\n  filters: *f\n", switching(1, false), "rules:\n- {name: a, filters: &f [a]}\n- name: b\n  enabled: false\n  filters: *f\n"},
	} {
		if have, err := edited(tt.file, tt.edit); err != nil || have != tt.want {
			t.Errorf("%s: %v\n%s\nwant\n%s", tt.name, err, have, tt.want)
		}
	}
	if _, err := edited(DefaultFile(), adding("name: n")); err != nil {
		t.Errorf("the default file: %v", err)
	}
}

// The text of a rule changes that rule, and nothing else.
func TestRulesThatAreNotChanged(t *testing.T) {
	t.Parallel()
	const anchored = "data_dir: &d here\nrules:\n- name: a\nlog: {file: *d}\n"
	for _, tt := range []struct {
		name, file string
		edit       ruleEdit
		want       string
	}{
		{"a list in brackets", "rules: [{name: a}]", adding("name: n"), "below it with a dash"},
		{"a file in braces", "{sys: {}}", adding("name: n"), "below it with a dash"},
		{"no keys", "rules:\n- {}\n", switching(0, false), "the rule is empty"},
		{"no rule", "", adding("# nothing"), "expected a single rule"},
		{"two rules", "", adding("- name: a\n- name: b"), "expected a single rule"},
		{"no YAML", "", adding("name: [a"), "invalid YAML"},
		{"another key of the file", "", adding("name: a\ndata_dir: there"), "rules[0].data_dir"},
		{"a line end of Unicode", "", adding("name: a\u2028data_dir: there"), "expected a single rule"},
		{"a value from elsewhere", anchored, replacing(0, "name: *d"), "anchors and aliases"},
		{"an anchor of another key", anchored, replacing(0, "name: &d there"), "more than one rule"},
	} {
		if have, err := edited(tt.file, tt.edit); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q\n%s", tt.name, err, tt.want, have)
		}
	}
}
