package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// partialBase is the Base of a change whose Text has only its Fields, because the file's entry has been edited since.
const partialBase = "partial"

// fieldOf returns the field that a setting belongs to. A nested list is one field, and so are all forms of a secret.
func fieldOf(path string) string {
	path, _, _ = strings.Cut(path, "[")
	for _, form := range []string{"_file", "_env", "_hash"} {
		path = strings.TrimSuffix(path, form)
	}
	return path
}

// reconcile applies the edits of the file to the stored changes, and drops those that the file now contains.
func (all StoredChanges) reconcile(base *Config) (next StoredChanges) {
	for _, s := range all {
		s = base.withNewlyGivenFields(s)
		digest := base.digest(&s)
		fileOmitted := digest == "" && s.HadFile && (base.SourceFile() == "" || base.FileIsEmpty())
		switch {
		case s.Superseded, fileOmitted:
		case digest == s.Base:
			if s.Fields == nil { // release 0.5 does not record them
				s.Fields = base.changedFields(s)
			}
		case s.Deleted && digest == "" && List(s.Key) == AccountList: // see isTombstone
			s.Superseded = true
		case base.contains(&s):
			continue
		case s.Deleted: // it lasts until the file drops the entry
			s.Base = digest
		default:
			s = base.withoutEditedFields(s, digest)
		}
		if !s.Superseded && !fileOmitted {
			s.Omitted = base.omittedFields(&s)
		}
		next = append(next, s)
	}
	return next
}

// withoutEditedFields returns what remains of a change, now that its unit in c has another digest.
func (c *Config) withoutEditedFields(s StoredChange, digest string) StoredChange {
	remaining := c.fieldDigests(&s)
	maps.DeleteFunc(remaining, func(field, now string) bool {
		return now != s.Fields[field] && !s.ownsPassword(field)
	})
	if s.Superseded = len(remaining) == 0 || digest == ""; s.Superseded {
		return s
	}
	for _, d := range c.compareChange(s) {
		if field := fieldOf(d.Field); s.isEntry() && remaining[field] == "" && !slices.Contains(s.Overridden, field) {
			s.Overridden = append(slices.Clip(s.Overridden), field)
		}
	}
	s.Fields, s.Base = remaining, digest
	if s.isEntry() {
		list := List(s.Key).in(c)
		entry := list.fresh()
		(&decoder{positions: map[string]Place{}}).document([]byte(s.Text), "", Group(entry))
		entry.copySelected(list.fresh(), s.followsFile)
		s.Text, s.Base = entryYAML(entry, list.fresh()), partialBase
	}
	return s
}

// followsFile reports whether a setting of the changed entry has its value from the file.
func (s *StoredChange) followsFile(path string) bool {
	return len(s.Fields) > 0 && path != "name" && path != "id" && s.Fields[fieldOf(path)] == ""
}

// changedFields returns the Fields for a change to c, or nil if it counts as a whole.
func (c *Config) changedFields(s StoredChange) map[string]string {
	s.Fields = map[string]string{}
	if s.unit() != s.ID() {
		s.Fields[fieldOf(s.Key)] = ""
	} else if s.isEntry() && !s.Deleted && s.Base != "" {
		if next, err := c.merge(StoredChanges{s}, nil); err == nil {
			for field := range differingFields(c.unitValues(&s), next.unitValues(&s)) {
				s.Fields[field] = ""
			}
		}
	}
	return c.fieldDigests(&s)
}

func differingFields(a, b map[string]string) map[string]bool {
	fields := map[string]bool{}
	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)) {
		x, inA := a[path]
		if y, inB := b[path]; x != y || inA != inB {
			fields[fieldOf(path)] = true
		}
	}
	return fields
}

// fieldDigests identifies the values that c has for the fields of a change. Credentials must not reach an address that they
// were not entered for. So their digests cover the address, and if the change has its own address, all other credentials.
func (c *Config) fieldDigests(s *StoredChange) map[string]string {
	if len(s.Fields) == 0 {
		return nil
	}
	keys, redirected := c.keys(), !s.isEntry()
	if s.isEntry() {
		keys = List(s.Key).in(c).fresh()
	}
	address, credential := sensitiveFields(keys)
	for field := range s.Fields {
		redirected = redirected || address[field]
	}
	digests, values := map[string]string{}, c.unitValues(s)
	for field := range s.Fields {
		covered, sensitive := map[string]string{"": field}, address[field] || credential[field]
		for path, value := range values {
			other := fieldOf(path)
			if tied := address[other] || redirected && credential[other]; other == field || sensitive && tied {
				covered[path] = value
			}
		}
		digests[field] = digestOf(covered)
	}
	return digests
}

// sensitiveFields returns the fields that determine where credentials are sent, and those that hold credentials.
func sensitiveFields(keys Keys) (address, credential map[string]bool) {
	address, credential = map[string]bool{}, map[string]bool{}
	keys.walk("", func(path string, k *Key) {
		if slices.Contains(destinationKeys, k.Name) {
			address[fieldOf(path)] = true
		} else if isSecret(k) || readsHost(k) || k.Name == "headers" {
			credential[fieldOf(path)] = true
		}
	})
	return address, credential
}

// ownsPassword reports whether a field is the password of an account. No edit of the file overrides a change of that, because the
// old password with a new salt looks like an edit.
func (s *StoredChange) ownsPassword(field string) bool {
	return List(s.Key) == AccountList && field == "password" && s.Fields[field] != ""
}

// AccountDefinedAt returns the file and line, or the variable, that defines an account, or "" if it belongs to the API. conflicts
// means that the API has another password for it, which applies.
func (c *Config) AccountDefinedAt(name string) (place string, conflicts bool) {
	base := c.WithoutStored()
	i := slices.Index(AccountList.Names(base), name)
	if i < 0 {
		return "", false
	}
	j := c.Stored().index(string(AccountList), name)
	conflicts = j >= 0 && !c.Stored()[j].Superseded && c.Stored()[j].ownsPassword("password")
	return cmp.Or(base.positions[Element(string(AccountList), i)+".name"].String(), "the configuration"), conflicts
}
