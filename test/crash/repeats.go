package crash

import "slices"

// A cluster node repeats the unanswered packets of a durable session's connection to the next leader. So a QoS 1 or 2
// message counts as sent once more in two cases:
//
//   - It is unanswered when a leader is elected. The client may have closed the connection by then, unknown to its node,
//     but has not been accepted on another.
//   - It is sent after that, while the node may still be using the former leader. That is over as soon as such a message
//     is acknowledged.
//
// In the other direction, the next leader sends such a connection's QoS 1 deliveries as new ones, unless their PUBACK was stored.

// repeatable is a connection that its node may keep.
type repeatable struct {
	unanswered []*message
	elected    int // sequence number of an election that the node may not know of, or 0

	began       int // sequence number of the CONNECT
	elections   int
	redelivered map[Message]int
}

// isResumedDelivery reports whether an election explains that a connection gets a message again without DUP.
func (c *Checker) isResumedDelivery(e *Event, first delivery) bool {
	r := c.repeatable[e.Client][e.Conn]
	if r == nil || e.QoS != 1 || e.Dup || first.seq < r.began || r.redelivered[e.Message] == r.elections {
		return false
	}
	r.redelivered[e.Message]++
	return true
}

// trackRepeats is called after each event has been checked.
func (c *Checker) trackRepeats(e *Event) {
	conns := c.repeatable[e.Client]
	r, m := conns[e.Conn], c.messages[e.Message]
	switch {
	case e.Kind == LeaderElected:
		c.repeatUnanswered(e)
	case e.Kind == ConnectSent && e.Durable:
		if conns == nil {
			c.repeatable[e.Client] = make(map[int]*repeatable)
		}
		c.repeatable[e.Client][e.Conn] = &repeatable{began: e.Seq, redelivered: make(map[Message]int)}
	case e.Kind == ConnackReceived && !e.Code.Failed():
		if clear(conns); r != nil {
			conns[e.Conn] = r
		}
	case r == nil || m == nil || m.qos == 0:
	case e.Kind == PublishSent:
		if r.unanswered = append(r.unanswered, m); r.elected != 0 {
			m.sendings++
		}
	case e.Kind == PubackReceived, e.Kind == PubrecReceived:
		r.unanswered = slices.DeleteFunc(r.unanswered, func(other *message) bool { return other == m })
		if m.sent > r.elected && !e.Code.Failed() {
			r.elected = 0
		}
	}
}

func (c *Checker) repeatUnanswered(e *Event) {
	for _, conns := range c.repeatable {
		for _, r := range conns {
			r.elected, r.elections = e.Seq, r.elections+1
			for _, m := range r.unanswered {
				m.sendings++
			}
		}
	}
}
