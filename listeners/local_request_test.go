package listeners

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

// requests are what clients and proxies send from a loopback address, and why they do not
// count as this machine's where proxies are trusted to name their clients.
var requests = []struct{ name, host, header, elsewhere string }{
	{"a program", "localhost:8083", "X-Other: 1", ""},
	{"a local page", "localhost:8083", "Origin: http://localhost:3000", ""},
	{"a page below localhost", "localhost:8083", "Origin: http://app.localhost.", ""},
	{"a page by address", "localhost:8083", "Origin: http://[::1]:3000", ""},
	{"a page from elsewhere", "localhost:8083", "Origin: https://evil.example.com", "a page at https://evil.example.com"},
	{"a page with a name like localhost", "localhost:8083", "Origin: http://localhost.example.com", "a page at"},
	{"a page without an origin", "localhost:8083", "Origin: null", "a page at null"},
	{"forwarded", "localhost:8083", "X-Forwarded-For: 203.0.113.7", "forwarded it"},
	{"forwarded by the standard", "localhost:8083", "Forwarded: for=203.0.113.7", "forwarded it"},
	{"forwarded for this machine", "localhost:8083", "X-Forwarded-For: 127.0.0.1", "forwarded it"},
	{"by a gateway", "localhost:8083", "Via: 1.1 proxy", "forwarded it"},
	{"forwarded for an address", "localhost:8083", "X-Real-IP: 127.0.0.1", "forwarded it"},
	{"forwarded with the scheme only", "localhost:8083", "X-Forwarded-Proto: https", "forwarded it"},
	{"to an address of this machine", "127.0.0.1:8083", "X-Other: 1", ""},
	{"to an IPv6 address of this machine", "[::1]:8083", "X-Other: 1", ""},
	{"to localhost in capitals", "LOCALHOST", "X-Other: 1", ""},
	{"to a public name", "app.example.com", "X-Other: 1", "Host"},
	{"to a name of a proxy's own", "linnet_backend", "X-Other: 1", "Host"},
	{"to an address of the network", "192.0.2.7:8083", "X-Other: 1", "Host"},
}

// A request is this machine's by the operator's word alone, and no header helps without it.
func TestRequestElsewhere(t *testing.T) {
	t.Parallel()
	for _, trusted := range []string{"", "10.0.0.0/8", "127.0.0.1/32"} {
		cfg := &Config{WebsocketOrigins: []string{"*"}}
		if trusted != "" {
			cfg.ProxyTrusted = []netip.Prefix{netip.MustParsePrefix(trusted)}
		}
		found := make(chan string, 1)
		cfg.WebsocketPages = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			why := Elsewhere(r)
			if LocalRequest(r) != (why == "") {
				why = "LocalRequest says otherwise than " + why
			}
			found <- why
		})
		l := NewWebsocket("x", "127.0.0.1:0", cfg)
		establish, conns := handOver()
		start(t, l, nil, establish)
		for _, tt := range requests {
			t.Run(trusted+" "+tt.name, func(t *testing.T) {
				ask(t, l.Address(), upgradeRequest("/mqtt", tt.host, offerMQTT, tt.header))
				conn := receive(t, conns, "the connection")
				defer conn.Close()
				ws := conn.(*WebsocketConn)
				ask(t, l.Address(), "GET /page HTTP/1.1\r\nHost: "+tt.host+"\r\n"+tt.header+"\r\n\r\n")
				page := receive(t, found, "the request")
				if trusted != "127.0.0.1/32" {
					if ws.Elsewhere() == "" || page == "" {
						t.Errorf("taken for this machine's: WebSocket %q, page %q", ws.Elsewhere(), page)
					}
					return
				}
				if why := ws.Elsewhere(); !strings.Contains(why, tt.elsewhere) || (why == "") != (tt.elsewhere == "") || why != page {
					t.Errorf("WebSocket %q, page %q, want %q", ws.Elsewhere(), page, tt.elsewhere)
				}
			})
		}
	}
}

func TestRequestOfAnotherServer(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		trusted []netip.Prefix // nil: there is no ConnContext
		want    string
	}{
		"without ConnContext": {nil, "ConnContext"},
		"not trusted":         {[]netip.Prefix{}, "proxy_trusted"},
		"trusted":             {[]netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := make(chan string, 1)
			s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { found <- Elsewhere(r) }))
			if tt.trusted != nil {
				s.Config.ConnContext = ConnContext(tt.trusted...)
			}
			s.StartTLS()
			t.Cleanup(s.Close)
			resp, err := s.Client().Get(s.URL)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if why := <-found; !strings.Contains(why, tt.want) || (why == "") != (tt.want == "") {
				t.Errorf("%q, want %q", why, tt.want)
			}
		})
	}
}

// Where the client of a request is, a trusted proxy says, and nobody else.
func TestClientOf(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	for name, tt := range map[string]struct {
		conn            net.Conn
		trusted, header string
		want            string
	}{
		"no proxy":                  {here, "10.0.0.0/8", "", "10.0.0.1:5"},
		"a proxy":                   {here, "10.0.0.0/8", "192.0.2.7", "192.0.2.7"},
		"a proxy that is not known": {here, "172.16.0.0/12", "192.0.2.7", "10.0.0.1:5"},
		"a PROXY header":            {&ProxyConn{Conn: here}, "10.0.0.0/8", "192.0.2.7", "10.0.0.1:5"},
	} {
		ctx := ConnContext(netip.MustParsePrefix(tt.trusted))(t.Context(), tt.conn)
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody)
		r.RemoteAddr = "10.0.0.1:5"
		if tt.header != "" {
			r.Header.Set("X-Forwarded-For", tt.header)
		}
		if got := ClientOf(r); got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
	}
}
