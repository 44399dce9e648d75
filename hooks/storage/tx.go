package storage

import (
	"math"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// tx is a transaction. Finished transactions return to the store's pool with their buffers, so that a typical
// one allocates nothing.
type tx struct {
	store   *Store
	batch   kv.Batch
	key     []byte
	key2    []byte
	value   []byte
	removed []removedRange
	session uint64 // the highest session number written
	err     error  // a record could not be encoded
	raises  bool   // it writes formatVersion
	purges  bool   // it deletes a session
	done    func(error)
	finish  func(error) // t.finished, bound once
}

// maxPooledSize is the largest transaction that returns to the pool.
const maxPooledSize = 256 << 10

// Begin implements mqtt.Store.
func (s *Store) Begin() mqtt.StoreTx {
	if t, ok := s.pool.Get().(*tx); ok {
		return t
	}
	t := &tx{store: s}
	t.finish = t.finished
	return t
}

func (t *tx) recycle() {
	if t.batch.Size() > maxPooledSize || cap(t.value) > maxPooledSize {
		return
	}
	t.batch.Reset()
	t.removed, t.session, t.err, t.done, t.raises, t.purges = t.removed[:0], 0, nil, nil, false, false
	t.store.pool.Put(t)
}

// put adds the checksum to t.value, and writes it under t.key.
func (t *tx) put() {
	t.value = kv.SealFrom(t.value, 0)
	t.batch.Put(t.key, t.value)
}

func (t *tx) fail(err error) {
	if t.err == nil {
		t.err = err
	}
}

// PutSession implements mqtt.StoreTx.
func (t *tx) PutSession(s *mqtt.StoredSession) {
	var err error
	if t.value, err = appendSession(t.value[:0], s); err != nil {
		t.fail(err)
		return
	}
	t.key = appendNumberKey(t.key[:0], prefixSession, s.Session)
	t.put()
	t.session = max(t.session, s.Session)
}

// DeleteSession implements mqtt.StoreTx.
func (t *tx) DeleteSession(session uint64) {
	t.session = max(t.session, session)
	t.key = appendNumberKey(t.key[:0], prefixSession, session)
	t.batch.Delete(t.key)
	t.key = appendNumberKey(t.key[:0], prefixDeleted, session)
	t.value = kv.SealFrom(append(t.value[:0], format), 0)
	t.batch.Note(t.key, t.value) // a tombstone; the other records are purged in the background
	t.purges = true
	t.removed = append(t.removed, removedRange{session, 0, math.MaxUint64})
}

// ResetSession implements mqtt.StoreTx.
func (t *tx) ResetSession(session uint64, received ...uint16) {
	t.key = appendNumberKey(t.key[:0], prefixSession, session)
	t.batch.Delete(t.key)
	t.deleteAll(prefixSubscription, session)
	t.key = appendNumberKey(t.key[:0], prefixReceived, session)
	for _, id := range received {
		t.key2 = appendReceivedKey(t.key2[:0], session, id)
		t.batch.DeleteRange(t.key, t.key2)
		t.key = append(appendReceivedKey(t.key[:0], session, id), 0) // the key right after it
	}
	t.key2 = appendEnd(t.key2[:0], prefixReceived, session)
	t.batch.DeleteRange(t.key, t.key2)
}

func (t *tx) deleteAll(prefix byte, session uint64) {
	t.key = appendNumberKey(t.key[:0], prefix, session)
	t.key2 = appendEnd(t.key2[:0], prefix, session)
	t.batch.DeleteRange(t.key, t.key2)
}

// PutSubscription implements mqtt.StoreTx.
func (t *tx) PutSubscription(session uint64, sub *mqtt.StoredSubscription) {
	t.key = appendSubscriptionKey(t.key[:0], session, sub.Filter)
	t.value = appendSubscription(t.value[:0], sub)
	if sub.Replay.Asked {
		t.RaiseFormat()
	}
	t.put()
}

// DeleteSubscription implements mqtt.StoreTx.
func (t *tx) DeleteSubscription(session uint64, filter string) {
	t.key = appendSubscriptionKey(t.key[:0], session, filter)
	t.batch.Delete(t.key)
}

// PutReceived implements mqtt.StoreTx.
func (t *tx) PutReceived(session uint64, packetID uint16) {
	t.key = appendReceivedKey(t.key[:0], session, packetID)
	t.value = append(t.value[:0], format)
	t.put()
}

// DeleteReceived implements mqtt.StoreTx.
func (t *tx) DeleteReceived(session uint64, packetID uint16) {
	t.key = appendReceivedKey(t.key[:0], session, packetID)
	t.batch.Delete(t.key)
}

// maxCopiedBytes is the size up to which the additional copies of a message cost less than a shared body, which needs
// two more records, their deletion, and a lookup for each read.
const maxCopiedBytes = 256

// Enqueue implements mqtt.StoreTx. The message is stored inside each reference, unless its receivers save enough by
// sharing a body.
func (t *tx) Enqueue(body *mqtt.StoredBody, to []mqtt.StoredReference) {
	t.store.counters.enqueued.Add(uint64(len(to)))
	const header = 16 // flags, lengths and the expiry
	size := header + len(body.Topic) + len(body.Payload) + len(body.Properties) + len(body.Origin)
	if len(to) > 1 && size > maxCopiedBytes/(len(to)-1) {
		t.enqueueShared(body, to)
		return
	}
	for i := range to {
		t.key = appendReferenceKey(t.key[:0], to[i].Session, to[i].Place)
		t.value = appendBody(appendReference(t.value[:0], kindInline, &to[i]), body)
		t.put()
	}
}

func (t *tx) enqueueShared(body *mqtt.StoredBody, to []mqtt.StoredReference) {
	id := t.store.nextBody.Add(1)
	t.store.counters.bodies.Add(1)
	t.key = appendNumberKey(t.key[:0], prefixBody, id)
	t.value = appendBody(append(t.value[:0], format), body)
	t.put()
	t.key = appendNumberKey(t.key[:0], prefixReceivers, id)
	t.value = appendReceivers(t.value[:0], to)
	t.put()
	for i := range to {
		t.key = appendReferenceKey(t.key[:0], to[i].Session, to[i].Place)
		t.value = appendSharedReference(t.value[:0], &to[i], id)
		t.put()
	}
	t.store.tracker.add(id, to)
}

// Release implements mqtt.StoreTx.
func (t *tx) Release(session, seq, total uint64) {
	t.key = appendReferenceKey(t.key[:0], session, seq)
	t.value = appendReference(t.value[:0], kindReleased, &mqtt.StoredReference{Total: total})
	t.put()
	t.removed = append(t.removed, removedRange{session, seq, seq + 1})
}

// Dequeue implements mqtt.StoreTx.
func (t *tx) Dequeue(session, seq uint64) {
	t.store.counters.dequeued.Add(1)
	t.key = appendReferenceKey(t.key[:0], session, seq)
	t.batch.Delete(t.key)
	t.removed = append(t.removed, removedRange{session, seq, seq + 1})
}

// DequeueBefore implements mqtt.StoreTx.
func (t *tx) DequeueBefore(session, seq uint64) {
	t.key = appendReferenceKey(t.key[:0], session, 0)
	t.key2 = appendReferenceKey(t.key2[:0], session, seq)
	t.batch.DeleteRange(t.key, t.key2)
	t.removed = append(t.removed, removedRange{session, 0, seq})
}

// Retain implements mqtt.StoreTx.
func (t *tx) Retain(body *mqtt.StoredBody) {
	t.key = appendRetainedKey(t.key[:0], body.Topic)
	t.value = appendBody(append(t.value[:0], format), body)
	t.put()
}

// Unretain implements mqtt.StoreTx.
func (t *tx) Unretain(topic string) {
	t.key = appendRetainedKey(t.key[:0], topic)
	t.batch.Delete(t.key)
}

// PutTotals implements mqtt.StoreTx.
func (t *tx) PutTotals(at time.Time, totals *mqtt.Stats) {
	var err error
	if t.value, err = appendTotals(t.value[:0], at, totals); err != nil {
		t.fail(err)
		return
	}
	t.key = append(t.key[:0], keyTotals...)
	t.put()
}

// Discard implements mqtt.StoreTx.
func (t *tx) Discard() { t.recycle() }

var levels = [...]kv.Level{mqtt.StoreSynced: kv.Sync, mqtt.StoreWritten: kv.Written, mqtt.StoreLazy: kv.Lazy}

// StoreIsSettled implements mqtt.SettledReporter.
func (t *tx) StoreIsSettled(level mqtt.StoreLevel) bool {
	return t.store.committer.Settled(levels[level]) && t.store.Err() == nil
}

// Commit implements mqtt.StoreTx. After Close done is called before Commit
// returns.
func (t *tx) Commit(level mqtt.StoreLevel, done func(error)) {
	t.done = done
	if t.err != nil {
		t.batch.Reset() // write nothing, but complete in order
		t.removed, t.session = t.removed[:0], 0
	}
	if !t.submit(levels[level]) {
		t.finished(kv.ErrClosed)
	}
}

// submit passes the batch to the committer, after adding the writes that follow from it. Locks are held until
// it is queued, so that no later transaction overtakes it.
func (t *tx) submit(level kv.Level) bool {
	s := t.store
	if t.session > 0 && t.session >= s.sessionMark.Load() {
		s.markMu.Lock()
		defer s.markMu.Unlock()
		if mark, raised := t.raiseMarkLocked(); raised {
			defer s.sessionMark.Store(mark) // a transaction that sees the new mark is queued after this one
		}
	}
	if len(t.removed) > 0 && !s.tracker.empty() {
		s.tracker.mu.Lock()
		defer s.tracker.mu.Unlock()
		s.tracker.releaseLocked(t.removed, t.deleteBody)
	}
	return s.committer.Offer(&t.batch, level, t.finish)
}

func (t *tx) deleteBody(id uint64) {
	t.store.counters.bodiesDeleted.Add(1)
	t.key = appendNumberKey(t.key[:0], prefixBody, id)
	t.batch.Delete(t.key)
	t.key = appendNumberKey(t.key[:0], prefixReceivers, id)
	t.batch.Delete(t.key)
}

// markStep is how many session numbers are reserved at once.
const markStep = 1024

// raiseMarkLocked adds a new high-water mark for session numbers to the batch, with headroom so that this is
// rarely needed. The caller holds s.markMu.
func (t *tx) raiseMarkLocked() (mark uint64, raised bool) {
	s := t.store
	if t.session < s.sessionMark.Load() {
		return 0, false
	}
	s.highestMark = max(s.highestMark, t.session+markStep)
	t.key = append(t.key[:0], keySessions...)
	t.value = kv.SealFrom(appendMark(t.value[:0], s.highestMark), 0)
	t.batch.Note(t.key, t.value) // with Put, a full store would refuse to delete a session
	return s.highestMark, true
}

// finished is the Committer's done function.
func (t *tx) finished(err error) {
	if err == nil {
		if err = t.err; err == nil && t.raises {
			t.store.markRaised()
		}
		if t.purges {
			t.store.purge.schedule()
		}
		if len(t.removed) > 0 {
			t.store.sweep.recordRemoval()
		}
		if t.store.fullness.full.Load() && t.batch.Grows() && !t.store.committer.Full() {
			t.store.markNotFull()
		}
	} else {
		err = t.store.commitFailed(err)
	}
	done := t.done
	t.recycle()
	if done != nil {
		done(err)
	}
}

var _ mqtt.StoreTx = (*tx)(nil)
