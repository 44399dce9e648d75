package authority

import (
	"net"
	"reflect"
	"slices"
	"testing"
)

func TestHosts(t *testing.T) {
	t.Parallel()
	address := func(text string) net.Addr {
		ip, network, err := net.ParseCIDR(text)
		if err != nil {
			t.Fatal(err)
		}
		return &net.IPNet{IP: ip, Mask: network.Mask}
	}
	lan := []net.Addr{address("127.0.0.1/8"), address("::1/128"), address("192.0.2.7/24"), address("fe80::1/64"), address("2001:db8::1/64"), address("169.254.1.1/16")}
	for _, tt := range []struct {
		name      string
		addresses []net.Addr
		host      string
		want      []string
	}{
		{"in a network", lan, "box", []string{"192.0.2.7", "box", "box.local", "localhost", "127.0.0.1", "::1"}},
		{"with a domain", lan, "box.example", []string{"192.0.2.7", "box.example", "localhost", "127.0.0.1", "::1"}},
		{"alone", nil, "", []string{"localhost", "127.0.0.1", "::1"}},
	} {
		if got := hosts(tt.addresses, tt.host); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
	if all := LocalHostNames("localhost"); all[0] != "localhost" || slices.Contains(all[1:], "localhost") || !slices.Contains(all, "::1") {
		t.Errorf("%q", all)
	}
}
