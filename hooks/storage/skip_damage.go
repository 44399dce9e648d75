package storage

import (
	"bytes"
	"errors"
	"math/big"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// skipDamage finds where a range becomes readable again after the engine has hit damage at from. It returns
// the lowest key worth searching for, or nil if there is none. Engines lose whole blocks of keys, so it uses
// an exponential search followed by a binary search. near is set if from is a key or directly follows one;
// otherwise the search begins at the common prefix of the other keys.
func (w *walker) skipDamage(from, to []byte, near bool) ([]byte, error) {
	other, err := w.lastReadable(from, to)
	if err != nil {
		return nil, err
	}
	for n := len(other) - 1; !near && n > len(from); n-- {
		readable, err := w.readable(other[:n], to)
		if err != nil {
			return nil, err
		}
		if !readable {
			from, near = other[:n], true
		}
	}
	s := search{walker: w, size: max(len(from), len(to), len(other)) + 8, to: to}
	return s.run(from)
}

// lastReadable returns the last key of a range if it can be read, else nil.
func (w *walker) lastReadable(from, to []byte) (last []byte, err error) {
	err = w.from.Range(from, to, true, func(k, _ []byte) bool {
		last = bytes.Clone(k)
		return false
	})
	if _, damaged := errors.AsType[*kv.CorruptError](err); damaged {
		return nil, nil
	}
	return last, err
}

// readable reports whether the first key not below at can be read, or there is none.
func (w *walker) readable(at, to []byte) (bool, error) {
	err := w.from.Range(at, to, false, func(_, _ []byte) bool { return false })
	if _, damaged := errors.AsType[*kv.CorruptError](err); damaged {
		return false, nil
	}
	return err == nil, err
}

// search looks for the end of a damaged block. It treats keys as numbers of size bytes.
type search struct {
	*walker
	size int
	to   []byte
}

var one = big.NewInt(1)

func (s *search) run(from []byte) ([]byte, error) {
	end := new(big.Int).Lsh(one, uint(8*s.size))
	if len(s.to) > 0 {
		end = s.number(s.to)
	}
	low, high, err := s.stride(s.number(from), end)
	if err != nil {
		return nil, err
	}
	for new(big.Int).Sub(high, low).Cmp(one) > 0 {
		at := new(big.Int).Add(low, high)
		at.Rsh(at, 1)
		readable, err := s.readable(s.key(at), s.to)
		if err != nil {
			return nil, err
		}
		if readable {
			high = at
		} else {
			low = at
		}
	}
	// Keys that differ only in trailing zeros have the same number, and the block may end between them.
	for at := append(s.key(low), 0); len(at) <= s.size; at = append(at, 0) {
		if bytes.Compare(at, from) <= 0 {
			continue
		}
		if readable, err := s.readable(at, s.to); err != nil || readable {
			return at, err
		}
	}
	if high.Cmp(end) == 0 {
		return nil, nil
	}
	return s.key(high), nil
}

// stride doubles its step until it finds a readable key, and returns the last unreadable number and that one.
func (s *search) stride(start, end *big.Int) (low, high *big.Int, err error) {
	low = start
	for step := new(big.Int).Set(one); ; step.Lsh(step, 1) {
		at := new(big.Int).Add(start, step)
		if at.Cmp(end) >= 0 {
			return low, end, nil
		}
		readable, err := s.readable(s.key(at), s.to)
		if err != nil || readable {
			return low, at, err
		}
		low = at
	}
}

func (s *search) number(key []byte) *big.Int {
	return new(big.Int).SetBytes(append(bytes.Clone(key), make([]byte, s.size-len(key))...))
}

// key converts a number to a key. It omits trailing zeros, so that all following keys still sort after it.
func (s *search) key(n *big.Int) []byte {
	return bytes.TrimRight(n.FillBytes(make([]byte, s.size)), "\x00")
}
