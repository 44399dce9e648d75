package mqtt

import (
	"cmp"
	"slices"
)

// This file owns the order of a session's outgoing messages. Its resends, queue, backlog and retained cursors form one
// line, and what joined first is sent first. A SUBSCRIBE joins as one entry, its cursor. So a subscription's retained
// messages precede all later messages, and a topic's retained messages keep their order whatever their QoS.
//
// A QoS 0 message without RETAIN passes waiting QoS 1 and 2 messages, but no cursor and no other QoS 0 message.
//
// Order gives way before a message is lost:
//
//   - The line passes a cursor while it is crowded, while the cursor waits for the store, or during a shutdown.
//   - Once a waiting message has used half of its lifetime, the line passes the cursors ahead of it until no message waits.
//   - A full queue sends its oldest QoS 0 message instead of dropping it.
//
// A cursor that has been passed sends no replaced values; see retained_replaced.go.
//
// Places are not stored. After a restart, the stored queue is ahead of everything else. s.mu is held throughout.

// place is a position in the line. The deliveries with lower sequence numbers in the queue and the backlog are ahead of it.
type place struct{ queue, backlog uint64 }

// storedLine relates a backlog's order to the rest of the line. A session has one only while that is necessary.
type storedLine struct {
	// qos0 has ascending places in the queue. A QoS 0 message is behind the backlog's part of the last place up to its own.
	qos0 []place
	// passing has, in ascending order, the deliveries of cursors that went ahead of lower sequence numbers.
	passing []passing
}

// passing is a delivery that was sent ahead of the backlog's deliveries from before on.
type passing struct{ seq, before uint64 }

// lineIsEmpty reports whether any new message may be sent at once.
func (s *session) lineIsEmpty() bool {
	return len(s.resend) == 0 && len(s.cursors) == 0 && !s.hasQueued()
}

// holdsQoS0 reports whether every QoS 0 message must join the line.
func (s *session) holdsQoS0() bool { return s.queue.qos0 > 0 || len(s.cursors) > 0 }

// holdsRetained reports whether a QoS 0 message with RETAIN must join the line.
func (s *session) holdsRetained() bool { return !s.lineIsEmpty() }

// mayPass reports whether a new delivery may be sent on c without joining the line.
func (s *session) mayPass(c *Client, d *delivery) bool {
	if d.qos > 0 {
		return s.lineIsEmpty() && s.hasRoom(c)
	}
	mustJoin := s.holdsQoS0() || (d.msg.Retain && s.holdsRetained())
	return !mustJoin && c.hasRoomFor(d)
}

// mayBypass is like mayPass for a QoS 0 message, but needs no lock. Its answer is false until earlier messages have
// reached the outbound buffer.
func (s *session) mayBypass(retain bool) bool {
	return !s.qos0Waits.Load() && (!retain || !s.retainedWaits.Load())
}

// updateBypass publishes the state of the line for mayBypass. Everything that was sent has reached the outbound buffer.
func (s *session) updateBypass() {
	if waits := s.holdsRetained(); waits != s.retainedWaits.Load() {
		s.retainedWaits.Store(waits)
	}
	if s.qos0Waits.Load() && !s.holdsQoS0() {
		s.qos0Waits.Store(false)
	}
}

// addCursor puts a cursor at the end of the line.
func (s *session) addCursor(cur *retainedCursor) {
	cur.place.queue = s.window.seq + 1
	if s.backlog != nil {
		cur.place.backlog = s.backlog.next
	}
	s.qos0Waits.Store(true)
	s.cursors.add(cur, &s.subscriptions)
}

// placeQoS0 records the place of a QoS 0 delivery that has joined the queue of a stored session.
func (s *session) placeQoS0(d *delivery) {
	b := s.backlog
	if b.idle() {
		return
	}
	s.trimLine()
	if line := b.needLine(); len(line.qos0) == 0 || line.qos0[len(line.qos0)-1].backlog != b.next {
		line.qos0 = append(line.qos0, place{d.seq, b.next})
	}
}

// placeBehindStored puts the whole line behind the stored queue, which has just been opened.
func (s *session) placeBehindStored() {
	for _, cur := range s.cursors {
		cur.place.backlog = s.backlog.next
	}
	if s.queue.len > 0 {
		s.placeQoS0(s.queue.peek())
	}
}

