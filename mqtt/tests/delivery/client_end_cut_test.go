package delivery

import (
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A client may leave while messages are on their way to it. The connection cannot be written
// then, and what the client has sent before still counts: its last message, and the DISCONNECT
// that spares it its Will [MQTT-3.14.4-3].
func TestClientDisconnectsWhileMessagesArrive(t *testing.T) {
	t.Parallel()
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		keeper := newDoorkeeper()
		open := sync.OnceFunc(func() { close(keeper.open) })
		over := make(testkit.Disconnections, 10)
		s := testkit.NewServer(t, keeper, over)
		defer open() // the server cannot close before
		sub := mqtttest.Dial(t, s, mqtttest.Connect("sub"))
		sub.Subscribe("t", 0)
		connect := testkit.CleanConnect(v, "c")
		connect.Will = packets.Will{Topic: "t", Payload: []byte("offline")}
		c := mqtttest.Dial(t, s, connect)
		c.Subscribe("in", 0)
		here, _ := s.Client("c")
		c.Send(&packets.Publish{Topic: "t", Payload: []byte("first")})
		<-keeper.first
		c.Send(&packets.Publish{Topic: "t", Payload: []byte("last")}, &packets.Unsubscribe{PacketID: 9, Filters: []string{"in"}}, &packets.Pingreq{}, &packets.Disconnect{})
		c.Close()
		for !here.Ending() {
			if err := s.Publish("in", []byte("news"), false, 0); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Millisecond)
		}
		open()
		testkit.ExpectMessages(t, sub, "first", "last")
		<-over
		if err := s.Publish("t", []byte("no Will before this"), false, 0); err != nil {
			t.Fatal(err)
		}
		testkit.ExpectMessages(t, sub, "no Will before this")
	})
}
