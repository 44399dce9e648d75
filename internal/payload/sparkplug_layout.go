package payload

import (
	"bytes"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
)

// layout holds the names, aliases and data types that a birth certificate defines, without its
// values. Later messages may send only an alias and no type (Sparkplug 3.0, section 6.4.6).
// A nil layout is that of an unknown birth.
type layout struct {
	encoded []byte        // see appendDefinition
	size    int           // estimated bytes of memory, including the index
	index   func() *scope // built when the first message is decoded
}

// itemKind says which part of a payload a definition describes. The values are stored.
type itemKind byte

const (
	kindMetric itemKind = iota
	kindParameter
	kindProperty
	kindColumn // named by its index
)

type itemKey struct {
	kind itemKind
	name string
}

// definition describes one metric, template parameter, property or DataSet column.
type definition struct {
	itemKey
	alias    uint64
	aliased  bool
	datatype datatype
	nested   *scope // template members and parameters, properties, columns
}

// scope indexes the definitions of one nesting level. A nil entry marks a name or alias that the
// birth defines in two different ways.
type scope struct {
	byName  map[itemKey]*definition
	byAlias map[uint64]*definition
}

// definitionSize is the approximate memory of an indexed definition, without its name.
const definitionSize = 160

// layoutOfBirth extracts the layout of an NBIRTH or DBIRTH payload.
func layoutOfBirth(b []byte) (*layout, error) {
	var all [][]byte
	err := eachField(b, func(f field) (err error) {
		if f.id == 2 {
			all, err = appendMetricDefinition(all, f.bytes, 0)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return newLayout(sortedDefinitions(all))
}

// newLayout validates an encoded layout, and keeps the slice.
func newLayout(encoded []byte) (*layout, error) {
	n, err := countDefinitions(encoded, 0)
	if err != nil {
		return nil, err
	}
	index := sync.OnceValue(func() *scope { return readScope(encoded) })
	return &layout{encoded: encoded, size: 2*len(encoded) + n*definitionSize, index: index}, nil
}

func (l *layout) equal(other *layout) bool {
	return l == other || l != nil && other != nil && bytes.Equal(l.encoded, other.encoded)
}

func (l *layout) scope() *scope {
	if l == nil {
		return nil
	}
	return l.index()
}

// sortedDefinitions joins encoded definitions so that their order in the birth does not matter.
func sortedDefinitions(all [][]byte) []byte {
	slices.SortFunc(all, bytes.Compare)
	return bytes.Join(slices.CompactFunc(all, bytes.Equal), nil)
}

// appendDefinition encodes a definition as Protobuf field 1, with the fields 1 name, 2 alias,
// 3 kind, 4 data type and 5 nested definitions.
func appendDefinition(all [][]byte, d *definition, nested [][]byte) [][]byte {
	number := func(b []byte, id protowire.Number, n uint64) []byte {
		return protowire.AppendVarint(protowire.AppendTag(b, id, protowire.VarintType), n)
	}
	b := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), d.name)
	if d.aliased {
		b = number(b, 2, d.alias)
	}
	b = number(number(b, 3, uint64(d.kind)), 4, uint64(d.datatype))
	if len(nested) > 0 {
		b = protowire.AppendBytes(protowire.AppendTag(b, 5, protowire.BytesType), sortedDefinitions(nested))
	}
	return append(all, protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), b))
}

func appendMetricDefinition(all [][]byte, b []byte, depth int) ([][]byte, error) {
	if depth >= maxDepth {
		return nil, errDepth
	}
	var d definition
	var nested [][]byte
	err := eachField(b, func(f field) (err error) {
		switch f.id {
		case 9:
			err = eachProperty(f.bytes, func(name string, t datatype, _ field) error {
				nested = appendDefinition(nested, &definition{itemKey: itemKey{kindProperty, name}, datatype: t}, nil)
				return nil
			})
		case 17:
			var set dataSet
			err = set.read(f.bytes)
			for i, t := range set.types {
				nested = appendDefinition(nested, &definition{itemKey: itemKey{kindColumn, strconv.Itoa(i)}, datatype: t}, nil)
			}
		case 18:
			nested, err = appendTemplateDefinitions(nested, f.bytes, depth+1)
		default:
			d.set(f)
		}
		return err
	})
	return appendDefinition(all, &d, nested), err
}

func appendTemplateDefinitions(all [][]byte, b []byte, depth int) ([][]byte, error) {
	err := eachField(b, func(f field) (err error) {
		switch f.id {
		case 2:
			all, err = appendMetricDefinition(all, f.bytes, depth)
		case 3:
			d := definition{kind: kindParameter}
			d.name, d.datatype, _, err = readParameter(f.bytes)
			all = appendDefinition(all, &d, nil)
		}
		return err
	})
	return all, err
}

// set applies the name, alias or data type field. They have the same field numbers in a Metric and in an
// encoded definition.
func (d *definition) set(f field) {
	switch f.id {
	case 1:
		d.name = string(f.bytes)
	case 2:
		d.alias, d.aliased = f.number, true
	case 4:
		d.datatype = datatype(f.number)
	}
}

func countDefinitions(encoded []byte, depth int) (n int, err error) {
	if depth > maxDepth {
		return 0, errDepth
	}
	err = eachField(encoded, func(item field) error {
		n++
		return eachField(item.bytes, func(f field) error {
			if f.id != 5 {
				return nil
			}
			nested, err := countDefinitions(f.bytes, depth+1)
			n += 2 + nested // a scope takes about as much memory as two definitions
			return err
		})
	})
	return n, err
}

// readScope indexes definitions that countDefinitions has validated.
func readScope(encoded []byte) *scope {
	s := &scope{byName: map[itemKey]*definition{}, byAlias: map[uint64]*definition{}}
	_ = eachField(encoded, func(item field) error { // validated
		d := new(definition)
		err := eachField(item.bytes, func(f field) error {
			switch f.id {
			case 3:
				d.kind = itemKind(f.number)
			case 5:
				d.nested = readScope(f.bytes)
			default:
				d.set(f)
			}
			return nil
		})
		if d.name != "" {
			addUnique(s.byName, d.itemKey, d)
		}
		if d.aliased {
			addUnique(s.byAlias, d.alias, d)
		}
		return err
	})
	return s
}

func addUnique[K comparable](index map[K]*definition, key K, d *definition) {
	if other, taken := index[key]; !taken {
		index[key] = d
	} else if other != nil && (other.name != d.name || other.datatype != d.datatype) {
		index[key] = nil
	}
}

// complete fills in what a message has left out of a metric's definition. s may be nil.
func (s *scope) complete(m *definition) {
	if s == nil {
		return
	}
	defined := s.byName[m.itemKey]
	if m.name == "" && m.aliased {
		defined = s.byAlias[m.alias]
	}
	if defined == nil {
		return
	}
	if m.name, m.nested = defined.name, defined.nested; m.datatype == 0 {
		m.datatype = defined.datatype
	}
}

// typeOf returns sent if the message has a type, and otherwise the type from the birth. s may be nil.
func (s *scope) typeOf(kind itemKind, name string, sent datatype) datatype {
	d := definition{itemKey: itemKey{kind, name}, datatype: sent}
	s.complete(&d)
	return d.datatype
}
