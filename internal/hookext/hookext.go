// Package hookext names the optional methods of hooks, listeners, stores and bridge targets that have no interface
// in the public API. Each implementation declares a guard (var _ hookext.Stopper = ...), so that a changed signature
// breaks the build instead of turning a feature off. This package cannot import mqtt, so its type parameters stand
// for pointers to the types of that package.
package hookext

import "time"

// Identifier is a hook with a name for logs and errors.
type Identifier interface{ ID() string }

// Initializer is a hook that receives the configuration passed to AddHook.
type Initializer interface{ Init(config any) error }

// Attacher is a hook or an authentication backend that receives the server when it is added.
type Attacher[Server any] interface{ Attach(s Server) }

// FallibleAttacher is a hook that receives the server when it is added, and can fail then.
type FallibleAttacher[Server any] interface{ Attach(s Server) error }

// Stopper is a hook or an authentication backend that is stopped with the server.
type Stopper interface{ Stop() error }

// PortAdvisor is a listener that can tell a client with the wrong protocol which port to use.
type PortAdvisor interface {
	KnowPorts(port func(protocol string) string)
}

// Mounter is the hook that gives listeners their mount points.
type Mounter[Client any] interface {
	// MountPoint returns a topic prefix or "", and whether ACLs see it. It must depend only
	// on the client's listener, username and ClientID, since it is called again for stored Wills and delayed messages.
	MountPoint(c Client) (prefix string, visible bool, err error)
}

// CommandRunner is a hook that consumes the messages on one topic, as Mosquitto's plugins do under $CONTROL.
// It gets only what a connected client publishes directly and the ACL allows. Nothing else,
// not even an inline client, can publish under the topic's first level, which must begin with $.
type CommandRunner[Client any] interface {
	CommandTopics() (command, response string)
	// RunCommand runs on the client's reader. done, if not nil, is called after the response is published.
	RunCommand(c Client, payload []byte) (response []byte, done func(), err error)
}

// BrokerTarget is a bridge.Target that is another MQTT broker.
type BrokerTarget interface {
	Filters() []string
	// KeepsMarks reports whether messages keep their marks in both directions.
	KeepsMarks() bool
	// EndLoop switches to a connection that preserves marks, if the remote broker supports that.
	EndLoop()
}

// Pacer is a hook that delays packets to enforce a rate. Unlike OnRead, it is called before they are handled.
type Pacer[Client any] interface {
	// Paces reports whether a client has a rate limit.
	Paces(c Client) bool
	// Admit charges the complete packets at the start of input that are within the rate. It returns their size, and
	// how long the next one must wait. If none has to wait, it returns len(input).
	Admit(c Client, input []byte) (size int, wait time.Duration)
}
