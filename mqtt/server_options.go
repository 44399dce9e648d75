package mqtt

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Options configure a Server. The zero value of every field means its default.
// New copies the struct; later changes have no effect.
type Options struct {
	// Hooks are added by New, in this order, as by [Server.AddHook] without a configuration.
	// Serve and Run return the error if one cannot be added.
	Hooks []any `json:"-"`
	// Listeners are added by Serve and Run, which return the error if one cannot be
	// added, for example because its port is taken.
	Listeners []Listener `json:"-"`

	// Capabilities limit what clients may do. Unset fields keep their defaults.
	Capabilities Capabilities

	// Logger receives the server's events. nil discards them, except for startup warnings about
	// hooks that do not work as they appear to, which go to standard error. A handler that
	// publishes events on this server must do so from its own goroutine, because locks may be
	// held.
	Logger *slog.Logger

	// SysTopicResendInterval is the period of the $SYS topics in seconds;
	// default 10, negative switches them off.
	SysTopicResendInterval int64

	// ClientNetReadBufferSize is how many bytes are read from a connection at a time
	// under heavy traffic; default 256 KiB. The buffer is only borrowed while it is in
	// use.
	ClientNetReadBufferSize int

	// ClientNetWriteBufferSize is the number of bytes gathered for a client
	// before they are written in the middle of a batch; default 256 KiB.
	ClientNetWriteBufferSize int

	// InlineClient is accepted for source compatibility. Publishing and
	// subscribing from Go is always possible.
	InlineClient bool

	// ConnectTimeout bounds the time from accepting a connection to its
	// CONNECT being complete; default 10 s. See also Client.PauseConnectTimeout.
	ConnectTimeout time.Duration

	// ArrivingPerAddress bounds the connections per address (per /64 network for IPv6) that have
	// no accepted CONNECT yet. Further ones are closed at once. 0 means no limit. See also the
	// field of that name in listeners.Config.
	ArrivingPerAddress int

	// MaximumConnectPacketSize bounds packets before the CONNECT is accepted,
	// in bytes; default 64 KiB.
	MaximumConnectPacketSize uint32

	// RetryInterval is the time after which an unacknowledged PUBLISH or
	// PUBREL is sent again on a live connection to 3.1 and 3.1.1 clients.
	// Zero, the default, never resends; MQTT 5.0 forbids it [MQTT-4.4.0-1].
	RetryInterval time.Duration

	// ServerKeepAlive, in seconds, replaces longer or absent Keep Alive values of
	// MQTT 5.0 clients and is sent to them; 0 accepts what they ask for.
	ServerKeepAlive uint16

	// SharedStrategy picks the member of a shared subscription; default RoundRobin.
	SharedStrategy ShareStrategy

	// SessionsOpenToAnyUser lets a client resume a session that another user
	// name created. By default it is refused with 0x87.
	SessionsOpenToAnyUser bool

	// WillRestartDelay is how long clients may take to come back after a restart or a crash
	// of the server, before their Will Messages are published; default one minute. It needs
	// a Store, which holds these Will Messages, except for connections that ended with
	// ErrInterrupted. A client's Will Delay Interval applies instead if it is longer.
	WillRestartDelay time.Duration

	// MemoryBudget bounds the total bytes held by the queues, windows and outbound
	// buffers of all clients, by retained messages, and by incoming packets over 64
	// KiB. A queued message counts once for each receiver. A large packet counts as
	// its buffer plus the most that it can take once decoded; if that does not fit,
	// its client is disconnected with 0x97. Retained messages beyond three quarters
	// of the budget are refused: MQTT 5.0 publishers at QoS 1 and 2 get 0x97, and
	// messages from others are delivered but not retained. Near the budget (7/8),
	// new connections and large packets are refused and readers are slowed. At the
	// budget, no queue grows (its policy decides what happens), each session has
	// one message in flight at a time, and QoS 0 messages are dropped for
	// connections with 64 KiB pending. Hooks add their own memory with
	// Server.CountMemory. 0 means no budget.
	MemoryBudget int64

	// ResponseInformation is given to v5 clients that ask for it, as the basis
	// of their response topics.
	ResponseInformation string

	// ServerReference names another server when a hook refuses a client with 0x9C
	// or 0x9D.
	ServerReference string

	// Store keeps sessions that outlive their connection, with what is queued for
	// them, and retained messages; package hooks/storage provides implementations.
	// nil keeps everything in memory. The server closes it when it has stopped.
	Store Store

	// Members makes the server one of several that behave as one broker; nil if it is alone.
	Members *MembersOptions

	// MessageHistories keep the messages of some topics for those who ask later. They need a Store.
	MessageHistories []MessageHistory `json:",omitempty"`

	// ListenerPacketSize lowers Capabilities.MaximumPacketSize for clients of a
	// listener, by its ID.
	ListenerPacketSize map[string]uint32

	// ListenerMaximumQoS lowers Capabilities.MaximumQos for clients of a listener, by
	// its ID, to 0 or 1.
	ListenerMaximumQoS map[string]byte

	// Durability says what an acknowledgement waits for when it promises that
	// something is kept in Store; default DurabilityFsync.
	Durability Durability
	// ListenerDurability overrides it for clients of a listener, by its ID.
	ListenerDurability map[string]Durability
	// TopicDurability overrides both for messages; the first match wins.
	TopicDurability []TopicDurability
	// AnnounceDurability tells v5 clients with sessions in Store which durability
	// applies to them, in the user property "durability" of CONNACK.
	AnnounceDurability bool

	// Lease is only for programs that run a cluster. It reports whether this server is still
	// the active one, in setups where another may replace it without its noticing, for example
	// after the machine was paused. It is called after messages have been handed on (once per
	// batch) and before acknowledging those that need not be stored, and before a SUBACK, since
	// retained messages follow it. It may block until it knows. If it returns false, no
	// acknowledgement is sent and the connection ends. nil means the server is always active.
	Lease func() bool `json:"-"`

	// WallClock is only for programs that run a cluster. It returns the time by which the
	// Store's sessions and messages expire when another server takes them over: servers on
	// different machines must agree on it. It is called under locks, and must not block. nil
	// means time.Now.
	WallClock func() time.Time `json:"-"`

	// Version is shown in $SYS/broker/version and in Stats.
	Version string
}

