package listeners

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	weborigin "github.com/linnetmq/linnet/internal/origin"
	"github.com/linnetmq/linnet/internal/tlsrecord"
)

const (
	defaultKeepAlive        = 15 * time.Second
	keepAliveProbes         = 9 // unanswered probes before a connection is dropped
	defaultHandshakeTimeout = 10 * time.Second
	defaultWebsocketPath    = "/mqtt"
	defaultPacketSize       = 16 << 20 // as in package mqtt
)

// Config holds a listener's settings other than its address. The zero value and
// nil are good defaults. Constructors copy it; later changes have no effect.
type Config struct {
	// TLSConfig turns TLS on. NewTLS needs it; the others speak plain text
	// without it. It is cloned, never changed: see NewTLS for what is added.
	TLSConfig *tls.Config

	// AddressFamily is "ipv4", "ipv6" or "both", for listeners on TCP ports. If it is set, the address may name a
	// network interface, and a name stands for all its addresses. Otherwise, the address is used as by net.Listen.
	AddressFamily string

	// MaximumTLSRecord limits the plaintext in each TLS record of MQTT traffic, from 64 to 16384 bytes; 0 means no limit.
	// It is for devices with small buffers that cannot ask for a limit. Those that ask get theirs anyway.
	MaximumTLSRecord int

	// ProxyProtocol requires a PROXY protocol header, version 1 or 2, at the very
	// beginning of each connection, before TLS. The address it names becomes the
	// connection's RemoteAddr. A connection without a valid header is closed.
	ProxyProtocol bool

	// ProxyTrusted lists the networks whose PROXY headers are trusted; a connection
	// from elsewhere is closed. An empty list trusts loopback and private addresses
	// (RFC 1918 and RFC 4193). Peers without an IP address
	// (Unix sockets) are always trusted.
	//
	// Without ProxyProtocol, the RemoteAddr of a WebSocket from one of these networks is
	// the address that the proxy names in X-Forwarded-For or Forwarded. Other peers may
	// connect, but those headers are not trusted.
	//
	// An HTTP request or WebSocket from a loopback address may have come through a proxy
	// from anywhere. It counts as local only if the address is listed here, and no proxy
	// has named another client.
	ProxyTrusted []netip.Prefix

	// ProxyCertificates trusts a TLS-terminating proxy when its PROXY header reports a verified client
	// certificate, as HAProxy's send-proxy-v2-ssl-cn does. Hooks then see a certificate that has only that
	// common name.
	ProxyCertificates bool

	// MaximumHeaderBytes raises the limit of 8 KiB on the headers of an HTTP request. Under a Go memory limit,
	// fewer connections are then served at once.
	MaximumHeaderBytes int

	// WebsocketPath is the one path that upgrades to WebSocket, "/mqtt" when
	// empty. "*" accepts every path.
	WebsocketPath string

	// WebsocketOrigins lists the web origins ("https://app.example.com") whose pages may connect, in addition
	// to pages from the request's own host name. "null" allows pages with an opaque origin, and "*" allows
	// all. Clients that are not browsers send no Origin and are always allowed.
	WebsocketOrigins []string

	// WebsocketCompression compresses the messages of WebSocket clients that offer permessage-deflate (RFC 7692).
	WebsocketCompression bool

	// WebsocketPacketSize returns the broker's maximum packet size, for each new connection with compression. A message
	// that inflates to more than that plus 64 KiB closes the connection. nil means 16 MiB.
	WebsocketPacketSize func() uint32

	// WebsocketPages handles a WebSocket listener's HTTP requests other than
	// upgrades at WebsocketPath, such as pages or an API on the same port; nil
	// refuses them.
	WebsocketPages http.Handler

	// Healthy decides whether a WebSocket listener without WebsocketPages answers /healthz with 200 or 503. It gets
	// the request's context. nil means always 200.
	Healthy func(context.Context) bool

	// HandshakeTimeout bounds each of the PROXY header, the TLS handshake and the WebSocket upgrade. 0 means
	// 10 seconds. Time spent queued for a handshake slot is not included.
	HandshakeTimeout time.Duration

	// ConcurrentHandshakes limits how many TLS handshakes are computed at once. The others are queued, and
	// served round-robin by source address. 0 means three quarters of GOMAXPROCS, which leaves the rest to
	// connected clients. Raise it if the callbacks or keys of TLSConfig block on I/O.
	ConcurrentHandshakes int

	// ArrivingPerAddress bounds the connections per address (per /64 network for IPv6) that are
	// in a TLS handshake or speak HTTP, including before a WebSocket upgrade. Further ones are
	// closed. 0 means no limit. If Go has a memory limit, such connections get an eighth of it,
	// and the rest wait, unless none has finished for HandshakeTimeout. HTTP proxies in ProxyTrusted
	// are exempt. The next stage is bounded by the field of the same name in mqtt.Options.
	ArrivingPerAddress int

	// KeepAlive is the idle time before and between TCP keep-alive probes. 0
	// means 15 seconds; negative turns the probes off.
	KeepAlive time.Duration

	// Sockets keeps the listening socket open for the next server in this process. If nil, the socket is
	// closed with the listener.
	Sockets *Sockets

	// Relayed is only for programs that run a cluster. It supplies additional connections, which another node
	// has accepted for this address. They are relayed from their first byte, and their RemoteAddr is the
	// client's. It is closed with the listener, and may be nil.
	Relayed net.Listener

	// UnixMode is the permission of a Unix socket's file, for example 0o660. 0
	// leaves it to the process's umask.
	UnixMode os.FileMode
}

