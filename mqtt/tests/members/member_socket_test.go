package members

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testcert"
)

// layers puts something on the two ends of a connection.
type layers func(accepted, dialed net.Conn) (net.Conn, net.Conn)

func noLayers(accepted, dialed net.Conn) (net.Conn, net.Conn) { return accepted, dialed }

// linkOverSockets starts two members, the first with these options. A link that ends because the machine is
// busy is dialed again, as a program does.
func linkOverSockets(t *testing.T, o *mqtt.Options, wrap layers) (a, b *mqtttest.Server) {
	t.Helper()
	var linked sync.WaitGroup
	t.Cleanup(linked.Wait)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	o.Members = &mqtt.MembersOptions{Name: "a", Others: []string{"b"}}
	a = mqtttest.NewServerWith(t, o)
	b = mqtttest.NewServerWith(t, &mqtt.Options{Members: &mqtt.MembersOptions{Name: "b", Others: []string{"a"}}})
	linked.Go(func() {
		for ended := error(nil); !errors.Is(ended, mqtt.ErrServerClosed); {
			dialed, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				return
			}
			accepted, err := l.Accept()
			if err != nil {
				dialed.Close()
				return
			}
			accepted, dialed = wrap(accepted, dialed)
			linked.Go(func() { a.Members().ServeAccepted(accepted, nil) })
			ended = b.Members().ServeDialed("a", dialed)
		}
	})
	return a, b
}

// The server takes sockets over, in another way for each kind.
func TestLinkOverSockets(t *testing.T) {
	t.Parallel()
	config := &tls.Config{Certificates: []tls.Certificate{testcert.Local().TLS()}, InsecureSkipVerify: true}
	for name, wrap := range map[string]layers{
		"TCP": noLayers,
		"TLS": func(accepted, dialed net.Conn) (net.Conn, net.Conn) {
			return tls.Server(listeners.Beneath(accepted), config), tls.Client(listeners.Beneath(dialed), config)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := linkOverSockets(t, new(mqtt.Options), wrap)
			for _, way := range [][2]*mqtttest.Server{{a, b}, {b, a}} {
				sub := mqtttest.Dial(t, way[1], mqtttest.Connect("sub"))
				sub.Subscribe("t", 1)
				for _, payload := range []string{"small", strings.Repeat("x", 1<<20)} {
					testkit.Publish(t, way[0], "t", payload, 2, false)
					if got := string(sub.Message().Payload); got != payload {
						t.Errorf("got %.20q, want %.20q", got, payload)
					}
				}
				sub.Disconnect(0)
			}
		})
	}
}

// A payload with many receivers is not copied for a socket, but written from where it is at the end of the
// batch. A batch that is stored before that leaves its memory to the next one.
func TestStoredPassThroughMessagesReachTheMemberUnchanged(t *testing.T) {
	t.Parallel()
	a, b := linkOverSockets(t, &mqtt.Options{Store: testkit.NewDisk().Store(t), Durability: mqtt.DurabilityNone}, noLayers)
	for range 100 {
		if _, err := a.SubscribeFunc("t", func(*packets.Publish) {}); err != nil {
			t.Fatal(err)
		}
	}
	sub, pub := mqtttest.Dial(t, b, mqtttest.Connect("sub")), mqtttest.Dial(t, a, mqtttest.Connect("pub"))
	sub.Subscribe("t", 0)
	mqtttest.Dial(t, b, mqtttest.Connect("other")).Subscribe("stored", 0)
	const riders = 200
	payload := func(i int) string { return fmt.Sprintf("%04d%508s", i, "") }
	var batch []packets.Packet
	for i := range riders { // QoS 2 stores what passes through
		batch = append(batch, testkit.QoS1(pub.PacketID(), "t", payload(i)), &packets.Publish{Topic: "stored", QoS: 2, PacketID: pub.PacketID()})
	}
	pub.Send(batch...)
	for next := 0; next < riders; {
		switch got := string(sub.Message().Payload); {
		case got == payload(next):
			next++
		case got > payload(next): // an earlier one comes again after a new link
			t.Fatalf("got %.10q, want %.10q", got, payload(next))
		}
	}
}
