package mqtt

import "time"

// This file reads a backlog from the store: deliveries from before a restart, and those that were spilled.

// loadOldest loads the oldest deliveries if none is in memory, and reports whether there are any now. s.mu is
// held; it is released during the read.
func (s *session) loadOldest() bool {
	if s.backlog.loaded.len == 0 {
		s.refillNow()
	}
	return s.backlog.loaded.len > 0
}

// refillNow loads more deliveries, unless another goroutine is doing so. s.mu is held; it is released during the read.
func (s *session) refillNow() {
	b := s.backlog
	if b.spilled > 0 && b.from < b.stable && !b.refilling {
		b.refilling = true
		from, to, generation := b.from, b.stable, b.generation
		s.unlock()
		read := s.refill(from, to, generation)
		s.mu.Lock()
		if !read {
			b.endRefill(generation)
		} else if s.client != nil || s.groupQueue() != nil { // a sender that found the refill running has left it to us
			s.later(s.sendWaiting)
		}
	}
}

// startRefill reads more of the backlog on another goroutine. s.mu is held.
func (s *session) startRefill() {
	b := s.backlog
	b.refilling = true
	from, to, generation := b.from, b.stable, b.generation
	b.refilling = s.server.spawn(func() {
		if s.server.storeLoad() == storeSaturated {
			s.server.awaitPending()
		}
		if !s.refill(from, to, generation) {
			s.server.wait(readBackoff)
			s.mu.Lock()
			b.endRefill(generation)
			s.unlock()
		}
		s.sendWaiting()
	})
}

// readBackoff is how long a session waits after a failed read before it reads the store again.
const readBackoff = time.Second

// refill loads deliveries with from <= seq < to, up to the memory limits. If the read fails it returns false,
// and the caller must call endRefill.
func (s *session) refill(from, to uint64, generation int) (read bool) {
	var list []*StoredDelivery
	bytes, maximum := 0, maximumLoadedBytes
	if s.server.memory.mustSpill() {
		maximum = minimumLoadedBytes
	}
	maximum = int(min(int64(maximum), s.server.memory.limit()/largeSessionShare))
	if s.outOfMemory() {
		maximum = min(maximum, guaranteedBytes)
	}
	more := false
	s.awaitDeletes()
	err := s.server.options.Store.Queue(s.backlog.sessionID, from, to, func(d *StoredDelivery) bool {
		list = append(list, d)
		bytes += len(d.Body.Payload) + len(d.Body.Topic) + len(d.Body.Properties)
		more = len(list) >= maximumLoaded || bytes >= maximum
		return !more
	})
	s.mu.Lock()
	defer s.unlock()
	b := s.backlog
	if b.generation != generation || s.ended {
		return true
	}
	b.unreadable = err != nil
	if err != nil {
		if s.server.limitedErrors.allows() {
			s.server.log.Error("cannot read queued messages", "client_id", s.clientID, "err", err)
		}
		return false
	}
	found, counted := 0, len(list)
	for _, sd := range list {
		if _, hasPassed := b.line.findPassing(sd.Reference.Place); hasPassed { // it was never spilled
			b.refillFrom(sd.Reference.Place + 1)
			counted--
			continue
		}
		if seq := sd.Reference.Place; b.isLeaving(seq) || b.removed[seq] == untilRead { // spilled no longer includes it
			counted--
		}
		if s.refillOne(sd) {
			found++
		}
	}
	left := max(0, b.spilled-counted)
	switch {
	case !more: // the range has no further deliveries
		b.refillFrom(to)
		left = b.countWaitingFrom(to)
	case b.from < b.next: // the count is an estimate, and there may be more
		left = max(1, left)
	}
	s.server.stats.restored.Add(int64(found + left - b.spilled))
	s.countSpilled(left - b.spilled)
	if b.spilled == 0 {
		b.shared, b.expires = 0, 0
		b.advanceFrom()
	}
	b.finishRefill()
	s.trimOverflow()
	return true
}

// endRefill ends a failed refill, unless spill has invalidated it.
func (b *backlog) endRefill(generation int) {
	if b.generation == generation {
		b.finishRefill()
	}
}

