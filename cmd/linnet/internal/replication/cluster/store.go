package cluster

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// store is the replicated store, open for one term.
type store struct {
	term   *Term
	left   atomic.Int64 // see SpaceLeft; negative if unknown
	fenced chan error
	closed chan struct{}
	once   sync.Once
}

// Store opens the replicated store, for storage.New. After the term has ended, all errors match kv.ErrFenced.
// Closing the store does not end the term.
func (t *Term) Store() (kv.KV, error) {
	if err := t.Err(); err != nil {
		return nil, err
	}
	s := &store{term: t, fenced: make(chan error, 1), closed: make(chan struct{})}
	s.left.Store(math.MaxInt64) // until the first write has measured it
	t.node.wg.Go(func() {
		select {
		case <-t.done:
			s.fenced <- t.reason
		case <-s.closed:
		}
	})
	return s, nil
}

func (s *store) err() error {
	select {
	case <-s.closed:
		return kv.ErrClosed
	default:
		return s.term.Err()
	}
}

// readError returns the error for a completed read. If the term has ended, the read fails, because the
// replica may already contain another leader's writes.
func (s *store) readError(err error) error {
	if ended := s.err(); ended != nil {
		return ended
	}
	return err
}

// Apply implements kv.KV. Regardless of durable, b is on the disks of a majority when it
// returns: a node that dies must lose nothing.
func (s *store) Apply(b *kv.Batch, _ bool) error {
	if err := errors.Join(s.err(), b.Err()); err != nil {
		return err
	}
	if b.Len() == 0 {
		return nil
	}
	n := s.term.node
	err := n.checkSpace(b)
	if s.left.Store(n.leastSpace()); err != nil {
		return s.readError(err)
	}
	return s.term.apply(b.AppendTo([]byte{entryVersion}))
}

// ackEarlyDelay is the delay for Options.ackEarly.
const ackEarlyDelay = 20 * time.Millisecond

// apply returns nil once a quorum has the entry on disk and this node has applied it. After an error it is
// unknown whether the next leader has the entry, so the term ends. Raft may block for as long as the disk
// hangs, so apply also returns when the term ends.
func (t *Term) apply(entry []byte) error {
	result := make(chan error, 1)
	go func() { //arch:ok waits forever if Raft never answers, and uses nothing of the Node then
		done := t.node.raft.Apply(entry, 0)
		err := done.Error()
		if err == nil {
			err, _ = done.Response().(error)
		}
		result <- err
	}()
	var soon <-chan time.Time
	if t.node.opts.ackEarly {
		soon = time.After(ackEarlyDelay)
	}
	select {
	case err := <-result:
		if err != nil {
			t.end(err.Error())
		}
	case <-t.done:
	case <-soon:
	}
	return t.Err()
}

// Get implements kv.KV.
func (s *store) Get(key, dst []byte) ([]byte, error) {
	if err := s.err(); err != nil {
		return dst, err
	}
	value, err := s.term.node.state.current().Get(key, dst)
	if err = s.readError(err); err != nil {
		return dst, err
	}
	return value, nil
}

// Range implements kv.KV.
func (s *store) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	if err := s.err(); err != nil {
		return err
	}
	return s.readError(s.term.node.state.current().Range(from, to, reverse, fn))
}

// Close implements kv.KV.
func (s *store) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// Fenced implements kv.Fencer.
func (s *store) Fenced() <-chan error { return s.fenced }

// Snapshot implements kv.Snapshotter.
func (s *store) Snapshot(dir string) error {
	if err := s.err(); err != nil {
		return err
	}
	return s.readError(s.term.node.state.current().Snapshot(dir))
}

// Compact implements kv.Compacter, for this node.
func (s *store) Compact() error {
	if err := s.err(); err != nil {
		return err
	}
	return s.readError(s.term.node.state.current().Compact())
}

// Stats implements kv.Stater, for this node.
func (s *store) Stats() kv.Stats { return s.term.node.state.current().Stats() }

// FreeSpace implements kv.FreeSpacer, for this node.
func (s *store) FreeSpace() (uint64, error) { return s.term.node.state.current().FreeSpace() }

// SpaceLeft implements kv.SpaceReporter, for the fullest node.
func (s *store) SpaceLeft() (bytes int64, known bool) {
	left := s.left.Load()
	return left, left >= 0
}

// leastSpace returns the space that is left on the fullest node, or -1 if no node knows its own. The last report of an
// unreachable node does not count, since that node may return with another disk.
func (n *Node) leastSpace() int64 {
	least, known := n.state.current().SpaceLeft()
	if !known {
		least = -1
	}
	reserve := uint64(max(n.opts.Reserve, 0))
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, o := range n.peers {
		r, answers := o.lastReport()
		if !answers || r.Free == 0 && !r.Full {
			continue
		}
		if left := int64(min(r.Free-min(r.Free, reserve), math.MaxInt64)); least < 0 || left < least {
			least = left
		}
	}
	return least
}

var _ kv.RangeDeleter = (*store)(nil)

// DeletesRanges returns true, as the replicas do.
func (s *store) DeletesRanges() bool { return true }

// checkSpace rejects a batch that this node or a quorum has no space for. Once a batch is in the log, no node
// may reject it.
func (n *Node) checkSpace(b *kv.Batch) error {
	if err := n.state.current().Room(b); err != nil {
		return err
	}
	if full := n.fullDiskBlocker(b.Grows()); full != "" {
		return fmt.Errorf("too few cluster nodes have free disk space; free up space on %s: %w", full, kv.ErrNoSpace)
	}
	return nil
}

var (
	_ kv.KV            = (*store)(nil)
	_ kv.Fencer        = (*store)(nil)
	_ kv.Snapshotter   = (*store)(nil)
	_ kv.Compacter     = (*store)(nil)
	_ kv.Stater        = (*store)(nil)
	_ kv.FreeSpacer    = (*store)(nil)
	_ kv.SpaceReporter = (*store)(nil)
)
