package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/stderrlog"
	"github.com/linnetmq/linnet/packets"
)

// Options configure a Server. For every field, the zero value selects the default. New copies the struct;
// use [Server.SetOptions] for later changes.
type Options struct {
	// Hooks are added by New, in this order, as by [Server.AddHook] without a configuration.
	// Serve and Run return the error if one cannot be added.
	Hooks []any `json:"-"`
	// Listeners are added by Serve and Run, which return the error if one cannot be
	// added, for example because its port is taken.
	Listeners []Listener `json:"-"`

	// Capabilities limit what clients may do. Unset fields keep their defaults.
	Capabilities Capabilities

	// Logger receives the server's events. With nil, warnings and errors go to standard error, each kind at most five
	// times a minute; use [slog.DiscardHandler] for silence. A handler that publishes events on this server must do so
	// from its own goroutine, because locks may be held.
	Logger *slog.Logger

	// SysTopicResendInterval is the publishing interval of the $SYS topics in seconds; default 10. A negative
	// value disables them.
	SysTopicResendInterval int64

	// ClientNetReadBufferSize is how many bytes are read from a connection at a time
	// under heavy traffic; default 256 KiB. The buffer is only borrowed while it is in
	// use.
	ClientNetReadBufferSize int

	// ClientNetWriteBufferSize is the number of buffered bytes at which a client is flushed before the end of
	// a batch; default 256 KiB.
	ClientNetWriteBufferSize int

	// DisableBatching makes the server handle every packet at once. By default, it waits briefly for a message's only
	// durable receiver, whose PUBACK makes the write unnecessary. Under load, it also stores the messages of clients that rarely
	// send together, and reads a client that only acknowledges up to 2 ms late. That saves CPU time and writes, and adds up to
	// about 5 ms to a PUBACK. It does not affect SyncDelay.
	DisableBatching bool

	// InlineClient is accepted for programs written for comqtt, and has no effect: [Server.Publish] and
	// [Server.Subscribe] always work.
	InlineClient bool

	// ConnectTimeout limits the time from accepting a connection until its CONNECT is complete; default 10 s.
	// See also Client.PauseConnectTimeout.
	ConnectTimeout time.Duration

	// ArrivingPerAddress limits the connections per address (per /64 network for IPv6) that have not
	// completed their CONNECT. Further ones are closed immediately. 0 means no limit. See also the field of
	// that name in listeners.Config.
	ArrivingPerAddress int

	// MaximumConnectPacketSize limits the packet size until the CONNECT is accepted, in bytes; default 64
	// KiB.
	MaximumConnectPacketSize uint32

	// RetryInterval is the time after which an unacknowledged PUBLISH or
	// PUBREL is sent again on a live connection to 3.1 and 3.1.1 clients.
	// Zero, the default, never resends; MQTT 5.0 forbids it [MQTT-4.4.0-1].
	RetryInterval time.Duration

	// ServerKeepAlive, in seconds, overrides longer or absent Keep Alive values of MQTT 5.0 clients, and is
	// sent to them in the CONNACK. 0 accepts any value.
	ServerKeepAlive uint16

	// SharedStrategy picks the subscriber of a shared subscription that receives a message; default
	// RoundRobin.
	SharedStrategy ShareStrategy

	// SessionsOpenToAnyUser lets a client resume a session that was created under another username. By
	// default it is rejected with 0x87.
	SessionsOpenToAnyUser bool

	// WillRestartDelay is how long clients have to reconnect after a server restart or crash before their
	// Will Messages are published; default one minute. It requires a Store to hold those Will Messages,
	// except for connections that ended with ErrInterrupted. A client's Will Delay Interval applies instead
	// if it is longer. The delay starts again whenever 1,000 such clients have reconnected within it, which
	// adds at most 30 minutes.
	WillRestartDelay time.Duration

	// MemoryBudget limits the total bytes in all queues, in-flight windows and outbound buffers, in retained
	// messages, and in incoming packets over 64 KiB. A queued message counts once per receiver. Hooks add their own
	// memory with Server.CountMemory. The default is a quarter of AvailableMemory or of Go's memory limit (GOMEMLIMIT),
	// whichever is less, and neither counts nor rejects retained messages. See also UnlimitedMemory.
	//
	// A large packet counts as its buffer plus its maximum decoded size; if that does not fit, its client is
	// disconnected with 0x97. Retained messages beyond three quarters of the budget are rejected: MQTT 5.0
	// publishers at QoS 1 and 2 get 0x97, and messages from others are delivered but not retained.
	//
	// At 7/8 of the budget, publishers that add to a backlog in memory are throttled. At the budget, a stored queue
	// continues in the store, and any other queue is full. Sessions that hold little share another eighth, and each
	// connected one may always have 64 KiB queued and 64 KiB in flight.
	//
	// New connections are rejected only if 7/8 of the budget is used without the backlogs. For large packets and retained
	// messages, backlogs of up to half of the budget do not count. With tenants they do, and the limits apply first
	// to the tenants that use the most.
	MemoryBudget int64
	// AvailableMemory is the memory that the process may use, for the default of MemoryBudget. It defaults to the host's
	// memory on Linux, and to 4 GiB elsewhere. In a container, set it or GOMEMLIMIT.
	AvailableMemory int64

	// ResponseInformation is sent to MQTT 5.0 clients that request it, as the basis for their response
	// topics.
	ResponseInformation string

	// ServerReference is the server to which clients are redirected when a hook rejects them with 0x9C or
	// 0x9D.
	ServerReference string

	// Store persists durable sessions with their queues, and retained messages. Package hooks/storage
	// provides implementations. nil keeps everything in memory. The server closes the Store when it stops.
	Store Store

	// Tenants enables [Server.Tenants], and requires a hook that implements [TenantResolver].
	Tenants bool `json:",omitempty"`

	// MessageHistories record the messages of some topics, so that they can be read later. They require a
	// Store.
	MessageHistories []MessageHistory `json:",omitempty"`

	// ListenerPacketSize lowers Capabilities.MaximumPacketSize for clients of a
	// listener, by its ID.
	ListenerPacketSize map[string]uint32

	// ListenerMaximumQoS lowers Capabilities.MaximumQos for clients of a listener, by
	// its ID, to 0 or 1.
	ListenerMaximumQoS map[string]byte

	// ListenerVersions lists the only protocol versions that a listener accepts, by its ID.
	// Capabilities.MinimumProtocolVersion applies as well.
	ListenerVersions map[string][]packets.Version

	// Durability specifies how safely data must be written to the Store before it is acknowledged; default
	// DurabilityFsync.
	Durability Durability
	// ListenerDurability overrides Durability for the clients of a listener, by its ID.
	ListenerDurability map[string]Durability
	// TopicDurability overrides both for messages; the first match wins.
	TopicDurability []TopicDurability
	// SyncDelay lets the PUBACK for a single QoS 1 message wait this long for its sync, if the client has been silent for twice
	// as long. Clients that rarely send then share their syncs, which spares flash storage. The delivery does not wait. It is
	// at most 2 s; default 0.
	SyncDelay time.Duration
	// AnnounceDurability reports the effective durability to MQTT 5.0 clients with stored sessions, in the
	// User Property "durability" of the CONNACK.
	AnnounceDurability bool

	// Lease is only for programs that run a cluster. It reports whether this server is still the active one,
	// in setups where another can take over unnoticed, for example while the machine is paused. It is called
	// once per batch, after messages have been routed and before acknowledging those that need not be stored.
	// It is also called before a SUBACK, since retained messages follow. It may block until it knows the
	// answer. If it returns false, no acknowledgement is sent and the connection is closed. nil means that
	// the server is always active.
	Lease func() bool `json:"-"`

	// WallClock is only for programs that run a cluster. It returns the time used for the expiry of stored
	// sessions and messages, on which all nodes that may take over the Store must agree. It is called under
	// locks and must not block. nil means time.Now.
	WallClock func() time.Time `json:"-"`

	// Version is shown in $SYS/broker/version and in Stats.
	Version string
}

