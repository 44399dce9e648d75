package payload

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/tinylib/msgp/msgp"
)

// MessagePack decodes one object. A timestamp becomes an RFC 3339 string, and any other
// extension a map of its type and data.
func MessagePack(b []byte) (any, error) {
	return decode("MessagePack", b, func() (any, error) {
		r := msgpackReader{rest: b}
		value, err := r.value(0)
		if err == nil && len(r.rest) > 0 {
			err = fmt.Errorf("trailing bytes after the value: %d", len(r.rest))
		}
		return value, err
	})
}

// msgpackReader decodes lists and maps itself, because the library's reader allocates for as many elements as
// a header announces, and accepts only string keys.
type msgpackReader struct{ rest []byte }

func (r *msgpackReader) value(depth int) (any, error) {
	switch kind := msgp.NextType(r.rest); {
	case len(r.rest) > 0 && extensionSizes[r.rest[0]] != 0:
		return r.extension()
	case kind != msgp.ArrayType && kind != msgp.MapType:
		return r.scalar()
	case depth == maxDepth:
		return nil, errDepth
	case kind == msgp.ArrayType:
		return r.list(depth + 1)
	default:
		return r.pairs(depth + 1)
	}
}

func (r *msgpackReader) list(depth int) (_ any, err error) {
	var n uint32
	list := []any{}
	for n, r.rest, err = msgp.ReadArrayHeaderBytes(r.rest); n > 0 && err == nil; n-- {
		var element any
		element, err = r.value(depth)
		list = append(list, element)
	}
	return list, err
}

func (r *msgpackReader) pairs(depth int) (_ any, err error) {
	var n uint32
	pairs := map[string]any{}
	for n, r.rest, err = msgp.ReadMapHeaderBytes(r.rest); n > 0 && err == nil; n-- {
		err = r.pair(pairs, depth)
	}
	return pairs, err
}

func (r *msgpackReader) pair(to map[string]any, depth int) error {
	key, err := r.value(depth)
	if err != nil {
		return err
	}
	text, err := keyText(key)
	if err != nil {
		return err
	}
	value, err := r.value(depth)
	if err != nil {
		return err
	}
	return put(to, text, value)
}

func (r *msgpackReader) scalar() (value any, err error) {
	if value, r.rest, err = msgp.ReadIntfBytes(r.rest); err != nil {
		return nil, err
	}
	switch v := value.(type) {
	case nil, bool, int64, string, []byte:
		return v, nil
	case uint64:
		return unsigned(v), nil
	case float32:
		return single(v), nil
	case float64:
		return double(v), nil
	default:
		return nil, fmt.Errorf("unsupported value of type %T", v)
	}
}

// extensionSizes maps the first byte of an extension to the size of its data or, if negative, of its length
// field.
var extensionSizes = [256]int8{0xc7: -1, -2, -4, 0xd4: 1, 2, 4, 8, 16}

// timestampExtension is the only type that the MessagePack specification defines.
const timestampExtension = -1

// extension reads an extension. The library would give the application's types 3 to 5 meanings of its own.
func (r *msgpackReader) extension() (any, error) {
	size, b := int64(extensionSizes[r.rest[0]]), r.rest[1:]
	if width := -size; width > 0 && width < int64(len(b)) {
		size, b = int64(bigEndian(b[:width])), b[width:]
	}
	if size < 0 || size >= int64(len(b)) {
		return nil, msgp.ErrShortBytes
	}
	kind, data := int8(b[0]), b[1:1+size]
	if r.rest = b[1+size:]; kind != timestampExtension {
		return map[string]any{"type": int64(kind), "data": bytes.Clone(data)}, nil
	}
	var seconds, nanoseconds uint64
	switch size {
	case 4:
		seconds = bigEndian(data)
	case 8:
		seconds, nanoseconds = bigEndian(data)&(1<<34-1), bigEndian(data)>>34
	case 12:
		seconds, nanoseconds = bigEndian(data[4:]), bigEndian(data[:4])
	default:
		return nil, fmt.Errorf("a timestamp has %d bytes, not 4, 8 or 12", size)
	}
	if nanoseconds >= 1e9 {
		return nil, errors.New("a timestamp has more than 999,999,999 nanoseconds")
	}
	return time.Unix(int64(seconds), int64(nanoseconds)).UTC().Format(time.RFC3339Nano), nil
}

func bigEndian(b []byte) (n uint64) {
	for _, next := range b {
		n = n<<8 | uint64(next)
	}
	return n
}
