package mqtt_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	baresocket "github.com/linnetmq/linnet/internal/bare"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A connection with layers parks and wakes as often as one likes, also in the
// middle of its traffic.
func TestLayersPark(t *testing.T) {
	t.Parallel()
	for _, transport := range testkit.LayeredServer {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, dial := testkit.ServeLayered(t, transport, nil)
			clients := make([]*mqtttest.Client, 8)
			for i := range clients {
				id := fmt.Sprint("c", i)
				clients[i] = mqtttest.NewClient(t, dial(), packets.V5)
				clients[i].Send(testkit.CleanConnect(packets.V5, id))
				mqtttest.Expect[*packets.Connack](clients[i])
				clients[i].Subscribe(id, 1)
				for range 2 {
					mqtt.Park(t, s.Server, id)
					if err := s.Publish(id, []byte("to a parked one"), false, 1); err != nil {
						t.Fatal(err)
					}
					testkit.ExpectPublish(t, clients[i], "to a parked one")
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
						payload := string(testkit.Numbered(n, 1+n*n*n))
						c.Send(&packets.Publish{Topic: fmt.Sprint("c", i), Payload: []byte(payload)})
						testkit.ExpectPublish(t, c, payload)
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
	for _, transport := range testkit.LayeredServer {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, dial := testkit.ServeLayered(t, transport, nil)
			conn := dial()
			c := mqtttest.NewClient(t, conn, packets.V5)
			c.Send(testkit.CleanConnect(packets.V5, "c"))
			mqtttest.Expect[*packets.Connack](c)
			c.Subscribe("t", 0)
			mqtt.Park(t, s.Server, "c")
			if err := s.Publish("t", []byte("x"), false, 0); err != nil {
				t.Fatal(err)
			}
			testkit.ExpectPublish(t, c, "x")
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

// [MQTT-4.6.0-2]
func TestPendingAcknowledgmentsKeepTheirOrderWhileParked(t *testing.T) {
	t.Parallel()
	sc := testkit.NewScenario(t, packets.V5)
	sc.ConnectDurable("sub").Subscribe("stored", 1)
	_, address, _ := strings.Cut(sc.URL(t), "://")
	sc.Via(func() (net.Conn, error) { return net.Dial("tcp", address) })
	pub := sc.ConnectClean("pub")
	resume := sync.OnceFunc(sc.Stop())
	defer resume()
	topics := []string{"stored", "other", "stored"}
	for i, topic := range topics {
		pub.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: uint16(i + 1)})
		pub.Ping() // fails at an early PUBACK
		mqtt.Park(t, sc.Server.Server, "pub")
	}
	resume()
	for i := range topics {
		if id := mqtttest.Expect[*packets.Puback](pub).PacketID; int(id) != i+1 {
			t.Errorf("PUBACK %d is for packet %d", i+1, id)
		}
	}
}

// Idle clients that can miss nothing stay connected while their server ends and after it,
// until they say something or their turn has come.
func TestLeaveIdle(t *testing.T) {
	t.Parallel()
	for _, transport := range append([]string{"tcp"}, testkit.LayeredServer...) {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, connect := testkit.ServeLayered(t, transport, &mqtt.Options{Store: testkit.NewDisk().Store(t)})
			dial := func(pk *packets.Connect, subscribes bool) (*mqtttest.Client, net.Conn) {
				t.Helper()
				conn := connect()
				c := mqtttest.NewClient(t, conn, pk.Version)
				c.Send(pk)
				mqtttest.Expect[*packets.Connack](c)
				if subscribes {
					c.Subscribe("t", 1)
				}
				mqtt.Park(t, s.Server, pk.ClientID)
				return c, conn
			}
			misses, _ := dial(&packets.Connect{Version: packets.V5, ClientID: "misses", CleanStart: true}, true)
			talks, _ := dial(testkit.DurableConnect(packets.V5, "talks"), true)
			_, waits5 := dial(testkit.DurableConnect(packets.V5, "waits5"), true)
			_, waits3 := dial(testkit.DurableConnect(packets.V311, "waits3"), true)
			_, publishes := dial(&packets.Connect{Version: packets.V5, ClientID: "publishes", CleanStart: true}, false)

			n, disconnect := s.LeaveIdle()
			if n != 4 {
				t.Errorf("%d clients are left, want 4", n)
			}
			if err := s.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			misses.ExpectDisconnect(packets.ErrServerShuttingDown)

			all := make(chan struct{})
			go func() { //arch:ok waited for below
				disconnect(time.Hour)
				close(all)
			}()
			talks.Send(&packets.Pingreq{})
			for _, pk := range talks.ReceiveUntilClosed() {
				if bye, is := pk.(*packets.Disconnect); !is || bye.Code != packets.ErrServerShuttingDown {
					t.Errorf("who says something gets %+v", pk)
				}
			}
			for _, conn := range []net.Conn{waits5, waits3, publishes} {
				if err := conn.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
					t.Fatal(err)
				}
				if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("who waits has read %d bytes, %v; want silence", n, err)
				}
				if err := conn.Close(); err != nil {
					t.Log(err) // TLS cannot take leave after the time is over
				}
			}
			<-all // they have gone by themselves
		})
	}
}

// When its turn has come a client is told as by Shutdown.
func TestLeftOpenClientsAreDisconnectedOnSchedule(t *testing.T) {
	t.Parallel()
	s, connect := testkit.ServeLayered(t, "tcp", nil)
	var clients []*mqtttest.Client
	for _, id := range []string{"a", "b", "c"} {
		c := mqtttest.NewClient(t, connect(), packets.V5)
		c.Send(&packets.Connect{Version: packets.V5, ClientID: id, CleanStart: true})
		mqtttest.Expect[*packets.Connack](c)
		mqtt.Park(t, s.Server, id)
		clients = append(clients, c)
	}
	n, disconnect := s.LeaveIdle()
	if n != len(clients) {
		t.Errorf("%d clients are left, want all", n)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	disconnect(30 * time.Millisecond)
	if took := time.Since(began); took < 30*time.Millisecond {
		t.Errorf("all were disconnected after %v", took)
	}
	for _, c := range clients {
		c.ExpectDisconnect(packets.ErrServerShuttingDown)
	}
}
