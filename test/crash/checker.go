package crash

import (
	"fmt"
	"maps"
	"slices"
)

// Rule is a guarantee that a broker must not violate.
type Rule string

// The rules. [Checker.Add] says what each one means.
const (
	MessageLost       Rule = "acknowledged message lost"
	SubscriptionLost  Rule = "subscription lost after its SUBACK"
	DeliveredTwice    Rule = "QoS 2 message delivered twice"
	ResentAsNew       Rule = "message sent again without DUP"
	PacketIDReused    Rule = "packet identifier used for another message before its PUBREL"
	OutOfOrder        Rule = "order of a publisher's messages broken"
	RetainedWrong     Rule = "retained message is not the last acknowledged one or a later one"
	AfterUnsuback     Rule = "message published after the UNSUBACK"
	DiscardedReturned Rule = "discarded session returned"
	SessionLost       Rule = "session lost"
	AckOutOfOrder     Rule = "acknowledgements out of order"
	Forgotten         Rule = "unacknowledged message not sent again"
	WillOfLiving      Rule = "Will Message of a client that lives"
	WillLost          Rule = "Will Message lost"
	WillRepeated      Rule = "Will Message published again"
	NotServed         Rule = "client not served"
	Corrupted         Rule = "message altered, or never published"
	Protocol          Rule = "unexpected packet or refusal"
)

// Violation is one breach of a rule.
type Violation struct {
	Rule    Rule
	Seq     int // event at which it was seen
	Client  string
	Message Message // empty if no message is involved
	Other   Message // the second message, if two are involved
	Topic   string  // topic or filter, or empty
	Shared  bool    // Topic matches a shared subscription, so all of its subscribers are involved
	Detail  string
}

// String returns the violation as one line.
func (v *Violation) String() string {
	return fmt.Sprintf("%s: client %s, event %d: %s", v.Rule, v.Client, v.Seq, v.Detail)
}

// Checker verifies a history, event by event. The zero value is not usable, and it is not safe for concurrent
// use.
type Checker struct {
	// Refusals allows the broker to reject what it cannot store. A rejected message may or may not be
	// delivered.
	Refusals bool

	events     []Event
	sessions   map[string]*session
	messages   map[Message]*message
	retained   map[string][]*message // by topic, in the order of their numbers
	reading    map[string]*reading   // in progress, by ClientID of the reader
	groups     []*group
	unanswered map[connection]*window
	repeatable map[string]map[int]*repeatable // by ClientID and connection
	wills      map[Message]*lastWill
	dueWills   map[Message]*lastWill // Wills of clients that have died
	started    int                   // sequence number of the last start
	starts     []int                 // sequence numbers of all starts
	killed     int                   // sequence number of the last kill
	violations []Violation
	broken     map[Rule]int
}

// maxViolations is the number of violations that are recorded per rule.
const maxViolations = 10

// NewChecker returns a Checker for one history.
func NewChecker() *Checker {
	return &Checker{
		sessions: make(map[string]*session), messages: make(map[Message]*message), retained: make(map[string][]*message),
		reading: make(map[string]*reading), unanswered: make(map[connection]*window), broken: make(map[Rule]int),
		wills: make(map[Message]*lastWill), dueWills: make(map[Message]*lastWill), repeatable: make(map[string]map[int]*repeatable),
	}
}

// Check returns what a complete history breaks.
func Check(events []Event) []Violation {
	c := NewChecker()
	for i := range events {
		c.Add(events[i])
	}
	return c.Violations()
}

