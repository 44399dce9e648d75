package storage

import (
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// purge removes what belonged to deleted sessions in the background: a session
// may have millions of messages. Until then nobody asks for it, since session
// numbers are not reused.
type purge struct {
	wake chan struct{} // capacity 1
}

// note schedules the removal of sessions whose deletion has been committed.
func (p *purge) note() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// The number of keys in one portion of a purge, and the pause after it.
const (
	purgePortion = 2000
	purgePause   = 20 * time.Millisecond
	purgeDelay   = time.Second      // after it was asked for
	purgeAgain   = 10 * time.Second // after an error
)

// purgeSessionCost is how many keys a session counts for besides its own. Looking for them takes
// time also where there are none, and Close waits for a portion.
const purgeSessionCost = 4

// runPurge is started by New and ends at Close.
func (s *Store) runPurge() {
	for delay := purgeDelay; s.pause(delay); {
		var err error
		for more := true; more; {
			if more, err = s.purgePortion(); err != nil || more && !s.pause(purgePause) {
				break
			}
		}
		if err != nil {
			delay = purgeAgain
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

// purgePortion removes one portion and reports whether there may be more.
func (s *Store) purgePortion() (more bool, err error) {
	p := purgePass{store: s}
	from, to := prefixRange(prefixDeleted)
	err = s.committer.Range(from, to, false, func(note, _ []byte) bool {
		more = true
		return p.session(note)
	})
	if err != nil || p.failed != nil || !more {
		return false, firstOf(err, p.failed)
	}
	defer s.sweep.noteRemoval()
	return true, s.await(&p.batch, kv.Lazy)
}

func firstOf(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

// purgePass gathers one portion.
type purgePass struct {
	store  *Store
	batch  kv.Batch
	keys   int
	failed error
}

// session removes what the note is about, and the note if that was all. It
// reports whether there is room for another one.
func (p *purgePass) session(note []byte) bool {
	if len(note) == numberKeySize {
		session := numberIn(note)
		for _, prefix := range []byte{prefixSubscription, prefixReceived, prefixReference} {
			if !p.remove(appendNumberKey(nil, prefix, session), appendEnd(nil, prefix, session)) {
				return false
			}
		}
	}
	p.batch.Delete(note)
	p.keys += purgeSessionCost
	return p.keys < purgePortion
}

// remove removes a range, key by key if it is small: an engine may delete a
// range at once, but reads get slower with each recently deleted range. It
// reports whether the range is now empty.
func (p *purgePass) remove(from, to []byte) bool {
	room := purgePortion - p.keys
	p.failed = p.store.committer.Range(from, to, false, func(key, _ []byte) bool {
		p.keys++
		room--
		p.batch.Delete(key)
		return room > 0
	})
	if p.failed != nil || room > 0 {
		return p.failed == nil
	}
	if p.store.rangeDeletes {
		p.batch.DeleteRange(from, to)
	}
	return false
}
