package config

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// storedPlace begins the position of an error in a stored change.
const storedPlace = "stored change "

// find returns the key at a path that leads through no list, or nil.
func (ks Keys) find(path string) *Key {
	name, rest, nested := strings.Cut(path, ".")
	k := ks.named(name)
	if k == nil || !nested {
		return k
	}
	if g, ok := k.Value.(*group); ok {
		return g.keys.find(rest)
	}
	return nil
}

// isSetting reports whether a key exists, and holds a scalar or a list of strings.
func isSetting(k *Key) bool {
	if k == nil {
		return false
	}
	switch k.Value.(type) {
	case *Scalar, *stringList:
		return true
	}
	return false
}

func (s *StoredChange) isEntry() bool { return slices.Contains(storedLists, List(s.Key)) }

// merge returns a copy of c with the changes that are neither superseded nor rejected.
func (c *Config) merge(changes StoredChanges, rejected map[string]error) (*Config, error) {
	next := c.Clone()
	next.stored = storedState{c, changes, rejected}
	d, keys, entries := &decoder{positions: next.positions}, next.keys(), map[List][]*StoredChange{}
	for _, s := range changes {
		d.file = storedPlace + s.ID()
		switch k := keys.find(s.Key); {
		case s.Superseded, rejected[s.unit()] != nil:
		case List(s.Key) == ListenerList && c.Cluster.Address != "":
			d.problems.Add(Place{}, "", "%v", errListenersInCluster)
		case s.isEntry():
			entries[List(s.Key)] = append(entries[List(s.Key)], &s)
		case isSetting(k):
			d.document([]byte(s.Text), s.Key, k.Value)
		case isWholeList(s.Key, k):
			maps.DeleteFunc(next.positions, func(path string, _ Place) bool { return inSection(path, s.Key) })
			d.document([]byte(s.Text), s.Key, k.Value)
		default:
			d.problems.Add(d.at(0, 0), "", "this release has no such setting")
		}
	}
	for _, l := range storedLists {
		if len(entries[l]) > 0 {
			l.merge(next, entries[l], d)
		}
	}
	if len(entries[ListenerList]) > 0 {
		next.CompleteListeners()
	}
	return next, d.problems.Err()
}

// mergedEntry is an entry of a merged list.
type mergedEntry struct {
	name   string
	index  int           // in the file's list, or -1
	change *StoredChange // nil if the file's entry is in effect
}

// mergeOrder puts changed and renamed entries at the position that they have in the file, and new ones at the end.
func mergeOrder(names []string, changes []*StoredChange) (all []mergedEntry) {
	for i, name := range names {
		all = append(all, mergedEntry{name: name, index: i})
	}
	renamed, hidden := map[string][]mergedEntry{}, map[string]bool{}
	for _, s := range changes {
		e := mergedEntry{name: s.Name, index: slices.Index(names, s.Name), change: s}
		switch {
		case s.Deleted:
			hidden[s.Name] = true
		case s.Replaces != "" && slices.Contains(names, s.Replaces):
			renamed[s.Replaces], hidden[s.Name] = append(renamed[s.Replaces], e), true
		case e.index >= 0:
			all[e.index] = e
		case s.Base != partialBase:
			all = append(all, e)
		}
	}
	var ordered []mergedEntry
	for _, e := range all {
		if ordered = append(ordered, renamed[e.name]...); !hidden[e.name] {
			ordered = append(ordered, e)
		}
	}
	return ordered
}

// merge applies changes to the list in c. The file's entries keep their positions for error messages.
func (l List) merge(c *Config, changes []*StoredChange, d *decoder) {
	names, file := l.Names(c), l.in(c.WithoutStored())
	list, order := l.in(c), mergeOrder(names, changes)
	places := map[string]map[string]Place{} // by entry, then by the rest of the path
	for path, place := range c.positions {
		if end := strings.IndexByte(path, ']') + 1; end > 0 && l.contains(path) {
			if places[path[:end]] == nil {
				places[path[:end]] = map[string]Place{}
			}
			places[path[:end]][path[end:]] = place
			delete(c.positions, path)
		}
	}
	slice := reflect.ValueOf(list.list).Elem()
	old := slice.Slice(0, slice.Len())
	slice.SetZero()
	for i, e := range order {
		path := Element(string(l), i)
		if e.change == nil {
			slice.Set(reflect.Append(slice, old.Index(e.index)))
		} else {
			list.resize(i + 1)
			d.file = storedPlace + e.change.ID()
			if d.document([]byte(e.change.Text), path, Group(list.at(i))); e.index >= 0 {
				list.at(i).copySelected(file.at(e.index), e.change.followsFile)
			}
		}
		for rest, place := range places[Element(string(l), e.index)] {
			if _, stored := c.positions[path+rest]; e.change == nil || !stored && e.change.followsFile(strings.TrimPrefix(rest, ".")) {
				c.positions[path+rest] = place
			}
		}
	}
}

// contains reports whether applying a change to c would make no difference.
func (c *Config) contains(s *StoredChange) bool {
	next, err := c.merge(StoredChanges{*s}, nil)
	if err != nil {
		return false
	}
	if s.isEntry() {
		return next.digest(s) == c.digest(s)
	}
	return comparisonKey(next.keys().find(s.Key).Value) == comparisonKey(c.keys().find(s.Key).Value)
}

// digest identifies the values that c has for the unit of a change, and is "" if it has none. Digests are stored, so they
// depend neither on the layout of the file nor on the settings that a later release adds.
func (c *Config) digest(s *StoredChange) string { return digestOf(c.unitValues(s)) }

func (c *Config) unitValues(s *StoredChange) map[string]string {
	values := map[string]string{}
	if l := List(s.Key); s.isEntry() {
		if i := slices.Index(l.Names(c), s.Name); i >= 0 {
			list := l.in(c)
			collectValues(values, "", list.at(i), list.fresh(), nil)
		}
	} else if k := c.keys().find(s.unit()); k != nil {
		collectValues(values, parent(s.unit()), Keys{*k}, Keys{*Default().keys().find(s.unit())}, c.positions)
	}
	return values
}

func digestOf(values map[string]string) string {
	if len(values) == 0 {
		return ""
	}
	var text []byte
	for _, path := range slices.Sorted(maps.Keys(values)) {
		text = fmt.Appendf(text, "%s=%+q\n", path, values[path])
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// collectValues adds the settings that are given or differ from their defaults.
func collectValues(values map[string]string, path string, ks, defaults Keys, given map[string]Place) {
	for i := range ks {
		at := join(path, ks[i].Name)
		switch v := ks[i].Value.(type) {
		case *group:
			if def, ok := defaults[i].Value.(*group); ok {
				collectValues(values, at, v.keys, def.keys, given)
			}
		case *mappingList:
			for j := range v.length() {
				collectValues(values, Element(at, j), v.at(j), v.fresh(), given)
			}
		default:
			if _, ok := given[at]; ok || comparisonKey(v) != comparisonKey(defaults[i].Value) {
				if values[at] = comparisonKey(v); typeOf(v) == "path" { // it can differ between nodes, and after a restore
					values[at] = "given"
				}
			}
		}
	}
}
