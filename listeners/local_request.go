package listeners

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/loopback"
)

// provenance is what an HTTP request reveals about the location of its client, apart from the connection's
// addresses.
type provenance struct {
	origin       string // the Origin header, "" if there is none
	forwarded    bool   // the headers show that an HTTP proxy forwarded the request
	forLocalhost bool   // the Host header names localhost
	trustedPeer  bool   // the peer is in ProxyTrusted: a proxy there would have named its client
}

func provenanceOf(r *http.Request, trusted []netip.Prefix) provenance {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	return provenance{
		origin:    strings.Clone(r.Header.Get("Origin")), // do not pin the whole header in memory
		forwarded: forwarded(r.Header), forLocalhost: localHost(&url.URL{Host: r.Host}),
		trustedPeer: err == nil && contains(trusted, peer.Addr()),
	}
}

// nonLocalReason returns why a request from a loopback address is not treated as local, or "" if it is.
// Headers can disqualify a request but never prove that it is local: a proxy may add none, and may either
// forward or replace the Host header.
func (p *provenance) nonLocalReason() string {
	switch {
	case p.forwarded:
		return "the request headers show that an HTTP proxy forwarded it"
	case !p.forLocalhost:
		return "the Host header is not localhost, which suggests a proxy"
	case p.origin != "" && !localOrigin(p.origin):
		return "the request came from a page at " + p.origin
	case !p.trustedPeer:
		return "HTTP requests and WebSockets from a loopback address may have been forwarded by a local HTTP proxy; if no proxy on this host hides its " +
			"clients' addresses, set proxy_trusted: [127.0.0.0/8, ::1/128]"
	}
	return ""
}

var _ conninfo.Locator = (*WebsocketConn)(nil)

// Elsewhere returns why the client is not treated as local, or "" if it is. See the function Elsewhere.
func (c *WebsocketConn) Elsewhere() string { return c.from.nonLocalReason() }

// LocalRequest reports whether an HTTP request comes from a process on this host, as determined by Elsewhere.
func LocalRequest(r *http.Request) bool { return Elsewhere(r) == "" }

// Elsewhere returns why an HTTP request is not treated as local, or "" if it is. A request is local if both
// ends of its connection are loopback addresses, its source is in ProxyTrusted (the operator's assurance that
// proxies there identify their clients), and its headers name no other client, host or origin. An http.Server
// that is not a listener of this package must use ConnContext.
func Elsewhere(r *http.Request) string {
	v, ok := r.Context().Value(connInfoKey{}).(*connInfo)
	if !ok {
		return "the request's connection is unknown; the http.Server needs listeners.ConnContext"
	}
	if why := conninfo.Elsewhere(v.conn); why != "" {
		return why
	}
	p := provenanceOf(r, v.trusted)
	return p.nonLocalReason()
}

// ClientOf returns the address of a request's client, with its port if that is known: the one
// that a proxy in ProxyTrusted names in X-Forwarded-For or Forwarded, or else the request's
// RemoteAddr, which already reflects any PROXY header. It needs ConnContext as Elsewhere does.
func ClientOf(r *http.Request) string {
	if v, ok := r.Context().Value(connInfoKey{}).(*connInfo); ok && !namedByHeader(v.conn) {
		if named, err := forwardedFor(r, v.trusted); named != nil && err == nil {
			return named.String()
		}
	}
	return r.RemoteAddr
}

// namedByHeader reports whether the connection's source address comes from a PROXY header.
func namedByHeader(conn net.Conn) bool {
	_, named := conninfo.Find[*ProxyConn](conn)
	return named
}

// connInfo is the connection data that ConnContext stores for Elsewhere and ClientOf.
type connInfo struct {
	conn    net.Conn
	trusted []netip.Prefix
}

type connInfoKey struct{}

// ConnContext returns a function for http.Server.ConnContext that makes the connection available to Elsewhere
// and LocalRequest. trusted is like Config.ProxyTrusted. The listeners of this package already use it.
func ConnContext(trusted ...netip.Prefix) func(context.Context, net.Conn) context.Context {
	return func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, connInfoKey{}, &connInfo{conn, trusted})
	}
}

// localOrigin reports whether the host of a web origin is localhost, a subdomain of it, or a loopback
// address.
func localOrigin(origin string) bool {
	u, err := url.Parse(origin)
	return err == nil && localHost(u)
}

// localHost reports whether a URL refers to localhost.
func localHost(u *url.URL) bool { return loopback.Host(u.Hostname()) }

// forwarded reports whether a request has a header that proxies add: Forwarded (RFC 7239), Via (RFC 9110,
// 7.6.3), or a common nonstandard one.
func forwarded(header http.Header) bool {
	for name := range header {
		if name == "Forwarded" || name == "Via" || name == "X-Real-Ip" || strings.HasPrefix(name, "X-Forwarded-") {
			return true
		}
	}
	return false
}
