package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
)

// StoredChange is a run-time change to one setting or list entry.
type StoredChange struct {
	Key     string `json:"key"`            // the path of the setting or list
	Name    string `json:"name,omitempty"` // of the list entry; "" for a setting
	Text    string `json:"text,omitempty"` // the value or the entry in YAML, with its secrets
	Deleted bool   `json:"deleted,omitempty"`
	// Replaces is the former name of a renamed entry, whose position in the list it keeps.
	Replaces string `json:"replaces,omitempty"`
	// Base is a digest of what the file and the environment specified at the time; "" if nothing.
	Base string `json:"base,omitempty"`
	// Fields has the fields that were changed, if the file has the entry too, each with a digest of the file's value at the
	// time. The other fields follow the file.
	Fields map[string]string `json:"fields,omitempty"`
	// Omitted has those of the Fields that the file's entry does not mention. See stored_defaults.go.
	Omitted []string `json:"omitted,omitempty"`
	// Overridden has the fields that were removed from Fields, because the file has given them other values.
	Overridden []string `json:"overridden,omitempty"`
	// Socket is the protocol and address that the file had for a listener at the time. See checkListenerIDs.
	Socket string `json:"socket,omitempty"`
	// HadFile means that the broker had a configuration file. Starting it without one does not count as an edit.
	HadFile bool `json:"had_file,omitempty"`
	// Superseded means that the same values were edited in the file later. Reverting that edit does not restore the change.
	Superseded bool      `json:"superseded,omitempty"`
	Time       time.Time `json:"time,omitzero"`
}

// ID identifies the change in commands and messages: limits.maximum_clients, or rules/NAME.
func (s *StoredChange) ID() string {
	if s.Name == "" {
		return s.Key
	}
	return s.Key + "/" + s.Name
}

// unit identifies the changes that are applied and reset together.
func (s *StoredChange) unit() string {
	for _, d := range credentialSections {
		if inSection(s.Key, d.section) {
			return d.section
		}
	}
	return s.ID()
}

// inSection reports whether a path is that of a section or list, or of something in it.
func inSection(path, section string) bool { return isUnder(path, []string{section}) }

// StoredChanges is the document of all stored changes. No method modifies it.
type StoredChanges []StoredChange

const (
	storedVersion  = 1
	maxStoredBytes = 4 << 20
)

type storedDocument struct {
	Version int           `json:"version"`
	Changes StoredChanges `json:"changes"`
}

// Encode returns the document as versioned JSON, which contains secrets.
func (all StoredChanges) Encode() []byte {
	raw, _ := json.MarshalIndent(storedDocument{storedVersion, append(StoredChanges{}, all...)}, "", "  ") // only a year after 9999 fails
	return append(raw, '\n')
}

// DecodeStored parses the result of Encode. Empty input is a document without changes.
func DecodeStored(raw []byte) (StoredChanges, error) {
	if len(raw) == 0 {
		return nil, nil
	}
	var doc storedDocument
	if err := json.Unmarshal(raw, &doc); err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	if doc.Version != storedVersion {
		return nil, fmt.Errorf("the format has version %d, but this release reads only version %d", doc.Version, storedVersion)
	}
	seen := map[string]bool{}
	for _, s := range doc.Changes {
		if s.Key == "" || seen[s.ID()] {
			return nil, fmt.Errorf("the change %q has no key or is listed twice", s.ID())
		}
		seen[s.ID()] = true
	}
	return doc.Changes, nil
}

// Equal reports whether two documents have the same changes.
func (all StoredChanges) Equal(other StoredChanges) bool {
	return slices.EqualFunc(all, other, func(a, b StoredChange) bool {
		sameTime := a.Time.Equal(b.Time)
		a.Time = b.Time
		return sameTime && reflect.DeepEqual(a, b)
	})
}

// ErrNoStoredChange is returned for an ID that matches nothing.
var ErrNoStoredChange = errors.New("no such stored change")

// Without removes changes by their ID, list or section, or all of them if there are no IDs. It also returns the IDs of
// the removed changes.
func (all StoredChanges) Without(ids ...string) (rest StoredChanges, removed []string, err error) {
	units := map[string]bool{}
	for _, id := range ids {
		found := false
		for _, s := range all {
			if s.ID() == id || inSection(s.Key, id) {
				units[s.unit()], found = true, true
			}
		}
		if !found {
			return nil, nil, fmt.Errorf(`%w: %q; "linnet config changes" lists them`, ErrNoStoredChange, id)
		}
	}
	for _, s := range all {
		if len(ids) == 0 || units[s.unit()] {
			removed = append(removed, s.ID())
		} else {
			rest = append(rest, s)
		}
	}
	return rest, removed, nil
}

func (all StoredChanges) index(key, name string) int {
	return slices.IndexFunc(all, func(s StoredChange) bool { return s.Key == key && s.Name == name })
}

// with records a change. base is the configuration without stored changes.
func (all StoredChanges) with(s StoredChange, base *Config) StoredChanges {
	all = slices.Clone(all)
	s.Base, s.HadFile = base.digest(&s), base.SourceFile() != ""
	s.Fields = base.changedFields(s)
	s.Omitted = base.omittedFields(&s)
	if l := base.Listener(s.Name); l != nil && List(s.Key) == ListenerList {
		s.Socket = l.socketName()
	}
	oldName, i := s.Replaces, all.index(s.Key, s.Name)
	if i >= 0 && (oldName != "" || all[i].Superseded || s.Deleted) {
		all, i = slices.Delete(all, i, i+1), -1
	}
	if oldName != "" {
		i = all.index(s.Key, oldName)
	}
	switch {
	case s.Deleted && s.Base == "": // there is nothing to hide
	case i < 0:
		all = append(all, s)
	default:
		if all[i].Replaces != "" && !all[i].Superseded {
			s.Replaces = all[i].Replaces
		}
		all[i] = s
	}
	if oldName != "" {
		return all.with(StoredChange{Key: s.Key, Name: oldName, Deleted: true, Time: s.Time}, base)
	}
	return all
}
