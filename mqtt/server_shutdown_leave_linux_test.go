package mqtt_test

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Idle clients that can miss nothing stay connected while their server ends and after it,
// until they say something or their turn has come.
func TestLeaveIdle(t *testing.T) {
	t.Parallel()
	for _, transport := range append([]string{"tcp"}, layered...) {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			s, connect := serveLayered(t, transport, &mqtt.Options{Store: newDisk().store(t)})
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
			talks, _ := dial(durableConnect(packets.V5, "talks"), true)
			_, waits5 := dial(durableConnect(packets.V5, "waits5"), true)
			_, waits3 := dial(durableConnect(packets.V311, "waits3"), true)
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
	s, connect := serveLayered(t, "tcp", nil)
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
