package mqtt_test

import (
	"fmt"
	"net"
	"sync"
	"testing"

	baresocket "github.com/linnetmq/linnet/internal/bare"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A connection with layers parks and wakes as often as one likes, also in the
// middle of its traffic.
func TestLayersPark(t *testing.T) {
	t.Parallel()
	for _, transport := range layered {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, dial := serveLayered(t, transport, nil)
			clients := make([]*mqtttest.Client, 8)
			for i := range clients {
				id := fmt.Sprint("c", i)
				clients[i] = mqtttest.NewClient(t, dial(), packets.V5)
				clients[i].Send(cleanConnect(packets.V5, id))
				mqtttest.Expect[*packets.Connack](clients[i])
				clients[i].Subscribe(id, 1)
				for range 2 {
					mqtt.Park(t, s.Server, id)
					if err := s.Publish(id, []byte("to a parked one"), false, 1); err != nil {
						t.Fatal(err)
					}
					expectPublish(t, clients[i], "to a parked one")
					clients[i].Ping()
				}
			}
			mqtt.KeepLoopBusy(s.Server)
			done := make(chan struct{})
			var sweeper, wg sync.WaitGroup
			sweeper.Go(func() {
				for {
					select {
					case <-done:
						return
					default:
						mqtt.AskToPark(s.Server)
					}
				}
			})
			for i, c := range clients {
				wg.Go(func() {
					for n := range 30 {
						payload := string(numbered(n, 1+n*n*n))
						c.Send(&packets.Publish{Topic: fmt.Sprint("c", i), Payload: []byte(payload)})
						expectPublish(t, c, payload)
					}
				})
			}
			wg.Wait()
			close(done)
			sweeper.Wait()
		})
	}
}

// The socket below the layers is bare while it is parked, and stays so when it is written to.
func TestSocketUnderLayersIsBareWhileParked(t *testing.T) {
	t.Parallel()
	for _, transport := range layered {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, dial := serveLayered(t, transport, nil)
			conn := dial()
			c := mqtttest.NewClient(t, conn, packets.V5)
			c.Send(cleanConnect(packets.V5, "c"))
			mqtttest.Expect[*packets.Connack](c)
			c.Subscribe("t", 0)
			mqtt.Park(t, s.Server, "c")
			if err := s.Publish("t", []byte("x"), false, 0); err != nil {
				t.Fatal(err)
			}
			expectPublish(t, c, "x")
			client, _ := s.Client("c")
			if got, want := client.RemoteAddr(), conn.LocalAddr().String(); got != want {
				t.Errorf("it is at %s, want %s", got, want)
			}
			if socket, ok := innermost(client.Conn()).(*baresocket.Conn); !ok || socket.Opened() != nil {
				t.Errorf("its socket, a %T, is not bare", innermost(client.Conn()))
			}
		})
	}
}

func innermost(conn net.Conn) net.Conn {
	if outer, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return innermost(outer.NetConn())
	}
	return conn
}