// checkLease returns an error if another server has taken this one's place.
func (o *Options) checkLease() error {
	if o.Lease == nil || o.Lease() {
		return nil
	}
	return errServerReplaced
}

// Availability says whether a feature is offered; the zero value is the default.
type Availability byte

const (
	// Available offers the feature, which is the default.
	Available Availability = 1
	// Unavailable refuses it and says so in CONNACK.
	Unavailable Availability = 2
)

// QoS0Only as Capabilities.MaximumQos offers QoS 0 only.
const QoS0Only byte = 0xFF

// Capabilities are limits of the protocol. An unset field keeps its default.
type Capabilities struct {
	// MaximumSessionExpiryInterval caps the session expiry in seconds, and is
	// the lifetime of persistent sessions of 3.x clients; default 4294967295 (never).
	MaximumSessionExpiryInterval uint32
	// MaximumMessageExpiryInterval caps the lifetime of every message in seconds; 0
	// means no cap.
	MaximumMessageExpiryInterval int64
	// ReceiveMaximum bounds the QoS 1 and 2 PUBLISHes of a client that are
	// not yet acknowledged; default 1024.
	ReceiveMaximum uint16
	// MaximumInflight bounds those sent to a client, together with the client's own
	// Receive Maximum; default 65,535. Beyond 1,024, more are sent only while all
	// in flight total less than MaximumClientWritesPending. For a durable session
	// in a Store, more are sent only while they total less than 4 MiB.
	MaximumInflight uint16
	// MaximumQos is 1 or 2 (default), or QoS0Only.
	MaximumQos byte
	// MaximumPacketSize bounds packets from clients, in bytes; default 16 MiB.
	MaximumPacketSize uint32
	// MaximumPayloadSize bounds the payloads of messages from clients, Wills included, in
	// bytes. A larger one reaches nobody, and its publisher stays connected: MQTT 5.0 has no
	// way to announce this limit. With 0, the default, only MaximumPacketSize applies.
	MaximumPayloadSize uint32
	// TopicAliasMaximum bounds inbound aliases; default 32.
	TopicAliasMaximum uint16
	// NoTopicAliases refuses inbound topic aliases altogether.
	NoTopicAliases bool
	// RetainAvailable, WildcardSubAvailable, SubIDAvailable and
	// SharedSubAvailable switch features off when Unavailable.
	RetainAvailable      Availability
	WildcardSubAvailable Availability
	SubIDAvailable       Availability
	SharedSubAvailable   Availability
	// ExclusiveSubAvailable lets one session at a time subscribe to a filter like $exclusive/a/b, which
	// matches as a/b does. DelayedAvailable has a message to $delayed/60/a/b published to a/b after 60
	// seconds. When Unavailable, these are ordinary topics.
	ExclusiveSubAvailable Availability
	DelayedAvailable      Availability
	// MaximumDelayedMessages and MaximumDelayedBytes bound the delayed messages that wait; default
	// 100,000 and 64 MiB. Publishers of more are refused with 0x97.
	MaximumDelayedMessages int
	MaximumDelayedBytes    int64
	// MaximumDelayedMessagesPerPublisher and MaximumDelayedBytesPerPublisher bound those of one user name or,
	// for clients without one, of one ClientID; 0 means no limit.
	MaximumDelayedMessagesPerPublisher int
	MaximumDelayedBytesPerPublisher    int64
	// MaximumHistoryTopics bounds the topics of one request for the last messages of each, and so its
	// memory, about 200 bytes for each topic; default 250,000.
	MaximumHistoryTopics int
	// AssignedClientIDPrefix is the prefix of the identifiers assigned to clients that have none.
	AssignedClientIDPrefix string
	// MinimumProtocolVersion is 3 (MQTT 3.1, default), 4 (3.1.1) or 5 (5.0).
	MinimumProtocolVersion byte
	// MaximumClients bounds connections that have completed CONNECT; 0 means no limit.
	MaximumClients int64
	// MaximumSubscriptionsPerClient bounds the subscriptions of a session; more are
	// refused with 0x97 (0x80 for 3.x clients). Default 1,000,000: it only guards
	// against runaway clients, and a gateway may subscribe to each of its devices.
	MaximumSubscriptionsPerClient int
	// MaximumClientWritesPending bounds the bytes that wait for a slow connection:
	// above half the limit, QoS 1 and 2 and retained messages wait in its session;
	// above the limit, QoS 0 messages to it are dropped. Default 4 MiB.
	MaximumClientWritesPending int32
	// MaximumQueueMessages and MaximumQueueBytes bound the queue of a session
	// that ends with its connection; default 1,000 and 64 MiB.
	MaximumQueueMessages int
	MaximumQueueBytes    int64
	// MaximumDurableQueueMessages and MaximumDurableQueueBytes bound the queue
	// of a session that outlives its connection; default 100,000 and 256 MiB.
	MaximumDurableQueueMessages int
	MaximumDurableQueueBytes    int64
	// MaximumDurableQueueAge bounds how long a message of QoS 1 or 2 may wait for
	// such a session, in addition to its own expiry: the Message Expiry Interval is
	// capped at this value for those receivers. 0, the default, means no limit.
	MaximumDurableQueueAge time.Duration
	// MaximumQueuedMessages bounds the total number of messages in all session
	// queues used since startup. At the limit, a non-empty queue takes no more and
	// QueuePolicy decides; an empty one still takes one. 0, the default, means no
	// limit.
	MaximumQueuedMessages int64
	// QueuePolicy says what happens at those bounds; default DropNewest.
	QueuePolicy QueuePolicy
	// QueueQoS0Messages keeps QoS 0 messages for offline durable sessions.
	QueueQoS0Messages bool
	// Compatibilities bend the protocol for clients that need it.
	Compatibilities Compatibilities
}