// checkLease returns an error if another server has taken over.
func (o *Options) checkLease() error {
	if o.Lease == nil || o.Lease() {
		return nil
	}
	return errServerReplaced
}

// Availability specifies whether a feature is enabled; the zero value selects the default.
type Availability byte

const (
	// Available enables the feature, which is the default.
	Available Availability = 1
	// Unavailable disables the feature, and announces that in the CONNACK.
	Unavailable Availability = 2
)

// QoS0Only, as the value of Capabilities.MaximumQos, allows only QoS 0.
const QoS0Only byte = 0xFF

// Capabilities are protocol limits and features. An unset field keeps its default.
type Capabilities struct {
	// MaximumSessionExpiryInterval caps the session expiry in seconds, and is
	// the lifetime of persistent sessions of 3.x clients; default 4294967295 (never).
	MaximumSessionExpiryInterval uint32
	// MaximumMessageExpiryInterval caps the lifetime of every message in seconds; 0
	// means no cap.
	MaximumMessageExpiryInterval int64
	// DefaultRetainedExpiry is how long a message without an expiry of its own stays retained; 0 means forever.
	DefaultRetainedExpiry time.Duration
	// MaximumRetainedMessages and MaximumRetainedPayloadSize limit what is retained; 0 means no limit. A message
	// beyond them is delivered, but leaves its topic without a retained message.
	// Concurrent publishers can exceed the count by one each.
	MaximumRetainedMessages, MaximumRetainedPayloadSize int
	// ReceiveMaximum limits a client's unacknowledged QoS 1 and 2 PUBLISH packets; default 1024.
	ReceiveMaximum uint16
	// MaximumInflight limits the unacknowledged messages sent to a client, together with the client's own
	// Receive Maximum; default 65,535. Beyond 1,024, more are sent only while those in flight total less than
	// MaximumClientWritesPending. For a durable session in a Store, more are sent only while they total less
	// than 4 MiB.
	MaximumInflight uint16
	// InitialInflight is the first size of the in-flight window of a client that announces no Receive Maximum; default
	// 20. The window grows up to MaximumInflight while the client keeps up. With 65,535 it is fully open from the start.
	InitialInflight uint16
	// MaximumQos is 1 or 2 (default), or QoS0Only.
	MaximumQos byte
	// MaximumPacketSize limits packets from clients, in bytes; default 16 MiB.
	MaximumPacketSize uint32
	// MaximumPayloadSize limits the payloads from clients, including Wills, in bytes. A larger message is
	// rejected, but its publisher stays connected, since MQTT 5.0 has no way to announce this limit. With 0,
	// the default, only MaximumPacketSize applies.
	MaximumPayloadSize uint32
	// TopicAliasMaximum limits inbound Topic Aliases; default 32.
	TopicAliasMaximum uint16
	// NoTopicAliases disables inbound Topic Aliases.
	NoTopicAliases bool
	// RetainAvailable, WildcardSubAvailable, SubIDAvailable and SharedSubAvailable disable their features
	// when set to Unavailable.
	RetainAvailable      Availability
	WildcardSubAvailable Availability
	SubIDAvailable       Availability
	SharedSubAvailable   Availability
	// ExclusiveSubAvailable lets only one session at a time subscribe to a filter like $exclusive/a/b, which
	// matches the same topics as a/b. With DelayedAvailable, a message to $delayed/60/a/b is published to a/b
	// after 60 seconds. When Unavailable, these are ordinary topics.
	ExclusiveSubAvailable Availability
	DelayedAvailable      Availability
	// MaximumDelayedMessages and MaximumDelayedBytes limit the pending delayed messages; default 100,000 and
	// 64 MiB. Further ones are rejected with 0x97.
	MaximumDelayedMessages int
	MaximumDelayedBytes    int64
	// MaximumDelayedMessagesPerPublisher and MaximumDelayedBytesPerPublisher limit the delayed messages per
	// username or, for clients without one, per ClientID; 0 means no limit.
	MaximumDelayedMessagesPerPublisher int
	MaximumDelayedBytesPerPublisher    int64
	// MaximumHistoryTopics limits the topics in one request for the last messages of each topic, which needs
	// about 200 bytes of memory per topic; default 250,000.
	MaximumHistoryTopics int
	// AssignedClientIDPrefix is the prefix of the identifiers assigned to clients that have none.
	AssignedClientIDPrefix string
	// MinimumProtocolVersion is 3 (MQTT 3.1, default), 4 (3.1.1) or 5 (5.0).
	MinimumProtocolVersion byte
	// MaximumClients limits the connections that have completed CONNECT; 0 means no limit.
	MaximumClients int64
	// MaximumSubscriptionsPerClient limits the subscriptions of a session; more are rejected with 0x97 (0x80
	// for 3.x clients). The default of 1,000,000 only guards against runaway clients, since a gateway may
	// subscribe for each of its devices.
	MaximumSubscriptionsPerClient int
	// MaximumClientWritesPending limits the outbound buffer of a slow connection, in bytes; default 4 MiB.
	// Above half the limit, QoS 1 and 2 and retained messages stay queued in its session. Above the limit,
	// QoS 0 messages to it are queued too.
	MaximumClientWritesPending int32
	// MaximumQueueMessages and MaximumQueueBytes limit the queue of a session that ends with its connection;
	// by default, it may have any number of messages, and GuaranteedQueueBytes.
	MaximumQueueMessages int
	MaximumQueueBytes    int64
	// MaximumDurableQueueMessages and MaximumDurableQueueBytes limit the queue of a durable (persistent)
	// session; by default, only the space does (see GuaranteedQueueBytes).
	MaximumDurableQueueMessages int
	MaximumDurableQueueBytes    int64
	// GuaranteedQueueBytes is the size up to which a queue without a configured limit is never full; default 64 MiB.
	// Beyond it, a stored queue is full when it is larger than the space that is left in the Store. If that is unknown
	// (see SpaceReporter), or there is no Store, it is full at four times this size.
	GuaranteedQueueBytes int64
	// MaximumDurableQueueAge limits how long a QoS 1 or 2 message may stay queued for a durable session, by
	// capping its Message Expiry Interval for those receivers. 0, the default, means no limit.
	MaximumDurableQueueAge time.Duration
	// MaximumQueuedMessages limits the total number of messages in all session queues. At
	// the limit, a non-empty queue counts as full and QueuePolicy applies; an empty queue still accepts one
	// message. The stored queue of a collector that has not been added does not count. 0, the default, means no limit.
	MaximumQueuedMessages int64
	// QueuePolicy specifies what happens at those limits; see DefaultQueuePolicy.
	QueuePolicy QueuePolicy
	// QueueQoS0Messages queues QoS 0 messages for offline durable sessions.
	QueueQoS0Messages bool
	// DropExpiredResends drops an unacknowledged QoS 1 message that has expired, instead of resending it. MQTT requires
	// the resend [MQTT-4.4.0-1], but a command may do harm if it arrives late.
	DropExpiredResends bool
	// Compatibilities relax the protocol for clients that need it.
	Compatibilities Compatibilities
}

