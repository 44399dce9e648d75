package listeners

import (
	"errors"
	"math"
	"net"
	"net/netip"
	"runtime/debug"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
)

var (
	errTooManyPending  = errors.New("too many connections from this address have not completed the MQTT handshake; raise limits.connections_per_address or the open file limit")
	errHandshakeMemory = errors.New("too many simultaneous new connections for the memory limit (GOMEMLIMIT)")
)

// admission limits the connections that are in a TLS handshake or still speak HTTP, both per source address
// and by the memory they need.
type admission struct {
	sourceAddr func(net.Conn) netip.Addr
	timeout    time.Duration
	done       <-chan struct{} // closed with the listener; ends all waits

	perAddress  ratelimit.Quota
	memorySlots *ratelimit.Semaphore
}

// init must be called once, before the first connection is accepted.
func (a *admission) init(cfg *Config, done <-chan struct{}) {
	a.sourceAddr, a.timeout, a.done = cfg.sourceAddr, cfg.HandshakeTimeout, done
	a.perAddress.Each, a.memorySlots = cfg.ArrivingPerAddress, ratelimit.NewSemaphore(maxPendingHandshakes(cfg.MaximumHeaderBytes))
}

// enter counts a connection and waits until there is memory for it: after a restart all devices connect at
// once, possibly from one address. If it returns nil, the caller must call leave.
func (a *admission) enter(conn net.Conn) error {
	from := a.sourceAddr(conn)
	err := errTooManyPending
	if a.perAddress.Enter(from, 1) {
		if a.memorySlots.Take(from, a.timeout, a.done) {
			return nil
		}
		err = errHandshakeMemory
	}
	a.perAddress.Leave(from, 1)
	return err
}

func (a *admission) leave(conn net.Conn) {
	from := a.sourceAddr(conn)
	a.memorySlots.Leave(from)
	a.perAddress.Leave(from, 1)
}

// maxPendingHandshakes returns how many connections may be in a handshake at once, or 0 for no limit. If Go
// has a memory limit, handshakes get an eighth of it; each needs 10 to 140 KB, or more with large headers.
func maxPendingHandshakes(headerBytes int) int {
	each := max(64<<10, 4*int64(headerBytes))
	limit := debug.SetMemoryLimit(-1) // only reads the limit
	if limit == math.MaxInt64 {
		return 0
	}
	return int(min(max(limit/8/each, 2), math.MaxInt32))
}

// sourceAddr returns the address that per-address limits charge a connection to. It returns the zero Addr for
// a connection without an address, and for a trusted HTTP proxy, which carries the connections of many
// clients.
func (c *Config) sourceAddr(conn net.Conn) netip.Addr {
	remote := conn.RemoteAddr()
	if remote == nil {
		return netip.Addr{}
	}
	ap, _ := netip.ParseAddrPort(remote.String()) // the zero AddrPort otherwise
	if !c.ProxyProtocol && contains(c.ProxyTrusted, ap.Addr()) {
		return netip.Addr{}
	}
	return ap.Addr()
}
