package store

import (
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A server whose place another one has taken acknowledges nothing that only it knows, however
// the acknowledgement would leave.
func TestLease(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		hooks  []any
		behind bool // another acknowledgement waits for the store
		qos    byte
	}{
		{name: "QoS 1", qos: 1},
		{name: "QoS 2", qos: 2},
		{name: "a hook sees what is sent", qos: 1, hooks: []any{seesSent{}}},
		{name: "behind one that waits for the store", qos: 1, behind: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			var lost atomic.Bool
			asked := make(chan struct{}, 100)
			d := testkit.NewDisk()
			s := d.NewServer(t, &mqtt.Options{Lease: func() bool {
				asked <- struct{}{}
				return !lost.Load()
			}}, test.hooks...)
			away := mqtttest.Dial(t, s, testkit.Durable("away"))
			away.Subscribe("stored", 1)
			away.Close()
			c := mqtttest.Dial(t, s, mqtttest.Connect("publisher"))
			c.Publish("t", "while it serves", test.qos, false)
			if len(asked) == 0 {
				t.Error("nobody asked for the lease")
			}
			lost.Store(true)
			if test.behind {
				resume := d.Stop()
				for len(asked) > 0 {
					<-asked
				}
				c.Send(&packets.Publish{Topic: "stored", QoS: 1, PacketID: 100})
				defer func() { <-asked; resume() }()
			}
			c.Send(&packets.Publish{Topic: "t", QoS: test.qos, PacketID: 101})
			for _, pk := range c.ReceiveUntilClosed() {
				if end, ok := pk.(*packets.Disconnect); !ok || end.Code != packets.ErrServerShuttingDown {
					t.Errorf("received %s %+v, want nothing but a DISCONNECT", pk.Type(), pk)
				}
			}
			if err := s.Publish("t", nil, false, 1); err == nil {
				t.Error("a message from Go is acknowledged")
			}
			if err := s.Publish("t", nil, false, 0); err != nil {
				t.Errorf("a message of QoS 0: %v", err)
			}
		})
	}
}

type seesSent struct{}

func (seesSent) OnPacketSent(*mqtt.Client, packets.Packet, []byte) {}