// Compatibilities are deviations from the specification that some clients need. All are off by default.
type Compatibilities struct {
	// ObscureNotAuthorized answers unauthorized subscriptions with 0x80 instead of 0x87.
	ObscureNotAuthorized bool
	// PassiveClientDisconnect waits up to two seconds for an MQTT 5.0 client to close the connection after
	// the server has sent DISCONNECT.
	PassiveClientDisconnect bool
	// AlwaysReturnResponseInfo sends Response Information to clients that did
	// not ask for it.
	AlwaysReturnResponseInfo bool
	// RestoreSysInfoOnRestart continues the totals of $SYS after a restart.
	RestoreSysInfoOnRestart bool
	// NoInheritedPropertiesOnAck is accepted for programs written for comqtt. Whatever its value, acknowledgements
	// never carry the User Properties of what they acknowledge.
	NoInheritedPropertiesOnAck bool
	// LongClientIDs lets client identifiers of MQTT 3.1 be longer than 23 bytes.
	LongClientIDs bool
	// RefuseEmptyClientIDs rejects clients that ask the server to assign a ClientID.
	RefuseEmptyClientIDs bool
	// RefuseLongKeepAlive rejects MQTT 3 clients whose Keep Alive is absent or longer than ServerKeepAlive.
	// Unlike with MQTT 5.0, the server cannot override it.
	RefuseLongKeepAlive bool
	// MosquittoSys publishes messages/received, messages/sent and uptime under $SYS/broker as Mosquitto does:
	// the first two count all packets, and uptime includes its unit.
	MosquittoSys bool
}