// Compatibilities are deviations some clients need, all off by default.
type Compatibilities struct {
	// ObscureNotAuthorized answers refused SUBSCRIBEs with 0x80 instead of 0x87.
	ObscureNotAuthorized bool
	// PassiveClientDisconnect leaves it to a v5 client to close the
	// connection after the server sent DISCONNECT, for up to two seconds.
	PassiveClientDisconnect bool
	// AlwaysReturnResponseInfo sends Response Information to clients that did
	// not ask for it.
	AlwaysReturnResponseInfo bool
	// RestoreSysInfoOnRestart continues the totals of $SYS after a restart.
	RestoreSysInfoOnRestart bool
	// NoInheritedPropertiesOnAck is always in effect: acknowledgements never carry
	// the user properties of what they acknowledge.
	NoInheritedPropertiesOnAck bool
	// LongClientIDs lets client identifiers of MQTT 3.1 be longer than 23 bytes.
	LongClientIDs bool
	// RefuseEmptyClientIDs refuses clients that ask to be assigned an identifier.
	RefuseEmptyClientIDs bool
	// RefuseLongKeepAlive refuses MQTT 3 clients whose Keep Alive is longer than
	// ServerKeepAlive, or absent: unlike 5.0 clients, they cannot be told to use
	// another.
	RefuseLongKeepAlive bool
	// MosquittoSys publishes messages/received, messages/sent and uptime below $SYS/broker
	// as Mosquitto does: the first two count all packets, and uptime includes its unit.
	MosquittoSys bool
}

