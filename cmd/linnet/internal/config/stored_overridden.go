package config

import (
	"cmp"
	"slices"
)

// OverriddenChanges compares the run-time changes that a file has overridden with the values in effect.
func (c *Config) OverriddenChanges() (all []Difference) {
	for _, s := range c.Stored() {
		var found []Difference
		if c.isOverridden(&s) {
			found = c.compareChange(s)
		}
		for _, field := range s.Overridden {
			if values := c.valuesOfEntry(&s); values != nil {
				found = append(found, Difference{ID: s.ID(), Field: field, RunTime: valueChanged, File: cmp.Or(values[field].shown, "(as in the file)")})
			}
		}
		all = append(all, found...)
	}
	return hideExpanded(all, c.tagged)
}

// isOverridden reports whether a file keeps a whole change from taking effect, by a later edit or by making it invalid.
func (c *Config) isOverridden(s *StoredChange) bool {
	return s.Superseded || c.stored.rejected[s.unit()] != nil
}

// valuesOfEntry returns nil if c lacks the entry that a change is about.
func (c *Config) valuesOfEntry(s *StoredChange) map[string]shownValue {
	if !s.isEntry() {
		return nil
	}
	l := List(s.Key)
	return l.entryValues(c, slices.Index(l.Names(c), s.Name))
}

// compareChange returns the differences that a change would make to c.
func (c *Config) compareChange(s StoredChange) []Difference {
	s.Superseded = false
	changed, err := c.merge(StoredChanges{s}, nil)
	switch {
	case err != nil:
		return []Difference{{ID: s.ID(), RunTime: valueChanged, File: "(as in the file)"}}
	case s.isEntry() && !s.Deleted && c.valuesOfEntry(&s) == nil:
		return []Difference{{ID: s.ID(), RunTime: valueChanged, File: ValueAbsent}}
	case s.isEntry():
		return List(s.Key).compareEntry(s.Name, changed.valuesOfEntry(&s), c.valuesOfEntry(&s))
	}
	all := compareValues(shownValues(Keys{*changed.keys().find(s.Key)}, nil), shownValues(Keys{*c.keys().find(s.Key)}, nil))
	for i, d := range all {
		all[i].ID, all[i].Field = join(parent(s.Key), d.Field), ""
	}
	return all
}

// isTombstone reports whether a change only records that an entry was deleted, in case a later file has it again.
func (c *Config) isTombstone(s *StoredChange) bool {
	return s.Superseded && s.Deleted && c.valuesOfEntry(s) == nil
}

// WithoutOverridden returns the stored changes without the record of what OverriddenChanges lists. No value depends on it.
func (c *Config) WithoutOverridden() (rest StoredChanges) {
	for _, s := range c.Stored() {
		if !c.isOverridden(&s) || c.isTombstone(&s) {
			s.Overridden = nil
			rest = append(rest, s)
		}
	}
	return rest
}
