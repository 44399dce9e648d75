package delivery

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// busyAtTheEnd holds up the DISCONNECT of a client whose reader, woken by a PINGREQ,
// sees meanwhile that the connection is to end.
type busyAtTheEnd struct {
	ping func()
	over chan struct{}
}

func (h *busyAtTheEnd) OnPacketEncode(_ *mqtt.Client, pk packets.Packet) packets.Packet {
	if pk.Type() == packets.TypeDisconnect {
		h.ping()
		select {
		case <-h.over:
		case <-time.After(20 * time.Millisecond): // time for a reader that does not wait
		}
	}
	return pk
}

func (h *busyAtTheEnd) OnDisconnect(*mqtt.Client, error, bool) { close(h.over) }

// A client is told why its connection ends also if its reader sees that first
// [MQTT-4.13.2-1].
func TestReaderWaitsUntilDisconnectIsSent(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	hook := &busyAtTheEnd{ping: func() { c.Send(&packets.Pingreq{}) }, over: make(chan struct{})}
	if err := s.AddHook(hook, nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Disconnect("c", 0, ""); err != nil {
		t.Fatal(err)
	}
	c.ExpectDisconnect(packets.ErrAdministrativeAction)
	<-hook.over
}