// QueuePolicy says what happens when a session's queue is full. QoS 0 messages
// in the queue are evicted first in any case.
type QueuePolicy byte

const (
	// DropNewest drops the arriving message.
	DropNewest QueuePolicy = iota
	// DropOldest drops the message that has waited longest, or the new one if the
	// oldest is still being stored.
	DropOldest
	// DisconnectSlow disconnects the client (0x97) and drops the message.
	DisconnectSlow
	// RejectPublish refuses the PUBLISH as a whole with 0x97 before anything is
	// routed or stored; 3.x publishers of QoS 1 and 2 are disconnected.
	RejectPublish
)

func (o *Options) withDefaults() (Options, error) {
	var out Options
	if o != nil {
		out = *o
	}
	if out.Logger == nil {
		out.Logger = slog.New(slog.DiscardHandler)
	}
	setDefault(&out.SysTopicResendInterval, 10)
	setDefault(&out.ClientNetReadBufferSize, 256<<10)
	setDefault(&out.ClientNetWriteBufferSize, 256<<10)
	setDefault(&out.ConnectTimeout, 10*time.Second)
	setDefault(&out.WillRestartDelay, time.Minute) // devices find their network again after a power cut
	setDefault(&out.MaximumConnectPacketSize, 64<<10)
	out.Capabilities.setDefaults()
	return out, out.validate()
}

func (c *Capabilities) setDefaults() {
	setDefault(&c.MaximumSessionExpiryInterval, expiryNever)
	setDefault(&c.ReceiveMaximum, 1024)
	setDefault(&c.MaximumInflight, math.MaxUint16)
	setDefault(&c.MaximumQos, 2)
	setDefault(&c.MaximumPacketSize, 16<<20) // gateways' device lists and camera images exceed 1 MiB
	setDefault(&c.ExclusiveSubAvailable, Available)
	setDefault(&c.DelayedAvailable, Available)
	setDefault(&c.MaximumDelayedMessages, 100_000)
	setDefault(&c.MaximumDelayedBytes, 64<<20)
	setDefault(&c.MaximumHistoryTopics, MaximumHistoryTopics)
	setDefault(&c.TopicAliasMaximum, 32)
	if c.NoTopicAliases {
		c.TopicAliasMaximum = 0
	}
	setDefault(&c.RetainAvailable, Available)
	setDefault(&c.WildcardSubAvailable, Available)
	setDefault(&c.SubIDAvailable, Available)
	setDefault(&c.SharedSubAvailable, Available)
	setDefault(&c.MinimumProtocolVersion, byte(packets.V31))
	setDefault(&c.MaximumSubscriptionsPerClient, 1_000_000)
	setDefault(&c.MaximumClientWritesPending, 4<<20)
	setDefault(&c.MaximumQueueMessages, 1000)
	setDefault(&c.MaximumQueueBytes, 64<<20)
	setDefault(&c.MaximumDurableQueueMessages, 100_000)
	setDefault(&c.MaximumDurableQueueBytes, 256<<20)
}

// maximumQoS is the highest QoS that clients of a listener get.
func (o *Options) maximumQoS(listener string) byte {
	if qos, ok := o.ListenerMaximumQoS[listener]; ok {
		return qos
	}
	if o.Capabilities.MaximumQos == QoS0Only {
		return 0
	}
	return o.Capabilities.MaximumQos
}

