package config

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// AccountList is the list of the management API's users. Unlike Lists, it is not edited as text.
const AccountList List = "admin.users"

// storedLists are the lists whose entries stored changes can replace.
var storedLists = []List{HistoryList, ConsumerList, BridgeList, RuleList, AccountList, ListenerList}

// EffectiveEntry is an entry that is in effect.
type EffectiveEntry struct {
	Name, Source string
	Text         string // in YAML, with secrets
}

// Effective returns the entries that c has. They keep their comments if they are stored, or are unchanged in the file.
func (l List) Effective(c *Config) (all []EffectiveEntry) {
	list, file := l.in(c), cmp.Or(c.text, new(fileText)).written(l)
	for i, name := range l.Names(c) {
		e := EffectiveEntry{Name: name, Source: l.Source(c, i)}
		if written, ok := file.entries[name]; ok && list.sameElement(i, file.list, written.index) {
			e.Text = written.text
		}
		if j := c.Stored().index(string(l), name); j >= 0 && e.Source == SourceStored && c.Stored()[j].Base != partialBase {
			e.Text = c.Stored()[j].Text
		} else if e.Text == "" {
			e.Text = entryYAML(list.at(i), list.fresh())
		}
		all = append(all, e)
	}
	return all
}

// Source returns where entry i comes from.
func (l List) Source(c *Config, i int) string {
	return c.sourceAt(c.positions[Element(string(l), i)+".name"])
}

// entryYAML writes the settings of an entry that differ from their defaults.
func entryYAML(ks, defaults Keys) string {
	w := &writer{defaults: map[string]string{}, reveal: true}
	defaults.walk("", func(path string, k *Key) { w.defaults[path] = text(k.Value) })
	w.group(0, "", ks)
	return strings.ReplaceAll(w.b.String(), "\n\n", "\n")
}

// Change returns the change that adds or replaces the user.
func (u *AdminUser) Change() StoredChange {
	return StoredChange{Key: string(AccountList), Name: u.Name, Text: entryYAML(u.keys(), new(AdminUser).keys())}
}

// EntryName returns the name in the text of an entry, which may have its dash, or "" if it finds none.
func EntryName(text string) string {
	n := (&StoredChange{Text: text}).node(true)
	if n != nil && n.Kind == yaml.SequenceNode && len(n.Content) == 1 {
		n = n.Content[0]
	}
	if n == nil || keyAt(n, "name") < 0 {
		return ""
	}
	return n.Content[keyAt(n, "name")+1].Value
}

// Single returns a list with only one entry, or none if text is empty, for editing it apart from the file.
func (l List) Single(text string) (*ListText, error) {
	if text == "" {
		return ReadList(l, singleName, nil)
	}
	lines, err := (&ListText{list: l, indent: 2}).entryOf(text)
	if err != nil {
		return nil, err
	}
	return ReadList(l, singleName, []byte(string(l)+":\n"+strings.Join(lines, "\n")+"\n"))
}

const singleName = "a single entry"

// RelativeToEntry converts the positions in an error from editing a Single list to those in the text of the entry.
func (l List) RelativeToEntry(err error) error {
	problems, ok := errors.AsType[Problems](err)
	if !ok {
		return err
	}
	problems = slices.Clone(problems)
	for i := range problems {
		if p := &problems[i]; p.place.File == singleName {
			p.place = Place{File: "the " + l.Noun(), Line: max(p.place.Line-1, 0), Column: max(p.place.Column-len("  - "), 1)}
			p.At, p.Key = p.place.String(), strings.TrimPrefix(p.Key, Element(string(l), 0)+".")
		}
	}
	return problems
}