// QueuePolicy specifies what happens when a session's queue is full. Queued QoS 0 messages are always evicted
// first.
type QueuePolicy byte

const (
	// DefaultQueuePolicy is DropNewest at a limit that has been set. At any other limit it leaves no gap: a client's
	// session ends with 0x97, and the queue of a collector or consumer group refuses publishers. A durable session
	// first delivers what it has. That state survives a restart if the Store is a NoteStore.
	DefaultQueuePolicy QueuePolicy = iota
	// DropNewest drops the arriving message.
	DropNewest
	// DropOldest drops the oldest queued message. While that is being written or read, the queue can exceed its limit.
	DropOldest
	// DisconnectSlow disconnects the client (0x97) and drops the message.
	DisconnectSlow
	// RejectPublish rejects the whole PUBLISH with 0x97 before anything is routed or stored. MQTT 3.x
	// publishers of QoS 1 and 2 are disconnected.
	RejectPublish
)

func (o *Options) withDefaults() (Options, error) {
	var out Options
	if o != nil {
		out = *o
	}
	if out.Logger == nil {
		out.Logger = stderrlog.New()
	}
	setDefault(&out.SysTopicResendInterval, 10)
	setDefault(&out.ClientNetReadBufferSize, 256<<10)
	setDefault(&out.ClientNetWriteBufferSize, 256<<10)
	setDefault(&out.ConnectTimeout, 10*time.Second)
	setDefault(&out.WillRestartDelay, time.Minute) // gives devices time to rejoin the network after a power outage
	setDefault(&out.MaximumConnectPacketSize, 64<<10)
	out.Capabilities.setDefaults()
	return out, out.validate()
}

