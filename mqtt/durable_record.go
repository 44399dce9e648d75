package mqtt

import (
	"cmp"
	"errors"
	"strings"
)

// This file writes the record of the durable session itself.

// durability returns the session's durability as SessionInfo reports it. s.mu is held.
func (s *session) durability() string {
	switch {
	case s.backlog == nil:
		return "memory"
	case s.client != nil:
		return s.server.options.effectiveDurability(s.client.durability()).String()
	}
	return s.server.options.effectiveDurability(s.server.current.Load().Durability).String()
}

// storeLevel returns the commit level for the session's own changes. s.mu is held.
func (s *session) storeLevel() StoreLevel {
	if s.client != nil {
		return s.client.durability().level()
	}
	return s.server.current.Load().Durability.level()
}

// record returns the stored form of the session. s.mu is held.
func (s *session) record() *StoredSession {
	r := &StoredSession{
		Session: s.backlog.sessionID, ClientID: s.clientID, Username: s.username, Version: s.version,
		SessionExpiryInterval: s.expiry.Load(), SentBefore: s.sentBound(),
	}
	from := s.client
	if from != nil {
		r.Will, r.SentBefore = s.backlog.will, cmp.Or(s.backlog.connection, r.SentBefore)
	} else if r.DisconnectedAt = s.backlog.disconnectedAt; s.will != nil {
		from = s.will.client
		r.Will = from.storableWill(s.will.stored())
	}
	if r.Will != nil {
		r.Listener, r.Remote = from.listener, from.Remote()
	}
	return r
}

// save writes the session's record. s.mu is held.
func (s *session) save(changes *storeChanges) {
	if s.backlog == nil || s.ended || s.backlog.endedInStore {
		return
	}
	tx := s.server.options.Store.Begin()
	record := s.record()
	s.trackRecord(record)
	tx.PutSession(record)
	resumable := namesConnection(record)
	tx.Commit(StoreLazy, func(err error) {
		s.recordSaved(resumable, err)
		if changes != nil {
			changes.done(err)
		}
	})
}

// recordSaved handles the result of save, on the store's goroutine. A client may connect although there is no space for
// the record. After a crash, its session then seems to have been offline, and its messages unsent. So QoS 2 messages wait
// for the record (mustWait), and a new message is stored only after it (addReference).
func (s *session) recordSaved(resumable bool, err error) {
	b := s.backlog
	switch {
	case err == nil:
		if b.resumable.Store(resumable); b.outdated.Swap(false) {
			s.server.spawn(s.sendWaiting)
		}
	case errors.Is(err, ErrStoreFull) && !strings.HasPrefix(s.clientID, CollectorPrefix):
		b.outdated.Store(true)
	}
	s.server.repair.recordResult(err)
}

// saveIfOutdated repeats a save for which there was no space. s.mu is held.
func (s *session) saveIfOutdated() {
	if s.backlog.outdated.Load() {
		s.save(nil)
	}
}

// saveIfRenumbered corrects a record by which new messages would count as sent after the next restart. s.mu is held.
func (s *session) saveIfRenumbered() {
	if b := s.backlog; b.renumbered {
		b.renumbered = false
		if s.client == nil && s.belongsToClient() {
			s.save(nil)
		}
	}
}

// spill drops the loaded part of the backlog from memory and updates the statistics. s.mu is held.
func (s *session) spill() {
	b := s.backlog
	for p := b.loaded.first; p < b.loaded.next; p++ {
		if d := b.loaded.at(p); d.msg != nil {
			s.countQueued(-1, *d)
			s.server.stats.spilled.Add(1)
		}
	}
	b.spill()
}

// storeOffline spills the backlog of a session that has lost its connection, and writes its record. s.mu is
// held.
func (s *session) storeOffline() {
	if s.backlog == nil {
		return
	}
	b := s.backlog
	s.spill()
	b.disconnectedAt = s.server.lastSeen()
	s.save(nil)
	if b.shared > 0 {
		s.later(func() { s.server.redistributor.add(s, false) }) // after the deliveries that were reassigned from memory
	}
}
