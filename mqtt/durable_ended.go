package mqtt

// What a durable session leaves when it ends. Messages of shared subscriptions go to
// other members; until they have them the store keeps the session, marked as ended, so
// that a crash does not lose them.

// dropEnded drops what an ended session had in memory. What is on its way to the store
// for a shared subscription waits until it is there. s.mu is held.
func (s *session) dropEnded(d delivery) {
	if d.group != nil && s.undecided(&d) {
		s.countSpilled(1)
		s.backlog.holdUndecided(d)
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
		s.conclude()
		s.unlock()
		return
	}
	from, to, undecided := b.from, b.next, b.undecided()
	s.dropUnread(max(0, len(undecided)-len(b.undecidedShared))) // those of no shared subscription
	s.unlock()
	complete := err == nil && s.eachSpilled(from, to, func(d delivery) bool {
		s.mu.Lock()
		defer s.unlock()
		if _, later := undecided[d.place]; !later && !b.isNotForSession(d.place) {
			s.unspill()
			s.discardUncounted(d, DropSessionEnded)
		}
		return true
	})
	s.mu.Lock()
	defer s.unlock()
	left := b.spilled - len(b.undecidedShared)
	switch b.unread = !complete && s.server.options.Store.Err() != nil; {
	case b.unread:
		s.server.repair.noteUnread(s)
	case complete: // it was a guess
		s.countSpilled(-left)
		s.server.stats.restored.Add(int64(-left))
	default: // what cannot be read is erased all the same
		s.dropUnread(left)
	}
	s.conclude()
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
	s.server.members.putConnectTime(tx, b.number, 0)
	if b.endedInStore = b.owesOthers(); b.endedInStore {
		tx.ResetSession(b.number)
		tx.PutSession(&StoredSession{Session: b.number, SentBefore: b.sent, DisconnectedAt: s.server.clock.lasting()})
	} else {
		b.erased = true
		tx.DeleteSession(b.number)
	}
	n := s.server.repair.noteEnded(s)
	tx.Commit(StoreLazy, func(err error) {
		if err == nil {
			s.server.repair.noteErased(s, n)
		}
		s.server.noteStore(err)
		if changes != nil {
			changes.done(err)
		}
	})
}

// conclude removes an ended session from the store when others have what they are to
// get. s.mu is held.
func (s *session) conclude() {
	if s.backlog.endedInStore && !s.backlog.owesOthers() {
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
