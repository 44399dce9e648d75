package mqtt

import (
	"net/netip"
	"strings"

	"github.com/linnetmq/linnet/internal/loopback"
)

// Remote is a client's network location, as used by address-based rules.
type Remote struct {
	// AddrPort is the client's address, as reported by the PROXY protocol if the listener uses it. It is
	// invalid for clients without an address, such as those on a Unix socket.
	netip.AddrPort
	// Local reports whether the client counts as being on localhost: it connected from one loopback address
	// to another, over a Unix socket, or in-process. All rules about local clients use this field. A client
	// that is not local never has a loopback address in AddrPort, since such an address belongs to a proxy or
	// a service mesh.
	Local bool
}

// localRemote is the string form of a local Remote without an address.
const localRemote = "local"

// String returns "address:port", "address" if there is no port, "local" for a local client without an
// address, or "" if nothing is known. ParseRemote accepts all of these.
func (r Remote) String() string {
	switch {
	case !r.IsValid() && r.Local:
		return localRemote
	case !r.IsValid():
		return ""
	case r.Port() == 0:
		return r.Addr().String()
	}
	return r.AddrPort.String()
}

// ParseRemote parses an address with or without a port, "local", or "" for an unknown address.
func ParseRemote(s string) (r Remote, ok bool) {
	if s == "" || s == localRemote {
		return Remote{Local: s != ""}, true
	}
	ap, err := netip.ParseAddrPort(s)
	if err != nil {
		addr, err := netip.ParseAddr(strings.Trim(s, "[]"))
		if err != nil {
			return Remote{}, false
		}
		ap = netip.AddrPortFrom(addr, 0)
	}
	addr := ap.Addr().Unmap().WithZone("")
	return Remote{AddrPort: netip.AddrPortFrom(addr, ap.Port()), Local: loopback.Addr(addr)}, true
}

// Remote returns the client's network location. For a Will published after a server restart, it is the
// location from which the Will was set. Other offline sessions have no location.
func (c *Client) Remote() Remote {
	if c.conn != nil {
		return c.connectedFrom()
	}
	if r, ok := c.Value(remoteKey{}).(Remote); ok {
		return r
	}
	return Remote{Local: c.inline}
}

// connectedFrom implements Remote for a client with a connection.
func (c *Client) connectedFrom() (r Remote) {
	if addr := c.conn.RemoteAddr(); addr != nil {
		r, _ = ParseRemote(addr.String()) // an unrecognized address matches no address rule
	}
	if r.Local && !c.local {
		return Remote{}
	}
	r.Local = c.local
	return r
}

// remoteKey is the key under which a client without a connection holds its Remote.
type remoteKey struct{}
