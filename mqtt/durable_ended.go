package mqtt

// What a durable session leaves when it ends. Messages of shared subscriptions go to
// other members; until they have them the store keeps the session, marked as ended, so
// that a crash does not lose them.

// dropEnded drops what an ended session had in memory. What is on its way to the store
// for a shared subscription waits until it is there. s.mu is held.
func (s *session) dropEnded(d delivery) {
	if d.group != nil && s.commitPending(&d) {
		s.countSpilled(1)
		s.backlog.holdPending(d)
		return
	}
	s.discardUncounted(d, DropSessionEnded)
}

// dropSpilled drops what an ended session has in the store only. It is read if anybody
// wants to know, or may have it instead.
func (s *session) dropSpilled() {
	if s.backlog == nil {
		return
	}
	s.mu.Lock()
	b := s.backlog
	err := s.openQueueLocked()
	if err == nil && b.shared == 0 && s.hooks().onPublishDropped == nil && s.server.watches.index.Len() == 0 {
		s.dropUnread(b.spilled)
		b.unread = false
		s.eraseIfDrained()
		s.unlock()
		return
	}
	from, to, pending := b.from, b.next, b.pendingSeqs()
	s.dropUnread(max(0, len(pending)-len(b.pendingShared))) // those of no shared subscription
	s.unlock()
	complete := err == nil && s.eachSpilled(from, to, func(d delivery) bool {
		s.mu.Lock()
		defer s.unlock()
		if _, later := pending[d.seq]; !later && !b.isExcluded(d.seq) {
			s.unspill()
			s.discardUncounted(d, DropSessionEnded)
		}
		return true
	})
	s.mu.Lock()
	defer s.unlock()
	left := b.spilled - len(b.pendingShared)
	switch b.unread = !complete && s.server.options.Store.Err() != nil; {
	case b.unread:
		s.server.repair.addUnread(s)
	case complete: // it was a guess
		s.countSpilled(-left)
		s.server.stats.restored.Add(int64(-left))
	default: // what cannot be read is erased all the same
		s.dropUnread(left)
	}
	s.eraseIfDrained()
}

// dropUnread drops messages of an ended session without notifying anyone. s.mu is held.
func (s *session) dropUnread(n int) {
	s.countSpilled(-n)
	s.server.stats.undelivered(DropSessionEnded, int64(n), s)
}

// erase records in the store that the session has ended: it is removed, or left
// there without a ClientID while others are to get some of its messages.
func (s *session) erase(changes *storeChanges) {
	if s.backlog == nil {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	s.eraseLocked(changes)
}

func (s *session) eraseLocked(changes *storeChanges) {
	b, tx := s.backlog, s.server.options.Store.Begin()
	s.server.members.putConnectTime(tx, b.sessionID, 0)
	if b.endedInStore = b.hasSharedMessages(); b.endedInStore {
		tx.ResetSession(b.sessionID)
		tx.PutSession(&StoredSession{Session: b.sessionID, SentBefore: b.sent, DisconnectedAt: s.server.clock.wallNow()})
	} else {
		b.erased = true
		tx.DeleteSession(b.sessionID)
	}
	n := s.server.repair.addEnded(s)
	tx.Commit(StoreLazy, func(err error) {
		if err == nil {
			s.server.repair.markErased(s, n)
		}
		s.server.recordStoreResult(err)
		if changes != nil {
			changes.done(err)
		}
	})
}

// eraseIfDrained removes an ended session from the store when others have what they are to
// get. s.mu is held.
func (s *session) eraseIfDrained() {
	if s.backlog.endedInStore && !s.backlog.hasSharedMessages() {
		s.eraseLocked(nil)
	}
}

// loadEnded rebuilds an ended session from what an earlier run left of it: other
// members get its messages when it ends again.
func (s *Server) loadEnded(from *StoredSession) *session {
	sess := s.newSession("", "")
	sess.backlog = newBacklog(from.Session)
	sess.backlog.opened.Store(false)
	sess.backlog.sent, sess.backlog.sentBefore = from.SentBefore, from.SentBefore
	return sess
}