func (c *Capabilities) setDefaults() {
	setDefault(&c.MaximumSessionExpiryInterval, expiryNever)
	setDefault(&c.ReceiveMaximum, 1024)
	setDefault(&c.MaximumInflight, math.MaxUint16)
	setDefault(&c.InitialInflight, 20)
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
	setDefault(&c.GuaranteedQueueBytes, 64<<20)
}

// copyListenerOptions replaces the options that are set per listener with copies of those in from.
func (o *Options) copyListenerOptions(from *Options) {
	o.ListenerPacketSize = maps.Clone(from.ListenerPacketSize)
	o.ListenerMaximumQoS = maps.Clone(from.ListenerMaximumQoS)
	o.ListenerVersions = maps.Clone(from.ListenerVersions)
	o.ListenerDurability = maps.Clone(from.ListenerDurability)
}

// messageLimits returns the limits for messages from the clients of a listener, or the server's for "".
func (o *Options) messageLimits(listener string) messageLimits {
	return messageLimits{
		packetSize:  uint(o.packetSize(listener)),
		payloadSize: cmp.Or(uint(o.Capabilities.MaximumPayloadSize), math.MaxUint),
		qos:         o.maximumQoS(listener),
		retain:      o.Capabilities.RetainAvailable != Unavailable,
	}
}

