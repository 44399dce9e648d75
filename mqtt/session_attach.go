package mqtt

import "time"

// attach makes c the session's Network Connection and returns what it replaces. Messages in flight will be
// resent on it.
func (s *session) attach(c *Client, expiry uint32) replaced {
	s.mu.Lock()
	defer s.unlock()
	s.endDeferral()
	before := replaced{s.client, s.expiry.Load(), s.will}
	if s.client == nil && s.offlineCounted {
		s.server.stats.offline.Add(-1)
	}
	if s.offlineCounted = false; s.backlog != nil {
		s.setConnection(c)
	}
	s.client = c
	if s.username == "" {
		s.username = c.username
		s.hookCache.Store(nil) // OnlyFor may depend on the username
	}
	s.setOnline(nil) // new messages are queued until startSending
	s.version = c.version
	s.expiry.Store(expiry)
	s.resetSendQuota()
	s.resend, s.pubrelsSentEarly = s.resend[:0], false
	for _, d := range s.inflightInOrder() {
		switch d.state {
		case awaitAck, unsent:
			d.state = unsent
			s.resend = append(s.resend, d.packetID)
		case awaitCmp, awaitRel, awaitStore:
			if d.state == awaitCmp {
				d.state = awaitRel
			}
			s.useSendQuota(1)
			s.resend = append(s.resend, d.packetID)
		case unused:
		}
	}
	s.will, s.expiresAt = nil, 0 // a new connection cancels a delayed Will [MQTT-3.1.3-9]
	s.server.deadlines.Stop(&s.deadline)
	if s.backlog != nil {
		s.backlog.will, s.backlog.disconnectedAt, s.backlog.crashed = nil, time.Time{}, false
		if expiry > 0 || c.kept() != nil { // otherwise storeWill writes a separate record
			s.backlog.will = c.storableWill(c.will.Load())
		}
	}
	return before
}

// setExpiry sets the Session Expiry Interval, in seconds, if c is still the session's connection.
func (s *session) setExpiry(c *Client, expiry uint32) {
	s.mu.Lock()
	defer s.unlock()
	if s.client == c {
		s.expiry.Store(expiry)
	}
}

// startSending lets messages flow to c after its CONNACK is queued.
func (s *session) startSending(c *Client) {
	s.mu.Lock()
	if s.client == c {
		if c.Resumed() {
			s.spill()
			s.refreshRetained(c.kept())
		} else if s.belongsToClient() {
			s.refreshDownloads()
		}
		s.setOnline(c)
	}
	s.unlock()
	s.pump(c)
	s.requestShared()
}

// beginDetach makes new messages queue up, if c is still the session's connection. It reports whether the
// session ends with c, or has already ended.
func (s *session) beginDetach(c *Client) (ends bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.client != c {
		return s.ended
	}
	s.setOnline(nil)
	return !s.durable()
}

// detach removes c from the session. held reports whether c was still attached, and end whether the session
// must end now.
func (s *session) detach(c *Client, will *delayedWill) (held, end bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.client != c {
		return false, false
	}
	s.endDeferral()
	if s.backlog != nil {
		s.setConnection(nil)
	}
	s.client = nil
	s.setOnline(nil)
	s.replays.suspend()
	if s.expiry.Load() == 0 {
		s.ending = true
		return true, true
	}
	s.offlineCounted = true
	s.server.stats.offline.Add(1)
	now := s.server.clock.Now()
	s.disconnectedAt = now
	s.expiresAt = s.expiryFrom(now)
	s.setWill(will)
	s.scheduleLocked()
	s.dropHeldQoS0()
	s.suspendDownloads()
	s.releaseShared()
	s.storeOffline()
	if s.mayHaveOutcomes() {
		s.window.all(s.scheduleExpiry)
	}
	return true, false
}

// setWill keeps a Will Message (nil for none) until its delay passes or the session ends, whichever is first
// [MQTT-3.1.2-8]. s.mu is held.
func (s *session) setWill(will *delayedWill) {
	if will != nil && s.expiresAt != 0 {
		will.due, will.sessionEnd = min(will.due, s.expiresAt), s.expiresAt
	}
	s.will = will
}

// cancelRestartWill cancels a Will Message that is pending only because a restart interrupted the client.
func (s *session) cancelRestartWill() {
	s.mu.Lock()
	will := s.will
	s.mu.Unlock()
	if will != nil && will.client.mayReturn() && will.dueAt() > s.server.clock.Now() {
		s.server.recordReturn(will.client)
		will.client.withdrawWill()
	}
}

// effectiveExpiry returns the Session Expiry Interval. The server's current maximum applies to all sessions of clients,
// including older ones.
func (s *session) effectiveExpiry() uint32 {
	if s.collector != nil {
		return expiryNever
	}
	return min(s.expiry.Load(), s.server.maximumSessionExpiry.Load())
}

// expiryFrom returns when a session that went offline at since expires, or 0 for never.
func (s *session) expiryFrom(since instant) instant {
	seconds := s.effectiveExpiry()
	if seconds == expiryNever {
		return 0
	}
	if seconds > 0 && s.backlog != nil && s.backlog.crashed {
		since += instant(crashUncertainty)
	}
	return max(1, since+instant(seconds)*instant(time.Second))
}

// scheduleLocked sets the deadline to the offline session's next timed event.
func (s *session) scheduleLocked() {
	at := s.expiresAt
	if s.will != nil {
		if due := s.will.dueAt(); at == 0 || due < at {
			at = due
		}
	}
	if at != 0 {
		s.server.deadlines.Set(&s.deadline, at)
	}
}

// Expire is the timer callback: the Will is due, the session has expired, or its line must pass a cursor.
func (s *session) Expire(now instant) {
	if s.online.Load() != nil {
		s.server.spawn(s.sendWaiting)
		return
	}
	s.mu.Lock()
	if s.ended || s.client != nil || s.isAwaited() {
		s.mu.Unlock()
		return
	}
	will := s.will
	ends := s.expiresAt != 0 && now >= s.expiresAt
	if will != nil && now < will.dueAt() {
		will = nil
	}
	if will == nil && !ends {
		s.scheduleLocked()
	}
	s.mu.Unlock()
	if will == nil && !ends {
		return
	}
	s.server.spawnExpiry(func() {
		if will != nil {
			s.publishDelayedWill(will)
		}
		if ends {
			s.server.sessionExpired(s)
		}
	})
}

// publishDelayedWill publishes a Will Message that is due. The session keeps the Will until then, so that a
// reconnecting client waits for it and a crash does not lose it.
func (s *session) publishDelayedWill(will *delayedWill) {
	will.client.awaitHandled(true)
	s.mu.Lock()
	defer s.unlock()
	if s.will == will {
		s.will = nil
		s.save(nil)
		s.scheduleLocked()
	}
}

// limitExpiry applies the server's maximum expiry to an offline session.
func (s *session) limitExpiry() {
	s.mu.Lock()
	defer s.unlock()
	if s.client == nil && !s.ended && !s.ending {
		s.expiresAt = s.expiryFrom(s.disconnectedAt)
		s.setWill(s.will)
		s.scheduleLocked()
	}
}
