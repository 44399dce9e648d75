package listeners

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// servedFamilies returns the loopback addresses at which a new listener accepts connections.
func servedFamilies(t *testing.T, address, family string, sockets *Sockets) (served []string) {
	t.Helper()
	l := NewTCP("a", address, &Config{AddressFamily: family, Sockets: sockets})
	ln, err := l.bind()
	if err != nil {
		t.Fatal(err)
	}
	sockets.Trim()
	var accepting sync.WaitGroup
	defer func() { ln.Close(); accepting.Wait(); sockets.release(&l.acceptor) }()
	accepting.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			conn.Write([]byte(t.Name()))
			conn.Close()
		}
	})
	_, port, _ := net.SplitHostPort(address)
	for _, host := range []string{"127.0.0.1", "::1"} {
		if conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", net.JoinHostPort(host, port)); err == nil {
			if greeting, _ := io.ReadAll(conn); string(greeting) == t.Name() {
				served = append(served, host)
			}
			conn.Close()
		}
	}
	return served
}

// Each listener replaces the previous one, as in a reload. The first inherits a socket for both families.
func TestAddressFamilies(t *testing.T) {
	need.Linux(t, "the interface lo")
	port := testport.For(t)
	old, err := new(net.ListenConfig).Listen(t.Context(), "tcp", ":"+port)
	if err != nil {
		t.Fatal(err)
	}
	file, _ := fileOf(old)
	old.Close()
	sockets, err := NewSockets(Socket{ID: "a", Address: "0.0.0.0:" + port, File: file})
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	const v4, v6, both = "127.0.0.1", "::1", "127.0.0.1 ::1"
	for _, tt := range []struct{ host, family, want string }{
		{"0.0.0.0", "ipv4", v4},
		{"0.0.0.0", "", both},
		{"0.0.0.0", "ipv4", v4},
		{"", "ipv6", v6},
		{"", "both", both},
		{"localhost", "both", both},
		{"lo", "ipv4", v4},
		{"lo", "both", both},
		{"lo", "ipv6", v6},
	} {
		if !testport.HasIPv6() {
			if tt.want == v6 {
				continue
			}
			tt.want = v4
		}
		if got := strings.Join(servedFamilies(t, tt.host+":"+port, tt.family, sockets), " "); got != tt.want {
			t.Errorf("%q with %q: got %s, want %s", tt.host, tt.family, got, tt.want)
		}
	}
	for _, family := range []string{"ipv6", "ipx"} {
		if err := NewTCP("a", "127.0.0.1:0", &Config{AddressFamily: family}).Listen(nil); err == nil {
			t.Errorf("%s is accepted", family)
		}
	}
}