// maximumQoS returns the highest QoS allowed for the clients of a listener.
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
		return fmt.Errorf("capabilities: MaximumQos is %d; must be 1, 2 or QoS0Only", c.MaximumQos)
	case c.MinimumProtocolVersion < 3 || c.MinimumProtocolVersion > 5:
		return fmt.Errorf("capabilities: MinimumProtocolVersion is %d; must be 3, 4 or 5", c.MinimumProtocolVersion)
	case c.MaximumPacketSize < 16 || c.MaximumPacketSize > maxPacketSize:
		return fmt.Errorf("capabilities: MaximumPacketSize is %d; must be 16 to %d bytes", c.MaximumPacketSize, maxPacketSize)
	case c.QueuePolicy > RejectPublish:
		return fmt.Errorf("capabilities: QueuePolicy is %d; must be DropNewest, DropOldest, DisconnectSlow or RejectPublish", c.QueuePolicy)
	case o.SharedStrategy > HashTopic:
		return fmt.Errorf("options: SharedStrategy is %d; must be one of the ShareStrategy constants", o.SharedStrategy)
	case o.ClientNetReadBufferSize < 512:
		return fmt.Errorf("options: ClientNetReadBufferSize is %d; must be at least 512 bytes", o.ClientNetReadBufferSize)
	case o.ArrivingPerAddress < 0 || o.AvailableMemory < 0:
		return errors.New("options: ArrivingPerAddress and AvailableMemory must not be negative")
	case o.ConnectTimeout < 0 || o.RetryInterval < 0 || o.WillRestartDelay < 0:
		return fmt.Errorf("options: ConnectTimeout, RetryInterval and WillRestartDelay must not be negative")
	case c.MaximumMessageExpiryInterval < 0 || c.MaximumMessageExpiryInterval > math.MaxUint32:
		return fmt.Errorf("capabilities: MaximumMessageExpiryInterval is %d; must be 0 to %d seconds", c.MaximumMessageExpiryInterval, uint32(math.MaxUint32))
	case c.MaximumDurableQueueAge < 0 || c.MaximumQueuedMessages < 0 || c.MaximumSubscriptionsPerClient < 0 || c.MaximumClientWritesPending < 0 || c.MaximumQueueMessages < 0 || c.MaximumQueueBytes < 0 ||
		c.MaximumDurableQueueMessages < 0 || c.MaximumDurableQueueBytes < 0 || o.MemoryBudget < 0 || c.MaximumDelayedMessages < 0 || c.MaximumDelayedBytes < 0 ||
		c.MaximumDelayedMessagesPerPublisher < 0 || c.MaximumDelayedBytesPerPublisher < 0 || c.MaximumHistoryTopics < 0 || c.GuaranteedQueueBytes < 0:
		return fmt.Errorf("options: limits must not be negative")
	}
	for listener, size := range o.ListenerPacketSize {
		if size < 16 || size > c.MaximumPacketSize {
			return fmt.Errorf("options: ListenerPacketSize of %q is %d; must be 16 to MaximumPacketSize (%d bytes)", listener, size, c.MaximumPacketSize)
		}
	}
	for listener, qos := range o.ListenerMaximumQoS {
		if qos > o.maximumQoS("") {
			return fmt.Errorf("options: ListenerMaximumQoS of %q is %d; must be 0 to MaximumQos", listener, qos)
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

// maximumAnnouncedSize is the largest Maximum Packet Size that all clients accept. Some, such as Eclipse Paho
// for Python, reject a CONNACK with a larger value.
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

// atClientLimit returns the connection limit, and whether it has been reached.
func (s *Server) atClientLimit() (limit int64, full bool) {
	limit = s.maximumClients.Load()
	return limit, limit > 0 && s.stats.connected.Load() >= limit
}

// SetMaximumSessionExpiry changes Capabilities.MaximumSessionExpiryInterval at run time, in seconds; 0 means
// never. It applies to all sessions: those that have been offline for longer expire immediately. It may be
// called from any goroutine.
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
