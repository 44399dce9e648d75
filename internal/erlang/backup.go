package erlang

import (
	"bytes"
	"errors"
	"fmt"
)

// A Mnesia backup is a disk_log: a header followed by terms. Each term is prefixed with its length, a magic
// string and, if it is large, a checksum (kernel/src/disk_log.hrl of Erlang/OTP).
const (
	closedLog         = "\x01\x02\x03\x04cXM\x0b"
	termMagic         = "bWLA"
	checksumThreshold = 65528
	checksumSize      = 16
)

// Backup returns the records in a backup file of Mnesia, without its header and schema.
// Each begins with the name of its table.
func Backup(file []byte) ([]Tuple, error) {
	rest, ok := bytes.CutPrefix(file, []byte(closedLog))
	if !ok {
		return nil, errors.New("not a complete Mnesia backup")
	}
	var all []Tuple
	for log := (&decoder{rest: rest}); len(log.rest) > 0; {
		at := len(file) - len(log.rest)
		size := log.number(4)
		marked := string(log.bytes(len(termMagic))) == termMagic
		if size >= checksumThreshold {
			log.bytes(checksumSize)
		}
		d := &decoder{rest: log.bytes(size)}
		versioned := d.number(1) == 131
		record, isTuple := d.term(0).(Tuple)
		if !marked || !versioned || !isTuple || d.failed {
			return nil, fmt.Errorf("the record at byte %d is damaged or has an unknown format", at)
		}
		if name, _ := Tagged(record); name != "log_header" && name != "schema" {
			all = append(all, record)
		}
	}
	return all, nil
}

// decoder reads the external term format. After an error, all reads return zero values.
// https://www.erlang.org/doc/apps/erts/erl_ext_dist.html
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) fail() { d.rest, d.failed = nil, true }

func (d *decoder) bytes(n int) (b []byte) {
	if n < 0 || n > len(d.rest) {
		d.fail()
		return nil
	}
	b, d.rest = d.rest[:n], d.rest[n:]
	return b
}

func (d *decoder) number(size int) (n int) {
	for _, b := range d.bytes(size) {
		n = n<<8 | int(b)
	}
	return n
}

func (d *decoder) terms(n, depth int) (all []any) {
	for ; n > 0 && !d.failed; n-- {
		all = append(all, d.term(depth+1))
	}
	return all
}

func (d *decoder) term(depth int) any {
	if depth > maximumDepth {
		d.fail()
	}
	switch d.number(1) {
	case 97:
		return int64(d.number(1))
	case 98:
		return int64(int32(d.number(4)))
	case 110:
		return d.bigNumber()
	case 100, 118:
		return Atom(d.bytes(d.number(2)))
	case 115, 119:
		return Atom(d.bytes(d.number(1)))
	case 104:
		return Tuple(d.terms(d.number(1), depth))
	case 106:
		return List(nil)
	case 107: // a list of small numbers
		var list List
		for _, b := range d.bytes(d.number(2)) {
			list = append(list, int64(b))
		}
		return list
	case 108:
		list := List(d.terms(d.number(4), depth))
		d.term(depth + 1) // its tail
		return list
	case 109:
		return string(d.bytes(d.number(4)))
	case 70: // a float
		d.bytes(8)
	case 116: // a map
		d.terms(2*d.number(4), depth)
	case 90: // a reference, as in a compiled regular expression
		words := d.number(2)
		d.term(depth + 1)
		d.bytes(4 + 4*words)
	default:
		d.fail()
	}
	return nil
}

// bigNumber reads a big integer. It returns nil if the integer has more than seven bytes.
func (d *decoder) bigNumber() any {
	size, negative := d.number(1), d.number(1) == 1
	digits := d.bytes(size)
	if size > 7 {
		return nil
	}
	var n int64
	for i, b := range digits {
		n |= int64(b) << (8 * i)
	}
	if negative {
		return -n
	}
	return n
}
