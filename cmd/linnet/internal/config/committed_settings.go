package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// isCommittedForListener is also true of a setting from a later release.
func isCommittedForListener(key string) bool {
	return grants.ofListener(key) || !(neutral | transport).ofListener(key)
}

// ownFiles are the files that a node's own configuration names. The committed settings may name more, or fewer.
type ownFiles struct {
	names  map[string]string // by the keys of replaceFileNames
	shared []SharedFile

	listeners map[string]*ListenerAccess // see OwnListeners
}

// pendingListeners are a node's listeners whose access settings the cluster has not committed.
type pendingListeners struct {
	ids    []string
	before []Listener // the list that WithoutPendingListeners has removed them from
}

// WithoutPendingListeners omits them until the next WithCommitted. It returns nil if there are none.
func (c *Config) WithoutPendingListeners() *Config {
	if len(c.pending.ids) == 0 {
		return nil
	}
	next := c.Clone()
	next.pending.before = c.WithOwnFiles().Listeners
	next.Listeners = slices.DeleteFunc(next.Listeners, func(l Listener) bool { return slices.Contains(c.pending.ids, l.ID) })
	return next
}

// hasAccessSettings reports whether a cluster commits any setting that a listener has.
func (c *Config) hasAccessSettings(l *Listener) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.accessAt(l).Settings)), isCommittedForListener)
}

// CommittedSettings returns the settings that a cluster commits, as YAML with secrets.
func (c *Config) CommittedSettings() string {
	part, w := Default(), &writer{defaults: map[string]string{}, reveal: true}
	part.keys().walk("", func(path string, k *Key) {
		w.defaults[path] = text(k.Value)
		if _, given := c.positions[path]; given && committed.of(path) {
			w.defaults[path] = "\x00" // write it even if it is the default, since digest tells the two apart
		}
	})
	part.Listeners = make([]Listener, len(c.Listeners))
	for i := range part.Listeners {
		part.Listeners[i].keys().reset()
		part.Listeners[i].ID = c.Listeners[i].ID
	}
	slices.SortFunc(part.Listeners, func(a, b Listener) int { return cmp.Compare(a.ID, b.ID) })
	part.copyCommitted(c.WithOwnFiles())
	w.group(0, "", part.keys())
	return w.b.String()
}

// ComparableSettings is CommittedSettings without what may differ between nodes: file names, and listeners that have no
// access settings. It does show which settings name the same file.
func (c *Config) ComparableSettings() string {
	next := c.Clone()
	_ = next.replaceFileNames(func(_, _ string) string { return "given" }) // any name is valid
	names := map[string]string{}
	for _, f := range c.FilesInUse() {
		for _, key := range f.Keys {
			names[key] = slices.Min(f.Keys)
		}
	}
	next.walkSharedFiles(func(key string, path *string) {
		if !inSection(key, "access.jwt") { // stored settings since release 0.5 lack these, and must compare as equal
			*path = names[key]
		}
	})
	next.Listeners = slices.DeleteFunc(next.Listeners, func(l Listener) bool { return !c.hasAccessSettings(&l) })
	return next.CommittedSettings()
}

// WithCommitted returns a copy of WithoutStored that has another configuration's CommittedSettings. It keeps the file names
// of c, and its running values of other settings that are waiting for a restart.
func (c *Config) WithCommitted(text string) (*Config, error) {
	from, err := Parse("the cluster's configuration", []byte(text))
	if err != nil {
		return nil, err
	}
	next := c.WithoutStored().Clone()
	if next.own == nil {
		own := &ownFiles{names: map[string]string{}, shared: next.FilesInUse(), listeners: next.OwnListeners()}
		_ = next.replaceFileNames(func(key, name string) string { own.names[key] = next.OwnPath(name); return name }) // they are unchanged
		next.own = own
	}
	if next.Keep(c); next.pending.before != nil {
		next.Listeners = slices.Clone(next.pending.before)
	}
	next.pending = pendingListeners{}
	for i := range next.Listeners {
		if l := &next.Listeners[i]; from.Listener(l.ID) == nil && next.hasAccessSettings(l) {
			next.pending.ids = append(next.pending.ids, l.ID)
		}
	}
	if next.CommittedSettings() != text { // otherwise the positions in the local file are more useful
		next.copyCommitted(from)
	}
	if err := next.replaceFileNames(func(key, name string) string { return cmp.Or(next.own.names[key], name) }); err != nil {
		return nil, err
	}
	next.nameSharedFiles(from.FilesInUse())
	return next, nil
}

// nameSharedFiles gives each committed file this node's name for it, if it has one. Different files get different names,
// even if this node's configuration uses one file for their settings.
func (c *Config) nameSharedFiles(files []SharedFile) {
	own, names, taken := map[string]string{}, map[string]string{}, map[string]bool{}
	for _, f := range c.own.shared {
		for _, key := range f.Keys {
			own[key] = f.Path
		}
	}
	for _, f := range files {
		name := cmp.Or(own[f.Keys[0]], f.Path)
		for taken[name] {
			name += ".other"
		}
		taken[name] = true
		for _, key := range f.Keys {
			names[key] = name
		}
	}
	c.walkSharedFiles(func(key string, path *string) { *path = cmp.Or(names[key], *path) })
}

// copyCommitted matches listeners by ID, and neither adds nor removes any.
func (c *Config) copyCommitted(from *Config) {
	c.copySettings(from, committed.of)
	for i := range c.Listeners {
		if l := from.Listener(c.Listeners[i].ID); l != nil {
			c.Listeners[i].keys().copySelected(l.keys(), isCommittedForListener)
		}
	}
}

// copySettings copies the selected settings along with their positions.
func (c *Config) copySettings(from *Config, selected func(path string) bool) {
	c.keys().copySelected(from.keys(), selected)
	maps.DeleteFunc(c.positions, func(path string, _ Place) bool { return selected(path) })
	for path, place := range from.positions {
		if selected(path) {
			c.positions[path] = place
		}
	}
}

func (ks Keys) copySelected(from Keys, selected func(path string) bool) {
	from.walkInto("", func(string) bool { return false }, func(path string, k *Key) {
		if !selected(path) {
			return
		}
		switch to := ks.find(path).Value.(type) {
		case *Scalar:
			if comparisonKey(to) != comparisonKey(k.Value) {
				to.copy(k.Value)
			}
		case *stringList:
			if v, ok := k.Value.(*stringList); ok {
				*to.p = *v.p
			}
		case *mappingList:
			if v, ok := k.Value.(*mappingList); ok {
				to.copyFrom(v)
			}
		}
	})
}

// replaceFileNames replaces the file names in the committed sections and lists. Keys have entry names in place of positions.
func (c *Config) replaceFileNames(f func(key, name string) string) error {
	return c.Paths(func(key, name string) (string, error) {
		if !committed.of(key) || !strings.HasSuffix(key, "_file") {
			return name, nil
		}
		for _, l := range storedLists {
			if !l.contains(key) {
				continue
			}
			for i, entry := range l.Names(c) {
				if rest, ok := strings.CutPrefix(key, Element(string(l), i)); ok {
					return f(string(l)+"/"+entry+rest, name), nil
				}
			}
		}
		return f(key, name), nil
	})
}
