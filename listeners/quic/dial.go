package quic

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/linnetmq/linnet/internal/datagram"
)

const (
	// dialTimeout is how long the handshake with one address of a host may take.
	dialTimeout = 20 * time.Second
	// pingInterval keeps NAT mappings alive: routers drop an idle UDP mapping after as little as 30 seconds.
	pingInterval = 15 * time.Second
)

// Dial connects to a broker at "host:port" and returns the stream for MQTT. It can be used as
// broker.Options.DialQUIC in hooks/bridge/broker.
//
// from is the local address to send from. If it is nil, the system chooses one for each packet, so the
// connection survives a change of network. A nil config uses the system's certificate authorities. Close
// waits briefly for the last bytes to arrive.
func Dial(ctx context.Context, address string, from net.IP, config *tls.Config) (net.Conn, error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "udp", service)
	if err != nil {
		return nil, err
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	config = withALPN(cmp.Or(config, &tls.Config{MinVersion: tls.VersionTLS13}))
	config.ServerName = cmp.Or(config.ServerName, host)
	// UDP does not report an unreachable address, so try IPv4 first, which more hosts have.
	slices.SortStableFunc(ips, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() })
	for _, ip := range ips {
		var c net.Conn
		c, err = dial(ctx, netip.AddrPortFrom(ip.Unmap(), uint16(port)), from, config)
		if _, silent := errors.AsType[*quic.IdleTimeoutError](err); !silent {
			return c, err
		}
	}
	return nil, fmt.Errorf("no QUIC response; check that the broker listens on this UDP port and that firewalls allow it: %w", err)
}

func dial(ctx context.Context, to netip.AddrPort, from net.IP, config *tls.Config) (net.Conn, error) {
	socket, err := datagram.Open(&net.UDPAddr{IP: from})
	if err != nil {
		return nil, err
	}
	c := &dialed{transport: &quic.Transport{Conn: buffered{socket}}}
	s := settings(dialTimeout)
	s.KeepAlivePeriod = pingInterval
	qc, err := c.transport.Dial(ctx, datagram.Path{Remote: to}, config, s)
	if err != nil {
		return nil, errors.Join(err, c.release())
	}
	stream, err := qc.OpenStreamSync(ctx)
	if err != nil {
		return nil, errors.Join(err, qc.CloseWithError(0, ""), c.release())
	}
	c.conn = newConn(qc, stream)
	return c, nil
}

// dialed is a client's connection, which has a socket of its own.
type dialed struct {
	*conn
	transport *quic.Transport
}

// LocalAddr implements net.Conn.
func (c *dialed) LocalAddr() net.Addr { return c.transport.Conn.LocalAddr() }

// Close ends the stream, waits a moment for the server to end its own, and closes the connection.
func (c *dialed) Close() error {
	if err := c.conn.Close(); err != nil {
		return err
	}
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.CloseWrite() == nil && c.stream.SetReadDeadline(time.Now().Add(c.closeTimeout())) == nil {
		_, _ = io.Copy(io.Discard, c.stream) // it ends in any case
	}
	return errors.Join(c.quic.CloseWithError(0, ""), c.release())
}

func (c *dialed) release() error { return errors.Join(c.transport.Close(), c.transport.Conn.Close()) }
