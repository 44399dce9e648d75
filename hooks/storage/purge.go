package storage

import (
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// purge removes the records of deleted sessions in the background, because a session may have millions of
// messages. Nothing reads them in the meantime, since session numbers are not reused.
type purge struct {
	wake chan struct{} // capacity 1
}

// schedule wakes the purge after the deletion of a session has been committed.
func (p *purge) schedule() { wakeup.Signal(p.wake) }

// The number of keys in one purge batch, and the pause after it.
const (
	purgeBatchKeys  = 2000
	purgePause      = 20 * time.Millisecond
	purgeDelay      = time.Second      // after it was scheduled
	purgeRetryDelay = 10 * time.Second // after an error
)

// purgeSessionCost is how many keys a session counts as in addition to its own. Looking for keys takes time
// even if there are none, and Close waits for the current batch.
const purgeSessionCost = 4

// runPurge is started by New and stopped by Close.
func (s *Store) runPurge() {
	for delay := purgeDelay; s.pause(delay); {
		var err error
		for more := true; more; {
			if more, err = s.purgeBatch(); err != nil || more && !s.pause(purgePause) {
				break
			}
		}
		if err != nil {
			delay = purgeRetryDelay
			continue
		}
		delay = purgeDelay
		select {
		case <-s.stop:
			return
		case <-s.purge.wake:
		}
	}
}

// purgeBatch removes one batch of keys, and reports whether there may be more.
func (s *Store) purgeBatch() (more bool, err error) {
	p := purgePass{store: s}
	from, to := prefixRange(prefixDeleted)
	err = s.committer.Range(from, to, false, func(tombstone, _ []byte) bool {
		more = true
		return p.session(tombstone)
	})
	if err != nil || p.failed != nil || !more {
		return false, firstOf(err, p.failed)
	}
	err = s.await(&p.batch, kv.Lazy)
	if s.sweep.recordRemoval(); p.hasLongRange { // its shared bodies are too many for the tracker
		s.sweep.hurry()
	}
	return true, err
}

func firstOf(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

// purgePass collects the deletions for one batch.
type purgePass struct {
	store  *Store
	batch  kv.Batch
	keys   int
	failed error

	hasLongRange bool // one range has filled most of the batch
}

// session removes the records of the session that a tombstone names, and the tombstone too if none is left.
// It reports whether the batch has room for another session.
func (p *purgePass) session(tombstone []byte) bool {
	if len(tombstone) == numberKeySize {
		session := numberIn(tombstone)
		for _, prefix := range []byte{prefixSubscription, prefixReceived, prefixReference} {
			if !p.remove(appendNumberKey(nil, prefix, session), appendEnd(nil, prefix, session)) {
				return false
			}
		}
	}
	p.batch.Delete(tombstone)
	p.keys += purgeSessionCost
	return p.keys < purgeBatchKeys
}

// remove removes a range, key by key if it is small: an engine may delete a
// range at once, but reads get slower with each recently deleted range. It
// reports whether the range is now empty.
func (p *purgePass) remove(from, to []byte) bool {
	room, isFirst := purgeBatchKeys-p.keys, p.keys < purgeBatchKeys/2
	p.failed = p.store.committer.Range(from, to, false, func(key, _ []byte) bool {
		p.keys++
		room--
		p.batch.Delete(key)
		return room > 0
	})
	if p.failed != nil || room > 0 {
		return p.failed == nil
	}
	if p.hasLongRange = isFirst; p.store.rangeDeletes {
		p.batch.DeleteRange(from, to)
	}
	return false
}
