package delivery

import (
	"net"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A packet that fits the memory budget by its size on the wire is refused if its many
// small parts do not, before memory is taken for them.
func TestMemoryBudgetCountsPartsOfPackets(t *testing.T) {
	t.Parallel()
	const parts = 40_000 // of five bytes
	user := packets.Properties{User: make([]packets.UserProperty, parts)}
	subscriptions, filters := make([]packets.Subscription, parts), make([]string, parts)
	for i := range filters {
		filters[i] = "ab"
		subscriptions[i].Filter = "ab"
	}
	payload := make([]byte, 5*parts)
	will := testkit.CleanConnect(packets.V5, "c")
	will.WillFlag, will.Will = true, packets.Will{Topic: "w", Properties: user}
	for _, tt := range []struct {
		name    string
		pk      packets.Packet
		refused bool
	}{
		{"PUBLISH with a payload", &packets.Publish{Topic: "t", QoS: 1, PacketID: 1, Payload: payload}, false},
		{"PUBLISH with User Properties", &packets.Publish{Topic: "t", QoS: 1, PacketID: 1, Properties: user}, true},
		{"SUBSCRIBE", &packets.Subscribe{PacketID: 1, Subscriptions: subscriptions}, true},
		{"SUBSCRIBE with few bytes and many subscriptions", &packets.Subscribe{PacketID: 1, Subscriptions: subscriptions[:10_000]}, true},
		{"UNSUBSCRIBE", &packets.Unsubscribe{PacketID: 1, Filters: filters}, true},
		{"DISCONNECT", &packets.Disconnect{Properties: user}, true},
		{"CONNECT with a Will", will, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := mqtttest.NewServerWith(t, &mqtt.Options{MemoryBudget: 1 << 20, MaximumConnectPacketSize: 1 << 20, SysTopicResendInterval: -1})
				c := mqtttest.NewClient(t, s.Conn(t), packets.V5)
				if tt.pk.Type() != packets.TypeConnect {
					c.Send(testkit.CleanConnect(packets.V5, "c"))
					mqtttest.Expect[*packets.Connack](c)
				}
				c.Send(tt.pk)
				switch {
				case !tt.refused:
					mqtttest.Expect[*packets.Puback](c)
				case tt.pk.Type() == packets.TypeConnect:
					c.ExpectClosed()
				default:
					c.ExpectDisconnect(packets.ErrQuotaExceeded)
				}
				synctest.Wait()
				if held := s.Stats().HeldBytes; held != 0 {
					t.Errorf("%d bytes are held at the end", held)
				}
			})
		})
	}
}

// Packets that are not complete count against the memory budget with what has come of them.
func TestMemoryBudgetCountsIncompletePackets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const budget = 4 << 20
		s := mqtttest.NewServerWith(t, &mqtt.Options{MemoryBudget: budget, SysTopicResendInterval: -1})
		frame := testkit.Encode(t, packets.V5, &packets.Publish{Topic: "t", Payload: make([]byte, 1<<20)})
		var conns []net.Conn
		for i := range 16 {
			conn := s.Conn(t)
			c := mqtttest.NewClient(t, conn, packets.V5)
			c.Send(testkit.CleanConnect(packets.V5, strconv.Itoa(i)))
			mqtttest.Expect[*packets.Connack](c)
			conns = append(conns, conn)
		}
		for _, conn := range conns {
			_, _ = conn.Write(frame[:len(frame)-1]) // the server may end it in the middle
			synctest.Wait()
			if held := s.Stats().HeldBytes; held > budget {
				t.Errorf("%d bytes are held", held)
			}
		}
		if n := s.Stats().ClientsConnected; n == 0 || n > 8 {
			t.Errorf("%d clients are connected, want some that are within the budget", n)
		}
		for _, conn := range conns {
			_ = conn.Close()
		}
		testkit.Advance(time.Second)
		if held := s.Stats().HeldBytes; held != 0 {
			t.Errorf("%d bytes are held at the end", held)
		}
	})
}
