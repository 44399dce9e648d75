// Package buffer pools the buffers that connections read into and write from, so that an idle connection
// holds none. They come in three sizes; a buffer of any other capacity was grown for a backlog, and is left
// to the garbage collector. A borrowed buffer must be returned exactly once, when no slice of it is in use
// anymore.
package buffer

import "sync"

// The sizes of buffers.
const (
	Small = 2 << 10
	Large = 64 << 10
	Burst = 256 << 10
)

var (
	smallBuffers = sync.Pool{New: func() any { return new([Small]byte) }}
	largeBuffers = sync.Pool{New: func() any { return new([Large]byte) }}
	burstBuffers = sync.Pool{New: func() any { return new([Burst]byte) }}
)

// Borrow returns an empty buffer with room for at least n bytes.
func Borrow(n int) []byte {
	switch {
	case n <= Small:
		b, _ := smallBuffers.Get().(*[Small]byte) // the pool holds nothing else
		return b[:0]
	case n <= Large:
		b, _ := largeBuffers.Get().(*[Large]byte) // the pool holds nothing else
		return b[:0]
	case n <= Burst:
		b, _ := burstBuffers.Get().(*[Burst]byte) // the pool holds nothing else
		return b[:0]
	}
	return make([]byte, 0, n)
}

// Release returns a borrowed buffer to its pool. No slice of it may be used afterward.
func Release(b []byte) {
	switch cap(b) {
	case Small:
		smallBuffers.Put((*[Small]byte)(b[:Small]))
	case Large:
		largeBuffers.Put((*[Large]byte)(b[:Large]))
	case Burst:
		burstBuffers.Put((*[Burst]byte)(b[:Burst]))
	}
}

// Grow returns b with room for n more bytes. If necessary, it copies b to a larger borrowed buffer and
// returns the old one to its pool.
func Grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	need := len(b) + n
	if need > Burst {
		need = max(need, 2*cap(b))
	}
	grown := append(Borrow(need), b...)
	Release(b)
	return grown
}

// Shrink reduces a buffer for an idle connection. It returns nil if b is empty, and otherwise a buffer not
// much larger than the contents.
func Shrink(b []byte) []byte {
	if len(b) == 0 {
		Release(b)
		return nil
	}
	if cap(b) <= Small || cap(b) <= 2*len(b) {
		return b
	}
	small := append(Borrow(len(b)), b...)
	if cap(small) == cap(b) {
		small = append(make([]byte, 0, len(b)), b...)
	}
	Release(b)
	return small
}
