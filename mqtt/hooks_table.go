package mqtt

import (
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// hookSet holds the hooks and their methods, with one slice per event that is nil if no hook handles it. An
// installed set is immutable: the next set shares the slices' memory and only appends to them.
type hookSet struct {
	hooks      []any
	generation uint64 // incremented each time the server's hooks change
	selective  bool   // not all hooks apply to all clients, see selectFor
	onlyFor    []func(*Client) bool
	subsets    *sync.Map // cache of the subsets for particular clients, keyed by the results of OnlyFor

	custom customHooks

	onAccept             []func(net.Conn) bool
	onStarting           []func()
	onStarted            []func()
	onStopped            []func()
	onSysInfoTick        []func(*Stats)
	logins               []func(*Client, string, []byte) bool
	authenticators       []func(*Client, *packets.Connect) (Decision, error)
	aclCheckers          []func(*Client, string, bool) (Decision, error)
	allowsByDefault      bool             // allow topics that no ACL checker decides, see HookFuncs.OnConnect
	hasAllowList         bool             // an ACL checker returns a bool, so it can only list what is allowed
	checksEachDelivery   bool             // see needsEachDelivery
	asksAllOnDelivery    bool             // a hook that needs it is not a custom one, see checkDelivery
	filterChecker        FilterChecker    // may be nil
	filterCheckerAt      int              // its index in aclCheckers
	clientIDReplacer     ClientIDReplacer // may be nil
	tenantResolver       TenantResolver   // may be nil
	mounter              Mounter          // may be nil
	pacers               []Pacer
	deliveryCheckers     []func(*Client, string) func(string) bool
	deliveryACL          []func(*Client, string, bool) (Decision, error) // see checkDelivery
	onAccessDecided      []func(*Client, string, bool, error)
	onReadmit            []func(*Client) error
	revocationCheckers   []func(*Client) error
	exclusiveCheckers    []func(*Client, string) error
	onDelay              []func(*Client, *packets.Publish) error
	enhanced             []func(*Client, string, []byte) ([]byte, AuthDecision, error)
	onConnect            []func(*Client, *packets.Connect) error
	onConnectRefused     []func(*Client, error)
	onSessionEstablish   []func(*Client, *packets.Connect)
	onSessionEstablished []func(*Client, *packets.Connect)
	onDisconnect         []func(*Client, error, bool)
	onAuthPacket         []func(*Client, *packets.Auth) (*packets.Auth, error)
	onRead               []func(*Client, int, int) time.Duration
	onPacketRead         []func(*Client, packets.Packet) (packets.Packet, error)
	onPacketEncode       []func(*Client, packets.Packet) packets.Packet
	onPacketSent         []func(*Client, packets.Packet, []byte)
	onPacketProcessed    []func(*Client, packets.Packet, error)
	onSubscribe          []func(*Client, *packets.Subscribe) *packets.Subscribe
	grants               []func(*Client, packets.Subscription) packets.Code
	onSubscribed         []func(*Client, *packets.Subscribe, []packets.Code)
	onUnsubscribe        []func(*Client, *packets.Unsubscribe) *packets.Unsubscribe
	onUnsubscribed       []func(*Client, *packets.Unsubscribe)
	onSelectSubscribers  []func(*Subscribers, *packets.Publish) *Subscribers
	onPublish            []func(*Client, *packets.Publish) (*packets.Publish, error)
	onPublished          []func(*Client, *packets.Publish)
	onRouted             []func(*Client, *packets.Publish, int)
	onPublishQueued      []func(*Client, *packets.Publish)
	onPublishDropped     []func(*Client, *packets.Publish, DropReason)
	onRetainMessage      []func(*Client, *packets.Publish, int64)
	onRetainPublished    []func(*Client, *packets.Publish)
	onQosPublish         []func(*Client, *packets.Publish, time.Time, int)
	onQosComplete        []func(*Client, *packets.Publish)
	onQosDropped         []func(*Client, *packets.Publish)
	onPacketIDExhausted  []func(*Client, *packets.Publish)
	onWill               []func(*Client, *packets.Will) (*packets.Will, error)
	onWillSent           []func(*Client, *packets.Publish)
	onBridgeState        []func(*Client, *packets.Publish)
	onClientExpired      []func(*Client)
	onRetainedExpired    []func(string)
	storedClients        []func() ([]StoredClient, error)
	storedSubscriptions  []func() ([]StoredSubscription, error)
	storedInflight       []func() ([]StoredMessage, error)
	storedRetained       []func() ([]StoredMessage, error)
	storedSysInfo        []func() (*Stats, error)
}

// event is one row of the event table: a method name, and a function that adds a hook's method of that name
// to a set. add returns false if the method has the wrong signature.
type event struct {
	name string
	want string
	add  func(set *hookSet, hook any) bool
}

// on returns the row for interface I, whose method is stored as a function of type F.
func on[I, F any](name string, field func(*hookSet) *[]F, method func(I) F) event {
	return event{name, signature[I](), func(set *hookSet, hook any) bool {
		h, ok := hook.(I)
		if ok {
			list := field(set)
			*list = append(*list, method(h))
		}
		return ok
	}}
}

var events = []event{
	on("OnlyFor", func(s *hookSet) *[]func(*Client) bool { return &s.onlyFor }, func(h OnlyFor) func(*Client) bool { return h.OnlyFor }),
	on("OnAccept", func(s *hookSet) *[]func(net.Conn) bool { return &s.onAccept }, func(h OnAccept) func(net.Conn) bool { return h.OnAccept }),
	on("OnStarting", func(s *hookSet) *[]func() { return &s.onStarting }, func(h OnStarting) func() { return h.OnStarting }),
	on("OnStarted", func(s *hookSet) *[]func() { return &s.onStarted }, func(h OnStarted) func() { return h.OnStarted }),
	on("OnStopped", func(s *hookSet) *[]func() { return &s.onStopped }, func(h OnStopped) func() { return h.OnStopped }),
	on("OnStop", func(s *hookSet) *[]func() { return &s.onStopped }, func(h OnStop) func() { return h.OnStop }),
	on("OnSysInfoTick", func(s *hookSet) *[]func(*Stats) { return &s.onSysInfoTick }, func(h OnSysInfoTick) func(*Stats) { return h.OnSysInfoTick }),
	on("OnConnectAuthenticate", func(s *hookSet) *[]func(*Client, *packets.Connect) (Decision, error) { return &s.authenticators },
		func(h ConnectAuthenticator) func(*Client, *packets.Connect) (Decision, error) {
			return h.OnConnectAuthenticate
		}),
	on("OnConnectAuthenticate", func(s *hookSet) *[]func(*Client, *packets.Connect) (Decision, error) { return &s.authenticators },
		func(h BoolAuthenticator) func(*Client, *packets.Connect) (Decision, error) {
			return func(c *Client, pk *packets.Connect) (Decision, error) {
				return allowIf(h.OnConnectAuthenticate(c, pk)), nil
			}
		}),
	on("OnACLCheck", func(s *hookSet) *[]func(*Client, string, bool) (Decision, error) { return &s.aclCheckers },
		func(h ACLChecker) func(*Client, string, bool) (Decision, error) { return h.OnACLCheck }),
	on("OnACLCheck", func(s *hookSet) *[]func(*Client, string, bool) (Decision, error) { return &s.aclCheckers },
		func(h BoolACLChecker) func(*Client, string, bool) (Decision, error) {
			return func(c *Client, topic string, write bool) (Decision, error) {
				return allowIf(h.OnACLCheck(c, topic, write)), nil
			}
		}),
	on("OnDeliveryCheck", func(s *hookSet) *[]func(*Client, string) func(string) bool { return &s.deliveryCheckers },
		func(h DeliveryChecker) func(*Client, string) func(string) bool { return h.OnDeliveryCheck }),
	on("OnAccessDecided", func(s *hookSet) *[]func(*Client, string, bool, error) { return &s.onAccessDecided }, func(h OnAccessDecided) func(*Client, string, bool, error) { return h.OnAccessDecided }),
	on("OnReadmit", func(s *hookSet) *[]func(*Client) error { return &s.onReadmit }, func(h OnReadmit) func(*Client) error { return h.OnReadmit }),
	on("OnRevocationCheck", func(s *hookSet) *[]func(*Client) error { return &s.revocationCheckers }, func(h RevocationChecker) func(*Client) error { return h.OnRevocationCheck }),
	on("OnExclusiveCheck", func(s *hookSet) *[]func(*Client, string) error { return &s.exclusiveCheckers }, func(h ExclusiveChecker) func(*Client, string) error { return h.OnExclusiveCheck }),
	on("OnDelay", func(s *hookSet) *[]func(*Client, *packets.Publish) error { return &s.onDelay }, func(h OnDelay) func(*Client, *packets.Publish) error { return h.OnDelay }),
	on("OnEnhancedAuth", func(s *hookSet) *[]func(*Client, string, []byte) ([]byte, AuthDecision, error) { return &s.enhanced },
		func(h EnhancedAuthenticator) func(*Client, string, []byte) ([]byte, AuthDecision, error) {
			return h.OnEnhancedAuth
		}),
	on("OnConnect", func(s *hookSet) *[]func(*Client, *packets.Connect) error { return &s.onConnect }, func(h OnConnect) func(*Client, *packets.Connect) error { return h.OnConnect }),
	on("OnConnectRefused", func(s *hookSet) *[]func(*Client, error) { return &s.onConnectRefused }, func(h OnConnectRefused) func(*Client, error) { return h.OnConnectRefused }),
	on("OnSessionEstablish", func(s *hookSet) *[]func(*Client, *packets.Connect) { return &s.onSessionEstablish }, func(h OnSessionEstablish) func(*Client, *packets.Connect) { return h.OnSessionEstablish }),
	on("OnSessionEstablished", func(s *hookSet) *[]func(*Client, *packets.Connect) { return &s.onSessionEstablished }, func(h OnSessionEstablished) func(*Client, *packets.Connect) { return h.OnSessionEstablished }),
	on("OnDisconnect", func(s *hookSet) *[]func(*Client, error, bool) { return &s.onDisconnect }, func(h OnDisconnect) func(*Client, error, bool) { return h.OnDisconnect }),
	on("OnClose", func(s *hookSet) *[]func(*Client, error, bool) { return &s.onDisconnect }, func(h OnClose) func(*Client, error, bool) {
		return func(c *Client, err error, _ bool) { h.OnClose(c, err) }
	}),
	on("OnAuthPacket", func(s *hookSet) *[]func(*Client, *packets.Auth) (*packets.Auth, error) { return &s.onAuthPacket }, func(h OnAuthPacket) func(*Client, *packets.Auth) (*packets.Auth, error) { return h.OnAuthPacket }),
	on("OnRead", func(s *hookSet) *[]func(*Client, int, int) time.Duration { return &s.onRead }, func(h OnRead) func(*Client, int, int) time.Duration { return h.OnRead }),
	on("OnPacketRead", func(s *hookSet) *[]func(*Client, packets.Packet) (packets.Packet, error) { return &s.onPacketRead }, func(h OnPacketRead) func(*Client, packets.Packet) (packets.Packet, error) { return h.OnPacketRead }),
	on("OnPacketEncode", func(s *hookSet) *[]func(*Client, packets.Packet) packets.Packet { return &s.onPacketEncode }, func(h OnPacketEncode) func(*Client, packets.Packet) packets.Packet { return h.OnPacketEncode }),
	on("OnPacketSent", func(s *hookSet) *[]func(*Client, packets.Packet, []byte) { return &s.onPacketSent }, func(h OnPacketSent) func(*Client, packets.Packet, []byte) { return h.OnPacketSent }),
	on("OnPacketProcessed", func(s *hookSet) *[]func(*Client, packets.Packet, error) { return &s.onPacketProcessed }, func(h OnPacketProcessed) func(*Client, packets.Packet, error) { return h.OnPacketProcessed }),
	on("OnSubscribe", func(s *hookSet) *[]func(*Client, *packets.Subscribe) *packets.Subscribe { return &s.onSubscribe }, func(h OnSubscribe) func(*Client, *packets.Subscribe) *packets.Subscribe { return h.OnSubscribe }),
	on("OnSubscribed", func(s *hookSet) *[]func(*Client, *packets.Subscribe, []packets.Code) { return &s.onSubscribed }, func(h OnSubscribed) func(*Client, *packets.Subscribe, []packets.Code) { return h.OnSubscribed }),
	on("OnUnsubscribe", func(s *hookSet) *[]func(*Client, *packets.Unsubscribe) *packets.Unsubscribe { return &s.onUnsubscribe }, func(h OnUnsubscribe) func(*Client, *packets.Unsubscribe) *packets.Unsubscribe {
		return h.OnUnsubscribe
	}),
	on("OnUnsubscribed", func(s *hookSet) *[]func(*Client, *packets.Unsubscribe) { return &s.onUnsubscribed }, func(h OnUnsubscribed) func(*Client, *packets.Unsubscribe) { return h.OnUnsubscribed }),
	on("OnSelectSubscribers", func(s *hookSet) *[]func(*Subscribers, *packets.Publish) *Subscribers { return &s.onSelectSubscribers }, func(h OnSelectSubscribers) func(*Subscribers, *packets.Publish) *Subscribers {
		return h.OnSelectSubscribers
	}),
	on("OnPublish", func(s *hookSet) *[]func(*Client, *packets.Publish) (*packets.Publish, error) { return &s.onPublish }, func(h OnPublish) func(*Client, *packets.Publish) (*packets.Publish, error) { return h.OnPublish }),
	on("OnPublished", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onPublished }, func(h OnPublished) func(*Client, *packets.Publish) { return h.OnPublished }),
	on("OnRouted", func(s *hookSet) *[]func(*Client, *packets.Publish, int) { return &s.onRouted }, func(h OnRouted) func(*Client, *packets.Publish, int) { return h.OnRouted }),
	on("OnPublishQueued", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onPublishQueued }, func(h OnPublishQueued) func(*Client, *packets.Publish) { return h.OnPublishQueued }),
	on("OnPublishDropped", func(s *hookSet) *[]func(*Client, *packets.Publish, DropReason) { return &s.onPublishDropped }, func(h OnPublishDropped) func(*Client, *packets.Publish, DropReason) { return h.OnPublishDropped }),
	on("OnRetainMessage", func(s *hookSet) *[]func(*Client, *packets.Publish, int64) { return &s.onRetainMessage }, func(h OnRetainMessage) func(*Client, *packets.Publish, int64) { return h.OnRetainMessage }),
	on("OnRetainPublished", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onRetainPublished }, func(h OnRetainPublished) func(*Client, *packets.Publish) { return h.OnRetainPublished }),
	on("OnQosPublish", func(s *hookSet) *[]func(*Client, *packets.Publish, time.Time, int) { return &s.onQosPublish }, func(h OnQosPublish) func(*Client, *packets.Publish, time.Time, int) { return h.OnQosPublish }),
	on("OnQosComplete", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onQosComplete }, func(h OnQosComplete) func(*Client, *packets.Publish) { return h.OnQosComplete }),
	on("OnQosDropped", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onQosDropped }, func(h OnQosDropped) func(*Client, *packets.Publish) { return h.OnQosDropped }),
	on("OnPacketIDExhausted", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onPacketIDExhausted }, func(h OnPacketIDExhausted) func(*Client, *packets.Publish) { return h.OnPacketIDExhausted }),
	on("OnWill", func(s *hookSet) *[]func(*Client, *packets.Will) (*packets.Will, error) { return &s.onWill }, func(h OnWill) func(*Client, *packets.Will) (*packets.Will, error) { return h.OnWill }),
	on("OnBridgeState", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onBridgeState }, func(h OnBridgeState) func(*Client, *packets.Publish) { return h.OnBridgeState }),
	on("OnWillSent", func(s *hookSet) *[]func(*Client, *packets.Publish) { return &s.onWillSent }, func(h OnWillSent) func(*Client, *packets.Publish) { return h.OnWillSent }),
	on("OnClientExpired", func(s *hookSet) *[]func(*Client) { return &s.onClientExpired }, func(h OnClientExpired) func(*Client) { return h.OnClientExpired }),
	on("OnRetainedExpired", func(s *hookSet) *[]func(string) { return &s.onRetainedExpired }, func(h OnRetainedExpired) func(string) { return h.OnRetainedExpired }),
	on("StoredClients", func(s *hookSet) *[]func() ([]StoredClient, error) { return &s.storedClients }, func(h StoredClients) func() ([]StoredClient, error) { return h.StoredClients }),
	on("StoredSubscriptions", func(s *hookSet) *[]func() ([]StoredSubscription, error) { return &s.storedSubscriptions }, func(h StoredSubscriptions) func() ([]StoredSubscription, error) { return h.StoredSubscriptions }),
	on("StoredInflightMessages", func(s *hookSet) *[]func() ([]StoredMessage, error) { return &s.storedInflight }, func(h StoredInflightMessages) func() ([]StoredMessage, error) { return h.StoredInflightMessages }),
	on("StoredRetainedMessages", func(s *hookSet) *[]func() ([]StoredMessage, error) { return &s.storedRetained }, func(h StoredRetainedMessages) func() ([]StoredMessage, error) { return h.StoredRetainedMessages }),
	on("StoredSysInfo", func(s *hookSet) *[]func() (*Stats, error) { return &s.storedSysInfo }, func(h StoredSysInfo) func() (*Stats, error) { return h.StoredSysInfo }),
}

func allowIf(ok bool) Decision {
	if ok {
		return Allow
	}
	return Pass
}
