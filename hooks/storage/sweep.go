package storage

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// sweep is the garbage collector for shared bodies. It deletes the unreferenced ones that the tracker has
// dropped, in the order of their numbers.
type sweep struct {
	passes, examined, deleted atomic.Uint64

	removed atomic.Bool   // references were removed since the last background pass began
	wake    chan struct{} // capacity 1: the store is full and needs a pass now
}

// recordRemoval records that the removal of references has been committed.
func (w *sweep) recordRemoval() {
	if !w.removed.Load() {
		w.removed.Store(true)
	}
}

// hurry starts a pass early if it could free space. A refused commit clears the tracker, so in a full
// store only the sweep deletes shared bodies, and its next regular pass may be an hour away.
func (w *sweep) hurry() {
	if !w.removed.Load() {
		return
	}
	wakeup.Signal(w.wake)
}

// The limits of one sweep batch, in bodies and in receivers looked up, and the pause after it as a multiple
// of the time it took.
const (
	sweepBatchBodies = 256
	sweepReceivers   = 4096
	sweepShare       = 9
	maxSweepInterval = time.Hour   // between two sweeps
	sweepDelay       = time.Second // before a sweep that a full store has asked for
)

// runSweep is started by New and stopped by Close.
func (s *Store) runSweep() {
	wait := s.opts.SweepAfter
	alive := 1 // bodies the tracker does not know; unknown before the first sweep
	for {
		select {
		case <-s.stop:
			return
		case <-s.sweep.wake:
			if !s.pause(sweepDelay) {
				return
			}
			if !s.sweep.removed.Load() { // the last pass has covered it
				continue
			}
		case <-time.After(wait):
			if alive += s.tracker.takeLost(); alive == 0 {
				continue
			}
		}
		s.sweep.removed.Store(false)
		var deleted int
		var err error
		if alive, deleted, err = s.sweepAll(sweepShare); err != nil {
			alive = max(alive, 1)
			s.sweep.recordRemoval() // still to be swept
		}
		if wait = min(2*wait, maxSweepInterval); deleted > 0 {
			wait = s.opts.SweepAfter
		}
	}
}

// Sweep runs a full garbage collection now: it checks every message that is shared by several sessions, and
// deletes the unreferenced ones. It returns how many remain and how many it deleted. The store does this
// automatically, rarely and slowly; Sweep is for tools and tests that cannot wait.
func (s *Store) Sweep() (kept, deleted int, err error) { return s.sweepAll(0) }

// sweepAll runs one full pass. After each batch it pauses for share times as long as the batch took.
func (s *Store) sweepAll(share time.Duration) (alive, deleted int, err error) {
	from, to := prefixRange(prefixReceivers)
	for {
		began := time.Now()
		p := sweepPass{store: s}
		if err := p.scan(from, to); err != nil {
			return alive, deleted, err
		}
		if err := p.deleteUnneeded(); err != nil {
			return alive, deleted, err
		}
		alive, deleted = alive+p.alive, deleted+len(p.unneeded)
		s.sweep.examined.Add(uint64(p.seen))
		s.sweep.deleted.Add(uint64(len(p.unneeded)))
		if p.next == 0 {
			s.sweep.passes.Add(1)
			return alive, deleted, nil
		}
		from = appendNumberKey(nil, prefixReceivers, p.next)
		if !s.pause(share * time.Since(began)) {
			return alive, deleted, kv.ErrClosed
		}
	}
}

// sweepPass is the state of one batch.
type sweepPass struct {
	store         *Store
	seen, lookups int
	alive         int
	unneeded      []uint64
	next          uint64 // where the next batch begins; 0 if there is none
	key, value    []byte
}

func (p *sweepPass) scan(from, to []byte) error {
	var failed error
	err := p.store.records.scan(from, to, func(key []byte, d decoder) (bool, error) {
		if len(key) != numberKeySize {
			return true, errKeyShape
		}
		id := numberIn(key)
		if p.seen == sweepBatchBodies || p.lookups >= sweepReceivers {
			p.next = id
			return false, nil
		}
		p.seen++
		needed, err := false, error(nil)
		bad := d.receivers(func(r receiver) bool {
			p.lookups++
			needed, err = p.refers(r, id)
			return !needed && err == nil
		})
		switch {
		case err != nil:
			failed = err
			return false, nil
		case bad != nil:
			return true, bad
		case needed:
			p.alive++
		default:
			p.unneeded = append(p.unneeded, id)
		}
		return true, nil
	})
	if err == nil {
		err = failed
	}
	return err
}

// refers reports whether the receiver's reference exists and names the body.
// One that cannot be read is assumed to.
func (p *sweepPass) refers(r receiver, id uint64) (bool, error) {
	p.key = appendReferenceKey(p.key[:0], r.session, r.seq)
	var err error
	p.value, err = p.store.committer.Get(p.key, p.value[:0])
	if errors.Is(err, kv.ErrNotFound) {
		return false, nil
	}
	if _, damaged := errors.AsType[*kv.CorruptError](err); damaged {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	named, bad := sharedIn(p.value)
	return bad != nil || named == id, nil
}

func (p *sweepPass) deleteUnneeded() error {
	if len(p.unneeded) == 0 {
		return nil
	}
	var b kv.Batch
	for _, id := range p.unneeded {
		p.key = appendNumberKey(p.key[:0], prefixBody, id)
		b.Delete(p.key)
		p.key = appendNumberKey(p.key[:0], prefixReceivers, id)
		b.Delete(p.key)
	}
	return p.store.await(&b, kv.Lazy)
}

// Compact removes all garbage, and lets the engine release as much space as it can. The store may be in use
// meanwhile.
func (s *Store) Compact() error {
	for more := true; more; {
		var err error
		if more, err = s.purgeBatch(); err != nil {
			return fmt.Errorf("compact store %s: %w", s.opts.Name, err)
		}
	}
	if _, _, err := s.Sweep(); err != nil {
		return fmt.Errorf("compact store %s: %w", s.opts.Name, err)
	}
	var err error
	if down := s.committer.With(func(store kv.KV) {
		if c, ok := store.(kv.Compacter); ok {
			err = c.Compact()
		}
	}); down != nil {
		err = down
	}
	if err != nil {
		return fmt.Errorf("compact store %s: %w", s.opts.Name, err)
	}
	return nil
}