func (o *Options) validate() error {
	c := &o.Capabilities
	switch {
	case c.MaximumQos > 2 && c.MaximumQos != QoS0Only:
		return fmt.Errorf("capabilities: MaximumQos is %d, want 1, 2 or QoS0Only", c.MaximumQos)
	case c.MinimumProtocolVersion < 3 || c.MinimumProtocolVersion > 5:
		return fmt.Errorf("capabilities: MinimumProtocolVersion is %d, want 3, 4 or 5", c.MinimumProtocolVersion)
	case c.MaximumPacketSize < 16 || c.MaximumPacketSize > maxPacketSize:
		return fmt.Errorf("capabilities: MaximumPacketSize is %d, want 16 to %d bytes", c.MaximumPacketSize, maxPacketSize)
	case c.QueuePolicy > RejectPublish:
		return fmt.Errorf("capabilities: QueuePolicy is %d, want DropNewest, DropOldest, DisconnectSlow or RejectPublish", c.QueuePolicy)
	case o.SharedStrategy > HashTopic:
		return fmt.Errorf("options: SharedStrategy is %d, want one of the ShareStrategy constants", o.SharedStrategy)
	case o.ClientNetReadBufferSize < 512:
		return fmt.Errorf("options: ClientNetReadBufferSize is %d, want at least 512 bytes", o.ClientNetReadBufferSize)
	case o.ArrivingPerAddress < 0:
		return errors.New("options: ArrivingPerAddress must not be negative")
	case o.ConnectTimeout < 0 || o.RetryInterval < 0 || o.WillRestartDelay < 0:
		return fmt.Errorf("options: ConnectTimeout, RetryInterval and WillRestartDelay must not be negative")
	case c.MaximumMessageExpiryInterval < 0 || c.MaximumMessageExpiryInterval > math.MaxUint32:
		return fmt.Errorf("capabilities: MaximumMessageExpiryInterval is %d, want 0 to %d seconds", c.MaximumMessageExpiryInterval, uint32(math.MaxUint32))
	case c.MaximumDurableQueueAge < 0 || c.MaximumQueuedMessages < 0 || c.MaximumSubscriptionsPerClient < 0 || c.MaximumClientWritesPending < 0 || c.MaximumQueueMessages < 0 || c.MaximumQueueBytes < 0 ||
		c.MaximumDurableQueueMessages < 0 || c.MaximumDurableQueueBytes < 0 || o.MemoryBudget < 0 || c.MaximumDelayedMessages < 0 || c.MaximumDelayedBytes < 0 ||
		c.MaximumDelayedMessagesPerPublisher < 0 || c.MaximumDelayedBytesPerPublisher < 0 || c.MaximumHistoryTopics < 0:
		return fmt.Errorf("options: limits must not be negative")
	}
	for listener, size := range o.ListenerPacketSize {
		if size < 16 || size > c.MaximumPacketSize {
			return fmt.Errorf("options: ListenerPacketSize of %q is %d, want 16 to MaximumPacketSize, %d bytes", listener, size, c.MaximumPacketSize)
		}
	}
	for listener, qos := range o.ListenerMaximumQoS {
		if qos > o.maximumQoS("") {
			return fmt.Errorf("options: ListenerMaximumQoS of %q is %d, want 0 to MaximumQos", listener, qos)
		}
	}
	return errors.Join(o.validateDurability(), o.validateMessageHistories())
}

// packetSize is the largest packet that clients of a listener may send.
func (o *Options) packetSize(listener string) uint32 {
	if size, ok := o.ListenerPacketSize[listener]; ok {
		return size
	}
	return o.Capabilities.MaximumPacketSize
}

// maxPacketSize is the largest control packet the protocol can express: five
// bytes of fixed header and 268,435,455 bytes after it.
const maxPacketSize = 268_435_455 + 5

// maximumAnnouncedSize is the largest Maximum Packet Size that clients accept. Some, such as
// Eclipse Paho for Python, refuse a CONNACK with more.
const maximumAnnouncedSize = 268_435_455

// expiryNever is the Session Expiry Interval of a session that does not expire
// [MQTT-3.1.2-23].
const expiryNever = 0xFFFFFFFF

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// SetMaximumClients changes Capabilities.MaximumClients at run time; 0 removes
// the limit. Lowering it disconnects nobody: it applies from the next CONNECT on.
// It may be called from any goroutine.
func (s *Server) SetMaximumClients(n int64) { s.maximumClients.Store(max(n, 0)) }

// atClientLimit reports whether all connections are taken, and how many there are.
func (s *Server) atClientLimit() (limit int64, full bool) {
	limit = s.maximumClients.Load()
	return limit, limit > 0 && s.stats.connected.Load() >= limit
}

// SetMaximumSessionExpiry changes Capabilities.MaximumSessionExpiryInterval at run time, in
// seconds; 0 means never. It applies to all sessions: those that have been without a
// connection for longer expire at once. It may be called from any goroutine.
func (s *Server) SetMaximumSessionExpiry(seconds uint32) {
	setDefault(&seconds, expiryNever)
	if s.maximumSessionExpiry.Swap(seconds) == seconds {
		return
	}
	s.registry.each(func(sess *session) bool {
		sess.limitExpiry()
		return true
	})
}