// awaitDeletes waits until earlier deletions have been written, if the backlog was rewound and a refill could
// otherwise see them.
func (s *session) awaitDeletes() {
	s.mu.Lock()
	rewound := s.backlog.rewound
	s.backlog.rewound = false
	s.unlock()
	if rewound {
		_ = s.server.await(new(storeChanges), DurabilityOS) // the read that follows reports any error
	}
}

// refillOne restores one delivery from the store: to the queue or, if its PUBREC has arrived, to the window.
// It returns false if the delivery is excluded or already in flight.
func (s *session) refillOne(sd *StoredDelivery) (found bool) {
	b := s.backlog
	ref := &sd.Reference
	b.refillFrom(ref.Place + 1)
	if b.isExcluded(ref.Place) || s.window.hasSeq(ref.Place) {
		return false
	}
	if b.isCompleted(sd) {
		s.dequeue(ref.Place)
		return false
	}
	if sd.Released {
		return s.resumeRelease(ref.Place)
	}
	d := s.restoreDelivery(sd)
	b.subtractLoaded(d.msg.size(), ref.Total)
	s.countQueued(1, d)
	if sd.Body.ExpiresAt == alreadyExpired && b.sentEarlier(&d) { // its PUBREL must precede its replacement
		s.dropDurable(d, DropExpired)
		return true
	}
	b.loaded.append(d)
	return true
}

// resumeRelease resumes a QoS 2 flow from before the restart whose PUBREL is still due. It returns false if
// the flow is already in the window. s.mu is held.
func (s *session) resumeRelease(seq uint64) (found bool) {
	id := packetIDFor(seq)
	if s.window.find(id) != nil {
		return false
	}
	d := delivery{msg: new(Message), seq: seq, qos: 2, state: awaitRel}
	s.window.makeFree(id)
	s.window.addDurable(d)
	s.beginFlight(d.msg)
	if s.client != nil {
		s.resend = append(s.resend, id)
	}
	return true
}

// storedMessage converts a stored body to a Message.
func (s *Server) storedMessage(body *StoredBody) *Message {
	m := new(Message)
	s.readStored(m, body)
	return m
}

func (s *Server) readStored(m *Message, body *StoredBody) {
	*m = Message{
		Topic: body.Topic, Payload: body.Payload, QoS: body.QoS, Retain: body.Retain, Origin: body.Origin, properties: body.Properties,
	}
	if body.ExpiresAt != 0 {
		m.expires = max(1, s.clock.Restored(body.ExpiresAt))
	}
}

// eachSpilled calls f for the stored deliveries with from <= seq < to, until f returns false. It skips those
// that are in flight or excluded. complete reports whether the read succeeded. The caller must hold no lock.
func (s *session) eachSpilled(from, to uint64, f func(delivery) bool) (complete bool) {
	// Wait for pending deletions, so that the read does not return removed deliveries.
	err := s.server.await(new(storeChanges), DurabilityOS)
	if err == nil {
		s.addReaders(1)
		defer s.addReaders(-1)
		err = s.server.options.Store.Queue(s.backlog.sessionID, from, to, func(d *StoredDelivery) bool {
			s.mu.Lock()
			waits := !d.Released && !s.window.hasSeq(d.Reference.Place) && !s.backlog.isExcluded(d.Reference.Place)
			s.unlock()
			return !waits || f(s.restoreDelivery(d))
		})
	}
	if err != nil && s.server.limitedErrors.allows() {
		s.server.log.Error("cannot read queued messages", "client_id", s.clientID, "err", err)
	}
	return err == nil
}

// addReaders adds n to the number of reads in progress.
func (s *session) addReaders(n int) {
	s.mu.Lock()
	defer s.unlock()
	s.backlog.readers += n
	s.backlog.pruneRemoved()
}

// restoreDelivery converts a stored delivery to its in-memory form.
func (s *session) restoreDelivery(sd *StoredDelivery) delivery {
	ref := &sd.Reference
	d := delivery{subscriptionIDs: ref.IDs, qos: ref.QoS, retain: ref.Retain, seq: ref.Place, msg: s.server.storedMessage(&sd.Body)}
	d.receivedAt = s.restoredArrival(sd, d.msg.Topic)
	if ref.Share != "" {
		d.group = s.findGroup(ref.Share)
	}
	return d
}
