package mqtt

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
	if reason == DropSessionEnded && s.ended && s.returnDeadLetter(d, causeSessionEnded) {
		return
	}
	if reason == DropQueueFull && d.qos > 0 { // only a closed connection can tell the client
		s.refuseResume()
	}
	if reason == DropQueueFull {
		s.warnFull()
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
