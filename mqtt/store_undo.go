package mqtt

// rollback is what a commit of unknown outcome may have left in the store. It is there
// whole or not at all, and must be removed as a whole: a crash that found only the
// packet identifier would swallow the copy that its publisher sends again, one
// that found only the references would deliver it twice [MQTT-4.3.3-10].
type rollback struct {
	deliveries []durableDelivery
	publisher  *session // whose packet identifier may be noted, nil if none
	id         uint16
	records    internalRecords
	batch      *batchRecords // nil if there are no notes
	// storeRepair.mu guards places, too. away: its transaction is on its way.
	// merged: that of a later copy is, and removes all but the packet identifier,
	// which is its own.
	inFlight, merged bool
}

// scheduleRollback schedules u to be undone, along with more places: at once, or when the store
// works again.
func (s *Server) scheduleRollback(u *rollback, deliveries ...durableDelivery) {
	s.repair.addRollback(u, deliveries...)
	if !s.repair.down.Load() {
		s.runRollbacks()
	}
}

// addRollback notes u, with more places, to be undone.
func (r *storeRepair) addRollback(u *rollback, deliveries ...durableDelivery) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rollbacks == nil {
		r.rollbacks = make(map[*rollback]struct{})
	}
	r.rollbacks[u] = struct{}{}
	u.deliveries = append(u.deliveries, deliveries...)
	u.inFlight, u.merged = false, false
	r.rollingBack.Store(true)
}

// addRecords adds notes to what u is to remove.
func (r *storeRepair) addRecords(u *rollback, notes internalRecords) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u.records = append(u.records, notes...)
}

// merge has the transaction of a later copy do what is to be undone.
func (r *storeRepair) merge(u *rollback, tx StoreTx) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u.merged = true
	u.records.remove(tx)
	u.dequeue(tx)
}

// retryRollback notes that the transaction has failed.
func (r *storeRepair) retryRollback(u *rollback) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u.inFlight = false
}

// removeRollback notes that nothing of u is left.
func (r *storeRepair) removeRollback(u *rollback) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.rollbacks, u)
	r.rollingBack.Store(len(r.rollbacks) > 0)
}

// dequeue adds the removal of u's references to a transaction.
func (u *rollback) dequeue(tx StoreTx) {
	for _, k := range u.deliveries {
		tx.Dequeue(k.session.backlog.sessionID, k.seq)
	}
}

// runRollbacks removes what commits of unknown outcome may have left, in a transaction
// that even a full store takes. Until it is done it is tried again by maintainStore.
func (s *Server) runRollbacks() {
	r := &s.repair
	r.mu.Lock()
	defer r.mu.Unlock() // a copy that is merged later comes after it
	tx, c := s.options.Store.Begin(), &commit{server: s}
	for u := range r.rollbacks {
		if u.inFlight || u.merged {
			continue
		}
		u.inFlight = true
		u.dequeue(tx)
		u.batch.remove(tx)
		u.records.remove(tx)
		if u.publisher != nil {
			tx.DeleteReceived(u.publisher.backlog.sessionID, u.id)
		}
		c.rolledBack = append(c.rolledBack, u)
	}
	if len(c.rolledBack) == 0 {
		tx.Discard()
		return
	}
	tx.Commit(StoreSynced, c.done) // deliveries wait for it
}

// finishRollbacks notes how the transaction of undo went.
func (s *Server) finishRollbacks(c *commit, pump map[*session]struct{}) {
	for _, u := range c.rolledBack {
		if c.err != nil {
			s.repair.retryRollback(u)
		} else {
			s.rolledBack(u, pump)
		}
	}
}

// rolledBack notes that the store has nothing of u any more, and which sessions may go on.
func (s *Server) rolledBack(u *rollback, pump map[*session]struct{}) {
	s.repair.removeRollback(u)
	for _, k := range u.deliveries {
		k.session.clearUncertain(k.seq)
		pump[k.session] = struct{}{}
	}
	if p := u.publisher; p != nil {
		p.mu.Lock()
		defer p.unlock()
		if p.backlog.rollbacks[u.id] == u {
			delete(p.backlog.rollbacks, u.id)
		}
	}
}

// rollBackIfUnknown notes what a commit that is over has left to be undone, or has undone.
func (s *Server) rollBackIfUnknown(c *commit, pump map[*session]struct{}) {
	u := c.rollback
	switch {
	case c.err == nil:
		if u != nil {
			s.rolledBack(u, pump)
		}
		return
	case !unknownOutcome(c.err) || u == nil && c.publisher == nil && c.batch == nil && c.records == nil && len(c.uncertain) == 0:
		return
	case u == nil:
		u = &rollback{publisher: c.publisher, id: c.id, batch: c.batch}
	}
	if p := u.publisher; p != nil {
		p.mu.Lock()
		p.backlog.addRollback(u)
		p.unlock()
	}
	s.repair.addRecords(u, c.records)
	s.scheduleRollback(u, c.uncertain...)
}

// clearUncertain notes that the store has no reference at a place of unknown outcome.
func (s *session) clearUncertain(seq uint64) {
	s.mu.Lock()
	defer s.unlock()
	delete(s.backlog.uncertain, seq)
	s.backlog.markDeleted(seq)
}

// addRollback notes what is to be undone of a packet identifier.
func (b *backlog) addRollback(u *rollback) {
	if b.rollbacks == nil {
		b.rollbacks = make(map[uint16]*rollback)
	}
	b.rollbacks[u.id] = u
}

// uncertainIDs are the packet identifiers that the store may or may not have: commits
// in progress and pending undos take care of them. s.mu is held.
func (s *session) uncertainIDs() map[uint16]struct{} {
	uncertain := make(map[uint16]struct{})
	for id, r := range s.received {
		if !r.stored {
			uncertain[id] = struct{}{}
		}
	}
	for id := range s.backlog.rollbacks {
		uncertain[id] = struct{}{}
	}
	return uncertain
}
