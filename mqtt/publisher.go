package mqtt

// publisher publishes messages in the name of a client: it authorizes them, runs the hooks, and routes them (see
// distribute). It is used by one goroutine. The reader of a connection embeds one; messages from other sources,
// such as the Go API, Will Messages and delayed messages, use newPublisher.
type publisher struct {
	router
	client      *Client
	limits      cachedLimits
	propertyBuf []byte // encoded properties, reused for every PUBLISH
	// unroutedID is the packet identifier of a QoS 2 PUBLISH that has been recorded but not yet routed, or 0.
	// inbound.run needs it to clean up after a hook panics.
	unroutedID uint16
	isWill     bool
}

// newPublisher returns a publisher for c. The caller must call finish.
func (s *Server) newPublisher(c *Client) *publisher {
	return &publisher{server: s, now: s.clock.Now(), client: c}
}

// finish commits the changes that are not committed yet, and flushes the receivers.
func (p *publisher) finish() {
	defer p.flush()
	p.commitRemaining()
}
