package broker

// A retained message of QoS 0 stays queued until the answer to a later PINGREQ shows that it has arrived. Otherwise a
// dead link would leave the remote broker with an old value. The callers of this file's methods hold Target.mu.

// confirmationsPerWindow keeps a stream of such messages from waiting for a single PINGREQ.
const confirmationsPerWindow = 4

func (t *Target) awaitConfirmation(c *conn, f *outbound) {
	f.pingreqs, f.attempts = c.pingreqs, f.attempts+1
	c.unconfirmed = append(c.unconfirmed, f)
	if c.sincePing++; c.pingreqs == c.pingresps || c.sincePing*confirmationsPerWindow >= t.o.Inflight {
		c.sendPingreq()
	}
}

// confirm finishes the messages that precede the PINGREQ that was just answered.
func (t *Target) confirm(c *conn) {
	for len(c.unconfirmed) > 0 && c.unconfirmed[0].pingreqs < c.pingresps {
		f := c.unconfirmed[0]
		c.unconfirmed[0], c.unconfirmed = nil, c.unconfirmed[1:]
		c.recordResult(f.message, true)
		t.outbox.delivered(f)
		t.finish(f.done, nil)
		c.progressed = true
	}
	if len(c.unconfirmed) > 0 && c.pingreqs == c.pingresps {
		c.sendPingreq()
	}
	t.proceed()
}

// suspectUnconfirmed is called when the remote broker has closed the connection. A message that keeps causing that
// would be resent forever, so those that have failed repeatedly are sent alone, and need an acknowledgment.
func (c *conn) suspectUnconfirmed() {
	for _, f := range c.unconfirmed[:min(len(c.unconfirmed), maxIsolated)] {
		f.risky = f.risky || f.attempts >= maxUnconfirmedAttempts
	}
}

const maxUnconfirmedAttempts = 3

// isSpent reports whether a QoS 0 message that may have arrived is not sent again: its topic has a later value, or
// it keeps failing at a broker that has no acknowledgments.
func (f *outbound) isSpent(c *conn) bool {
	return f.attempts > 0 && (f.outdated || f.later != nil || f.risky && c.qos == 0)
}
