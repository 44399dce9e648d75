package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Up to release 0.8, a single broker saved run-time changes in its YAML file. This file has what turns them into stored changes.

// valueFor returns the change that gives a setting or entry the value that it has in c.
func (c *Config) valueFor(s StoredChange) StoredChange {
	if l := List(s.Key); s.isEntry() {
		i := slices.Index(l.Names(c), s.Name)
		if s.Text, s.Deleted = "", i < 0; i >= 0 {
			s.Text = entryYAML(l.in(c).at(i), l.in(c).fresh())
		}
		if s.Deleted || slices.Contains(l.Names(c), s.Replaces) {
			s.Replaces = ""
		}
	} else if k := c.keys().find(s.Key); isSetting(k) {
		s.Text = comparisonKey(k.Value)
		if v, ok := k.Value.(*Scalar); ok {
			s.Text = quoted(v, s.Text)
		}
	}
	return s
}

// WithVersion returns WithoutStored as it would be with another version of its YAML file, and the same variables and flags.
func (c *Config) WithVersion(text []byte) (*Config, error) {
	base, environ := c.WithoutStored(), *cmp.Or(c.environ, new([]string))
	from, errFrom := Parse(c.FileName, c.Text(), environ...)
	to, err := ParseRecorded(c.FileName, text, environ...)
	if err = cmp.Or(errFrom, err); err != nil {
		return nil, err
	}
	before, after := from.keys().fieldValues(nil), to.keys().fieldValues(nil)
	for path, place := range base.positions {
		if place.flag {
			setting, _, _ := strings.Cut(path, "[")
			after[setting] = before[setting]
		}
	}
	next := base.Clone()
	next.keys().copySelected(to.keys(), func(path string) bool { return before[path] != after[path] })
	next.useTextOf(to)
	next.placement.pathWarnings = nil // c shares the array
	next.AdoptPaths()
	return next, nil
}

// useTextOf makes c refer to the text and lines of another version of its file.
func (c *Config) useTextOf(file *Config) {
	c.stored, c.text, c.tagged = storedState{}, file.text, file.tagged
	maps.DeleteFunc(c.positions, func(_ string, place Place) bool { return place.File != "" })
	for path, place := range file.positions {
		c.positions[path] = cmp.Or(c.positions[path], place)
	}
}

// inListOrder sorts changes by the positions of their entries in c.
func (c *Config) inListOrder(changes StoredChanges) StoredChanges {
	positions := map[string]int{}
	for _, s := range changes {
		if s.isEntry() {
			positions[s.ID()] = slices.Index(List(s.Key).Names(c), s.Name)
		}
	}
	return slices.SortedStableFunc(slices.Values(changes), func(a, b StoredChange) int { return positions[a.ID()] - positions[b.ID()] })
}

// Replayed returns the changes for an earlier text of the file that keep the saved settings and entries as they are with
// the written text.
func (all StoredChanges) Replayed(saved StoredChanges, name string, earlier, written []byte) StoredChanges {
	from, _ := parsePartly(recordedFile, name, earlier, nil) // a variable of an !env value may be gone
	to, _ := parsePartly(recordedFile, name, written, nil)
	if from == nil || to == nil {
		return all
	}
	inEffect, _ := to.merge(all.reconcile(to), nil) // the caller reports a change that is not valid
	for _, s := range inEffect.inListOrder(saved) {
		switch s = inEffect.valueFor(s); {
		case from.agreesWith(to, s): // a stored change applies to both versions
		case from.contains(&s):
			all = slices.DeleteFunc(slices.Clone(all), func(other StoredChange) bool { return other.ID() == s.ID() })
		default:
			all = all.with(s, from)
		}
	}
	return all
}

// agreesWith reports whether two versions of a file are the same in the unit of a change. A digest does not distinguish between paths,
// not even from an empty one.
func (c *Config) agreesWith(other *Config, s StoredChange) bool {
	return c.digest(&s) == other.digest(&s) && (s.isEntry() || c.valueFor(s).Text == other.valueFor(s).Text)
}

// CheckReplayed is like CheckEnvTags for the changes that Replayed has taken from the written text, and that the file of c lacks.
func (c *Config) CheckReplayed(before, after StoredChanges, written []byte) error {
	last, _ := parsePartly(recordedFile, c.FileName, written, nil) // as in Replayed
	if last == nil {
		return nil
	}
	for _, s := range after {
		i := before.index(s.Key, s.Name)
		isReplayed := i < 0 || before[i].Text != s.Text
		if isReplayed && !s.Deleted && slices.Contains(last.tagged, s.ID()) && !c.WithoutStored().contains(&s) {
			return fmt.Errorf("%s lacks changes to %s, which cannot be stored because it uses !env; add them to the file", c.SourceFile(), s.ID())
		}
	}
	return nil
}
