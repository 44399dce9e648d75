package listeners

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

func TestForwardedFor(t *testing.T) {
	t.Parallel()
	trusted := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/8")}
	for _, tt := range []struct{ name, peer, common, standard, want string }{
		{"nginx", "127.0.0.1:5", "203.0.113.7", "", "203.0.113.7"},
		{"two proxies", "127.0.0.1:5", "203.0.113.7, 10.1.1.1", "", "203.0.113.7"},
		{"what the client invents", "127.0.0.1:5", "192.0.2.1, 203.0.113.7", "", "203.0.113.7"},
		{"with a port", "127.0.0.1:5", "203.0.113.7:99", "", "203.0.113.7:99"},
		{"IPv6", "127.0.0.1:5", "2001:db8::1", "", "2001:db8::1"},
		{"RFC 7239", "127.0.0.1:5", "", `for=192.0.2.1, proto=https;For="[2001:db8::1]:99"`, "[2001:db8::1]:99"},
		{"RFC 7239 without a port", "127.0.0.1:5", "", `for="[2001:db8::1]";by=10.1.1.1`, "2001:db8::1"},
		{"a hidden client", "127.0.0.1:5", "", "for=192.0.2.1, for=_hidden", ""},
		{"both", "127.0.0.1:5", "203.0.113.7", "for=203.0.113.7", "203.0.113.7"},
		{"both, and one is invented", "127.0.0.1:5", "203.0.113.7", "for=192.0.2.1", "identify different clients"},
		{"only proxies", "127.0.0.1:5", "10.0.0.9, 10.1.1.1", "", "10.0.0.9"},
		{"no proxy", "203.0.113.9:5", "203.0.113.7", "", ""},
		{"nothing said", "127.0.0.1:5", "", "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r := &http.Request{RemoteAddr: tt.peer, Header: http.Header{}}
			if tt.common != "" {
				r.Header.Set("X-Forwarded-For", tt.common)
			}
			if tt.standard != "" {
				r.Header.Set("Forwarded", tt.standard)
			}
			have := ""
			addr, err := forwardedFor(r, trusted)
			if err != nil {
				have = err.Error()
			} else if addr != nil {
				have = addr.String()
			}
			if have != tt.want && (err == nil || !strings.Contains(have, tt.want)) {
				t.Errorf("%q, want %q", have, tt.want)
			}
		})
	}
}
