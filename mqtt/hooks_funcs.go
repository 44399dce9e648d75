package mqtt

import (
	"net"

	"github.com/linnetmq/linnet/packets"
)

// HookFuncs is a hook made of functions, for programs that need a few events without defining a type. Nil
// functions are ignored. OnConnect and OnSubscribe return the numeric codes used on the wire.
type HookFuncs struct {
	// OnAccept returns false to close a new connection at once.
	OnAccept func(conn net.Conn) bool
	// OnConnect authenticates without a password: CodeSuccess (0) accepts the client, and any other code
	// rejects it with that code. When it is set, clients may publish and subscribe freely unless another
	// hook's ACLChecker decides otherwise. If OnLogin is set as well, it is called first, and both must
	// accept the client.
	OnConnect func(c *Client) packets.Code
	// OnSubscribe is called for every filter. It returns the maximum QoS to grant (0, 1 or 2; capped at the
	// requested QoS), or a Reason Code of 0x80 or above to reject the filter. MQTT 3.x clients see all such
	// codes as 0x80.
	OnSubscribe func(c *Client, sub packets.Subscription) packets.Code
	// OnPublish returns false to acknowledge the message and deliver it to nobody.
	OnPublish func(c *Client, pk *packets.Publish) bool
	// OnClose is called when an established connection has ended; err is nil after a DISCONNECT.
	OnClose func(c *Client, err error)
	// OnStop is called last when the server stops.
	OnStop func()
	// OnLogin checks the username and password of a CONNECT, which are empty if it has none. False rejects
	// the client with 0x86, regardless of other hooks and their order. True accepts it, unless another hook
	// denies it.
	//
	// Accepted clients may use every topic that no OnACLCheck denies. If any hook has the OnACLCheck variant
	// that returns a bool, they may use only the topics that are explicitly allowed.
	//
	// OnLogin may block, for example on a database; see [Client.Context]. It is not called for clients that
	// use enhanced authentication, which an EnhancedAuthenticator must accept.
	OnLogin func(c *Client, username string, password []byte) bool
}

// addTo adds the non-nil functions to set.
func (f *HookFuncs) addTo(set *hookSet) {
	if f.OnAccept != nil {
		set.onAccept = append(set.onAccept, f.OnAccept)
	}
	if f.OnLogin != nil {
		set.logins = append(set.logins, f.OnLogin)
	}
	if f.OnConnect != nil {
		set.authenticators = append(set.authenticators, f.authenticate)
	}
	if f.OnConnect != nil && f.OnLogin == nil {
		set.allowsByDefault = true
	}
	if f.OnSubscribe != nil {
		set.grants = append(set.grants, f.OnSubscribe)
	}
	if f.OnPublish != nil {
		set.onPublish = append(set.onPublish, f.publish)
	}
	if f.OnClose != nil {
		set.onDisconnect = append(set.onDisconnect, func(c *Client, err error, _ bool) { f.OnClose(c, err) })
	}
	if f.OnStop != nil {
		set.onStopped = append(set.onStopped, f.OnStop)
	}
}

// authenticate is called for clients that every OnLogin has accepted.
func (f *HookFuncs) authenticate(c *Client, _ *packets.Connect) (Decision, error) {
	if code := f.OnConnect(c); code != packets.CodeSuccess {
		return Deny, code
	}
	return Allow, nil
}

func (f *HookFuncs) publish(c *Client, pk *packets.Publish) (*packets.Publish, error) {
	if !f.OnPublish(c, pk) {
		return pk, ErrIgnorePacket
	}
	return pk, nil
}
