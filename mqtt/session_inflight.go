package mqtt

// Only this file changes a session's in-flight counters; test/arch checks that. s.mu is held throughout.
//
// A delivery counts as in flight for as long as it is in the window. It also uses one unit of the connection's send
// quota (MQTT 5.0, 4.9), except from a reconnect until its PUBLISH is resent. session.outstanding is the quota in use.

// beginFlight counts a message that has entered the window and uses the send quota.
func (s *session) beginFlight(m *Message) {
	s.countInflight(1, m)
	s.outstanding++
}

// endFlight reverses beginFlight.
func (s *session) endFlight(m *Message) {
	s.countInflight(-1, m)
	s.outstanding--
}

// countInflight counts a message that enters (1) or leaves (-1) the window. The send quota does not change.
func (s *session) countInflight(n int, m *Message) {
	bytes := int64(n) * m.size()
	s.server.memory.countHolder(n, m)
	s.inflightBytes += bytes
	s.tally.inflight += int32(n)
	s.tally.inflightBytes += bytes
}

// addHeldBytes changes the size of the messages that a consumer group's session holds for its workers. They are not
// in flight in the server's statistics.
func (s *session) addHeldBytes(bytes int64) { s.inflightBytes += bytes }

// useSendQuota counts n deliveries against the connection's Receive Maximum.
func (s *session) useSendQuota(n int) { s.outstanding += n }

// returnSendQuota reverses useSendQuota.
func (s *session) returnSendQuota(n int) { s.outstanding -= n }

// resetSendQuota gives a new connection its whole quota.
func (s *session) resetSendQuota() { s.outstanding = 0 }
