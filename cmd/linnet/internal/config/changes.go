package config

import (
	"crypto/sha256"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Change is a key whose value differs between two configurations.
type Change struct {
	Key string
	// Live reports whether a reload applies the new value.
	Live bool
}

// Changes lists what differs, in the order of the file. Listeners with the same ID are compared key by key; other
// lists as a whole.
func Changes(from, to *Config) []Change {
	var all []Change
	same, live := sameListeners(from, to), ListenersNeedRestart(from, to) == ""
	waits := needsRestart(from, to)
	from = from.alignedWith(to)
	old, isListeners := map[string]Value{}, func(list string) bool { return list == "listeners" }
	from.keys().walkInto("", isListeners, func(path string, k *Key) { old[path] = k.Value })
	to.keys().walkInto("", isListeners, func(path string, k *Key) {
		switch {
		case path == "listeners" && (!same || !live):
			all = append(all, Change{path, live})
		case path == "listeners", strings.HasPrefix(path, "listeners[") && !live:
			// reported by its elements, or by the list
		case differ(old[path], k.Value):
			all = append(all, Change{path, !waits(path)})
		}
	})
	return all
}

// differ reports whether two values of one key differ. Groups never do, only their keys.
func differ(a, b Value) bool {
	from, isList := a.(*mappingList)
	to, _ := b.(*mappingList)
	if !isList {
		return comparisonKey(a) != comparisonKey(b)
	}
	for i := range min(from.length(), to.length()) {
		if !from.sameElement(i, to, i) {
			return true
		}
	}
	return from.length() != to.length()
}

// Affects reports whether one of the keys is in one of the sections.
func Affects(keys []string, sections ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return isUnder(key, sections) })
}

// comparisonKey returns a value as a string that differs when the value does.
func comparisonKey(v Value) string {
	switch v := v.(type) {
	case *Scalar:
		return v.revealed()
	case *stringList:
		return flowList(*v.p)
	case *mappingList:
		var b strings.Builder
		for i := range v.length() {
			v.at(i).walk(strconv.Itoa(i), func(path string, k *Key) { b.WriteString(path + "=" + strconv.Quote(comparisonKey(k.Value)) + "\n") })
		}
		return b.String()
	}
	return text(v)
}

// Keep turns c, read from a changed file, into the result of a reload: keys that
// need a restart keep their values from old.
func (c *Config) Keep(old *Config) {
	if c == c.WithoutStored() {
		c.awaitsRestart = c.awaitsRestart || slices.ContainsFunc(Changes(old, c), func(change Change) bool { return !change.Live })
	}
	waits := needsRestart(old, c)
	if ListenersNeedRestart(old, c) != "" {
		c.Listeners = slices.Clone(old.Listeners)
	}
	c.keys().copySelected(old.keys(), waits)
}

// copy takes over the value of another scalar of the same key.
func (s *Scalar) copy(v Value) {
	from, ok := v.(*Scalar)
	if !ok {
		return
	}
	if err := s.read(from.revealed()); err != nil && !errors.Is(err, errTwice) { // the conflicting _file option is reset as well
		panic("config: a value is no longer valid: " + err.Error()) // it was read before
	}
}

// Fingerprint returns a value that differs if a section's settings do, or the files that they name. section is a path
// such as alarms.mail or webhooks[0].
func (c *Config) Fingerprint(section string) [sha256.Size]byte {
	h := sha256.New()
	c.keys().walkInto("", func(list string) bool { return inSection(list, section) || inSection(section, list) }, func(path string, k *Key) {
		if !isUnder(path, []string{section}) {
			return
		}
		h.Write([]byte(strconv.Quote(comparisonKey(k.Value))))
		for _, file := range (Keys{*k}).files() {
			text, _ := textfile.ReadBytes(file) // the code that needs the file reports the error
			h.Write(text)
		}
	})
	return [sha256.Size]byte(h.Sum(nil))
}
