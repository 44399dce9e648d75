package loadgen

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"
)

// target holds the broker's resolved address and the transport settings.
type target struct {
	url     *url.URL
	network string
	address string // host and port as an IP address, or a path
	tls     *tls.Config
	sources []net.Addr
	next    atomic.Uint64 // the source to use next
	secured atomic.Pointer[tls.ConnectionState]
}

// defaultPorts are the ports used for each scheme if the URL has none.
var defaultPorts = map[string]string{"tcp": "1883", "mqtt": "1883", "tls": "8883", "mqtts": "8883", "ws": "80", "wss": "443"}

// newTarget parses the URL. Unless AllowRemote is set, it rejects a broker that is not on localhost, so that
// a typo cannot put someone else's server under load.
func newTarget(ctx context.Context, c *Config) (*target, error) {
	u, err := url.Parse(c.URL)
	if err != nil {
		return nil, fmt.Errorf("broker URL: %w", err)
	}
	t := &target{url: u, network: "tcp"}
	if u.Scheme == "unix" {
		t.network, t.address = "unix", u.Path
		return t, nil
	}
	port, known := defaultPorts[u.Scheme]
	if !known {
		return nil, fmt.Errorf("broker URL %s: unknown scheme %q; use tcp, tls, ws, wss or unix", c.URL, u.Scheme)
	}
	if u.Port() != "" {
		port = u.Port()
	}
	ip, err := resolve(ctx, u.Hostname())
	if err != nil {
		return nil, fmt.Errorf("broker URL %s: %w", c.URL, err)
	}
	if !ip.IsLoopback() && !c.AllowRemote {
		return nil, fmt.Errorf("broker %s resolves to %s, which is not localhost; pass --allow-remote if you are allowed to load test it", u.Host, ip)
	}
	t.address = net.JoinHostPort(ip.String(), port)
	if u.Scheme == "tls" || u.Scheme == "mqtts" || u.Scheme == "wss" {
		t.tls = &tls.Config{ServerName: u.Hostname(), InsecureSkipVerify: c.Insecure} //nolint:gosec // the user asked for it
		if c.Group != 0 {
			t.tls.CurvePreferences = []tls.CurveID{c.Group}
		}
	}
	return t, t.setSources(c.Sources)
}

// resolve returns one address of a host. It is the one that is dialed, so the
// address that was checked is the one put under load.
func resolve(ctx context.Context, host string) (netip.Addr, error) {
	if host == "" {
		return netip.Addr{}, fmt.Errorf("the host is missing")
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, ip := range ips { // brokers on a test machine often listen on IPv4 only
		if ip = ip.Unmap(); ip.Is4() {
			return ip, nil
		}
	}
	return ips[0].Unmap(), nil
}

func (t *target) setSources(sources []string) error {
	for _, s := range sources {
		ip, err := netip.ParseAddr(s)
		if err != nil {
			return fmt.Errorf("source address: %w", err)
		}
		t.sources = append(t.sources, net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	}
	return nil
}

// dialTimeout bounds everything before the CONNECT.
const dialTimeout = 30 * time.Second

// dial opens a transport connection for MQTT.
func (t *target) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := t.dialSocket(ctx)
	if err != nil {
		return nil, err
	}
	if t.tls != nil {
		secure := tls.Client(conn, t.tls)
		if err := t.handshake(ctx, secure); err != nil {
			_ = conn.Close() // the handshake's error is the one to report
			return nil, err
		}
		conn = secure
	}
	if t.isWebsocket() {
		return upgrade(ctx, conn, t.url)
	}
	return conn, nil
}

func (t *target) dialSocket(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1, Timeout: dialTimeout}
	if len(t.sources) > 0 {
		d.LocalAddr = t.sources[(t.next.Add(1)-1)%uint64(len(t.sources))]
	}
	return d.DialContext(ctx, t.network, t.address)
}

// handshake performs the TLS handshake, and records the parameters of the first connection.
func (t *target) handshake(ctx context.Context, secure *tls.Conn) error {
	err := secure.HandshakeContext(ctx)
	if err == nil && t.secured.Load() == nil {
		state := secure.ConnectionState()
		t.secured.Store(&state)
	}
	return err
}

func (t *target) isWebsocket() bool { return t.url.Scheme == "ws" || t.url.Scheme == "wss" }

// security returns the TLS version and the key-exchange group, or "" without TLS.
func (t *target) security() string {
	if s := t.secured.Load(); s != nil {
		return tls.VersionName(s.Version) + ", " + s.CurveID.String()
	}
	return ""
}
