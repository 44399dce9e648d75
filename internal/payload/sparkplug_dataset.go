package payload

import (
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// dataSet is a DataSet whose rows are still encoded.
type dataSet struct {
	columns []any
	types   []datatype
	rows    [][]byte
}

func (s *dataSet) read(b []byte) error {
	return eachField(b, func(f field) (err error) {
		switch f.id {
		case 2:
			s.columns = append(s.columns, string(f.bytes))
		case 3:
			s.types, err = appendTypes(s.types, f)
		case 4:
			s.rows = append(s.rows, f.bytes)
		}
		return err
	})
}

// dataSet returns a table as a map of its columns, a list of names, and its rows, lists of values.
func (r *sparkplugReader) dataSet(b []byte, defs *scope) (any, error) {
	set := dataSet{columns: []any{}}
	err := set.read(b)
	rows := make([]any, len(set.rows))
	for i := 0; i < len(rows) && err == nil; i++ {
		rows[i], err = r.row(set.rows[i], set.types, defs)
	}
	return map[string]any{"columns": set.columns, "rows": rows}, err
}

// appendTypes appends the types in a field: a single one, or a packed list as proto3 encoders write it.
func appendTypes(types []datatype, f field) ([]datatype, error) {
	if f.bytes == nil {
		return append(types, datatype(f.number)), nil
	}
	for rest := f.bytes; len(rest) > 0; {
		t, n := protowire.ConsumeVarint(rest)
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		types, rest = append(types, datatype(t)), rest[n:]
	}
	return types, nil
}

func (r *sparkplugReader) row(b []byte, types []datatype, defs *scope) (any, error) {
	cells := []any{}
	err := eachField(b, func(cell field) error {
		if cell.id != 1 {
			return nil
		}
		var t datatype
		if len(cells) < len(types) {
			t = types[len(cells)]
		} else {
			t = defs.typeOf(kindColumn, strconv.Itoa(len(cells)), 0)
		}
		cells = append(cells, nil)
		return eachField(cell.bytes, func(f field) error {
			cells[len(cells)-1] = r.scalar(t, f, 1)
			return nil
		})
	})
	return cells, err
}
