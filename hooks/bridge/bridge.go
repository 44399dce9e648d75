// Package bridge forwards messages from a broker to other systems and back without losing any. Outbound
// messages are queued in the bridge's own durable session until the target has accepted them. Messages that
// the target rejects move to a dead-letter queue, so they do not block the others; the API calls them
// "refused".
//
// The subpackages implement targets, and Deliver turns a function into a target.
package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Event is the kind of a Message.
type Event string

// The event kinds. Published is a client's message. Started means that the broker has started, whether after
// a clean shutdown or a crash, and that no client is connected. The others report what a client did.
const (
	Started      Event = "started"
	Published    Event = "published"
	Connected    Event = "connected"
	Disconnected Event = "disconnected"
	Subscribed   Event = "subscribed"
	Unsubscribed Event = "unsubscribed"
)

// Message is a published message or a client event that is being sent to a target. The target may use it
// until it calls done, and must not modify it.
type Message struct {
	Event    Event
	At       time.Time // when the broker received it; zero if it was retained earlier
	ClientID string    // the publisher, or the subject of the event; "" for the broker itself
	Username string

	Topic   string
	Payload []byte
	QoS     byte // the QoS it was published with
	Retain  bool
	// Properties are those of the publisher's properties that are forwarded. User Properties are passed on
	// unchanged, here and in Link.Publish: package broker records a message's route in one of them, to
	// prevent loops in a ring of brokers.
	Properties packets.Properties

	// Details describes an event other than Published; otherwise it is nil.
	Details *Details

	decoded  *decoded // nil unless templates read the payload in another format, see Decoding
	original []byte   // the payload as it was published, if Payload is its decoded form; see WithDecodedPayload

	inflight *inflight // nil unless a bridge has sent the message to its target
}

// Details describes a client event. Fields that do not apply are zero.
type Details struct {
	Remote     string // address and port of the client
	Listener   string
	Version    packets.Version
	CleanStart bool
	Reason     string   // why the connection ended, "" after a DISCONNECT
	Filters    []string // the filters subscribed to or unsubscribed from
}

// Target is a system that a bridge forwards to. Deliver is the easiest way to create one.
type Target interface {
	// Open starts connecting and returns without waiting. An unreachable remote system is retried until
	// Close, and the connection state is reported to link. An error means that the options are invalid,
	// regardless of the remote system.
	Open(link Link) error

	// Send accepts the next message, and may block to apply backpressure. The target calls done once per
	// call, from any goroutine and in any order. A nil error means that the remote system has the message.
	// Any other error is permanent and dead-letters the message (see Refuse), except for an error from Defer,
	// Missing or Suspect and ErrRecalled, after which the message is redelivered. While the remote system is
	// unreachable, the target does not call done; it calls Link.Down and keeps retrying.
	Send(m *Message, done func(error))

	// Close stops the target. A blocked Send returns without completing its message. The target may finish
	// in-flight messages until ctx is done, and never calls done after Close returns. Unfinished messages
	// stay queued and are redelivered.
	Close(ctx context.Context) error
}

// A target passes these errors to done for a message that the remote system neither receives nor rejects.
var (
	// ErrExpired means that the Message Expiry Interval has elapsed. The message is counted as expired.
	ErrExpired = errors.New("the message expired before delivery")
	// ErrNoNews means that the message was skipped because the remote system does not need it. It is not
	// counted.
	ErrNoNews = errors.New("the target does not need the message")
)

// Link is the interface through which a target calls its bridge. Its methods may be called from any
// goroutine.
type Link interface {
	// Up reports that the remote system is reachable.
	Up()
	// Down reports that the remote system is unreachable, and why. The target keeps retrying. A nil error
	// means that the target is idle and does not need a connection.
	Down(err error)
	// Publish publishes a message from the remote system on behalf of the bridge, which does not receive it
	// back. The packet's slices may be reused after the call.
	//
	// done may be nil. It is called, in the order of the Publish calls, when a QoS 1 or 2 message has been
	// stored, or with the reason for its rejection. Publish may block while many messages are waiting to be
	// stored. When the bridge stops, Publish returns and done may never be called.
	//
	// Retained messages "1" and "0" on $SYS/broker/connection/NAME/state, a topic that other brokers also
	// use, indicate whether the bridge is connected.
	//
	// Set Dup when retrying after a temporary error (see IsPassing). While the store is unavailable, the
	// retry is then rejected before connected subscribers receive the message again.
	Publish(pk *packets.Publish, done func(error))
}
