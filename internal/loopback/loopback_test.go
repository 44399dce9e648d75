package loopback

import (
	"crypto/tls"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestHost(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]bool{
		"localhost": true, "LOCALHOST.": true, "app.localhost": true, "127.0.0.1": true, "127.8.9.1": true, "::1": true, "[::1]": true,
		"::ffff:127.0.0.1": true, "::1%lo": true,
		"": false, ".": false, "localhost.example.com": false, "notlocalhost": false, "0.0.0.0": false, "::": false, "192.0.2.1": false,
		"::ffff:192.0.2.1": false, "fe80::1%eth0": false, "/run/linnet": false,
	} {
		if got := Host(host); got != want {
			t.Errorf("%q: %t, want %t", host, got, want)
		}
	}
}

// text is an address of a kind that net does not know.
type text string

func (text) Network() string  { return "tcp" }
func (a text) String() string { return string(a) }

func tcp(s string) net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(s)) }

func TestEnd(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		addr net.Addr
		want bool
	}{
		{"none", nil, false},
		{"a nameless Unix socket", &net.UnixAddr{Net: "unix"}, true},
		{"loopback", tcp("127.0.0.1:1"), true},
		{"IPv4 in IPv6", tcp("[::ffff:127.0.0.1]:1"), true},
		{"IPv6 loopback", tcp("[::1]:1"), true},
		{"IPv6 loopback with a zone", tcp("[::1%lo]:1"), true},
		{"the network", tcp("10.0.0.1:1"), false},
		{"every address", tcp("0.0.0.0:1"), false},
		{"no address", &net.TCPAddr{}, false},
		{"link local with a zone", tcp("[fe80::1%eth0]:1"), false},
		{"in words", text("127.0.0.1:1"), true},
		{"in words without a port", text("::1"), true},
		{"in words, elsewhere", text("192.0.2.1"), false},
		{"words that are no address", text("localhost:1"), false},
	} {
		if got := End(tt.addr); got != tt.want {
			t.Errorf("%s: %t, want %t", tt.name, got, tt.want)
		}
	}
}

// conn is a connection with addresses of its own.
type conn struct {
	net.Conn
	remote, local net.Addr
}

func (c conn) RemoteAddr() net.Addr { return c.remote }
func (c conn) LocalAddr() net.Addr  { return c.local }

// proxied has another connection inside, and an opinion.
type proxied struct {
	conn
	why string
}

func (p proxied) NetConn() net.Conn { return p.Conn }
func (p proxied) Elsewhere() string { return p.why }

func TestElsewhere(t *testing.T) {
	t.Parallel()
	near := conn{nil, tcp("127.0.0.1:1"), tcp("127.0.0.1:1883")}
	mesh := conn{nil, tcp("127.0.0.6:1"), tcp("10.1.2.3:1883")}
	far := conn{nil, tcp("192.0.2.1:1"), tcp("10.1.2.3:1883")}
	through := func(inside net.Conn, why string) net.Conn { return proxied{conn{inside, near.remote, near.local}, why} }
	for _, tt := range []struct {
		name string
		conn net.Conn
		want string // a part of the reason
	}{
		{"near", near, ""},
		{"far", far, "192.0.2.1:1 is not a loopback address"},
		{"a service mesh", mesh, "from 127.0.0.6:1 to 10.1.2.3:1883"},
		{"a Unix socket", conn{nil, &net.UnixAddr{Net: "unix"}, &net.UnixAddr{Net: "unix", Name: "/run/x"}}, ""},
		{"without addresses", conn{}, "is not a loopback address"},
		{"none", nil, "no network connection"},
		{"named by a proxy here", through(near, ""), ""},
		{"named by a proxy elsewhere", through(far, ""), "192.0.2.1:1 is not a loopback address"},
		{"named by a proxy behind a service mesh", through(mesh, ""), "from 127.0.0.6:1"},
		{"a proxy that knows better", through(near, "it is far"), "it is far"},
		{"below TLS", tls.Server(through(near, "it is far"), nil), "it is far"},
		{"TLS", tls.Server(near, nil), ""},
	} {
		if got := Elsewhere(tt.conn); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
