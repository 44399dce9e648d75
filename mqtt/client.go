package mqtt

import (
	"cmp"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// Client is a Network Connection and the client at its other end. Its identity is set before any hook sees it
// and does not change.
type Client struct {
	server    *Server
	conn      net.Conn // nil for in-process clients
	transport socket.Transport
	listener  string
	ns        *Namespace // nil for most clients

	clientID     string
	username     string
	version      packets.Version
	frameVersion packets.Version // V311 for both 3.x versions, which encode PUBLISH identically
	cleanStart   bool
	bridge       bool // see client_bridge.go
	willDenied   bool // the ACL denied the Will at CONNECT, so it is not stored
	inline       bool
	keepAlive    uint16
	connectedAt  time.Time

	// Declared by the client in CONNECT.
	receiveMaximum     uint16
	adaptiveWindow     bool        // it declared no Receive Maximum; see session_window_limit.go
	connectWait        connectWait // not from CONNECT; placed here to fill padding; guarded by mu
	maximumPacketSize  uint32      // 0: no limit
	sessionExpiry      uint32
	problemInformation bool
	responseInfo       bool
	isCollector        bool    // it is the connection of a Collector
	peerClosed         bool    // the peer closed the connection; buffered input may still be read; guarded by mu
	authMethod         *string // nil: none

	hookCache atomic.Pointer[hookSet] // cached result of hooks(), if some hooks implement OnlyFor

	session atomic.Pointer[session]
	will    atomic.Pointer[packets.Will]
	out     outbound

	lastReceived atomic.Int64 // instant at which bytes were last received
	received     received
	deadline     clock.Timer               // CONNECT timeout, then Keep Alive
	inputWait    atomic.Pointer[inputWait] // shared by CONNECTs that wait for this connection, see client_takeover.go
	shard        uint32                    // selects the shard of the statistics counters

	local      bool           // it has a connection that counts as local, see Remote.Local
	parkable   bool           // its transport is a raw socket
	shortParks uint8          // consecutive short parks; owned by the reader
	parks      uint8          // number of times parked, capped at firstParks; owned by the parker
	parked     atomic.Bool    // no goroutine reads it; whoever clears the flag starts one
	fd         int32          // its file descriptor when it was last parked
	parkedAt   atomic.Int64   // instant of the last attempt to park, 0 if never
	inbound    inboundAliases // the reader's Topic Aliases, saved while parked

	reader atomic.Pointer[inbound]  // the reader of an active connection while it is parked, see inbound_loop.go
	acks   atomic.Pointer[ackQueue] // its pending acknowledgments while it is parked without a reader

	values         atomic.Pointer[[]clientValue]
	handling       sync.Mutex  // held while a batch is handled or the Will is published, see awaitHandled
	endingFlag     atomic.Bool // set along with ending; the reader checks it after every packet
	disconnectSent sync.Once   // guards sendDisconnect

	mu     sync.Mutex
	ending error // why the connection is closing, nil until then
}

// ID returns the ClientID. Once a tenant's client is authenticated, that is its full name, such as @acme/sensor1.
func (c *Client) ID() string { return c.clientID }

// Username returns the username of the CONNECT, "" if it had none.
func (c *Client) Username() string { return c.username }

// RemoteAddr returns the client's address, as reported by the PROXY protocol if the listener uses it, or
// "local" for in-process clients. See also Remote.
func (c *Client) RemoteAddr() string {
	if c.conn == nil || c.inline {
		return cmp.Or(c.Remote().String(), localRemote)
	}
	return c.conn.RemoteAddr().String()
}

// RemoteIP returns the IP address of RemoteAddr, with IPv4-mapped addresses unmapped and without a zone. It
// returns the zero Addr if there is none, as for Unix sockets.
func (c *Client) RemoteIP() netip.Addr {
	if c.conn == nil {
		return c.Remote().Addr()
	}
	if s, ok := c.conn.(conninfo.RemoteIPer); ok {
		return s.RemoteIP()
	}
	var ap netip.AddrPort
	switch addr := c.conn.RemoteAddr().(type) {
	case nil: // a nil address
	case *net.TCPAddr:
		ap = addr.AddrPort()
	default:
		r, _ := ParseRemote(addr.String()) // an unparsable address has no IP
		ap = r.AddrPort
	}
	return ap.Addr().Unmap().WithZone("")
}

// Conn returns the connection, or nil for in-process clients. It is for inspection (TLS state, addresses),
// not for reading or writing.
func (c *Client) Conn() net.Conn { return c.conn }

// Listener returns the ID of the listener that accepted the connection.
func (c *Client) Listener() string { return c.listener }

// Version returns the protocol version.
func (c *Client) Version() packets.Version { return c.version }

// KeepAlive returns the Keep Alive in effect; 0 means none.
func (c *Client) KeepAlive() time.Duration { return time.Duration(c.keepAlive) * time.Second }

// CleanStart reports whether the client asked for a new session.
func (c *Client) CleanStart() bool { return c.cleanStart }

// ConnectedAt returns the time of the CONNECT.
func (c *Client) ConnectedAt() time.Time { return c.connectedAt }

// Inline reports whether the client is in-process and therefore exempt from ACL checks.
func (c *Client) Inline() bool { return c.inline }

type userDataKey struct{}

// UserData returns what SetUserData stored.
func (c *Client) UserData() any { return c.Value(userDataKey{}) }

// SetUserData attaches a value of the embedding program to the client.
func (c *Client) SetUserData(v any) { c.SetValue(userDataKey{}, v) }

// send queues a packet and flushes.
func (c *Client) send(pk packets.Packet) error {
	if err := c.appendPacket(pk); err != nil {
		return err
	}
	c.flush()
	return nil
}

// clientValue is a key and value that a hook has attached to a client.
type clientValue struct{ key, value any }

// Value returns what SetValue stored under key, nil if nothing. It takes no
// lock and may be called for every packet.
func (c *Client) Value(key any) any {
	if list := c.values.Load(); list != nil {
		for i := range *list {
			if (*list)[i].key == key {
				return (*list)[i].value
			}
		}
	}
	return nil
}

// SetValue attaches a value for the lifetime of the client. The key must be unique to the hook, such as a
// pointer to the hook or a value of an unexported type. It is meant for a few values per client; the
// embedding program can use SetUserData. See also [Detacher].
func (c *Client) SetValue(key, value any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.setValueLocked(key, value)
}

// setValueLocked implements SetValue. c.mu is held.
func (c *Client) setValueLocked(key, value any) {
	var next []clientValue
	if list := c.values.Load(); list != nil {
		for _, v := range *list {
			if v.key != key {
				next = append(next, v)
			}
		}
	}
	next = append(next, clientValue{key, value})
	c.values.Store(&next)
}
