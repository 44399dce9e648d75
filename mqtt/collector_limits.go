package mqtt

// collectorLimits is ownLimits for the session of a collector. ok is false while the collector has no options.
func (s *session) collectorLimits() (limits queueLimits, ok bool) {
	o := s.collector.options.Load()
	if o == nil {
		return limits, false
	}
	return queueLimits{messages: o.MaximumMessages, bytes: o.MaximumBytes, policy: o.QueuePolicy}, true
}

// collectorLimitKey is limitKey for the session of a collector.
func (s *session) collectorLimitKey(name string) string { return "queue." + name }

// warnCollectorFull logs that the queue of a collector has reached a limit. s.mu is held.
func (s *session) warnCollectorFull(key string, limit int64) {
	if s.groupQueue() != nil {
		s.server.log.Warn("consumer group queue full; dropping or refusing messages according to queue.policy",
			"client_id", s.clientID, "key", key, "limit", limit)
		return
	}
	s.server.log.Warn("bridge queue full; dropping or refusing messages according to queue.policy",
		"client_id", s.clientID, "key", key, "limit", limit)
}
