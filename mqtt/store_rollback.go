package mqtt

// rollback lists what a commit with an unknown outcome may have written. The commit was atomic, and the
// rollback must be too. If only the QoS 2 packet identifier survived a crash, the publisher's retransmission
// would be discarded as a duplicate. If only the references survived, the message would be delivered twice
// [MQTT-4.3.3-10].
type rollback struct {
	deliveries []durableDelivery
	publisher  *session // the session whose packet identifier (id) may be stored, or nil
	id         uint16
	records    commitRecords
	// storeRepair.mu guards these and deliveries. inFlight means that the rollback's own commit is in
	// progress. merged means that the commit of a retransmission performs it, keeping the packet identifier,
	// which it now owns.
	inFlight, merged bool
}

// scheduleRollback adds deliveries to u and runs it, immediately or once the store has recovered.
func (r *storeRepair) scheduleRollback(u *rollback, deliveries ...durableDelivery) {
	r.addRollback(u, deliveries...)
	if !r.down.Load() {
		r.runRollbacks()
	}
}

// addRollback adds deliveries to u and marks it as pending.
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

// addRecords adds records for u to delete.
func (r *storeRepair) addRecords(u *rollback, notes commitRecords) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u.records = append(u.records, notes...)
}

// merge adds the rollback to the transaction of a retransmission.
func (r *storeRepair) merge(u *rollback, tx StoreTx) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u.merged = true
	u.records.remove(tx)
	u.dequeue(tx)
}

// retryRollback marks u as pending again after its commit failed.
func (r *storeRepair) retryRollback(u *rollback) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u.inFlight = false
}

// removeRollback forgets a rollback that has succeeded.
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

// runRollbacks commits the pending rollbacks. The transaction only deletes, so even a full store accepts it.
// storeRepair.run retries until it succeeds.
func (r *storeRepair) runRollbacks() {
	r.mu.Lock()
	defer r.mu.Unlock() // orders this commit before that of any retransmission merged later
	tx, c := r.server.options.Store.Begin(), &commit{server: r.server}
	for u := range r.rollbacks {
		if u.inFlight || u.merged {
			continue
		}
		u.inFlight = true
		u.dequeue(tx)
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

// finishRollbacks handles the result of a commit from runRollbacks.
func (r *storeRepair) finishRollbacks(c *commit, pump map[*session]struct{}) {
	for _, u := range c.rolledBack {
		if c.err != nil {
			r.retryRollback(u)
		} else {
			r.rolledBack(u, pump)
		}
	}
}

// rolledBack records that u has succeeded, and adds the sessions that may resume sending to pump.
func (r *storeRepair) rolledBack(u *rollback, pump map[*session]struct{}) {
	r.removeRollback(u)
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

// rollBackIfUnknown schedules a rollback for a finished commit whose outcome is unknown. For a successful
// commit that included a rollback, it completes that rollback.
func (r *storeRepair) rollBackIfUnknown(c *commit, pump map[*session]struct{}) {
	u := c.rollback
	switch {
	case c.err == nil:
		if u != nil {
			r.rolledBack(u, pump)
		}
		return
	case !unknownOutcome(c.err) || u == nil && c.publisher == nil && c.completed == nil && c.records == nil && len(c.uncertain) == 0:
		return
	case u == nil:
		u = &rollback{publisher: c.publisher, id: c.id}
	}
	if p := u.publisher; p != nil {
		p.mu.Lock()
		p.backlog.addRollback(u)
		p.unlock()
	}
	r.addRecords(u, c.records)
	r.scheduleRollback(u, c.uncertain...)
}

// clearUncertain records that a delivery with an unknown outcome has been deleted from the store.
func (s *session) clearUncertain(seq uint64) {
	s.mu.Lock()
	defer s.unlock()
	delete(s.backlog.uncertain, seq)
	s.backlog.markDeleted(seq)
}

// addRollback records the pending rollback for a packet identifier.
func (b *backlog) addRollback(u *rollback) {
	if b.rollbacks == nil {
		b.rollbacks = make(map[uint16]*rollback)
	}
	b.rollbacks[u.id] = u
}

// uncertainIDs returns the QoS 2 packet identifiers that may or may not be stored. Commits in progress and
// pending rollbacks take care of them. s.mu is held.
func (s *session) uncertainIDs() map[uint16]struct{} {
	uncertain := make(map[uint16]struct{})
	for id, r := range s.qos2.received {
		if !r.stored {
			uncertain[id] = struct{}{}
		}
	}
	for id := range s.backlog.rollbacks {
		uncertain[id] = struct{}{}
	}
	return uncertain
}
