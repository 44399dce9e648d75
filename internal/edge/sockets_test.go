package edge_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
	"github.com/linnetmq/linnet/test/testcert"
)

// The broker knows as much about a client at an edge as about its own, and the order of a client's connections holds
// with real sockets, which the edge parks.
func TestSockets(t *testing.T) {
	t.Parallel()
	ca := testcert.Authority("ca")
	server := &tls.Config{Certificates: []tls.Certificate{ca.Issue(testcert.ForHosts("127.0.0.1")).TLS()}, ClientCAs: ca.Pool(), ClientAuth: tls.RequireAndVerifyClientCert}
	client := &tls.Config{Certificates: []tls.Certificate{ca.Issue(testcert.ForHosts("pump7")).TLS()}, RootCAs: ca.Pool()}
	plain := func(address string) (net.Conn, error) { return net.Dial("tcp", address) }
	for _, tt := range []struct {
		name   string
		config *listeners.Config
		dial   func(address string) (net.Conn, error)
		want   string
	}{
		{"tcp", nil, plain, "tcp 127.0.0.1 local=true []"},
		{"tls", &listeners.Config{TLSConfig: server}, func(a string) (net.Conn, error) { return tls.Dial("tcp", a, client) }, "tls 127.0.0.1 local=true [pump7]"},
		{"proxy", &listeners.Config{ProxyProtocol: true}, func(a string) (net.Conn, error) {
			conn, err := plain(a)
			if err == nil {
				_, err = conn.Write([]byte("PROXY TCP4 192.0.2.7 192.0.2.1 5000 1883\r\n"))
			}
			return conn, err
		}, "proxy 192.0.2.7 local=false []"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			pollers, err := edge.NewPollers()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(pollers.Close)
			s, link := linked(t, edgetest.Options{Pollers: pollers}, &mqtt.HookFuncs{OnConnect: func(c *mqtt.Client) packets.Code {
				var names []string
				if cert := conninfo.Certificate(c.Conn()); cert != nil {
					names = cert.DNSNames
				}
				if got := fmt.Sprintf("%s %s local=%t %v", c.Listener(), c.RemoteIP(), c.Remote().Local, names); got != tt.want {
					t.Errorf("the broker sees %s, want %s", got, tt.want)
				}
				return packets.CodeSuccess
			}})
			l := listeners.NewTCP(tt.name, "127.0.0.1:0", tt.config)
			link.Serve(t, l)
			s.Via(func() (net.Conn, error) { return tt.dial(l.Address()) })
			sub := dial(t, s, "sub")
			sub.Subscribe("#", 0)
			for i := range 20 {
				if i == 10 {
					pollers.KeepBusy()
				}
				c, payload := dialWithWill(t, s, "c"), strings.Repeat(strconv.Itoa(i), 1+i*i*100)
				for range i { // with enough of them, the event loop reads the client
					c.Ping()
				}
				c.Publish("t", payload, 0, false)
				c.Send(&packets.Disconnect{})
				next := dial(t, s, "c")
				next.Publish("t", "next", 0, false)
				expect(t, sub, payload, "next")
			}
			last := dial(t, s, "c")
			dial(t, s, "c")
			last.ExpectDisconnect(packets.ErrSessionTakenOver)
		})
	}
}
