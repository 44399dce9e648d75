package mqtt

// DropOldest for a backlog. Its oldest deliveries may be out of reach for a moment, because another goroutine is reading
// them, or because they are still being written. The new message is then queued beyond the limit, and the excess is dropped
// as soon as that is possible. Backpressure from the store bounds the excess.

// overflow is the state of a backlog that is beyond its limit.
type overflow struct {
	limits   queueLimits // the lowest since it began; those of the server or a tenant rise with the queue's own size
	trimming bool
}

// dropOldestFor drops the oldest deliveries, now or later, and reports whether d may be added. s.mu is held; it may be
// released briefly.
func (s *session) dropOldestFor(d *delivery, limits queueLimits) bool {
	b := s.backlog
	limits = b.overflow.lower(limits)
	fits := func() bool { return limits.allow(s.queued(), s.queuedBytes(), d.msg.size()) }
	s.dropOldestUntil(fits)
	switch {
	case fits():
		return true
	case b.spilled == 0 || b.unreadable || limits.messages <= 0:
		return false
	case b.overflow == nil:
		b.overflow = &overflow{limits: limits}
	default:
		b.overflow.limits = b.overflow.lower(limits)
	}
	return true
}

// lower returns the lower of both limits. o may be nil.
func (o *overflow) lower(limits queueLimits) queueLimits {
	if o != nil {
		limits.messages, limits.bytes = min(limits.messages, o.limits.messages), min(limits.bytes, o.limits.bytes)
	}
	return limits
}

// dropOldestDeferred drops the oldest deferred delivery, and reports whether there was one within reach. s.mu is held; it is
// released during the read.
func (s *session) dropOldestDeferred() bool {
	d := s.deferral()
	e := d.oldestIdle()
	if e == nil {
		return false
	}
	seq := e.seq
	s.unlock()
	found, _, _ := d.read(seq) // after an error, a later delivery is dropped instead
	s.mu.Lock()
	if e = d.find(seq); e != nil && !e.isBorrowed && found != nil {
		d.drop(s, e, found, DropQueueFull)
	}
	return found != nil || e == nil
}

func (s *session) dropOldestUntil(fits func() bool) {
	for !fits() && s.dropOldestDeferred() {
	}
	for !fits() && s.loadOldest() {
		if !fits() { // others may have made room during the read
			s.dropDurable(s.backlog.loaded.pop(), DropQueueFull)
		}
	}
}

// trimOverflow starts dropping the excess, if there is one within reach. It is called after each commit and refill. s.mu is held.
func (s *session) trimOverflow() {
	b := s.backlog
	o := b.overflow
	if o == nil || o.trimming {
		return
	}
	isOver := func() bool { return b.overflow != o || s.ended || o.limits.allow(s.queued()-1, s.queuedBytes(), 0) }
	isInReach := func() bool { return b.loaded.len > 0 || (b.needsRefill() && !b.unreadable) }
	if isOver() {
		b.overflow = nil
		return
	}
	if !isInReach() {
		return
	}
	o.trimming = s.server.spawn(func() {
		s.mu.Lock()
		s.dropOldestUntil(isOver)
		o.trimming = false
		s.trimOverflow()
		s.unlock()
		s.sendWaiting()
	})
}
