// Package memory is the kv engine that keeps everything in memory and loses it
// on exit. It is for brokers without a disk, and is the reference that the
// tests compare every other engine with. Any single-process broker may use it.
package memory

import (
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/hooks/storage/internal/gate"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Store is a kv.KV in memory. Reads take no lock and see one consistent state.
type Store struct {
	gate gate.Gate
	root atomic.Pointer[node]

	mu sync.Mutex // one Apply at a time
}

// New returns an empty store.
func New() *Store { return new(Store) }

// Apply implements kv.KV; nothing is ever durable.
func (s *Store) Apply(b *kv.Batch, _ bool) error {
	if err := b.Err(); err != nil {
		return err
	}
	if !s.gate.Enter() {
		return kv.ErrClosed
	}
	defer s.gate.Leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	root := s.root.Load()
	for op := range b.Ops() {
		switch op.Kind {
		case kv.Put:
			root = root.put(newNode(op.Key, op.Value))
		case kv.Delete:
			if root.find(op.Key) != nil {
				root = root.remove(op.Key)
			}
		case kv.DeleteRange:
			root = root.removeRange(op.Key, op.Value)
		}
	}
	s.root.Store(root)
	return nil
}

// Get implements kv.KV.
func (s *Store) Get(key, dst []byte) ([]byte, error) {
	if !s.gate.Enter() {
		return dst, kv.ErrClosed
	}
	defer s.gate.Leave()
	n := s.root.Load().find(key)
	if n == nil {
		return dst, kv.ErrNotFound
	}
	return append(dst, n.value...), nil
}

// Range implements kv.KV; it sees the state as of the call.
func (s *Store) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	if !s.gate.Enter() {
		return kv.ErrClosed
	}
	defer s.gate.Leave()
	if reverse {
		s.root.Load().descend(from, to, fn)
	} else {
		s.root.Load().ascend(from, to, fn)
	}
	return nil
}

// Close discards all data.
func (s *Store) Close() error {
	if s.gate.Close() {
		s.root.Store(nil)
	}
	return nil
}

var (
	_ kv.RangeDeleter       = (*Store)(nil)
	_ kv.DurabilityReporter = (*Store)(nil)
)

// Durability returns kv.Volatile.
func (s *Store) Durability() kv.Durability { return kv.Volatile }

// DeletesRanges returns true: a range is cut out of the tree in one piece.
func (s *Store) DeletesRanges() bool { return true }

var _ kv.KV = (*Store)(nil)
