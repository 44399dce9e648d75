package embedding

import (
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// What is injected for a connected client is answered to it as if it had sent it.
func TestInjectedReleaseIsAnswered(t *testing.T) {
	t.Parallel()
	testkit.OverVersions(t, func(t *testing.T, v packets.Version) {
		s := mqtttest.NewServer(t)
		c := mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
		c.Send(&packets.Publish{Topic: "t", QoS: 2, PacketID: 7})
		mqtttest.Expect[*packets.Pubrec](c)
		cl, ok := s.Client("c")
		if !ok {
			t.Fatal("no client")
		}
		if err := s.InjectPacket(cl, &packets.Pubrel{PacketID: 7}); err != nil {
			t.Fatal(err)
		}
		if got := mqtttest.Expect[*packets.Pubcomp](c); got.PacketID != 7 {
			t.Errorf("got %+v", got)
		}
	})
}

// A DISCONNECT that Go code injects takes the Will away, beside the client's own
// reader [MQTT-3.14.4-3].
func TestInjectDisconnect(t *testing.T) {
	t.Parallel()
	for range 20 {
		s := testkit.NewServer(t)
		connect := mqtttest.Connect("c")
		connect.WillFlag = true
		connect.Will = packets.Will{Topic: "will", Payload: []byte("x")}
		c := mqtttest.Dial(t, s, connect)
		cl, _ := s.Client("c")
		var both sync.WaitGroup
		both.Go(func() { _ = s.InjectPacket(cl, &packets.Disconnect{}) }) // it may have left already
		both.Go(c.Close)
		both.Wait()
	}
}

// Acknowledgements that are injected move the client's flows on.
func TestInjectedAcknowledgements(t *testing.T) {
	t.Parallel()
	s := testkit.NewServer(t)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Subscribe("t", 2)
	cl, _ := s.Client("c")
	inject := func(pk packets.Packet) {
		t.Helper()
		if err := s.InjectPacket(cl, pk); err != nil {
			t.Fatal(err)
		}
	}
	for qos := byte(1); qos <= 2; qos++ {
		if err := s.Publish("t", []byte("x"), false, qos); err != nil {
			t.Fatal(err)
		}
		id := mqtttest.Expect[*packets.Publish](c).PacketID
		if st := s.Stats(); st.Inflight != 1 {
			t.Fatalf("QoS %d: %d in flight", qos, st.Inflight)
		}
		if qos == 1 {
			inject(&packets.Puback{PacketID: id})
		} else {
			inject(&packets.Pubrec{PacketID: id})
			mqtttest.Expect[*packets.Pubrel](c)
			inject(&packets.Pubcomp{PacketID: id})
		}
		if st := s.Stats(); st.Inflight != 0 {
			t.Errorf("QoS %d: %d in flight at the end", qos, st.Inflight)
		}
	}
}

// What servers do not receive from a client that is connected is refused, as is
// what needs a session where there is none, and nothing happens.
func TestInjectRefuses(t *testing.T) {
	t.Parallel()
	s := testkit.NewServer(t)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	connected, _ := s.Client("c")
	local := s.NewClient(nil, "local", "local", true)
	subscribe := &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}}
	for _, tt := range []struct {
		cl   *mqtt.Client
		pk   packets.Packet
		want string
	}{
		{connected, mqtttest.Connect("c"), "a connected client cannot send"},
		{connected, &packets.Connack{}, "a connected client cannot send"},
		{connected, &packets.Auth{}, "a connected client cannot send"},
		{connected, &packets.Publish{Topic: "a/#"}, `PUBLISH to "a/#", a Topic Name with a wildcard`},
		{connected, &packets.Publish{Topic: "$SYS/x"}, "not authorized"},
		{connected, &packets.Puback{}, "inject PUBACK"}, // packet identifier 0
		{local, subscribe, `client "local" has no session`},
		{local, &packets.Disconnect{}, `client "local" has no session`},
	} {
		if err := s.InjectPacket(tt.cl, tt.pk); err == nil || !strings.Contains(strings.ToLower(err.Error()), strings.ToLower(tt.want)) {
			t.Errorf("%s: error %v, want %q", tt.pk.Type(), err, tt.want)
		}
	}
	for _, pk := range []packets.Packet{&packets.Publish{Topic: "$SYS/x", Payload: []byte("own")}, &packets.Pingreq{}} {
		if err := s.InjectPacket(local, pk); err != nil {
			t.Errorf("%s: %v", pk.Type(), err)
		}
	}
	c.Ping()
}