// Add appends an event to the history and checks these rules:
//
//   - A message that was acknowledged at QoS 1 (PUBACK) or 2 (PUBREC) reaches every durable session whose
//     SUBACK arrived before the PUBLISH was sent, unless an UNSUBSCRIBE was sent before the acknowledgment or
//     the session was discarded. It must have arrived by the client's Drained event. A subscription that
//     delivers nothing after a restart is reported as lost.
//   - A QoS 2 message reaches a session once. A QoS 1 redelivery has DUP set, unless the message was
//     published twice. A QoS 2 message may be routed twice to QoS 0 and 1 subscriptions if the broker crashed
//     before acknowledging it.
//   - Messages with the same publisher, topic and QoS are first delivered in order.
//   - A retained message is the last acknowledged one or a later one.
//   - No message arrives that was published after the UNSUBACK or before the session began.
//   - A session is present if and only if it was created and not discarded.
//   - Acknowledgments arrive in the order of the messages.
//   - An acknowledged message that matches a shared subscription reaches a subscriber if one had a durable
//     session throughout. At QoS 2 it reaches exactly one session; at QoS 1 it reaches a second one only if a
//     connection was lost. Its order is not checked. It must have arrived by the first Drained event.
//   - A message that a session received and did not acknowledge is resent on its next connection, before the
//     client's Waited or Drained event. After a crash, a QoS 1 message that was published again may first wait
//     for room in the client's window, and a retained QoS 2 message that was outdated when it arrived gets only its PUBREL.
//   - A Will Message is published after its client's Died event, and otherwise only after OfflineTooLong. It
//     may be repeated once after a crash.
//   - All clients of a crowd reconnect in time; a NotReconnected event is a violation.
func (c *Checker) Add(e Event) {
	e.Seq = len(c.events) + 1
	c.events = append(c.events, e)
	switch e.Kind {
	case BrokerStarted:
		c.started, c.starts = e.Seq, append(c.starts, e.Seq)
	case BrokerKilled:
		c.killed = e.Seq
	case PubackSent, PubrecSent:
		delete(c.session(e.Client).unacked, e.ID)
	case PubcompSent, PubrelSent, PubcompReceived, LeaderElected:
	case ConnectSent:
		c.connect(&e)
	case ConnackReceived:
		c.connack(&e)
	case ConnectionEnded:
		c.session(e.Client).cut = e.Seq
		c.connectionEnded(c.session(e.Client))
		delete(c.unanswered, connection{e.Client, e.Conn})
	case EndSent:
		c.session(e.Client).cut = e.Seq
		c.session(e.Client).mayEnd(e.Seq)
	case SubscribeSent, SubackReceived, UnsubscribeSent, UnsubackReceived:
		c.subscription(&e)
	case PublishSent:
		c.publish(&e)
	case PubackReceived, PubrecReceived:
		c.acknowledged(&e)
	case MessageReceived:
		c.received(&e)
	case PubrelReceived:
		c.released(&e)
	case RetainedAsked, RetainedReceived, RetainedEnd:
		c.readRetained(&e)
	case Died:
		c.dies(&e)
	case OfflineTooLong:
		c.excuse(&e)
	case NotReconnected:
		c.violate(NotServed, &e, "%s", e.Note)
	case WillsAwaited:
		c.loseWills(&e)
	case Waited:
		c.forgotten(&e)
	case Drained:
		c.forgotten(&e)
		c.drained(&e)
	case BadPacket:
		c.violate(Protocol, &e, "%s", e.Note)
	}
	c.trackRepeats(&e)
}

// Violations returns what was found so far.
func (c *Checker) Violations() []Violation { return slices.Clone(c.violations) }

// Events returns the history so far. It must not be changed.
func (c *Checker) Events() []Event { return c.events }

// Due returns the number of messages that the client's session has yet to receive.
func (c *Checker) Due(clientID string) int {
	if s := c.sessions[clientID]; s != nil {
		return len(s.due)
	}
	return 0
}

// refused handles a rejected request, which is a violation unless Refusals is set.
func (c *Checker) refused(e *Event, format string, args ...any) {
	if !c.Refusals {
		c.violate(Protocol, e, format, args...)
	}
}

func (c *Checker) violate(r Rule, e *Event, format string, args ...any) {
	c.violateTwo(r, e, Message{}, format, args...)
}

// violateTwo is violate for a violation that involves a second message.
func (c *Checker) violateTwo(r Rule, e *Event, other Message, format string, args ...any) {
	if c.broken[r]++; c.broken[r] <= maxViolations {
		c.violations = append(c.violations, Violation{
			Rule: r, Seq: e.Seq, Client: e.Client, Message: e.Message, Other: other, Topic: e.Topic, Shared: c.group(e.Topic) != nil,
			Detail: fmt.Sprintf(format, args...),
		})
	}
}

func (c *Checker) session(clientID string) *session {
	s := c.sessions[clientID]
	if s == nil {
		s = &session{exists: isAbsent, filters: make(map[string]timeline)}
		s.begin(0)
		c.sessions[clientID] = s
	}
	return s
}

// drained reports the messages that were due and have not arrived.
func (c *Checker) drained(e *Event) {
	s := c.session(e.Client)
	c.lose(s, e)
	clear(s.due)
	c.loseShared(e)
	if e.Note != "" {
		c.violate(Protocol, e, "%s", e.Note)
	}
}

// lose reports every message that is due to s as lost.
func (c *Checker) lose(s *session, e *Event) {
	for _, m := range slices.SortedFunc(maps.Values(s.due), func(a, b *message) int { return a.sent - b.sent }) {
		rule, why := MessageLost, ""
		if filter := c.silent(s, m); filter != "" {
			rule, why = SubscriptionLost, fmt.Sprintf("; nothing came by %q since the broker's start at %d", filter, c.started)
		}
		lost := *e
		lost.Message, lost.Topic = m.name, m.topic
		c.violate(rule, &lost, "%s to %q, sent at %d, acknowledged at %d, did not come%s", m.name, m.topic, m.sent, m.acked, why)
	}
}

// silent returns a filter that predates the broker's last start, should have delivered m, and has delivered
// nothing since that start. It returns "" if there is none.
func (c *Checker) silent(s *session, m *message) string {
	if m.sent < c.started {
		return ""
	}
	for filter, t := range s.matching(m.topic) {
		if t.during(c.started, m.acked)&absent == 0 && s.lastMatch[filter] < c.started {
			return filter
		}
	}
	return ""
}
