package crash

import (
	"iter"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// presence is the set of Session Present values that a client may see at its next CONNECT.
type presence byte

const (
	isAbsent presence = 1 << iota
	isPresent
)

// session is the checker's record of one ClientID and its current session. Points in time are sequence
// numbers of the history.
type session struct {
	exists       presence
	before       presence // the value of exists before the last CONNECT
	connecting   Event    // the last CONNECT
	createdAt    int      // the CONNACK that started the session
	durableSince int      // since when it certainly exists and is durable; 0 if that is uncertain
	filters      map[string]timeline
	ended        int  // when it last ended, or may have
	volatileAt   int  // when the client last requested a non-durable session
	cut          int  // when the client last lost, left or replaced a connection
	uncertainAt  int  // when it last sent UNSUBSCRIBE, or received a message through a subscription that may not be stored
	subscribing  bool // a SUBSCRIBE is unanswered
	replacing    bool // a CONNECT is unanswered, so the previous connection may close at any time

	due        map[Message]*message
	got        map[Message]delivery  // first deliveries
	newest     map[stream]int        // highest message number delivered
	unreleased map[uint16]unreleased // QoS 2 deliveries that await PUBREL
	unacked    map[uint16]Message    // unacknowledged deliveries on the current connection
	owed       map[Message]bool      // unacknowledged deliveries on earlier connections, which must be resent
	unstored   map[Message]int       // retained QoS 1 deliveries, with the CONNECT of their connection
	copies     map[Message]copies    // the other QoS 1 deliveries
	lastMatch  map[string]int        // the last delivery that matched each filter
}

// unreleased is the QoS 2 message that a packet identifier is in use for.
type unreleased struct {
	Message
	over     bool // its session may have ended, and a new one may use the identifier
	replaced int  // see Checker.replacedAt
}

// delivery is the sequence number and QoS of a message's first delivery.
type delivery struct {
	seq int
	qos byte
}

// stream identifies a sequence of messages whose order must be preserved.
type stream struct {
	publisher, topic string
	published        byte // QoS
	delivered        byte
}

// begin makes s a new session.
func (s *session) begin(seq int) {
	s.createdAt, s.durableSince, s.ended = seq, 0, seq
	for filter, t := range s.filters {
		s.filters[filter] = t.set(seq, absent)
	}
	s.due = make(map[Message]*message)
	s.got = make(map[Message]delivery)
	s.newest = make(map[stream]int)
	s.unreleased = make(map[uint16]unreleased)
	s.unacked = make(map[uint16]Message)
	s.owed = make(map[Message]bool)
	s.unstored = make(map[Message]int)
	s.copies = make(map[Message]copies)
	s.lastMatch = make(map[string]int)
}

// mayEnd handles an unconfirmed request to end the session.
func (s *session) mayEnd(seq int) {
	s.exists |= isAbsent
	s.durableSince, s.ended = 0, seq
	clear(s.due)
	clear(s.unacked)
	clear(s.owed)
	for filter, t := range s.filters {
		s.filters[filter] = t.set(seq, t.now()|absent)
	}
}

// matching returns the filters that match a topic, those of shared subscriptions
// included.
func (s *session) matching(topic string) iter.Seq2[string, timeline] {
	return func(yield func(string, timeline) bool) {
		for filter, t := range s.filters {
			plain := filter
			if _, rest, shared := topics.SplitShare(filter); shared {
				plain = rest
			}
			if topics.Match(plain, topic) && !yield(filter, t) {
				return
			}
		}
	}
}

func (c *Checker) connect(e *Event) {
	c.will(e)
	s := c.session(e.Client)
	s.before, s.connecting, s.cut, s.replacing = s.exists, *e, e.Seq, true
	if !e.Durable {
		s.volatileAt = e.Seq
	}
	if e.Clean || !e.Durable || s.exists == isAbsent {
		s.mayEnd(e.Seq) // with isAbsent: the session of the connection that is taken over
	}
	if e.Durable {
		s.exists |= isPresent
	}
}

func (c *Checker) connack(e *Event) {
	s := c.session(e.Client)
	s.cut, s.replacing, s.subscribing = e.Seq, false, false
	if e.Code.Failed() {
		c.refused(e, "CONNECT refused with 0x%02X", byte(e.Code))
		return
	}
	switch {
	case e.Present && s.connecting.Clean:
		c.violate(DiscardedReturned, e, "session present after a clean start")
	case e.Present && s.before == isAbsent:
		c.violate(DiscardedReturned, e, "session present, but there is none since event %d", s.createdAt)
	case !e.Present && !s.connecting.Clean && s.before == isPresent:
		c.violate(SessionLost, e, "session not present, it began at event %d", s.createdAt)
		c.lose(s, e)
	}
	if !e.Present {
		s.begin(e.Seq)
	} else if s.before&isAbsent != 0 { // an unanswered CONNECT may have started this session
		clear(s.owed)
		for id, had := range s.unreleased {
			had.over = true
			s.unreleased[id] = had
		}
	}
	s.exists = isAbsent
	if s.connecting.Durable {
		s.exists = isPresent
		if s.durableSince == 0 {
			s.durableSince = e.Seq
		}
	}
}

// subscription tracks the SUBSCRIBE and UNSUBSCRIBE flows of one filter.
func (c *Checker) subscription(e *Event) {
	s := c.session(e.Client)
	t := s.filters[e.Topic]
	s.subscribing = e.Kind == SubscribeSent
	switch e.Kind {
	case SubscribeSent:
		c.join(e.Topic)
		t = t.set(e.Seq, t.now()|granted(e.QoS))
	case UnsubscribeSent:
		s.uncertainAt = e.Seq
		t = t.set(e.Seq, t.now()|absent)
	case UnsubackReceived:
		if e.Code.Failed() {
			c.refused(e, "UNSUBSCRIBE from %q refused with 0x%02X", e.Topic, byte(e.Code))
			return
		}
		t = t.set(e.Seq, absent)
	default:
		if e.Code > packets.CodeGrantedQoS2 {
			c.refused(e, "SUBSCRIBE to %q refused with 0x%02X", e.Topic, byte(e.Code))
			return
		}
		certain := granted(byte(e.Code))
		if s.exists&isAbsent != 0 { // the session may have ended meanwhile
			certain |= absent
		}
		t = t.set(e.Seq, certain)
	}
	s.filters[e.Topic] = t
}
