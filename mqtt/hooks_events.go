package mqtt

import (
	"net"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// A hook is any value with one or more of the methods below. [Server.AddHook] discovers them, so implement
// only those you need. There are three kinds:
//
// Access control hooks (ConnectAuthenticator, ACLChecker, EnhancedAuthenticator) return Allow, Deny or Pass.
// They are called in the order they were added, and the first Allow or Deny wins. If all pass, or one returns
// an error, the result is Deny.
//
// Interceptors (OnConnect, OnAuthPacket, OnPacketRead, OnPacketEncode, OnSubscribe, OnUnsubscribe,
// OnSelectSubscribers, OnPublish, OnWill) receive a packet and return the packet to continue with, which may
// be modified or replaced. Each receives the result of the previous one.
//
// Observers (all others) are notified after the fact. The Stored... methods restore state after a restart.
//
// Hooks run without any lock held, so they may call the server and may disconnect clients. The package
// documentation specifies which may block, and how long packets are valid. A hook that panics closes only the
// connection it was called for.

// Decision is the result of an authentication or authorization hook.
type Decision byte

const (
	// Pass leaves the decision to the next hook.
	Pass Decision = iota
	// Allow grants access.
	Allow
	// Deny denies access.
	Deny
)

// String returns "pass", "allow" or "deny".
func (d Decision) String() string { return [...]string{"pass", "allow", "deny"}[d%3] }

// ConnectAuthenticator decides whether a client may connect. A hook may implement the shorter method
// OnConnectAuthenticate(*Client, *packets.Connect) bool instead: true is Allow and false is Pass, so another
// hook may still accept the client. To check passwords, [HookFuncs.OnLogin] is simpler, and its rejection is
// final.
type ConnectAuthenticator interface {
	// OnConnectAuthenticate may return a packets.Code as the error, to choose the Reason Code of the CONNACK.
	OnConnectAuthenticate(c *Client, pk *packets.Connect) (Decision, error)
}

// ACLChecker decides whether a client may publish to a topic (write) or subscribe to a filter. The filter of
// a shared subscription is passed without its $share prefix. An error denies access; if it contains a
// packets.Code, that code is sent to the client. A hook may implement OnACLCheck(*Client, string, bool) bool
// instead: true is Allow and false is Pass.
//
// The hooks are also called each time that a message is about to be sent to a client, with its topic and write set to
// false, so a subscriber to # receives no denied topic. That is skipped if each of them is a [DeliveryChecker], which is
// faster. One that overrides the OnACLCheck of an embedded DeliveryChecker does not count, unless it is [FiltersOnly].
//
// No lock is held, but the call for a delivery may run on a publisher's goroutine, so it should not block. An error
// with packets.ErrServerUnavailable disconnects the client and keeps its queue. A denied
// message is dropped. One from a shared subscription or consumer group goes to another subscriber, which is best effort
// at QoS 0, and the client is not offered that topic again until it reconnects or [Server.RecheckAccess] is called.
// With [OrderByClient], the publisher's messages on other topics may overtake the first one that is denied.
type ACLChecker interface {
	OnACLCheck(c *Client, topic string, write bool) (Decision, error)
}

// DeliveryChecker restricts which topics a subscription receives. It adds no cost unless it returns a
// function, and then only for messages that match the subscription.
type DeliveryChecker interface {
	// OnDeliveryCheck is called when a filter (without its $share prefix) has been allowed, when its session
	// is resumed, and by RecheckAccess. It returns nil if everything that the filter matches may be delivered
	// to the client. Otherwise it returns a function that reports whether a given topic may be delivered.
	// Publishers cache the results until RecheckAccess. It is called from many goroutines, with locks held:
	// it must return promptly and must not call the server. Denied messages are dropped, so a function that
	// cannot decide should call Client.HoldBack and return true.
	OnDeliveryCheck(c *Client, filter string) func(topic string) bool
}

// OnAccessDecided is called with the ACL decision when a client publishes (write) or subscribes. A nil err
// means that access was allowed.
type OnAccessDecided interface {
	OnAccessDecided(c *Client, topic string, write bool, err error)
}

// OnReadmit is called by RecheckAccess to decide whether a client may stay connected. An error disconnects it
// with the error's packets.Code.
type OnReadmit interface{ OnReadmit(c *Client) error }

// RevocationChecker is called before the server acts for a client that may have disconnected long ago: when
// its delayed message is due, and when another client requests its exclusive subscription. An error means
// that the client is banned or its user has been deleted. An error that matches packets.ErrServerUnavailable
// means that this cannot be decided now. The client has no connection. It has the values of its last
// connection (see [Detacher]), unless the server has restarted since.
type RevocationChecker interface{ OnRevocationCheck(c *Client) error }

// ExclusiveChecker decides whether a client may hold the exclusive subscription to a filter, which is passed
// without its prefix. It is called after the ACL checkers, and again when another client requests the filter.
// The holder may then be offline, as for a RevocationChecker. An error rejects the subscription, or
// unsubscribes the holder unless it matches packets.ErrServerUnavailable.
type ExclusiveChecker interface {
	OnExclusiveCheck(c *Client, filter string) error
}

// OnDelay is called before an authorized message to $delayed/ is accepted, since OnPublish hooks see the
// message only when it is due. pk has the target topic and must not be modified or kept. An error rejects the
// message, like an error from OnPublish.
type OnDelay interface {
	OnDelay(c *Client, pk *packets.Publish) error
}

// EnhancedAuthenticator performs MQTT 5.0 enhanced authentication (section 4.12) for the methods it supports,
// and returns AuthPass for others. It receives the Authentication Data of the CONNECT and of every AUTH
// packet.
type EnhancedAuthenticator interface {
	// OnEnhancedAuth returns data for the client and AuthAllow when the exchange has succeeded, data and
	// AuthContinue when the client must respond, or AuthDeny.
	OnEnhancedAuth(c *Client, method string, data []byte) (reply []byte, d AuthDecision, err error)
}

// AuthDecision is the result of an EnhancedAuthenticator.
type AuthDecision byte

const (
	// AuthPass means that this hook does not support the method.
	AuthPass AuthDecision = iota
	// AuthAllow means that the client has proved its identity.
	AuthAllow
	// AuthDeny means that authentication has failed.
	AuthDeny
	// AuthContinue sends the data and waits for the client's next AUTH.
	AuthContinue
)

// OnAccept may reject a connection before a byte is read. It runs for all stream listeners; on a TLS
// connection the handshake may not have happened yet.
type OnAccept interface{ OnAccept(conn net.Conn) bool }

// OnStarting is called after the server has restored its state, before any client can connect.
type OnStarting interface{ OnStarting() }

// OnStarted is called when the listeners are serving.
type OnStarted interface{ OnStarted() }

// OnStopped is called when the server has stopped, after the last client has disconnected.
type OnStopped interface{ OnStopped() }

// OnStop is an alternative name for OnStopped.
type OnStop interface{ OnStop() }

// OnSysInfoTick is called with the statistics each time the $SYS topics are published.
type OnSysInfoTick interface{ OnSysInfoTick(stats *Stats) }

// OnConnect may reject a valid CONNECT before authentication. If the error is a packets.Code, it is sent in
// the CONNACK; any other error is sent as 0x83. The hook may set the packet's Username, which then becomes
// the client's username.
type OnConnect interface {
	OnConnect(c *Client, pk *packets.Connect) error
}

// OnConnectRefused is called with the reason when a CONNECT is rejected. The client may have no identifier if
// its CONNECT could not be decoded.
type OnConnectRefused interface {
	OnConnectRefused(c *Client, reason error)
}

// OnSessionEstablish is called after a client is authenticated, before its session is looked up.
type OnSessionEstablish interface {
	OnSessionEstablish(c *Client, pk *packets.Connect)
}

// OnSessionEstablished is called after the CONNACK.
type OnSessionEstablished interface {
	OnSessionEstablished(c *Client, pk *packets.Connect)
}

// OnDisconnect is called when an established connection has ended. err is nil after a DISCONNECT from the
// client. expire reports whether the session ended too.
type OnDisconnect interface {
	OnDisconnect(c *Client, err error, expire bool)
}

// OnClose is like OnDisconnect, without the expire argument.
type OnClose interface{ OnClose(c *Client, err error) }

// OnAuthPacket may modify an AUTH packet, or reject it by returning an error.
type OnAuthPacket interface {
	OnAuthPacket(c *Client, pk *packets.Auth) (*packets.Auth, error)
}

// OnRead applies backpressure to clients. It is called after each batch read from a client has been handled,
// with the batch's PUBLISH count and size in bytes. It returns how long the server should pause reading from
// the client; zero means no pause. Input then accumulates in network buffers until the client's operating
// system blocks the sender. The Keep Alive does not expire during a pause.
type OnRead interface {
	OnRead(c *Client, publishes, bytes int) (pause time.Duration)
}

// OnPacketRead may change any packet received. ErrRejectPacket skips the
// packet; any other error disconnects with its packets.Code (0x83 if none).
type OnPacketRead interface {
	OnPacketRead(c *Client, pk packets.Packet) (packets.Packet, error)
}

// OnPacketEncode may change any packet before it is encoded. A PUBLISH that becomes
// larger than its receiver accepts is dropped as [DropTooLarge].
type OnPacketEncode interface {
	OnPacketEncode(c *Client, pk packets.Packet) packets.Packet
}

// OnPacketSent is called for each packet queued for writing, with its encoding.
type OnPacketSent interface {
	OnPacketSent(c *Client, pk packets.Packet, b []byte)
}

// OnPacketProcessed is called for each packet that was handled, with the error
// if it ended the connection.
type OnPacketProcessed interface {
	OnPacketProcessed(c *Client, pk packets.Packet, err error)
}

// OnSubscribe may modify the filters of a SUBSCRIBE, but not their number.
type OnSubscribe interface {
	OnSubscribe(c *Client, pk *packets.Subscribe) *packets.Subscribe
}

// OnSubscribed is called with the Reason Code for each filter.
type OnSubscribed interface {
	OnSubscribed(c *Client, pk *packets.Subscribe, codes []packets.Code)
}

// OnUnsubscribe may modify the filters of an UNSUBSCRIBE, but not their number.
type OnUnsubscribe interface {
	OnUnsubscribe(c *Client, pk *packets.Unsubscribe) *packets.Unsubscribe
}

// OnUnsubscribed is called after subscriptions are removed, by an UNSUBSCRIBE or because their session ended.
// In the latter case the packet lists all remaining filters and has PacketID 0.
type OnUnsubscribed interface {
	OnUnsubscribed(c *Client, pk *packets.Unsubscribe)
}

// OnSelectSubscribers may remove receivers of a message, and choose among the subscribers of shared
// subscriptions. It is called for every message that matched.
type OnSelectSubscribers interface {
	OnSelectSubscribers(subs *Subscribers, pk *packets.Publish) *Subscribers
}

// OnPublish may modify or reject a PUBLISH. ErrRejectPacket and ErrIgnorePacket drop the message and
// acknowledge it as usual. A packets.Code becomes the Reason Code of the acknowledgement (in MQTT 3.x the
// message is acknowledged and dropped). Any other error is treated as 0x83. A dropped message is not retained
// either. The server's own $SYS messages bypass this hook, OnPublished and OnRetainMessage.
//
// Messages from Server.Publish do pass through it, so a hook that publishes must use [Server.PublishFrom], or
// it recurses forever. The packet and its slices are valid only during the call; use [packets.Publish.Clone]
// to keep them. Its strings may be kept.
type OnPublish interface {
	OnPublish(c *Client, pk *packets.Publish) (*packets.Publish, error)
}

// OnPublished is called after a message has been routed to its receivers. The rules of OnPublish about
// keeping the packet and about publishing apply here too.
type OnPublished interface {
	OnPublished(c *Client, pk *packets.Publish)
}

// OnRouted is called after OnPublished with the number of receivers: sessions, shared subscriptions and
// in-process subscriptions.
type OnRouted interface {
	OnRouted(c *Client, pk *packets.Publish, receivers int)
}

// OnPublishQueued is called when a message is added to a session's queue, where it waits for room, for a
// connection, or for the store.
type OnPublishQueued interface {
	OnPublishQueued(c *Client, pk *packets.Publish)
}

// OnPublishDropped is called when a message is dropped for a receiver.
type OnPublishDropped interface {
	OnPublishDropped(c *Client, pk *packets.Publish, reason DropReason)
}

// OnRetainMessage is called when a retained message was stored (r = 1) or cleared (-1), or when there was
// nothing to clear (0).
type OnRetainMessage interface {
	OnRetainMessage(c *Client, pk *packets.Publish, r int64)
}

// OnRetainPublished is called when a retained message is sent for a new subscription.
type OnRetainPublished interface {
	OnRetainPublished(c *Client, pk *packets.Publish)
}

// OnQosPublish is called when a QoS 1 or 2 PUBLISH is sent to a client. resends is the number of earlier
// attempts.
type OnQosPublish interface {
	OnQosPublish(c *Client, pk *packets.Publish, sent time.Time, resends int)
}

// OnQosComplete is called when a client has acknowledged a QoS 1 or 2 PUBLISH.
type OnQosComplete interface {
	OnQosComplete(c *Client, pk *packets.Publish)
}

// OnQosDropped is called when an unacknowledged PUBLISH is abandoned and will not be resent.
type OnQosDropped interface {
	OnQosDropped(c *Client, pk *packets.Publish)
}

// OnPacketIDExhausted is called for a message that must wait because all 65,535
// packet identifiers of its client are in use.
type OnPacketIDExhausted interface {
	OnPacketIDExhausted(c *Client, pk *packets.Publish)
}

// OnWill may modify a Will Message that is about to be published, or drop it by returning an error.
type OnWill interface {
	OnWill(c *Client, will *packets.Will) (*packets.Will, error)
}

// OnBridgeState is called when a connected client, which is usually another broker's bridge, publishes "1" or "0" on
// $SYS/broker/connection/CLIENTID/state. The rules of OnPublish about keeping the packet apply here too, and also to its strings.
type OnBridgeState interface {
	OnBridgeState(c *Client, pk *packets.Publish)
}

// OnWillSent is called after a Will Message has been published.
type OnWillSent interface {
	OnWillSent(c *Client, pk *packets.Publish)
}

// OnClientExpired is called when an offline session has expired.
type OnClientExpired interface{ OnClientExpired(c *Client) }

// OnRetainedExpired is called when a retained message has expired.
type OnRetainedExpired interface{ OnRetainedExpired(topic string) }

// StoredClients restores sessions after a restart. Like the other Stored... methods, it is called once by
// Serve, before the first connection. With several hooks, the first that returns anything wins. An error
// makes Serve fail. The server takes ownership of the result.
type StoredClients interface {
	StoredClients() ([]StoredClient, error)
}

// StoredSubscriptions restores the subscriptions of those sessions.
type StoredSubscriptions interface {
	StoredSubscriptions() ([]StoredSubscription, error)
}

// StoredInflightMessages restores the queued and unacknowledged messages of those sessions, in sending order
// for each session.
type StoredInflightMessages interface {
	StoredInflightMessages() ([]StoredMessage, error)
}

// StoredRetainedMessages restores the retained messages.
type StoredRetainedMessages interface {
	StoredRetainedMessages() ([]StoredMessage, error)
}

// StoredSysInfo restores the statistics from before the restart. Stats and the $SYS topics continue from
// those totals if Compatibilities.RestoreSysInfoOnRestart is set. It returns nil if there are none.
type StoredSysInfo interface {
	StoredSysInfo() (*Stats, error)
}

// BoolAuthenticator is a hook whose true allows a client to connect, and whose false leaves the decision to others.
type BoolAuthenticator interface {
	OnConnectAuthenticate(c *Client, pk *packets.Connect) bool
}

// BoolACLChecker is a hook whose true allows access to a topic, and whose false leaves the decision to others.
type BoolACLChecker interface {
	OnACLCheck(c *Client, topic string, write bool) bool
}
