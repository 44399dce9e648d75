// Package proxytest runs brokers on a real socket, with clients that set their source address through the
// PROXY protocol. It is for testing behavior that depends on client addresses.
package proxytest

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Broker is a server with one listener, whose ID is t1.
type Broker struct {
	*mqtt.Server
	address string
}

// Serve runs a server until the test ends.
func Serve(t testing.TB, s *mqtt.Server) *Broker {
	t.Helper()
	l := listeners.NewTCP("t1", "127.0.0.1:0", &listeners.Config{ProxyProtocol: true})
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return &Broker{s, l.Address()}
}

// Connect connects a client from the given source address. It returns the client even if the CONNECT is
// refused.
func (b *Broker) Connect(t testing.TB, from string, pk *packets.Connect) *mqtttest.Client {
	t.Helper()
	var d net.Dialer
	conn, err := d.DialContext(t.Context(), "tcp", b.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // closed already by some tests
	family, to := "TCP4", "127.0.0.1"
	if strings.Contains(from, ":") {
		family, to = "TCP6", "::1"
	}
	if _, err := fmt.Fprintf(conn, "PROXY %s %s %s 40000 1883\r\n", family, from, to); err != nil {
		t.Fatal(err)
	}
	c := mqtttest.NewClient(t, conn, pk.Version)
	c.Send(pk)
	c.Connack = mqtttest.Expect[*packets.Connack](c)
	return c
}
