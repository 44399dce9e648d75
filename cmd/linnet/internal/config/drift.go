package config

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Drift compares the configuration in effect with the deployed files. It contains no secrets.
type Drift struct {
	Differences []Difference `json:"differences" nullable:"false" doc:"What is in effect although the deployed files specify something else. It is empty if a new broker with those files would have the same configuration."`
	Overridden  []Difference `json:"overridden" nullable:"false" doc:"Run-time changes that are no longer in effect, because a file has overridden them."`
}

// Difference is a setting, entry, user or file that has two values.
type Difference struct {
	ID      string `json:"id" doc:"The key of a setting, or a list and a name, as in rules/hot or users/alice."`
	Field   string `json:"field,omitempty" doc:"The field of the entry."`
	Path    string `json:"path,omitempty" doc:"The password file or other file that is concerned."`
	RunTime string `json:"run_time" doc:"The value in effect, or that of the overridden change. Secrets are replaced with ***, and descriptions are in parentheses."`
	File    string `json:"file" doc:"The value in the files, in the same form."`
}

// Descriptions that a Difference has in place of a value.
const (
	ValuePresent = "(present)"
	ValueAbsent  = "(absent)"
	ValueHidden  = hiddenText
	valueChanged = "(changed)"
)

// Presence returns ValuePresent or ValueAbsent.
func Presence(exists bool) string {
	if exists {
		return ValuePresent
	}
	return ValueAbsent
}

// UnusableFile returns the difference for a file that cannot be compared. It omits the error, which may quote a secret.
func UnusableFile(id, path string) Drift {
	return Drift{Differences: []Difference{{ID: id, Path: path, RunTime: "(last good version)", File: "(unreadable or invalid)"}}}
}

// IsEmpty reports whether there is nothing to list.
func (d Drift) IsEmpty() bool { return len(d.Differences)+len(d.Overridden) == 0 }

// NeedsAttention reports whether a pipeline should stop.
func (d Drift) NeedsAttention() bool { return len(d.Differences) > 0 }

// Plus returns the entries of both. Its lists are not nil.
func (d Drift) Plus(other Drift) Drift {
	both := func(a, b []Difference) []Difference { return append(append([]Difference{}, a...), b...) }
	return Drift{both(d.Differences, other.Differences), both(d.Overridden, other.Overridden)}
}

// DifferenceIDs returns each ID once.
func DifferenceIDs(list []Difference) (ids []string) {
	for _, d := range list {
		ids = append(ids, d.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// DriftFrom compares the settings of c with those of the deployed configuration. It reads no file.
func (c *Config) DriftFrom(deployed *Config) Drift {
	c = c.WithOwnFiles()
	var all []Difference
	for _, d := range compareValues(shownValues(c.keys(), storedLists), shownValues(deployed.keys(), storedLists)) {
		d.ID, d.Field = d.Field, ""
		all = append(all, d)
	}
	for _, l := range storedLists {
		all = append(all, l.compare(c, deployed)...)
	}
	return Drift{hideExpanded(all, slices.Concat(c.tagged, deployed.tagged)), c.OverriddenChanges()}
}

// shownValue is a value along with the form that may be displayed.
type shownValue struct{ exact, shown string }

// shownValues returns the settings by path, except for those in the given lists.
func shownValues(ks Keys, except []List) map[string]shownValue {
	all := map[string]shownValue{}
	ks.walk("", func(path string, k *Key) {
		list, _, _ := strings.Cut(path, "[")
		if isSetting(k) && !slices.Contains(except, List(list)) {
			all[path] = shownValue{comparisonKey(k.Value), maskedValue(k)}
		}
	})
	return all
}

// compareValues returns differences without an ID. A list element that only one side has is one difference.
func compareValues(runTime, file map[string]shownValue) (all []Difference) {
	paths := maps.Clone(runTime)
	maps.Copy(paths, file)
	missing := []string{""} // the last such element
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		a, atRunTime := runTime[path]
		b, inFile := file[path]
		switch {
		case atRunTime != inFile && !isUnder(path, missing):
			missing[0] = path[:strings.LastIndexByte(path, ']')+1]
			all = append(all, Difference{Field: missing[0], RunTime: Presence(atRunTime), File: Presence(inFile)})
		case atRunTime && inFile && a.exact != b.exact:
			all = append(all, Difference{Field: path, RunTime: a.shown, File: b.shown})
		}
	}
	return all
}

// compare matches entries by name.
func (l List) compare(runTime, file *Config) (all []Difference) {
	if reflect.DeepEqual(l.in(runTime).list, l.in(file).list) {
		return nil
	}
	a, b := l.Names(runTime), l.Names(file)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) {
		all = append(all, l.compareEntry(name, l.entryValues(runTime, slices.Index(a, name)), l.entryValues(file, slices.Index(b, name)))...)
	}
	a = slices.DeleteFunc(a, func(name string) bool { return !slices.Contains(b, name) })
	b = slices.DeleteFunc(b, func(name string) bool { return !slices.Contains(a, name) })
	if l != ListenerList && !slices.Equal(a, b) {
		all = append(all, Difference{ID: string(l), Field: "(order)", RunTime: strings.Join(a, ", "), File: strings.Join(b, ", ")})
	}
	return all
}

// entryValues returns nil for a negative index.
func (l List) entryValues(c *Config, index int) map[string]shownValue {
	if index < 0 {
		return nil
	}
	return shownValues(l.in(c).at(index), nil)
}

func (l List) compareEntry(name string, runTime, file map[string]shownValue) []Difference {
	id := string(l) + "/" + name
	if (runTime == nil) != (file == nil) {
		return []Difference{{ID: id, RunTime: Presence(runTime != nil), File: Presence(file != nil)}}
	}
	all := compareValues(runTime, file)
	for i := range all {
		all[i].ID = id
	}
	return all
}

// hideExpanded hides the values of the settings and entries that use !env, because any variable can hold a secret.
func hideExpanded(all []Difference, tagged []string) []Difference {
	for i, d := range all {
		if isUnder(d.ID, tagged) && d.RunTime != ValueAbsent && d.File != ValueAbsent {
			all[i].RunTime, all[i].File = hiddenText, hiddenText
		}
	}
	return all
}
