package mqtt

import (
	"net"

	"github.com/linnetmq/linnet/packets"
)

// HookFuncs is a hook made of functions, for programs that want one or two
// events without defining a type. Nil functions are left out. OnConnect and
// OnSubscribe return the numeric codes used on the wire.
type HookFuncs struct {
	// OnAccept returns false to close a new connection at once.
	OnAccept func(conn net.Conn) bool
	// OnConnect authenticates without a password: CodeSuccess (0) admits the client, any
	// other code refuses it with that code. When it is set, clients may publish and
	// subscribe freely unless an ACLChecker among the other hooks decides. If OnLogin is
	// set as well, that is asked first, and both must admit the client.
	OnConnect func(c *Client) packets.Code
	// OnSubscribe is asked for every filter and returns the maximum QoS granted (0,
	// 1, 2; never more than was asked for), or the Reason Code of the refusal:
	// 0x80, or one from 0x81 up, which 3.x clients see as 0x80.
	OnSubscribe func(c *Client, sub packets.Subscription) packets.Code
	// OnPublish returns false to acknowledge the message and deliver it to nobody.
	OnPublish func(c *Client, pk *packets.Publish) bool
	// OnClose is told that an established connection is over; err is nil after
	// a DISCONNECT.
	OnClose func(c *Client, err error)
	// OnStop is called last when the server stops.
	OnStop func()
	// OnLogin checks the user name and password of a CONNECT, which are empty if it has none.
	// False refuses the client with 0x86, whatever other hooks would say and in whatever
	// order they were added. True admits it, unless another hook denies it.
	//
	// Admitted clients may use every topic that no OnACLCheck denies; if a hook has the
	// OnACLCheck that returns a bool, only those that it allows.
	//
	// OnLogin may block, as for a database: see [Client.Context]. It is not asked about
	// clients that use enhanced authentication, which an EnhancedAuthenticator must admit.
	OnLogin func(c *Client, username string, password []byte) bool
}

// addTo adds the functions that are set.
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

// authenticate is asked about clients that every OnLogin has accepted.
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
