package crash

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/packets"
)

// Kind is the type of an Event.
type Kind byte

// The kinds of events. Sent events are recorded before the bytes are written, and received events after they
// were read. If a received event precedes a sent event in the history, the broker therefore saw them in that
// order too.
const (
	BrokerStarted Kind = iota + 1 // accepts connections
	BrokerKilled
	LeaderElected // in a cluster, before that node serves

	ConnectSent     // Clean, Durable; Message is the Will Message, if there is one
	ConnackReceived // Present, Code
	ConnectionEnded // the client noticed it, or closed the connection itself
	EndSent         // DISCONNECT with Session Expiry Interval 0

	SubscribeSent // Topic is the filter, QoS the one asked for
	SubackReceived
	UnsubscribeSent
	UnsubackReceived

	PublishSent // Dup is set for a retransmission
	PubackReceived
	PubrecReceived
	PubrelSent
	PubcompReceived

	MessageReceived
	PubackSent
	PubrecSent
	PubrelReceived
	PubcompSent

	RetainedAsked    // a new client subscribes to all retained messages
	RetainedReceived // that client received a retained message
	RetainedEnd      // that client has received all retained messages
	Waited           // the client has finished waiting for redeliveries of unacknowledged messages
	Drained          // like Waited, and also for all other messages that were due

	Died           // the client is gone and will not reconnect; Message is its Will Message
	OfflineTooLong // the client could not connect for so long that its Will Message may be published
	NotReconnected // the client could not reconnect in time
	WillsAwaited   // the run has finished waiting for the Will Messages that were due

	BadPacket // a packet that no client should ever receive
)

var kindNames = [...]string{
	BrokerStarted: "BROKER STARTED", BrokerKilled: "BROKER KILLED", LeaderElected: "LEADER ELECTED",
	ConnectSent: "-> CONNECT", ConnackReceived: "<- CONNACK", ConnectionEnded: "connection ended", EndSent: "-> DISCONNECT and end the session",
	SubscribeSent: "-> SUBSCRIBE", SubackReceived: "<- SUBACK", UnsubscribeSent: "-> UNSUBSCRIBE", UnsubackReceived: "<- UNSUBACK",
	PublishSent: "-> PUBLISH", PubackReceived: "<- PUBACK", PubrecReceived: "<- PUBREC", PubrelSent: "-> PUBREL", PubcompReceived: "<- PUBCOMP",
	MessageReceived: "<- PUBLISH", PubackSent: "-> PUBACK", PubrecSent: "-> PUBREC", PubrelReceived: "<- PUBREL", PubcompSent: "-> PUBCOMP",
	RetainedAsked: "asks for retained messages", RetainedReceived: "<- retained PUBLISH", RetainedEnd: "has all retained messages",
	Waited: "has waited for what it had not acknowledged", Drained: "has waited for everything due",
	Died: "died", OfflineTooLong: "is away for long", NotReconnected: "is not back", WillsAwaited: "has waited for Will Messages", BadPacket: "<- unexpected",
}

// String returns the kind as histories print it.
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("Kind(%d)", byte(k))
}

// Message uniquely identifies an application message in a history.
type Message struct {
	Publisher string // empty if the payload was not recognized
	Number    int    // grows with every message of the publisher, from 1
}

// String returns the identifier as it appears at the start of the payload.
func (m Message) String() string { return fmt.Sprintf("%s#%d", m.Publisher, m.Number) }

// Event is one line of a history.
type Event struct {
	Seq     int // sequence number in the history, from 1; set by Add
	Kind    Kind
	Client  string // ClientID; empty for broker events
	Conn    int    // number of the connection
	ID      uint16 // packet identifier
	Message Message
	Topic   string // or filter
	QoS     byte
	Retain  bool
	Dup     bool
	Clean   bool // CONNECT with Clean Start, or Clean Session
	Durable bool // CONNECT that lets the session outlive the connection
	Present bool // CONNACK with Session Present
	Empty   bool // a PUBLISH without payload, which clears a retained message
	Code    packets.Code
	Note    string // human-readable details
}

// String returns the event as one line.
func (e *Event) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%6d ", e.Seq)
	if e.Client != "" {
		fmt.Fprintf(&b, "%-4s conn %-4d ", e.Client, e.Conn)
	}
	b.WriteString(e.Kind.String())
	if e.Message.Publisher != "" {
		fmt.Fprintf(&b, " %s", e.Message)
	}
	if e.Topic != "" {
		fmt.Fprintf(&b, " %q QoS %d", e.Topic, e.QoS)
	}
	if e.ID != 0 {
		fmt.Fprintf(&b, " id %d", e.ID)
	}
	for _, flag := range []struct {
		set  bool
		name string
	}{
		{e.Retain, "retain"},
		{e.Dup, "DUP"},
		{e.Clean, "clean start"},
		{e.Durable, "durable"},
		{e.Present, "session present"},
		{e.Empty, "empty"},
	} {
		if flag.set {
			b.WriteString(", " + flag.name)
		}
	}
	if e.Code != packets.CodeSuccess {
		fmt.Fprintf(&b, ", code 0x%02X", byte(e.Code))
	}
	if e.Note != "" {
		b.WriteString(", " + e.Note)
	}
	return b.String()
}
