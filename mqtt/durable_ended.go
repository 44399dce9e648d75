package mqtt

import (
	"cmp"
	"strings"
)

// This file cleans up after a durable session ends. Its messages from shared subscriptions are reassigned to
// other subscribers. Until that is done the session stays in the store, marked as ended, so that a crash does
// not lose them.

// releaseClientID is called as the session leaves the registry, under the shard's lock. Emptying it can take long, and the
// next session with its ClientID must not be stored before its end (see retryErase): after a crash, the store would delete the
// older one's queue without outcomes or reassignment.
func (s *session) releaseClientID() {
	if s != nil && s.backlog != nil {
		s.server.repair.addEnded(s)
	}
}

// dropEnded drops a delivery that an ended session had in memory. One from a shared subscription whose commit
// is pending is held until the commit finishes. s.mu is held.
func (s *session) dropEnded(d delivery) {
	if d.group != nil && s.backlog.commitPending(&d) {
		s.countSpilled(1)
		s.backlog.holdPending(d)
		return
	}
	s.discardUncounted(d, DropSessionEnded)
}

// dropSpilled drops the spilled deliveries of an ended session. They are read from the store only if a hook,
// a watch or a collector of outcomes needs to see them, or if some may have to be reassigned.
func (s *session) dropSpilled() {
	if s.backlog == nil {
		return
	}
	s.mu.Lock()
	b := s.backlog
	err := s.openQueueLocked()
	if err == nil && !s.mustReadSpilled() {
		s.dropUnread(b.spilled)
		b.unread = false
		s.eraseIfDrained()
		s.unlock()
		return
	}
	b.unread, b.returned = true, false
	from, to, pending := b.from, b.next, b.pendingSeqs()
	s.dropUnread(max(0, len(pending)-len(b.pendingShared))) // those that are not from a shared subscription
	s.unlock()
	complete := err == nil && s.eachSpilled(from, to, func(d delivery) bool {
		s.mu.Lock()
		defer s.unlock()
		if _, later := pending[d.seq]; !later && !b.isExcluded(d.seq) {
			s.unspill(&d)
			s.discardUncounted(d, DropSessionEnded)
		}
		return true
	})
	s.mu.Lock()
	defer s.unlock()
	left := b.spilled - len(b.pendingShared)
	switch b.unread = b.returned || !complete && s.server.options.Store.Err() != nil; {
	case b.unread:
		s.server.repair.addUnread(s)
	case complete: // spilled was only an estimate
		s.countSpilled(-left)
		s.server.stats.restored.Add(int64(-left))
	default: // unreadable deliveries are deleted anyway
		s.dropUnread(left)
	}
	s.eraseIfDrained()
}

// mustReadSpilled reports whether an ended session must read its spilled deliveries in order to drop them. s.mu is held.
func (s *session) mustReadSpilled() bool {
	isObserved := s.hooks().onPublishDropped != nil || s.server.watches.index.Len() > 0 || s.mayHaveSpilledOutcomes()
	return isObserved || s.collector == nil && s.mayHaveSpilledShared()
}

// mayHaveSpilledShared reports whether a spilled delivery may belong to a shared subscription. After a restart, all
// count as shared, and reading a long queue takes seconds. s.mu is held.
func (s *session) mayHaveSpilledShared() bool {
	b := s.backlog
	return b.shared > 0 && (len(b.pendingShared) > 0 || !s.server.shares.isEmpty())
}

// dropUnread counts n spilled deliveries of an ended session as dropped, without notifying hooks. s.mu is
// held.
func (s *session) dropUnread(n int) {
	s.countSpilled(-n)
	if s.groupQueue() != nil {
		s.collector.dropped[DropSessionEnded].Add(int64(n))
	}
	s.server.stats.undelivered(DropSessionEnded, int64(n), s)
}

// erase records in the store that the session has ended. The session is deleted, or kept without a ClientID
// while it has messages to reassign.
func (s *session) erase(changes *storeChanges) {
	s.mu.Lock()
	defer s.unlock()
	s.eraseLocked(changes)
}

// eraseEmptied is the last step of session.end. Before it, erase keeps the stored queue.
func (s *session) eraseEmptied(changes *storeChanges) {
	if s.backlog == nil {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	s.backlog.emptied = true
	s.eraseLocked(changes)
}

func (s *session) eraseLocked(changes *storeChanges) {
	s.server.held.release() // a crash could otherwise leave deliveries without their session
	b, tx := s.backlog, s.server.options.Store.Begin()
	if s.server.storesConnectTime(s.clientID) {
		putNumber(tx, connectsNotebook, b.sessionID, 0)
	}
	if b.reservation != nil {
		putReservation(tx, b.sessionID, nil)
	}
	if s.isSealed() {
		putNumber(tx, sealedNotebook, b.sessionID, 0)
	}
	if b.endedInStore = b.isDraining(); b.endedInStore {
		tx.ResetSession(b.sessionID)
		tx.PutSession(&StoredSession{
			Session: b.sessionID, Username: s.endedOwner(), SentBefore: b.sent, DisconnectedAt: s.server.clock.WallNow(),
			Will: s.receiverRecord(),
		})
	} else {
		b.erased = true
		tx.DeleteSession(b.sessionID)
	}
	n := s.server.repair.addEnded(s)
	tx.Commit(StoreLazy, func(err error) {
		if err == nil {
			s.server.repair.markErased(s, n)
		}
		s.server.repair.recordResult(err)
		if changes != nil {
			changes.done(err)
		}
	})
}

// eraseIfDrained deletes an ended session from the store once all its shared messages have been reassigned.
// s.mu is held.
func (s *session) eraseIfDrained() {
	if s.backlog.endedInStore && !s.backlog.isDraining() {
		s.eraseLocked(nil)
	}
}

// loadEnded rebuilds a session that had ended before the restart. Ending it again reassigns its remaining
// shared messages.
func (s *Server) loadEnded(from *StoredSession) *session {
	sess := s.newSession("", from.Username)
	sess.backlog = newBacklog(from.Session)
	sess.backlog.opened.Store(false)
	sess.backlog.restoreSent(from.SentBefore)
	sess.backlog.will = from.Will // see receiverRecord
	return sess
}

// endedOwner returns the Username for the record of an ended session, which has no ClientID to show its tenant. With
// tenants, that is @ and the tenant's ID, or only @ for an operator. s.mu is held.
func (s *session) endedOwner() string {
	switch {
	case s.clientID == "":
		return s.username
	case s.server.tenants == nil:
		return ""
	}
	return tenantIDPrefix + s.tenant().ID()
}

// findGroup returns the shared subscription that a stored delivery has arrived through, or nil.
func (s *session) findGroup(filter string) *shareGroup {
	server := s.server
	if s.clientID != "" || server.tenants == nil {
		return server.shares.find(s.scoped(filter))
	}
	if id, ok := strings.CutPrefix(s.username, tenantIDPrefix); ok {
		return server.shares.find(id + filter)
	}
	// Release 0.4.0 stored no owner, and had one group for a tenant and the operators.
	t := server.tenants.ofTopic(server.Prefixes().ParseFilter(filter).Topic)
	return cmp.Or(server.shares.find(t.ID()+filter), server.shares.find(filter))
}