// withDefaults returns a copy of c, which may be nil, with the defaults filled in.
func (c *Config) withDefaults() Config {
	var out Config
	if c != nil {
		out = *c
	}
	if out.WebsocketPath == "" {
		out.WebsocketPath = defaultWebsocketPath
	}
	if out.HandshakeTimeout == 0 {
		out.HandshakeTimeout = defaultHandshakeTimeout
	}
	if out.KeepAlive == 0 {
		out.KeepAlive = defaultKeepAlive
	}
	out.ProxyTrusted = append([]netip.Prefix(nil), out.ProxyTrusted...)
	out.WebsocketOrigins = append([]string(nil), out.WebsocketOrigins...)
	return out
}

func (c *Config) maxPacketSize() int {
	if c.WebsocketPacketSize == nil {
		return defaultPacketSize
	}
	return int(c.WebsocketPacketSize())
}

// validate returns an error that names the field that is invalid.
func (c *Config) validate() error {
	if c.HandshakeTimeout < 0 {
		return fmt.Errorf("HandshakeTimeout is %v; use a positive duration, or 0 for %v",
			c.HandshakeTimeout, defaultHandshakeTimeout)
	}
	if n := c.MaximumTLSRecord; n != 0 && (n < tlsrecord.Minimum || n > tlsrecord.Maximum) {
		return fmt.Errorf("MaximumTLSRecord is %d; use %d to %d, or 0 for no limit", n, tlsrecord.Minimum, tlsrecord.Maximum)
	}
	if c.ArrivingPerAddress < 0 {
		return fmt.Errorf("ArrivingPerAddress is %d; use a positive number, or 0 for no limit", c.ArrivingPerAddress)
	}
	if c.ConcurrentHandshakes < 0 {
		return fmt.Errorf("ConcurrentHandshakes is %d; use a positive number, or 0 for the default", c.ConcurrentHandshakes)
	}
	if c.UnixMode&^os.ModePerm != 0 {
		return fmt.Errorf("UnixMode is %v; use permission bits only, for example 0660", c.UnixMode)
	}
	if c.WebsocketPath != "*" && !strings.HasPrefix(c.WebsocketPath, "/") {
		return fmt.Errorf(`WebsocketPath is %q; start it with a slash, or use "*" for any path`, c.WebsocketPath)
	}
	for _, prefix := range c.ProxyTrusted {
		if !prefix.IsValid() {
			return fmt.Errorf("ProxyTrusted contains an invalid network; use CIDR notation such as 10.0.0.0/8")
		}
	}
	for _, origin := range c.WebsocketOrigins {
		if err := weborigin.Valid(origin); err != nil {
			return fmt.Errorf("WebsocketOrigins contains %q: %w", origin, err)
		}
	}
	return nil
}
