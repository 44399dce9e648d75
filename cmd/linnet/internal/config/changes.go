package config

import (
	"errors"
	"slices"
	"strconv"
	"strings"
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
	from = from.alignedWith(to)
	old := map[string]string{}
	from.keys().walk("", func(path string, k *Key) { old[path] = comparisonKey(k.Value) })
	waits := needsRestart(from, to)
	to.keys().walk("", func(path string, k *Key) {
		inList := strings.Contains(path, "[")
		switch {
		case path == "listeners" && !same:
			all = append(all, Change{path, live})
		case strings.Count(path, "[") > 1:
			// reported by the inner list
		case path == "listeners", inList && (!live || !strings.HasPrefix(path, "listeners[")):
			// reported by its elements, or by the list
		case old[path] != comparisonKey(k.Value):
			all = append(all, Change{path, !waits(path, k)})
		}
	})
	return all
}

// needsRestart returns a function that reports whether a key needs a restart. Certificates need
// one too if only one of the configurations uses TLS on the port, or ACME for the management API, whose
// certificate file is announced to local commands at startup. Histories need one if there is no store yet.
func needsRestart(from, to *Config) func(path string, k *Key) bool {
	var switched []string
	if from.Store.Engine == None {
		switched = append(switched, "history")
	}
	if a, b := from.Admin.Listener(), to.Admin.Listener(); a.Secure() != b.Secure() || a.TLS.ACME.Enabled() != b.TLS.ACME.Enabled() {
		switched = append(switched, "admin.tls.")
	}
	for i := range min(len(from.Listeners), len(to.Listeners)) {
		if from.Listeners[i].Secure() != to.Listeners[i].Secure() {
			switched = append(switched, Element("listeners", i)+".tls.")
		}
	}
	return func(path string, k *Key) bool {
		return k.when != reload || slices.ContainsFunc(switched, func(group string) bool { return strings.HasPrefix(path, group) })
	}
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
	if ListenersNeedRestart(old, c) != "" {
		c.Listeners = slices.Clone(old.Listeners)
	}
	old = old.alignedWith(c)
	waits := needsRestart(old, c)
	values := map[string]Value{}
	old.keys().walk("", func(path string, k *Key) { values[path] = k.Value })
	c.keys().walk("", func(path string, k *Key) {
		if !waits(path, k) || strings.Contains(path, "[") && !strings.HasPrefix(path, "listeners[") {
			return
		}
		switch v := k.Value.(type) {
		case *mappingList:
			if from, ok := values[path].(*mappingList); ok && path != "listeners" {
				v.copyFrom(from)
			}
		case *Scalar:
			v.copy(values[path])
		case *stringList:
			if from, ok := values[path].(*stringList); ok {
				*v.p = *from.p
			}
		}
	})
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
