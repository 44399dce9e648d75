package config

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Key is one key of a file: its name, when a change takes effect, where its
// value goes and what it means. All that is known about a key, from decoding to
// documentation, is read from here. Keys of another broker's file have only a
// name and a value.
type Key struct {
	Name  string
	Value Value
	doc   string // whole sentences, one paragraph; what the key is for
}

// Keys are the keys of one mapping, in the order of the documentation.
type Keys []Key

// Value is what a key holds and where it is stored: a *Scalar, or what Words,
// Group and ListOf return; in files of other brokers also Pairs and Ignored.
type Value interface {
	reset()
	declaration() *declared
}

// Scalar is a single value and where it is stored. AnyText, Number and the like
// make one.
type Scalar struct {
	declared
	typeName string                  // its type in a word: "duration"
	want     string                  // describes the allowed values: "a duration like 10s"
	def      string                  // the default as text
	plain    bool                    // numbers and booleans: never in quotes
	read     func(text string) error // stores a string; the error is not shown
	write    func() string           // the stored value as text
	schema   func() schema           // built on demand, because every operation on a configuration builds all of its keys
	secret   bool                    // write hides a secret
	reveal   func() string           // returns the secret in clear text
}

func (s *Scalar) reset() {
	if err := s.read(s.def); err != nil {
		panic("config: the default " + s.def + " is not valid") // the table is wrong
	}
}

// stringList is a list of strings and where it is stored.
type stringList struct {
	declared
	p     *[]string
	want  string                  // describes the elements
	check func(text string) error // nil: every text is allowed
}

// Words holds a list of strings. want describes them, in the plural; a nil check
// allows any string.
func Words(p *[]string, want string, check func(text string) error) Value {
	return &stringList{p: p, want: want, check: check}
}

func (w *stringList) reset() { *w.p = nil }

// group is a nested mapping.
type group struct {
	declared
	keys Keys
}

// Group holds a nested mapping.
func Group(ks Keys) Value { return &group{keys: ks} }

func (g *group) reset() { g.keys.reset() }

func (ks Keys) reset() {
	for i := range ks {
		ks[i].Value.reset()
	}
}

// named returns the key with a name, nil if there is none.
func (ks Keys) named(name string) *Key {
	for i := range ks {
		if ks[i].Name == name {
			return &ks[i]
		}
	}
	return nil
}

// Names lists what the keys are called.
func (ks Keys) Names() []string {
	var all []string
	for i := range ks {
		all = append(all, ks[i].Name)
	}
	return all
}

// mappingList is a list of mappings with the same keys.
type mappingList struct {
	declared
	elemName   string // what an element is called
	length     func() int
	resize     func(n int) // new ones hold their defaults
	at         func(i int) Keys
	fresh      func() Keys // the keys of a new element that is not in the list
	def        func()      // fills in the default list
	hasDefault func() bool // the default list is not empty
	copyFrom   func(from *mappingList)
	list       any // the pointer to the list
}

func (b *mappingList) reset() { b.def() }

// sameElement reports whether element i has the same values as element j of another list of its type.
func (b *mappingList) sameElement(i int, other *mappingList, j int) bool {
	element := func(l *mappingList, i int) any { return reflect.ValueOf(l.list).Elem().Index(i).Addr().Interface() }
	return reflect.DeepEqual(element(b, i), element(other, j)) || // much faster than building the keys
		allValues(b.at(i)) == allValues(other.at(j))
}

// ignored is a value that a file may hold but that is never read.
type ignored struct{ declared }

// Ignored is for a key that another broker's file may have, whatever its value.
func Ignored() Value { return new(ignored) }

func (*ignored) reset() {}

// Pair is a name and its value.
type Pair struct{ Name, Text string }

// pairs maps arbitrary names to strings.
type pairs struct {
	declared
	p    *[]Pair
	want string // what the strings are
}

// Pairs holds a mapping of arbitrary names to strings, in file order. want
// describes the strings, in the plural.
func Pairs(p *[]Pair, want string) Value { return &pairs{p: p, want: want} }

func (p *pairs) reset() { *p.p = nil }

// ListOf holds a list of mappings in *p: one is what an element is called, keysOf gives
// its keys, and def is the list used when the key is left out.
func ListOf[T any](one string, p *[]T, keysOf func(*T) Keys, def func() []T) Value {
	fresh := func() *T {
		e := new(T)
		keysOf(e).reset()
		return e
	}
	return &mappingList{
		elemName: one,
		length:   func() int { return len(*p) },
		resize: func(n int) {
			*p = (*p)[:min(n, len(*p))]
			for len(*p) < n {
				*p = append(*p, *fresh())
			}
		},
		at:         func(i int) Keys { return keysOf(&(*p)[i]) },
		fresh:      func() Keys { return keysOf(fresh()) },
		def:        func() { *p = def() },
		hasDefault: func() bool { return len(def()) > 0 },
		list:       p,
		copyFrom: func(from *mappingList) {
			if list, ok := from.list.(*[]T); ok {
				*p = slices.Clone(*list)
			}
		},
	}
}

// join returns the path of a key below another one.
func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// Element returns the path of an element of a list.
func Element(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

// parent is the path one step up, "" at the root.
func parent(path string) string { return path[:max(strings.LastIndexAny(path, ".["), 0)] }

// environmentName is the environment variable of a path.
func environmentName(path string) string {
	return envPrefix + strings.ToUpper(pathToEnvironment.Replace(path))
}

var pathToEnvironment = strings.NewReplacer(".", "_", "[", "_", "]", "")

// walk calls f for every key below ks with its path; lists are walked element
// by element.
func (ks Keys) walk(path string, f func(path string, k *Key)) {
	ks.walkInto(path, func(string) bool { return true }, f)
}

// walkInto is like walk, but skips the elements of the lists that it does not enter, and so does not build their keys.
func (ks Keys) walkInto(path string, enters func(list string) bool, f func(path string, k *Key)) {
	for i := range ks {
		k := &ks[i]
		at := join(path, k.Name)
		f(at, k)
		switch v := k.Value.(type) {
		case *group:
			v.keys.walkInto(at, enters, f)
		case *mappingList:
			for j := 0; j < v.length() && enters(at); j++ {
				v.at(j).walkInto(Element(at, j), enters, f)
			}
		}
	}
}

// text is a value in one line, for comparing and printing; "" for those that
// hold further keys.
func text(v Value) string {
	switch v := v.(type) {
	case *Scalar:
		return v.write()
	case *stringList:
		shown := slices.Clone(*v.p)
		for i := range shown {
			if strings.Contains(shown[i], "://") {
				shown[i] = redactURL(shown[i])
			}
		}
		return strings.Join(shown, ", ")
	}
	return ""
}

// revealed is the value of a scalar as text, with secrets revealed.
func (s *Scalar) revealed() string {
	if s.secret {
		return s.reveal()
	}
	return s.write()
}

// typeOf names the type of a value for documentation.
func typeOf(v Value) string {
	switch v := v.(type) {
	case *Scalar:
		return v.typeName
	case *stringList:
		return "list of strings"
	case *mappingList:
		return "list of mappings"
	}
	return "mapping"
}

// allowed says what a value may be.
func allowed(v Value) string {
	switch v := v.(type) {
	case *Scalar:
		return v.want
	case *stringList:
		return "a list of " + cmp.Or(v.want, "strings")
	case *mappingList:
		return "a list of mappings, one per " + v.elemName
	}
	return "a mapping"
}
