package testkit

import (
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Secrecy keeps topics below "secret/" from every client but "boss" while it is set.
type Secrecy struct{ On atomic.Bool }

func (h *Secrecy) OnDeliveryCheck(cl *mqtt.Client, _ string) func(string) bool {
	if !h.On.Load() || cl.ID() == "boss" {
		return nil
	}
	return func(topic string) bool { return !strings.HasPrefix(topic, "secret/") }
}

func NewSecrecy(on bool) *Secrecy {
	h := new(Secrecy)
	h.On.Store(on)
	return h
}

type (
	FnDisconnectHook func(*mqtt.Client, error, bool)
	FnExpiredHook    func(*mqtt.Client)
)

func (f FnDisconnectHook) OnDisconnect(cl *mqtt.Client, err error, expire bool) { f(cl, err, expire) }

func (f FnExpiredHook) OnClientExpired(cl *mqtt.Client) { f(cl) }

// ChangingRules deny what is below a/ to nobody or to everybody, or cannot tell.
type ChangingRules struct{ Denied, Away atomic.Bool }

func (r *ChangingRules) OnDeliveryCheck(c *mqtt.Client, _ string) func(string) bool {
	if !r.Denied.Load() {
		return nil
	}
	return func(topic string) bool {
		if !strings.HasPrefix(topic, "a/") {
			return true
		}
		if r.Away.Load() {
			c.HoldBack(packets.ErrServerUnavailable)
			return true
		}
		return false
	}
}

// Archive is a hook that brings an earlier run back.
type Archive struct {
	Clients  []mqtt.StoredClient
	Subs     []mqtt.StoredSubscription
	Inflight []mqtt.StoredMessage
	Retained []mqtt.StoredMessage
	Stats    *mqtt.Stats
}

func (a *Archive) StoredClients() ([]mqtt.StoredClient, error) { return a.Clients, nil }

func (a *Archive) StoredSubscriptions() ([]mqtt.StoredSubscription, error) { return a.Subs, nil }

func (a *Archive) StoredInflightMessages() ([]mqtt.StoredMessage, error) { return a.Inflight, nil }

func (a *Archive) StoredRetainedMessages() ([]mqtt.StoredMessage, error) { return a.Retained, nil }

func (a *Archive) StoredSysInfo() (*mqtt.Stats, error) { return a.Stats, nil }

func StoredClient(id string) mqtt.StoredClient {
	return mqtt.StoredClient{ClientID: id, Version: packets.V5, SessionExpiryInterval: 3600, DisconnectedAt: time.Now()}
}

// Disconnections tells when connections are over.
type Disconnections chan string

func (e Disconnections) OnDisconnect(cl *mqtt.Client, _ error, _ bool) { e <- cl.ID() }

// RefusesAll is a hook that refuses every CONNECT.
type RefusesAll struct{ Err error }

func (h RefusesAll) OnConnect(*mqtt.Client, *packets.Connect) error { return h.Err }

// One func type per event, so that a test can write its hook as a closure.
type (
	FnAccept       func(net.Conn) bool
	FnStarting     func()
	FnStarted      func()
	FnStopped      func()
	FnStop         func()
	FnTick         func(*mqtt.Stats)
	FnAuth         func(*mqtt.Client, *packets.Connect) (mqtt.Decision, error)
	FnACL          func(*mqtt.Client, string, bool) (mqtt.Decision, error)
	FnEnhanced     func(*mqtt.Client, string, []byte) ([]byte, mqtt.AuthDecision, error)
	FnConnect      func(*mqtt.Client, *packets.Connect) error
	FnEstablish    func(*mqtt.Client, *packets.Connect)
	FnEstablished  func(*mqtt.Client, *packets.Connect)
	FnDisconnect   func(*mqtt.Client, error, bool)
	FnClose        func(*mqtt.Client, error)
	FnAuthPacket   func(*mqtt.Client, *packets.Auth) (*packets.Auth, error)
	FnRead         func(*mqtt.Client, packets.Packet) (packets.Packet, error)
	FnEncode       func(*mqtt.Client, packets.Packet) packets.Packet
	FnSent         func(*mqtt.Client, packets.Packet, []byte)
	FnProcessed    func(*mqtt.Client, packets.Packet, error)
	FnSubscribe    func(*mqtt.Client, *packets.Subscribe) *packets.Subscribe
	FnSubscribed   func(*mqtt.Client, *packets.Subscribe, []packets.Code)
	FnUnsubscribe  func(*mqtt.Client, *packets.Unsubscribe) *packets.Unsubscribe
	FnUnsubscribed func(*mqtt.Client, *packets.Unsubscribe)
	FnSelect       func(*mqtt.Subscribers, *packets.Publish) *mqtt.Subscribers
	FnPublish      func(*mqtt.Client, *packets.Publish) (*packets.Publish, error)
	FnPublished    func(*mqtt.Client, *packets.Publish)
	FnRouted       func(*mqtt.Client, *packets.Publish, int)
	FnDropped      func(*mqtt.Client, *packets.Publish, mqtt.DropReason)
	FnRetain       func(*mqtt.Client, *packets.Publish, int64)
	FnRetainSent   func(*mqtt.Client, *packets.Publish)
	FnQosPublish   func(*mqtt.Client, *packets.Publish, time.Time, int)
	FnQosComplete  func(*mqtt.Client, *packets.Publish)
	FnQosDropped   func(*mqtt.Client, *packets.Publish)
	FnExhausted    func(*mqtt.Client, *packets.Publish)
	FnWill         func(*mqtt.Client, *packets.Will) (*packets.Will, error)
	FnWillSent     func(*mqtt.Client, *packets.Publish)
	FnExpired      func(*mqtt.Client)
	FnRetainedGone func(string)
	FnClients      func() ([]mqtt.StoredClient, error)
	FnSubs         func() ([]mqtt.StoredSubscription, error)
	FnInflight     func() ([]mqtt.StoredMessage, error)
	FnRetained     func() ([]mqtt.StoredMessage, error)
	FnSysInfo      func() (*mqtt.Stats, error)
)

func (f FnAccept) OnAccept(c net.Conn) bool { return f(c) }

func (f FnStarting) OnStarting() { f() }

func (f FnStarted) OnStarted() { f() }

func (f FnStopped) OnStopped() { f() }

func (f FnStop) OnStop() { f() }

func (f FnTick) OnSysInfoTick(st *mqtt.Stats) { f(st) }

func (f FnClose) OnClose(c *mqtt.Client, e error) { f(c, e) }

func (f FnAuth) OnConnectAuthenticate(c *mqtt.Client, p *packets.Connect) (mqtt.Decision, error) {
	return f(c, p)
}

func (f FnACL) OnACLCheck(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	return f(c, topic, write)
}

func (f FnEnhanced) OnEnhancedAuth(c *mqtt.Client, m string, d []byte) ([]byte, mqtt.AuthDecision, error) {
	return f(c, m, d)
}

func (f FnConnect) OnConnect(c *mqtt.Client, p *packets.Connect) error { return f(c, p) }

func (f FnEstablish) OnSessionEstablish(c *mqtt.Client, p *packets.Connect) { f(c, p) }

func (f FnEstablished) OnSessionEstablished(c *mqtt.Client, p *packets.Connect) { f(c, p) }

func (f FnDisconnect) OnDisconnect(c *mqtt.Client, e error, x bool) { f(c, e, x) }

func (f FnEncode) OnPacketEncode(c *mqtt.Client, p packets.Packet) packets.Packet { return f(c, p) }

func (f FnSent) OnPacketSent(c *mqtt.Client, p packets.Packet, b []byte) { f(c, p, b) }

func (f FnProcessed) OnPacketProcessed(c *mqtt.Client, p packets.Packet, err error) { f(c, p, err) }

func (f FnAuthPacket) OnAuthPacket(c *mqtt.Client, p *packets.Auth) (*packets.Auth, error) {
	return f(c, p)
}

func (f FnRead) OnPacketRead(c *mqtt.Client, p packets.Packet) (packets.Packet, error) {
	return f(c, p)
}

func (f FnSubscribe) OnSubscribe(c *mqtt.Client, p *packets.Subscribe) *packets.Subscribe {
	return f(c, p)
}

func (f FnSubscribed) OnSubscribed(c *mqtt.Client, p *packets.Subscribe, codes []packets.Code) {
	f(c, p, codes)
}

func (f FnUnsubscribe) OnUnsubscribe(c *mqtt.Client, p *packets.Unsubscribe) *packets.Unsubscribe {
	return f(c, p)
}

func (f FnUnsubscribed) OnUnsubscribed(c *mqtt.Client, p *packets.Unsubscribe) { f(c, p) }

func (f FnSelect) OnSelectSubscribers(s *mqtt.Subscribers, p *packets.Publish) *mqtt.Subscribers {
	return f(s, p)
}

func (f FnPublish) OnPublish(c *mqtt.Client, p *packets.Publish) (*packets.Publish, error) {
	return f(c, p)
}

func (f FnPublished) OnPublished(c *mqtt.Client, p *packets.Publish) { f(c, p) }

func (f FnRouted) OnRouted(c *mqtt.Client, p *packets.Publish, n int) { f(c, p, n) }

func (f FnDropped) OnPublishDropped(c *mqtt.Client, p *packets.Publish, r mqtt.DropReason) {
	f(c, p, r)
}

func (f FnRetain) OnRetainMessage(c *mqtt.Client, p *packets.Publish, r int64) { f(c, p, r) }

func (f FnRetainSent) OnRetainPublished(c *mqtt.Client, p *packets.Publish) { f(c, p) }

func (f FnQosComplete) OnQosComplete(c *mqtt.Client, p *packets.Publish) { f(c, p) }

func (f FnQosDropped) OnQosDropped(c *mqtt.Client, p *packets.Publish) { f(c, p) }

func (f FnExhausted) OnPacketIDExhausted(c *mqtt.Client, p *packets.Publish) { f(c, p) }

func (f FnWill) OnWill(c *mqtt.Client, w *packets.Will) (*packets.Will, error) { return f(c, w) }

func (f FnWillSent) OnWillSent(c *mqtt.Client, p *packets.Publish) { f(c, p) }

func (f FnExpired) OnClientExpired(c *mqtt.Client) { f(c) }

func (f FnRetainedGone) OnRetainedExpired(topic string) { f(topic) }

func (f FnClients) StoredClients() ([]mqtt.StoredClient, error) { return f() }

func (f FnSubs) StoredSubscriptions() ([]mqtt.StoredSubscription, error) { return f() }

func (f FnInflight) StoredInflightMessages() ([]mqtt.StoredMessage, error) { return f() }

func (f FnRetained) StoredRetainedMessages() ([]mqtt.StoredMessage, error) { return f() }

func (f FnSysInfo) StoredSysInfo() (*mqtt.Stats, error) { return f() }

func (f FnQosPublish) OnQosPublish(c *mqtt.Client, p *packets.Publish, sent time.Time, n int) {
	f(c, p, sent, n)
}

// DenyWith refuses who connects as "refused" with a Reason Code.
func DenyWith(code packets.Code) *mqtt.HookFuncs {
	return &mqtt.HookFuncs{OnConnect: func(cl *mqtt.Client) packets.Code {
		if cl.ID() == "refused" {
			return code
		}
		return packets.CodeSuccess
	}}
}
