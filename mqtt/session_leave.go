package mqtt

import (
	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
	"github.com/linnetmq/linnet/packets"
)

// Unless it moves to another session, a delivery leaves in two steps. First its fate is recorded, by recordAccepted or
// discardUncounted. Only then is its message removed from the store, by dequeue or releaseStored. If the first
// step has passed the delivery to the outcomeWriter, that performs the second, in the commit that stores the outcome.

// recordAccepted is called when the client has sent a successful PUBACK or PUBREC for d. s.mu is held.
func (s *session) recordAccepted(d *delivery, code packets.Code) {
	switch {
	case !s.server.outcomes.isActive():
	case s.collector == nil:
		s.reportOutcome(d, "")
	case code == packets.CodeSuccess:
		s.reportOutcome(d, reasonBridged)
	default: // see CollectorOptions.ToBroker
		s.reportOutcome(d, DropExpired.String())
	}
}

// discardLocked drops a delivery that was taken from the queue.
func (s *session) discardLocked(d delivery, reason DropReason) {
	s.countQueued(-1, d)
	s.discardUncounted(d, reason)
}

// discardUncounted drops a delivery that is not counted as queued. One from a shared subscription whose
// subscriber is gone goes to another subscriber. All others are counted as dropped and reported to hooks.
func (s *session) discardUncounted(d delivery, reason DropReason) {
	if d.group != nil && reason == DropSessionEnded && !s.backlog.sentEarlier(&d) {
		s.reassign(d)
		return
	}
	if reason == DropSessionEnded && s.ended && s.returnDeadLetter(d, dispatch.CauseSessionEnded) {
		return
	}
	if reason != DropNotStored { // its publisher is not acknowledged
		s.reportOutcome(&d, reason.String())
	}
	s.countDiscarded(d, reason)
}

// discardEntry is discardUncounted for the result of a scan. The outcome "purged" promises that the client does not have the message.
func (s *session) discardEntry(e *queueEntry, reason DropReason) {
	if reason != DropPurged || !e.maybeSent {
		s.discardUncounted(e.delivery, reason)
		return
	}
	s.reportOutcome(&e.delivery, reasonPurgedSent)
	s.countDiscarded(e.delivery, reason)
}

// removeInflight takes an unacknowledged QoS 1 delivery out of the window. The caller discards it. s.mu is held.
func (s *session) removeInflight(d *delivery) (gone delivery) {
	gone = *d
	s.window.remove(d)
	s.countInflight(-1, gone.msg)
	if gone.state != unsent {
		s.returnSendQuota(1)
	}
	s.notify(gone, s.hooks().onQosDropped)
	return gone
}

// discardArriving drops a delivery of pub that never entered the backlog. Nothing in the store could repeat its outcome
// after a crash, so that joins the publisher's commit. s.mu is held.
func (s *session) discardArriving(pub *publication, d delivery, reason DropReason) {
	if pub.outcomes == nil {
		s.discardUncounted(d, reason)
		return
	}
	pub.addOutcome(s, reason.String())
	s.countDiscarded(d, reason)
}

func (s *session) countDiscarded(d delivery, reason DropReason) {
	if reason == DropQueueFull {
		if d.qos > 0 { // only a closed connection can tell the client
			s.refuseResume()
		}
		s.warnFull()
	}
	if reason == DropNotAuthorized {
		s.server.stats.reports.addWithheld(s, d.msg.Topic, d.qos)
	}
	s.collector.countDropped(reason)
	s.server.stats.undelivered(reason, 1, s)
	s.server.watches.lost(d.msg, reason)
	s.notifyDropped(d, reason)
}

func (s *session) notifyDropped(d delivery, reason DropReason) {
	notify := s.hooks().onPublishDropped
	if notify == nil || d.msg == zeroCopyPlaceholder {
		return
	}
	c, gone := s.observedClient(), d // copy d, so that it escapes to the heap only if there are hooks
	s.later(func() {
		for _, f := range notify {
			f(c, gone.packet(s.server.clock.Now()), reason)
		}
	})
}

// dequeue deletes a delivery from the store, either now or once its commit has finished. s.mu is held.
func (s *session) dequeue(seq uint64) {
	if s.backlog.isLeaving(seq) {
		return
	}
	if s.backlog.remove(seq) {
		s.lockedTx().Dequeue(s.backlog.sessionID, seq)
	}
}

// releaseStored removes the message of a QoS 2 delivery from the store, and leaves its packet identifier. s.mu is held.
func (s *session) releaseStored(seq uint64) {
	if !s.backlog.isLeaving(seq) {
		s.lockedTx().Release(s.backlog.sessionID, seq, s.backlog.total)
	}
}