func (b *backlog) needLine() *storedLine {
	if b.line == nil {
		b.line = new(storedLine)
	}
	return b.line
}

// trimLine forgets the places that no longer affect the order.
func (s *session) trimLine() {
	line := s.backlog.line
	if line == nil {
		return
	}
	if head := s.queue.peek(); head == nil {
		line.qos0 = nil
	} else {
		for len(line.qos0) > 1 && line.qos0[1].queue <= head.seq {
			line.qos0 = line.qos0[1:]
		}
	}
	for len(line.passing) > 0 && line.passing[0].seq < s.backlog.oldest() && !s.window.hasSeq(line.passing[0].seq) {
		line.passing = line.passing[1:]
	}
	if len(line.qos0) == 0 && len(line.passing) == 0 {
		s.backlog.line = nil
	}
}

// blockingCursor returns the first cursor, or nil if there is none or the line may pass it.
func (s *session) blockingCursor() *retainedCursor {
	s.promoteCursor()
	if len(s.cursors) == 0 || s.awaitsStore(s.cursors[0]) || s.isOverdueBehind(s.cursors[0]) || s.isCrowded() {
		return nil
	}
	return s.cursors[0]
}

// limitWait is called for a delivery that joins the line. If it expires, the cursors may hold it back for half of its lifetime.
func (s *session) limitWait(d *delivery) {
	if d.msg.expires == 0 || len(s.cursors) == 0 {
		return
	}
	now := s.server.clock.Now()
	at := max(1, now+(d.msg.expires-now)/2)
	for _, cur := range slices.Backward(s.cursors) {
		if cur.passAt != 0 && cur.passAt <= at { // and so it is for the earlier ones
			break
		}
		cur.passAt = at
	}
}

// isOverdueBehind reports whether a delivery has waited as long as limitWait allows. Until then, it keeps the session's
// timer set, since nothing else may happen in time. The session is online.
func (s *session) isOverdueBehind(first *retainedCursor) bool {
	switch {
	case first.passAt == 0:
	case !s.hasQueued():
		for i := 0; i < len(s.cursors) && s.cursors[i].passAt != 0; i++ {
			s.cursors[i].passAt = 0
		}
	case s.server.clock.Now() >= first.passAt:
		return true
	default:
		s.server.deadlines.Set(&s.deadline, first.passAt)
	}
	return false
}

// isCrowded reports whether waiting deliveries are in danger: the queue has used half of the room that any limit leaves it,
// a cursor could soon use one of their packet identifiers, or the server is stopping.
func (s *session) isCrowded() bool {
	if !s.hasQueued() {
		return false
	}
	if b := s.backlog; b != nil && b.next-b.oldest() >= packetIDCount/2 {
		return true
	}
	limits := s.withTenantQuota(s.limits(false), false)
	if total := s.server.current.Load().Capabilities.MaximumQueuedMessages; total > 0 && s.groupQueue() == nil {
		limits.messages = int(min(int64(limits.messages), int64(s.queued())+total-s.server.memory.allQueued()))
	}
	return s.queued() >= limits.messages/2 || s.queuedBytes() >= limits.bytes/2 || (s.backlog == nil && s.server.isStopping())
}

// endOfLine is behind all deliveries.
var endOfLine = place{^uint64(0), ^uint64(0)}

// queueHasAhead reports whether a delivery in the queue waits ahead of a place.
func (s *session) queueHasAhead(p place) bool { return s.queue.len > 0 && s.queue.peek().seq < p.queue }

// backlogHasAhead reports whether a delivery in the backlog waits ahead of a place.
func (s *session) backlogHasAhead(p place) bool {
	return s.backlog != nil && !s.backlog.idle() && s.backlog.oldest() < p.backlog
}

// sendLine sends the line's next message, and reports whether the caller should continue. scanned means that a cursor has
// found nothing to send yet. The caller has resent what it could.
func (s *session) sendLine(c *Client, now instant) (again, scanned bool) {
	cur := s.blockingCursor()
	switch {
	case cur != nil && !s.queueHasAhead(cur.place) && !s.backlogHasAhead(cur.place):
		if s.streamPaused {
			return false, false
		}
		sent, room := s.sendRetained(c, cur, now)
		return room, !sent
	case len(s.resend) > 0:
		return false, false
	case cur != nil:
		return s.sendAhead(c, cur.place), false
	}
	return s.sendPassing(c) || s.advanceReplay(c), false
}

