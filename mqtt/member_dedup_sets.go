package mqtt

import (
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// quiescenceInterval is how often dedup sets are checked for whether they are still needed.
const quiescenceInterval = 5 * time.Second

// dedupSets tracks all sessions that have a dedup set.
type dedupSets struct {
	entries atomic.Int64 // keys in all sets; see maximumDedupEntries

	mu       sync.Mutex // a leaf lock
	sessions map[*session]struct{}
}

func (d *dedupSets) add(s *session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sessions = with(d.sessions, s)
}

func (d *dedupSets) remove(s *session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.sessions, s)
}

func (d *dedupSets) list() []*session {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.sessions))
}

// closeDedupSets closes the dedup sets that are no longer needed. It is started by Serve and ends with the
// server.
func (m *Members) closeDedupSets() {
	for m.server.wait(quiescenceInterval) {
		quiescent, needed := m.coordinator.Quiescent(), false
		for _, sess := range m.dedupSets.list() {
			needed = sess.closeDedupSetIfDone(quiescent) || needed
		}
		if needed {
			m.coordinator.CheckQuiescence()
		}
	}
}

// closeDedupSetIfDone closes the session's dedup set if it is no longer needed, and reports whether that
// decision needs another quiescence check.
func (s *session) closeDedupSetIfDone(quiescent uint64) (needsCheck bool) {
	s.mu.Lock()
	defer s.unlock()
	m, x := s.server.members, s.dedup
	switch x.quiescent = x.barrier < quiescent; {
	case s.ended:
	case m.coordinator.InConflict(s.clientID):
		return false
	case !x.IsTarget:
	case !x.quiescent:
		return true
	case !s.dedup.hasDrainedDuplicates():
		return false
	}
	s.dedup.clear()
	s.dedup = nil
	m.dedupSets.remove(s)
	return false
}

// hasDrainedDuplicates reports whether the session has delivered everything that it held when this method was
// first called. session.mu is held.
func (set *dedupSet) hasDrainedDuplicates() bool {
	s := set.session
	b := s.backlog
	if s.openQueueLocked() != nil || len(set.flows) > 0 || len(s.resend) > 0 || s.client == nil && s.window.used > 0 {
		return false
	}
	if b == nil || !s.hasQueued() {
		return !s.hasQueued()
	}
	if set.until == 0 {
		set.until = b.next
	}
	if next := b.loaded.peek(); next != nil {
		return next.seq >= set.until
	}
	return b.from >= set.until
}

// loadDedupSets reads the dedup sets of an earlier run, and deletes those whose sessions have ended.
func (m *Members) loadDedupSets() {
	var sess *session
	ended := make(map[uint64]struct{})
	err := m.server.Notebook(dedupNotebook).Range("", "", func(key string, value []byte) bool {
		if len(key) != len(dedupRecordKey(0, 0, 0)) {
			return true
		}
		number, kind := binary.BigEndian.Uint64([]byte(key)), key[8]
		if head := new(dedupHeader); kind == headerRecord && json.Unmarshal(value, head) == nil {
			sess = m.server.registry.find(head.ClientID)
		}
		if sess != nil && sess.backlog != nil && sess.backlog.sessionID == number {
			sess.loadDedupRecord(kind, value)
		} else {
			ended[number] = struct{}{}
		}
		return true
	})
	if err != nil {
		m.server.log.Error("cannot read deduplication sets; clients may receive duplicates of messages sent while a member was unreachable", "err", err)
	}
	for number := range ended {
		tx := m.server.options.Store.Begin()
		if notes, ok := tx.(NoteTx); ok {
			deleteDedupRecords(notes, number, true)
		}
		m.server.commitLazily(tx)
	}
}

func (s *session) loadDedupRecord(kind byte, value []byte) {
	s.mu.Lock()
	defer s.unlock()
	x := s.dedup
	if x == nil {
		x = s.openDedupSet(false)
	}
	switch x.stored = true; kind {
	case headerRecord:
		_ = json.Unmarshal(value, &x.dedupHeader) // the caller has already decoded it once
	case ackedRecord:
		for _, id := range decodeDedupKeys(value) {
			s.dedup.insert(id)
		}
	case flowRecord:
		if f := new(flow); json.Unmarshal(value, f) == nil {
			x.flows = append(x.flows, f)
		}
	}
}
