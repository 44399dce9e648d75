package mqtt

import (
	"errors"
	"slices"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// pumpBudget limits how many messages a pump sends per lock acquisition.
const pumpBudget = 256

// pump sends queued messages while there is room. The caller flushes.
func (s *session) pump(c *Client) {
	for more := true; more; {
		s.mu.Lock()
		more = s.online.Load() == c && s.pumpLocked(c)
		s.unlock()
	}
	s.serveGroups(nil)
}

// pumpLocked sends pending messages to c. It first resends what an earlier connection left unacknowledged, and then sends
// the rest of the line. It returns true if it ran out of budget with work left.
func (s *session) pumpLocked(c *Client) (more bool) {
	for s.resendNext(c) {
	}
	if len(s.resend) > 0 && !s.isStaging() {
		return false
	}
	var now instant
	if len(s.cursors) > 0 && !s.streamPaused {
		now = s.server.clock.Now()
		defer s.recordStreaming(now)
	}
	for range pumpBudget {
		again, scanned := s.sendLine(c, now)
		if !again || scanned {
			return again
		}
	}
	return true
}

// resendNext sends the next PUBLISH, with DUP, or PUBREL of an earlier connection under its packet identifier
// [MQTT-4.4.0-1]. It also sends staged deliveries.
func (s *session) resendNext(c *Client) bool {
	if len(s.resend) == 0 {
		return false
	}
	d := s.window.find(s.resend[0])
	switch {
	case d == nil:
	case d.state == awaitStore:
		return false // the PUBREL is sent once the PUBREC is stored
	case d.state == awaitRel:
		d.state = awaitCmp
		s.appendPubrel(c, d.packetID, packets.CodeSuccess)
	case d.state == unsent && !s.dropIfStale(d):
		isFirst := d.isStaged()
		if (isFirst && s.mustWait(d)) || !s.hasRoom(c) {
			s.resendReleases(c)
			return false
		}
		d.state, d.storeFirst = awaitAck, false
		s.useSendQuota(1)
		if !isFirst {
			d.resends++
		}
		s.transmit(c, d, !isFirst, nil)
	}
	s.resend = s.resend[1:]
	return true
}

// checkStale reports whether a delivery that has waited may no longer be sent, and why. It applies to first sends and
// resends alike. check may be nil.
func (s *session) checkStale(d *delivery, check *deliveryCheck) (reason DropReason, isStale bool) {
	hasExpired := d.msg.expires != 0 && d.msg.expired(s.server.clock.Now())
	isResend := !d.queued() && !d.isStaged()
	if hasExpired && (!isResend || s.server.current.Load().Capabilities.DropExpiredResends) { // [MQTT-3.3.2-5]
		return DropExpired, true
	}
	return DropNotAuthorized, check != nil && !(*check)(d.msg.Topic)
}

// dropStale disposes of a delivery that is counted as queued, for the reason that checkStale has given. A denied one
// from a shared subscription goes to another subscriber.
func (s *session) dropStale(d delivery, reason DropReason) {
	isInBacklog := s.backlog != nil && d.qos > 0
	if reason == DropNotAuthorized && d.group != nil && !s.backlog.sentEarlier(&d) {
		reason = DropSessionEnded
		if s.backlog.isStored(&d) { // it must be stored for another subscriber before it is deleted here
			s.countQueued(-1, d)
			s.reassign(d)
			return
		}
	}
	if isInBacklog {
		s.dropDurable(d, reason)
	} else {
		s.discardLocked(d, reason)
	}
}

// dropIfStale drops a QoS 1 delivery from the window instead of resending it, and reports whether it did. A QoS 2 flow must
// be completed, and a consumer group decides about its own loans.
func (s *session) dropIfStale(d *delivery) bool {
	if d.qos != 1 || s.hasLoan(d.packetID) {
		return false
	}
	reason, isStale := s.checkStale(d, s.check)
	if !isStale {
		return false
	}
	s.dropInflight(d, reason)
	return true
}

// dropInflight is dropStale for a delivery in the window.
func (s *session) dropInflight(d *delivery, reason DropReason) {
	gone := s.removeInflight(d)
	s.countQueued(1, gone)
	s.dropStale(gone, reason)
}

// resendReleases sends the PUBRELs that are stuck behind a PUBLISH for which there is no room. They need no
// room themselves, and completing their flows frees some.
func (s *session) resendReleases(c *Client) {
	if s.pubrelsSentEarly {
		return
	}
	s.pubrelsSentEarly = true
	s.resend = slices.DeleteFunc(s.resend, func(id uint16) bool {
		d := s.window.find(id)
		if d == nil || d.state != awaitRel {
			return false
		}
		d.state = awaitCmp
		s.appendPubrel(c, id, packets.CodeSuccess)
		return true
	})
}

// sendQueued sends the oldest message of the in-memory queue, which has one, and reports whether the caller should try the next.
func (s *session) sendQueued(c *Client) bool {
	next := s.queue.peek()
	if !c.hasRoomFor(next) {
		return false
	}
	if reason, isStale := s.checkStale(next, nil); isStale { // dropDenied has applied s.check to the queue
		s.dropStale(s.queue.pop(), reason)
		return true
	}
	if (next.qos > 0 && !s.windowHasRoom(c)) || s.awaitsAdoption(next) {
		return false
	}
	d := s.queue.pop()
	s.countQueued(-1, d)
	return s.sendLocked(c, d, nil)
}

// resume sends the messages that were waiting for room in the outbound buffer. It may take a while, so it
// runs on a writer goroutine and never on a publisher's.
func (c *Client) resume() {
	if s := c.session.Load(); s != nil {
		s.pump(c)
		c.flush()
	}
}

// sendLocked sends d on c. pub is the publication being routed, or nil if d was queued. The caller has
// checked that there is room. It returns false if no packet identifier was free and d went back to the queue.
func (s *session) sendLocked(c *Client, d delivery, pub *publication) bool {
	d.receivedAt = d.arrivalTime()
	if d.qos == 0 {
		s.transmit(c, &d, false, pub)
		return true
	}
	d.state = awaitAck
	slot, dup := s.enterWindow(d)
	if slot == nil { // cannot happen while in-flight messages count against Receive Maximum
		s.enqueueLocked(d, s.ownLimits())
		return false
	}
	s.beginFlight(d.msg)
	s.transmit(c, slot, dup, pub)
	return true
}

// enterWindow assigns d a packet identifier and a slot in the window. dup reports whether it may have been
// sent before the restart.
func (s *session) enterWindow(d delivery) (slot *delivery, dup bool) {
	b := s.backlog
	if b == nil {
		return s.window.add(d), false
	}
	b.markSent(d.seq)
	return s.window.addDurable(d), d.seq < b.sentBefore
}

// transmit appends the PUBLISH to the connection's outbound queue. One that
// exceeds the receiver's Maximum Packet Size is dropped as if it had been sent
// [MQTT-3.1.2-25].
func (s *session) transmit(c *Client, d *delivery, dup bool, pub *publication) {
	set, sample := s.hooks(), d.sample()
	out := d.outgoing(s.recordSendTime(d))
	if !dup {
		out.sample = sample
	}
	if out.dup = dup; dup {
		s.tally.resent++
	}
	if c.ns != nil && !c.ns.localize(&out) {
		s.dropUnsent(d, DropNotAuthorized)
		return
	}
	if c.refusesSize(&out) {
		s.dropUnsent(d, DropTooLarge)
		return
	}
	if set.onQosPublish != nil && d.qos > 0 {
		pk, resends := out.packet().Clone(), int(d.resends)
		pk.Topic = d.msg.Topic // the full name
		s.later(func() {
			for _, f := range set.onQosPublish {
				f(c, pk, time.Now(), resends)
			}
		})
	}
	if set.onRetainPublished != nil && d.fromRetained {
		s.notify(*d, set.onRetainPublished)
	}
	if set.wantsSent() || s.runningCallbacks || len(s.callbacks) > 0 {
		pk, qos, id, topic := out.packet(), d.qos, d.packetID, d.msg.Topic
		isShared := d.group != nil || len(s.workerList()) > 0
		s.later(func() {
			err := c.appendDelivery(pk, topic, isShared)
			if qos == 0 {
				s.countQoS0(err)
			} else if err != nil {
				s.unsendable(c, id, err)
			}
		})
		return
	}
	switch sent := c.appendPublish(&out, pub); {
	case d.qos > 0:
	case sent:
		if pub == nil { // otherwise the router counts it
			s.tally.completed++
		}
	default:
		s.discardUncounted(*d, DropNotConnected)
	}
}

// recordSendTime records when d is sent, if it may be retried. It returns the current time if the message
// expires or may be retried. Otherwise it skips reading the clock and returns a dummy value.
func (s *session) recordSendTime(d *delivery) instant {
	retries := s.server.current.Load().RetryInterval != 0
	if d.msg.expires == 0 && !retries {
		return 1
	}
	now := s.server.clock.Now()
	if retries {
		d.receivedAt = now
	}
	return now
}

func (d *delivery) packet(now instant) *packets.Publish {
	out := d.outgoing(now)
	return out.packet()
}

func (s *session) dropUnsent(d *delivery, reason DropReason) {
	if s.withdrawForGroup(d, reason) {
		return
	}
	s.discardUncounted(*d, reason)
	switch {
	case d.qos == 2 && d.resends > 0, s.backlog.sentEarlier(d):
		s.releaseUnsent(d)
	case d.qos > 0:
		s.withdrawUnsent(d)
	}
}

// releaseUnsent replaces a QoS 2 delivery that cannot be resent with a PUBREL, since the client may hold its
// packet identifier.
func (s *session) releaseUnsent(d *delivery) {
	s.countInflight(-1, d.msg)
	d.msg, d.group = new(Message), nil
	s.countInflight(1, d.msg)
	s.server.stats.restored.Add(1) // the message counts as dropped, and the PUBREL as another delivery
	s.advanceLocked(s.client, packets.TypePubrec, d.packetID, packets.CodeSuccess)
}

// withdrawUnsent removes a delivery that was about to be sent from the window.
func (s *session) withdrawUnsent(d *delivery) {
	gone := *d
	s.window.remove(d)
	s.deleteStored(&gone)
	s.endFlight(gone.msg)
}

// unsendable disposes of a delivery that hooks have denied, or made too large for the client [MQTT-3.1.2-25]. One that failed for
// another reason is resent on the next connection.
func (s *session) unsendable(c *Client, id uint16, err error) {
	reason := unsentReason(err)
	if reason == DropNotConnected {
		return
	}
	s.mu.Lock()
	switch d := s.window.find(id); {
	case d == nil || d.state != awaitAck || s.client != c:
	case !errors.Is(err, errPassOn), d.qos == 2 && d.resends > 0: // the client may hold such a packet identifier
		s.dropUnsent(d, reason)
	case s.hasLoan(id):
		s.returnLoan(d)
	default:
		s.dropInflight(d, reason)
	}
	s.unlock()
	s.pump(c) // there is room for another
}

// appendPubrel queues a PUBREL in the order of the session's packets.
func (s *session) appendPubrel(c *Client, id uint16, code packets.Code) {
	if s.hooks().wantsSent() || s.runningCallbacks || len(s.callbacks) > 0 {
		s.later(func() { c.appendAck(packets.TypePubrel, id, code, "") })
		return
	}
	c.appendAck(packets.TypePubrel, id, code, "")
}

// runRetries resends unacknowledged packets to connected MQTT 3.x clients, if RetryInterval is set. Serve
// starts it, and it exits when the server stops.
func (s *Server) runRetries() {
	for {
		o := s.awaitOptions(func(o *Options) bool { return o.RetryInterval > 0 })
		if o == nil {
			return
		}
		select {
		case <-s.done:
			return
		case <-o.replaced:
			continue
		case <-time.After(max(o.RetryInterval/4, time.Millisecond)):
		}
		s.registry.each(func(sess *session) bool {
			if c := sess.online.Load(); c != nil && c.version != packets.V5 {
				sess.retry(c, s.clock.Now()-instant(o.RetryInterval))
				sess.sendWaiting() // a dropped message has made room
			}
			return true
		})
	}
}

// retry resends unacknowledged packets last sent before the given time.
func (s *session) retry(c *Client, before instant) {
	s.mu.Lock()
	defer s.unlock()
	if s.client != c {
		return
	}
	for _, d := range s.inflightInOrder() {
		if d.receivedAt > before || !c.hasRoom() {
			continue
		}
		switch d.state {
		case awaitAck:
			if d.msg == zeroCopyPlaceholder { // it was sent before SetOptions turned retries on
				continue
			}
			if s.dropIfStale(d) {
				continue
			}
			d.resends++
			s.transmit(c, d, true, nil)
		case awaitCmp:
			d.receivedAt = s.server.clock.Now()
			s.appendPubrel(c, d.packetID, packets.CodeSuccess)
		case unused, unsent, awaitRel, awaitStore: // not sent on this connection
		}
	}
}

// sendWaiting sends and flushes queued messages, if the session is online.
func (s *session) sendWaiting() {
	if c := s.online.Load(); c != nil {
		s.pump(c)
		c.flush()
	}
	s.groupQueue().resume()
}
