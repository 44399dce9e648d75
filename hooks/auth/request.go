package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"net/netip"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Action is what a client wants to do.
type Action byte

const (
	// Connect is a request to connect.
	Connect Action = iota
	// Publish to a Topic Name.
	Publish
	// Subscribe to a Topic Filter.
	Subscribe
	// Receive a message on a Topic Name, through one of the client's subscriptions.
	Receive
)

// String returns "connect", "publish", "subscribe" or "receive".
func (a Action) String() string {
	return [...]string{"connect", "publish", "subscribe", "receive"}[a&3]
}

// ParseAction reads what String writes, and "pub", "write", "sub", "read".
func ParseAction(s string) (a Action, ok bool) {
	switch strings.ToLower(s) {
	case "connect":
		return Connect, true
	case "publish", "pub", "write":
		return Publish, true
	case "subscribe", "sub", "read":
		return Subscribe, true
	case "receive":
		return Receive, true
	}
	return 0, false
}

// access is the direction of an action as numbered in rules.
func (a Action) access() Access {
	if a == Publish {
		return WriteOnly
	}
	return ReadOnly
}

// Request describes a client and what it wants to do. A Source must not modify or retain it.
type Request struct {
	ClientID string
	Username string // "" if the client gave none
	Remote   mqtt.Remote
	// Via is the loopback address, such as a proxy's, that relays a client of unknown origin; it is invalid
	// for other clients. Rules that deny this address apply to the client. Rules that allow it do not, unless
	// they allow every address.
	Via      netip.Addr
	Listener string // ID of the listener the client connected through
	// Certificate is the client's verified TLS certificate (mTLS), or nil.
	Certificate *x509.Certificate

	// Action, and the Topic Name or Filter it is about. A filter of a shared
	// subscription comes without its prefix, which is in Share, as in "$share/group/".
	Action Action
	Topic  string
	Share  string

	// Password is set only while a client connects, and is never kept.
	Password []byte
	// Secret allows comparing with the password even after it is gone.
	Secret Secret
	// Client gives access to more, such as the certificate; nil if the request
	// is not from a live client. Packet is the CONNECT, while it is being
	// handled.
	Client *mqtt.Client
	Packet *packets.Connect

	// OtherUser reports that the source's user with this Username is not the client; see Options.OtherUser. The
	// source must not grant the client that user's permissions.
	OtherUser bool

	detached bool          // the client logged in during this run, but Client has no connection
	will     string        // the topic of the client's Will, if that was allowed at the login
	by       Authenticator // the source that authenticated the client; nil if another hook did
}

// AuthenticatedBy returns the source that has authenticated the client. It is nil if another hook did, if the client
// logged in before a restart, and for a Request that did not come from a Hook.
func (r *Request) AuthenticatedBy() Authenticator { return r.by }

