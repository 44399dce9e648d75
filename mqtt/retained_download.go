package mqtt

import "slices"

// A stored session's retained messages of QoS 1 and 2 get sequence numbers like any other, but go straight to the window,
// ahead of the backlog. Each is stored in one commit with its cursor's position. QoS 2 is staged until then: it waits
// among the resends, and so do the messages that follow it.
//
// The stored position must not pass a message that is neither stored nor acknowledged. If a commit fails, a staged message
// is taken back, and the cursor rewinds. One that was sent holds the stored position until it is acknowledged.
//
// s.mu is held throughout.

// downloadStep is the message that a cursor's commit stores.
type downloadStep struct {
	cursor *retainedCursor
	seq    uint64
	after  string // the cursor's position before the message
}

// alreadyExpired is the stored expiry of a message that a restart must drop.
const alreadyExpired = 1

// isStaged reports whether a delivery in the window has never been sent.
func (d *delivery) isStaged() bool { return d.state == unsent && d.fromRetained && d.storeFirst }

// isStaging reports whether only staged deliveries are left to resend, so that a cursor may add more.
func (s *session) isStaging() bool {
	d := s.window.find(s.resend[0])
	return d != nil && d.isStaged()
}

// hasRoomForRetained reports whether a cursor may add a QoS 1 or 2 message to the window.
func (s *session) hasRoomForRetained(c *Client, cur *retainedCursor) bool {
	if s.backlog == nil {
		return s.windowHasRoom(c)
	}
	hasRoom := len(s.resend) < minimumLoaded && s.inflightBytes < maximumInflightBytes // for staging, while the client catches up
	if len(s.resend) == 0 {
		hasRoom = s.windowHasRoom(c)
	} else if cur.passAt != 0 { // a message that expires could not pass the staged ones
		hasRoom = hasRoom && s.outstanding+len(s.resend) < int(c.receiveMaximum)
	}
	return hasRoom && s.window.hasFree(packetIDFor(s.backlog.next))
}

// awaitsStore reports whether a cursor cannot continue because the store has failed.
func (s *session) awaitsStore(cur *retainedCursor) bool {
	if s.backlog == nil || cur.sub.qos == 0 || cur.refresh {
		return false
	}
	repair := &s.server.repair
	cur.rewound = cur.rewound && repair.dirty.Load()
	hasOnlyUnstored := s.hasOnlyUnstored(cur)
	return s.openQueueLocked() != nil || (s.subscriptions.has(cur.sub) && (repair.down.Load() || cur.rewound || hasOnlyUnstored))
}

// hasOnlyUnstored reports whether a cursor has sent everything, and stays only to hold its stored position.
func (s *session) hasOnlyUnstored(cur *retainedCursor) bool {
	cur.unstored = slices.DeleteFunc(cur.unstored, func(step *downloadStep) bool { return !s.window.hasSeq(step.seq) })
	return len(cur.unstored) > 0 && cur.ended && cur.next == len(cur.found)
}

// promoteCursor moves the first cursor that has more to do ahead of those that only hold their stored position, which can
// last long after the store's repair. It waits for staged messages, since a failed commit could rewind their cursor.
func (s *session) promoteCursor() {
	i := slices.IndexFunc(s.cursors, func(cur *retainedCursor) bool { return !s.hasOnlyUnstored(cur) })
	for ; i > 0 && len(s.resend) == 0; i-- {
		s.cursors[i-1].passAt = s.cursors[i].passAt // limitWait relies on their order
		s.cursors[i-1], s.cursors[i] = s.cursors[i], s.cursors[i-1]
	}
}

// sendRetainedDurable stores a cursor's message, and sends or stages it.
func (s *session) sendRetainedDurable(c *Client, d delivery, cur *retainedCursor) {
	b, level := s.backlog, s.storeLevel()
	ref, body := b.assignAhead(&d), s.server.storedBody(d.msg)
	body.Properties = d.msg.properties       // without its version: this is not a duplicate of the live message
	if cur.taken().seq.Load() > cur.newest { // a restart would send it after its replacement, which has a lower sequence number
		body.ExpiresAt = alreadyExpired
	}
	step := &downloadStep{cursor: cur, seq: d.seq, after: cur.queued}
	cur.queued = d.msg.Topic
	tx := s.server.options.Store.Begin()
	tx.Enqueue(&body, []StoredReference{ref})
	tx.PutSubscription(b.sessionID, cur.stored())
	mustStage := (d.qos == 2 && level != StoreLazy) || len(s.resend) > 0 || s.mustWait(&d)
	if !mustStage {
		level = StoreLazy // nothing waits for this commit
	}
	done := &commit{server: s.server, step: step, deliveries: []durableDelivery{{s, d.seq}}}
	tx.Commit(level, done.done)
	if s.server.storeLoad() == storeSaturated {
		s.streamPaused = s.server.spawn(func() {
			s.server.awaitPending()
			s.endPause()
		})
	}
	if d.storeFirst = mustStage; mustStage {
		d.state = unsent
		s.resend = append(s.resend, s.window.addDurable(d).packetID)
		s.countInflight(1, d.msg)
		return
	}
	d.state = awaitAck
	s.beginFlight(d.msg)
	s.transmit(c, s.window.addDurable(d), false, nil)
}

// failDownloadStep handles a cursor's commit that has failed.
func (s *session) failDownloadStep(step *downloadStep) {
	if s.ended || !s.window.hasSeq(step.seq) {
		return
	}
	cur := step.cursor
	s.server.repair.markDirty()
	if s.window.find(packetIDFor(step.seq)).isStaged() {
		s.withdrawStaged(step.seq)
		cur.seek(step.after)
		cur.rewound = true
	} else {
		cur.unstored = append(cur.unstored, step)
	}
	if !s.subscriptions.has(cur.sub) {
		return
	}
	if !slices.Contains(s.cursors, cur) {
		s.cursors = slices.Insert(s.cursors, 0, cur)
	}
	s.lockedTx().PutSubscription(s.backlog.sessionID, cur.stored()) // a later commit may have succeeded
}

// withdrawStaged takes back the staged deliveries from a sequence number on.
func (s *session) withdrawStaged(from uint64) {
	for _, d := range s.window.ordered() {
		if !d.isStaged() || d.seq < from {
			continue
		}
		s.dequeue(d.seq)
		s.countInflight(-1, d.msg)
		s.server.stats.restored.Add(-1) // the next attempt counts as a new delivery
		s.window.remove(d)
	}
	s.resend = slices.DeleteFunc(s.resend, func(id uint16) bool { return s.window.find(id) == nil })
}
