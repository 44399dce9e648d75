// Package bridge carries messages from a broker to other systems and back, and loses none
// on the way: messages to forward wait in the bridge's own durable session until the
// target has them. Messages that the target refuses are put aside and block nothing. The
// packages below it are targets; Deliver turns a function into one.
package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Event says what a Message represents.
type Event string

// The events. Published is a client's message; the others describe a client, except Started:
// the broker has started, however it last ended, and no client is connected.
const (
	Started      Event = "started"
	Published    Event = "published"
	Connected    Event = "connected"
	Disconnected Event = "disconnected"
	Subscribed   Event = "subscribed"
	Unsubscribed Event = "unsubscribed"
)

// Message is one message, or an event of a client, on its way to a target. A target
// may keep it until it has called done, and must not change it.
type Message struct {
	Event    Event
	At       time.Time // when the broker received it; zero if it was retained earlier
	ClientID string    // the client it belongs to; "" for the broker itself
	Username string

	Topic   string
	Payload []byte
	QoS     byte // the publisher's
	Retain  bool
	// Properties are the publisher's, as far as they are forwarded. User Properties are
	// passed on unchanged, here and in Link.Publish: package broker uses one of them to
	// track where a message has been, so that none loops forever in a ring of brokers.
	Properties packets.Properties

	// Details describes an event other than Published; otherwise it is nil.
	Details *Details

	decoded  *decoded // nil unless templates read the payload in another format, see Decoding
	original []byte   // the payload as it was published, if Payload is its decoded form; see WithDecodedPayload

	way *underway // nil unless a bridge has given it to its target
}

// Details of an event. Fields that do not apply are zero.
type Details struct {
	Remote     string // address and port of the client
	Listener   string
	Version    packets.Version
	CleanStart bool
	Reason     string   // why the connection ended, "" after a DISCONNECT
	Filters    []string // those subscribed to or unsubscribed from
	// Member is the name of the broker, if it is one of several members. Started is about its clients alone.
	Member string `json:",omitempty"`
}

// Target is a system that a bridge forwards to. Deliver is the easiest way to make one.
type Target interface {
	// Open starts connecting and returns without waiting: an unreachable target is
	// retried until Close, and its state is reported to link. An error means that
	// the options cannot work, whatever the other side does.
	Open(link Link) error

	// Send takes the next message. It may block while the target has no room. done is called
	// once for each call, from any goroutine and in any order. nil means that the other side has
	// the message. An error means that it never will, and the message is put aside, see Refuse;
	// but after an error of Suspect, and after ErrRecalled, it is redelivered. While the other
	// side is unreachable the target does not call done: it calls Link.Down, and keeps trying.
	Send(m *Message, done func(error))

	// Close stops the target; a blocked Send then returns, and its message is not done.
	// Until ctx ends the target may finish what is under way. done is never called after
	// Close returns; messages that are not done stay in the queue and are redelivered.
	Close(ctx context.Context) error
}

// A target passes these errors to done for a message that the other side neither
// receives nor refuses.
var (
	// ErrExpired says that its Message Expiry Interval has elapsed. It counts as expired.
	ErrExpired = errors.New("the message expired on its way")
	// ErrNoNews says that the other side has no use for it. It is not counted.
	ErrNoNews = errors.New("the target has no use for the message")
)

// Link is how a target speaks to its bridge. Its methods may be called from any goroutine.
type Link interface {
	// Up reports that the other side is reachable.
	Up()
	// Down reports why it is not. The target keeps trying. nil means that there is no
	// reason to connect.
	Down(err error)
	// Publish gives the broker a message from the other side, on behalf of the bridge,
	// which does not get it back. The packet's slices may be reused after the call. done,
	// which may be nil, is called in the order of the calls, when a message of QoS 1 or 2
	// is stored, or with the reason why it was refused. Publish may block while many
	// messages are not yet stored; when the bridge ends it returns, and done may never be
	// called. Retained messages "1" and "0" on $SYS/broker/connection/NAME/state, the topic
	// that other brokers also use, say whether the bridge is connected. Set Dup when retrying a
	// message after an error for which IsPassing holds: while the store accepts nothing, it
	// is then refused before connected subscribers get it once more.
	Publish(pk *packets.Publish, done func(error))
}