// RequestOf describes a client, without its password.
func RequestOf(cl *mqtt.Client) Request {
	r := Request{
		ClientID: cl.LocalID(), Username: cl.Username(), Remote: cl.Remote(), Listener: cl.Listener(), Certificate: conninfo.Certificate(cl.Conn()), Client: cl,
	}
	if r.Remote != (mqtt.Remote{}) {
		return r
	}
	if addr := cl.RemoteIP(); addr.IsLoopback() {
		r.Via = addr
	} else if cl.Conn() == nil && r.Listener != "" { // see isRestoredWill; the address is not stored
		r.Via = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return r
}

// in reports whether the client is in a network. A relayed client is only in a network that
// covers all addresses.
func (r *Request) in(network netip.Prefix) bool {
	return network.Contains(r.Remote.Addr()) || network.Bits() == 0 && network.Contains(r.Via)
}

// isRestoredWill reports whether the request is for the Will of a client that was connected before a server
// restart. Such a client has a listener or an address, but no connection.
func (r *Request) isRestoredWill() bool {
	return r.Action == Publish && r.isRestored()
}

// isRestored reports whether the client logged in before a restart of the server.
func (r *Request) isRestored() bool {
	return !r.detached && r.Client != nil && r.Client.Conn() == nil && (r.Listener != "" || r.Remote != mqtt.Remote{})
}

// isAuthorizedWill reports whether the request is for the Will of a client whose connection is closing, and
// that Will was allowed at login.
func (r *Request) isAuthorizedWill() bool {
	return r.Action == Publish && r.will != "" && r.Topic == r.will && r.Client.Ending()
}

// Secret is a password that cannot be read, only compared.
type Secret struct{ mac [sha256.Size]byte }

// secretKey is unique to this process, so that a Secret is useless elsewhere.
var secretKey = func() []byte {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // crypto/rand never fails
	return key
}()

// NewSecret creates a Secret from a password.
func NewSecret(password []byte) (s Secret) {
	h := hmac.New(sha256.New, secretKey)
	h.Write(password)
	h.Sum(s.mac[:0])
	return s
}

// Is reports in constant time whether two Secrets come from the same password.
func (s Secret) Is(other Secret) bool { return subtle.ConstantTimeCompare(s.mac[:], other.mac[:]) == 1 }

// remoteRule is a criterion about the address: any, localhost, a network, an address with or without port, or
// a pattern with '*'.
type remoteRule struct {
	any, local bool
	prefix     netip.Prefix
	port       uint16 // 0: any port
	text       string
}

// parseRemoteRule parses "", "*", "localhost", "10.0.0.0/8", "::1", "127.0.0.1:*", "[::1]:1883", and patterns
// with '*' such as "10.1.*".
func parseRemoteRule(s string) (remoteRule, bool) {
	if s == "" || s == "*" {
		return remoteRule{any: true}, true
	}
	if p, err := netip.ParsePrefix(s); err == nil {
		return remoteRule{prefix: unmapPrefix(p)}, true
	}
	if addr, err := netip.ParseAddr(s); err == nil {
		return remoteRule{prefix: wholeAddr(addr)}, true
	}
	host, port, _ := cutPort(s)
	r := remoteRule{text: s}
	if port != "*" && port != "" {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return r, strings.Contains(s, "*")
		}
		r.port = uint16(n)
	}
	if host == "localhost" {
		return remoteRule{local: true, port: r.port}, true
	}
	if addr, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return remoteRule{prefix: wholeAddr(addr), port: r.port}, true
	}
	return remoteRule{text: s}, strings.Contains(s, "*")
}

// cutPort splits "host:port" at the last colon.
func cutPort(s string) (host, port string, ok bool) {
	before, after, ok := strings.CutLast(s, ":")
	if !ok {
		return s, "", false
	}
	return before, after, true
}

func wholeAddr(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap().WithZone("")
	return netip.PrefixFrom(addr, addr.BitLen())
}

// unmapPrefix converts an IPv4-mapped IPv6 network to an IPv4 network.
func unmapPrefix(p netip.Prefix) netip.Prefix {
	if p.Addr().Is4In6() && p.Bits() >= 96 {
		return netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96).Masked()
	}
	return p.Masked()
}

func (m *remoteRule) matches(r *Request) bool {
	switch {
	case m.any:
		return true
	case m.port != 0 && m.port != r.Remote.Port():
		return false
	case m.local:
		return r.Remote.Local
	case m.prefix.IsValid():
		return r.in(m.prefix)
	}
	return r.Remote.IsValid() && globMatch(m.text, r.Remote.AddrPort.String())
}

// globMatch reports whether pattern, in which '*' stands for any number of any
// characters, matches s.
func globMatch(pattern, s string) bool {
	head, tail, found := strings.Cut(pattern, "*")
	if !found {
		return pattern == s
	}
	s, ok := strings.CutPrefix(s, head)
	if !ok {
		return false
	}
	for {
		part, rest, more := strings.Cut(tail, "*")
		if !more {
			return strings.HasSuffix(s, part)
		}
		i := strings.Index(s, part)
		if i < 0 {
			return false
		}
		s, tail = s[i+len(part):], rest
	}
}

// passwordOf returns the password of a CONNECT, nil if it has none.
func passwordOf(pk *packets.Connect) []byte {
	if !pk.PasswordFlag {
		return nil
	}
	return pk.Password
}
