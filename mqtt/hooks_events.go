package mqtt

import (
	"net"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// A hook is any value with one or more of the methods below. [Server.AddHook]
// finds them; write only those you need. Three families:
//
// Deciders (ConnectAuthenticator, ACLChecker, EnhancedAuthenticator) answer
// Allow, Deny or Pass. They are asked in the order of adding; the first Allow
// or Deny wins. If all pass, or one returns an error, the answer is Deny.
//
// Changers (OnConnect, OnAuthPacket, OnPacketRead, OnPacketEncode, OnSubscribe,
// OnUnsubscribe, OnSelectSubscribers, OnPublish, OnWill) get a packet and
// return the one to continue with: the same, changed or not, or another. What
// one returns is what the next one gets.
//
// Observers (all others) are told after the fact. The Stored... methods restore
// what an earlier run left.
//
// Hooks run without any lock, so they may call the server and may disconnect clients.
// The package's documentation says which may block, and how long packets are valid. A
// hook that panics closes only the connection it was called for.

// Decision is the answer of a decider.
type Decision byte

const (
	// Pass leaves the decision to the next hook.
	Pass Decision = iota
	// Allow admits.
	Allow
	// Deny refuses.
	Deny
)

// String returns "pass", "allow" or "deny".
func (d Decision) String() string { return [...]string{"pass", "allow", "deny"}[d%3] }

// ConnectAuthenticator decides whether a client may connect. A hook may
// implement the shorter method OnConnectAuthenticate(*Client,
// *packets.Connect) bool instead: true is Allow, false is Pass, so another hook may still
// admit the client. To check passwords, [HookFuncs.OnLogin] is simpler, and its refusal is final.
type ConnectAuthenticator interface {
	// OnConnectAuthenticate may return a packets.Code as error to choose the
	// Reason Code of the refusal.
	OnConnectAuthenticate(c *Client, pk *packets.Connect) (Decision, error)
}

// ACLChecker decides whether a client may publish to a topic (write) or subscribe to a filter. The
// filter of a shared subscription comes without its $share prefix. An error refuses; a packets.Code in
// it is what the client is told. A hook may implement OnACLCheck(*Client, string, bool) bool instead:
// true is Allow, false is Pass.
type ACLChecker interface {
	OnACLCheck(c *Client, topic string, write bool) (Decision, error)
}

// DeliveryChecker narrows what a subscription delivers. It costs nothing unless
// it returns a function, and then only the messages that match the subscription.
type DeliveryChecker interface {
	// OnDeliveryCheck is asked when a filter (without $share prefix) has been
	// allowed, when its session gets a connection, and by RecheckAccess. It returns
	// nil if everything the filter matches may be delivered to the client; else a
	// function that reports whether a given topic may be. Publishers cache its
	// answers until RecheckAccess. It is called from many goroutines, and with
	// locks held: it must return promptly and must not call the server. What it
	// refuses is dropped: if it cannot decide, it calls Client.HoldBack and returns
	// true.
	OnDeliveryCheck(c *Client, filter string) func(topic string) bool
}

// OnAccessDecided is told what the ACL checkers decided when a client publishes
// (write) or subscribes: a nil err allows it.
type OnAccessDecided interface {
	OnAccessDecided(c *Client, topic string, write bool, err error)
}

// OnReadmit is asked by RecheckAccess whether a connected client may stay. An
// error disconnects it with its packets.Code.
type OnReadmit interface{ OnReadmit(c *Client) error }

// RevocationChecker is asked before the server acts for a client that may have disconnected long ago: when
// its delayed message is due, and when another client wants its exclusive subscription. An error
// means that the client is banned or its user is deleted; one that matches packets.ErrServerUnavailable
// means that this cannot be decided now. The client has no connection. It has the values of its
// last one (see [Detacher]), unless the server has restarted since.
type RevocationChecker interface{ OnRevocationCheck(c *Client) error }

// ExclusiveChecker is asked whether a client may hold the exclusive subscription to a filter, which comes
// without its prefix. It is asked after the ACL checkers, and again when another client wants the filter: the
// holder may then be offline, as for a RevocationChecker. An error refuses, or unsubscribes the holder
// unless it matches packets.ErrServerUnavailable.
type ExclusiveChecker interface {
	OnExclusiveCheck(c *Client, filter string) error
}

// OnDelay is asked before an authorized message to $delayed/ is accepted, since OnPublish hooks see it only
// when it is due. pk has the real topic and must not be changed or kept. An error refuses it as one from OnPublish does.
type OnDelay interface {
	OnDelay(c *Client, pk *packets.Publish) error
}

// EnhancedAuthenticator carries out the exchange of MQTT 5.0 enhanced
// authentication (section 4.12) for the methods it knows, and Passes for
// others. It gets the Authentication Data of CONNECT and of every AUTH packet.
type EnhancedAuthenticator interface {
	// OnEnhancedAuth returns data for the client and Allow when the exchange
	// has succeeded, or data and Continue when the client must answer, or Deny.
	OnEnhancedAuth(c *Client, method string, data []byte) (reply []byte, d AuthDecision, err error)
}

// AuthDecision is the answer of an EnhancedAuthenticator.
type AuthDecision byte

const (
	// AuthPass: the method is not known to this hook.
	AuthPass AuthDecision = iota
	// AuthAllow: the client has proved its identity.
	AuthAllow
	// AuthDeny: it has not.
	AuthDeny
	// AuthContinue: send the data and wait for the client's next AUTH.
	AuthContinue
)

// OnAccept may refuse a connection before a byte is read. It runs for all
// stream listeners; on a TLS connection the handshake may not have happened
// yet.
type OnAccept interface{ OnAccept(conn net.Conn) bool }

// OnStarting is told when the server has loaded what an earlier run left, before any client can
// connect.
type OnStarting interface{ OnStarting() }

// OnStarted is told when the listeners are serving.
type OnStarted interface{ OnStarted() }

// OnStopped is told when the server has stopped, after the last client has gone.
type OnStopped interface{ OnStopped() }

// OnStop is OnStopped by its other familiar name.
type OnStop interface{ OnStop() }

// OnSysInfoTick is told the statistics for each round of $SYS topics.
type OnSysInfoTick interface{ OnSysInfoTick(stats *Stats) }

// OnConnect may refuse a valid CONNECT before authentication: a packets.Code
// as error is sent in the CONNACK, any other error means 0x83. It may set the
// packet's Username, which becomes the client's.
type OnConnect interface {
	OnConnect(c *Client, pk *packets.Connect) error
}

// OnConnectRefused is told that a CONNECT was refused, and why. The client may
// have no identifier, if its CONNECT could not be read.
type OnConnectRefused interface {
	OnConnectRefused(c *Client, reason error)
}

// OnSessionEstablish is told that a client is authenticated, before its
// session is looked up.
type OnSessionEstablish interface {
	OnSessionEstablish(c *Client, pk *packets.Connect)
}

// OnSessionEstablished is told after CONNACK.
type OnSessionEstablished interface {
	OnSessionEstablished(c *Client, pk *packets.Connect)
}

// OnDisconnect is told that a connection that had been established is over: err
// is nil after a DISCONNECT from the client; expire says whether the session
// ended with it.
type OnDisconnect interface {
	OnDisconnect(c *Client, err error, expire bool)
}

// OnClose is told like OnDisconnect, but not whether the session ended.
type OnClose interface{ OnClose(c *Client, err error) }

// OnAuthPacket may change an AUTH packet, or refuse it by an error.
type OnAuthPacket interface {
	OnAuthPacket(c *Client, pk *packets.Auth) (*packets.Auth, error)
}

// OnRead slows clients down. It is called after each batch read from a client
// has been handled, with the batch's PUBLISH count and size in bytes. It returns
// how long the server should pause reading from the client; zero means no pause.
// What the client sends meanwhile stays in the network until the client's
// operating system blocks the sender. Its Keep Alive does not expire.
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

// OnSubscribe may change the filters of a SUBSCRIBE; their number must not change.
type OnSubscribe interface {
	OnSubscribe(c *Client, pk *packets.Subscribe) *packets.Subscribe
}

// OnSubscribed is told the outcome per filter.
type OnSubscribed interface {
	OnSubscribed(c *Client, pk *packets.Subscribe, codes []packets.Code)
}

// OnUnsubscribe may change the filters of an UNSUBSCRIBE; their number must not change.
type OnUnsubscribe interface {
	OnUnsubscribe(c *Client, pk *packets.Unsubscribe) *packets.Unsubscribe
}

// OnUnsubscribed is told after subscriptions are removed, either by an UNSUBSCRIBE
// or because their session ended, in which case it gets all that remained, with
// PacketID 0.
type OnUnsubscribed interface {
	OnUnsubscribed(c *Client, pk *packets.Unsubscribe)
}

// OnSelectSubscribers may remove receivers of a message, and choose among the
// members of shared subscriptions. It is called for every message that matched.
type OnSelectSubscribers interface {
	OnSelectSubscribers(subs *Subscribers, pk *packets.Publish) *Subscribers
}

// OnPublish may change a PUBLISH or refuse it. ErrRejectPacket and
// ErrIgnorePacket drop it and acknowledge it as usual; a packets.Code is the
// Reason Code of the acknowledgement (3.x: acknowledged and dropped); any other
// error counts as 0x83. A dropped message is not retained either. The server's
// own $SYS messages do not go through this hook, OnPublished or
// OnRetainMessage.
//
// Messages from Server.Publish do, so a hook that publishes must use [Server.PublishFrom],
// or it recurses forever. The packet and its slices are valid during the call only; use
// [packets.Publish.Clone] to keep them. Its strings may be kept.
type OnPublish interface {
	OnPublish(c *Client, pk *packets.Publish) (*packets.Publish, error)
}

// OnPublished is told after the message went to its receivers. OnPublish's rules about
// the packet and about hooks that publish apply here too.
type OnPublished interface {
	OnPublished(c *Client, pk *packets.Publish)
}

// OnRouted is told, after OnPublished, how many receivers the message went to:
// sessions, shared subscriptions and subscriptions of this process.
type OnRouted interface {
	OnRouted(c *Client, pk *packets.Publish, receivers int)
}

// OnPublishQueued is told that a message waits in the queue of a session: for
// room, for a connection, or for the store.
type OnPublishQueued interface {
	OnPublishQueued(c *Client, pk *packets.Publish)
}

// OnPublishDropped is told that a message was dropped for a receiver.
type OnPublishDropped interface {
	OnPublishDropped(c *Client, pk *packets.Publish, reason DropReason)
}

// OnRetainMessage is told that a retained message was stored (r = 1), was
// cleared (-1) or that there was nothing to clear (0).
type OnRetainMessage interface {
	OnRetainMessage(c *Client, pk *packets.Publish, r int64)
}

// OnRetainPublished is told that a retained message was sent for a new subscription.
type OnRetainPublished interface {
	OnRetainPublished(c *Client, pk *packets.Publish)
}

// OnQosPublish is told that a QoS 1 or 2 PUBLISH was sent to a client, and how
// many times it was sent before.
type OnQosPublish interface {
	OnQosPublish(c *Client, pk *packets.Publish, sent time.Time, resends int)
}

// OnQosComplete is told that a client has acknowledged a QoS 1 or 2 PUBLISH.
type OnQosComplete interface {
	OnQosComplete(c *Client, pk *packets.Publish)
}

// OnQosDropped is told that an unacknowledged PUBLISH will not be sent again.
type OnQosDropped interface {
	OnQosDropped(c *Client, pk *packets.Publish)
}

// OnPacketIDExhausted is called for a message that must wait because all 65,535
// packet identifiers of its client are in use.
type OnPacketIDExhausted interface {
	OnPacketIDExhausted(c *Client, pk *packets.Publish)
}

// OnWill may change a Will Message that is about to be published, or drop it
// by an error.
type OnWill interface {
	OnWill(c *Client, will *packets.Will) (*packets.Will, error)
}

// OnWillSent is told after a Will Message was published.
type OnWillSent interface {
	OnWillSent(c *Client, pk *packets.Publish)
}

// OnClientExpired is told that an offline session has expired.
type OnClientExpired interface{ OnClientExpired(c *Client) }

// OnRetainedExpired is told that a retained message has expired.
type OnRetainedExpired interface{ OnRetainedExpired(topic string) }

// StoredClients restores the sessions that an earlier run left. Like the other
// Stored... methods it is called once, by Serve, before the first connection;
// with several hooks, the first that returns anything wins. An error makes
// Serve fail. What it returns belongs to the server.
type StoredClients interface {
	StoredClients() ([]StoredClient, error)
}

// StoredSubscriptions restores the subscriptions of those sessions.
type StoredSubscriptions interface {
	StoredSubscriptions() ([]StoredSubscription, error)
}

// StoredInflightMessages restores what those sessions have not received or not
// acknowledged: for each session in the order of sending.
type StoredInflightMessages interface {
	StoredInflightMessages() ([]StoredMessage, error)
}

// StoredRetainedMessages restores the retained messages.
type StoredRetainedMessages interface {
	StoredRetainedMessages() ([]StoredMessage, error)
}

// StoredSysInfo restores the statistics of an earlier run. Stats and the $SYS
// topics continue from those totals if Compatibilities.RestoreSysInfoOnRestart
// is set. It returns nil if there are none.
type StoredSysInfo interface {
	StoredSysInfo() (*Stats, error)
}