// sendPassing is like sendAhead, but no cursor holds a delivery back.
func (s *session) sendPassing(c *Client) bool {
	again := s.sendAhead(c, endOfLine)
	for _, cur := range s.cursors {
		if s.queueHasAhead(cur.place) || s.backlogHasAhead(cur.place) {
			break
		}
		cur.releaseReplaced()
	}
	return again
}

// sendAhead sends the oldest delivery ahead of a place, and reports whether the caller should try the next.
func (s *session) sendAhead(c *Client, p place) bool {
	if s.backlog == nil {
		return s.queueHasAhead(p) && s.sendQueued(c)
	}
	s.trimLine()
	if !s.queueHasAhead(p) {
		return s.backlogHasAhead(p) && s.sendDurable(c)
	}
	head := s.queue.peek()
	if !s.backlogHasAhead(s.placeOf(head)) {
		return s.sendQueued(c)
	}
	return s.sendDurable(c) || (!head.msg.Retain && s.sendQueued(c))
}

// placeOf returns the place of the first delivery in a stored session's queue.
func (s *session) placeOf(head *delivery) place {
	if line := s.backlog.line; line != nil && len(line.qos0) > 0 && line.qos0[0].queue <= head.seq {
		return line.qos0[0]
	}
	return place{}
}

// giveWay sends what may pass the first cursor, after a delivery has joined the line. Nothing else may do so before
// the publisher's burst has filled the queue. The caller flushes.
func (s *session) giveWay(c *Client) {
	for range pumpBudget {
		if len(s.cursors) == 0 || len(s.resend) > 0 || s.blockingCursor() != nil || !s.sendPassing(c) {
			return
		}
	}
}

// dropHeldQoS0 drops the QoS 0 messages that were waiting in the line when the connection ended, since the later ones will be
// dropped too. Retained ones stay, because an older value may be ahead of them, and so do those of a history replay.
func (s *session) dropHeldQoS0() {
	if s.queue.qos0 == 0 || s.replays != nil || !s.belongsToClient() || s.server.current.Load().Capabilities.QueueQoS0Messages {
		return
	}
	isPlain := func(d *delivery) bool { return d.qos == 0 && !d.msg.Retain }
	s.queue.dropWhere(isPlain, func(d delivery) { s.discardLocked(d, DropNotConnected) })
}

// recordPassing records that a cursor's delivery goes ahead of the waiting ones, although its sequence number is higher.
func (b *backlog) recordPassing(seq uint64) {
	line := b.needLine()
	line.passing = append(line.passing, passing{seq, b.oldest()})
}

// findPassing returns the number of recorded deliveries before seq, and whether seq is one of them. line may be nil.
func (line *storedLine) findPassing(seq uint64) (index int, found bool) {
	if line == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(line.passing, seq, func(p passing, seq uint64) int { return cmp.Compare(p.seq, seq) })
}

// countWaitingFrom returns how many of the sequence numbers from seq on belong to deliveries that may still wait.
func (b *backlog) countWaitingFrom(seq uint64) int {
	first, _ := b.line.findPassing(seq)
	end, _ := b.line.findPassing(b.next)
	return int(b.next-seq) - (end - first)
}

// inflightInOrder returns the deliveries in flight in the order in which they were first sent [MQTT-4.6.0-1].
func (s *session) inflightInOrder() []*delivery {
	list := s.window.ordered()
	if s.backlog == nil || s.backlog.line == nil {
		return list
	}
	line := s.backlog.line
	rank := func(d *delivery) uint64 {
		if i, found := line.findPassing(d.seq); found {
			return 2 * line.passing[i].before
		}
		return 2*d.seq + 1
	}
	slices.SortStableFunc(list, func(a, b *delivery) int { return cmp.Compare(rank(a), rank(b)) })
	return list
}

// sentBound returns the sequence number before which a delivery may have been sent. Unlike backlog.sent, it covers the
// deliveries in flight that have passed others.
func (s *session) sentBound() uint64 {
	bound := s.backlog.sent
	if line := s.backlog.line; line != nil {
		for _, p := range slices.Backward(line.passing) {
			if s.window.hasSeq(p.seq) {
				return max(bound, p.seq+1)
			}
		}
	}
	return bound
}
