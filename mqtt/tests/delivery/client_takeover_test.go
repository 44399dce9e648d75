package delivery

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// doorkeeper lets the message "first" wait in the middle of its way.
type doorkeeper struct {
	first, second, open chan struct{}
	once                sync.Once
}

func newDoorkeeper() *doorkeeper {
	return &doorkeeper{first: make(chan struct{}), second: make(chan struct{}), open: make(chan struct{})}
}

func (d *doorkeeper) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if string(pk.Payload) == "first" {
		close(d.first)
		<-d.open
	} else {
		d.once.Do(func() { close(d.second) })
	}
	return pk, nil
}

// What came on a connection is handled before what comes on the one that takes
// over from it, else a client's messages change places [MQTT-4.6.0-5] and one of
// QoS 2 that it sends again is delivered twice [MQTT-4.3.3-10].
func TestTakeOverWaitsForTheOldConnection(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		clean bool
	}{{"session resumed", false}, {"session discarded", true}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			keeper := newDoorkeeper()
			open := sync.OnceFunc(func() { close(keeper.open) })
			inHand := make(chan struct{}, 3) // as many as connect
			s := testkit.NewServer(t, keeper, testkit.FnEstablish(func(*mqtt.Client, *packets.Connect) { inHand <- struct{}{} }))
			defer open() // the server cannot close before
			sub := mqtttest.Dial(t, s, mqtttest.Connect("sub"))
			sub.Subscribe("t", 2)
			old := mqtttest.Dial(t, s, testkit.Durable("c"))
			old.Send(&packets.Publish{Topic: "t", QoS: 2, PacketID: 1, Payload: []byte("first")})
			<-keeper.first
			connect := testkit.Durable("c")
			connect.CleanStart = tt.clean
			next := mqtttest.NewClient(t, s.Conn(t), packets.V5)
			next.Send(connect, &packets.Publish{Topic: "t", QoS: 2, PacketID: 2, Payload: []byte("second")})
			for range cap(inHand) {
				<-inHand
			}
			select {
			case <-keeper.second:
				t.Error("the message of the new connection has overtaken that of the old one")
			case <-time.After(50 * time.Millisecond):
			}
			open()
			testkit.ExpectMessages(t, sub, "first", "second")
		})
	}
}

// [MQTT-3.1.4-3]
// A client is told that another took over its session also when that happens
// while its own CONNECT is being accepted: after the CONNACK, with 0x8E.
func TestTakeoverDuringConnect(t *testing.T) {
	t.Parallel()
	accepting, goOn := make(chan struct{}), make(chan struct{})
	var connacks atomic.Int32
	s := testkit.NewServer(t, testkit.FnSent(func(_ *mqtt.Client, pk packets.Packet, _ []byte) {
		if pk.Type() == packets.TypeConnack && connacks.Add(1) == 1 {
			close(accepting)
			<-goOn
		}
	}))
	first := mqtttest.NewClient(t, s.Conn(t), packets.V5)
	first.Send(testkit.Durable("c"))
	<-accepting
	second := mqtttest.NewClient(t, s.Conn(t), packets.V5)
	second.Send(testkit.Durable("c"))
	<-time.After(50 * time.Millisecond) // it waits for the first one, which goes on when it has taken over
	close(goOn)
	mqtttest.ExpectWithin[*packets.Connack](first, 5*time.Second)
	first.ExpectDisconnect(packets.ErrSessionTakenOver)
	mqtttest.Expect[*packets.Connack](second)
	second.Ping()
}

// A session that a clean start discards tells copies of QoS 2 messages apart
// while the connection it had handles its last packets [MQTT-4.3.3-10].
func TestDiscardedSessionDetectsDuplicates(t *testing.T) {
	t.Parallel()
	dropping, held := make(chan struct{}), make(chan struct{})
	goOn := sync.OnceFunc(func() { close(held) })
	s := testkit.NewServer(t, testkit.FnDropped(func(*mqtt.Client, *packets.Publish, mqtt.DropReason) {
		close(dropping)
		<-held
	}))
	defer goOn() // the server cannot close before
	sub := mqtttest.Dial(t, s, mqtttest.Connect("sub"))
	sub.Subscribe("t", 2)
	old := mqtttest.Dial(t, s, testkit.Durable("c"))
	old.Subscribe("in", 1)
	if err := s.Publish("in", []byte("to be dropped"), false, 1); err != nil {
		t.Fatal(err)
	}
	mqtttest.Expect[*packets.Publish](old)
	message := &packets.Publish{Topic: "t", QoS: 2, PacketID: 7, Payload: []byte("once")}
	old.Send(message)
	mqtttest.Expect[*packets.Pubrec](old)
	connect := testkit.Durable("c")
	connect.CleanStart = true
	next := mqtttest.NewClient(t, s.Conn(t), packets.V5)
	next.Send(connect)
	<-dropping // the session has ended, its connection has not been told
	message.Dup = true
	old.Send(message)
	mqtttest.Expect[*packets.Pubrec](old)
	goOn()
	mqtttest.Expect[*packets.Connack](next)
	testkit.ExpectMessages(t, sub, "once")
}

// A connection that sends without end is heard for a while only: the one that replaces it
// does not wait for silence.
func TestTakeOverFromAFlood(t *testing.T) {
	t.Parallel()
	message, err := (&packets.Publish{Topic: "t", Payload: make([]byte, 16_000)}).Append(nil, packets.V5)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { // no time passes while it floods, so that no time-out helps
		var conn net.Conn
		sent := int64(0)
		s := testkit.NewServer(t, testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			if sent += int64(len(message)); sent < 8<<30 {
				_, _ = conn.Write(message) // there is always one more, until the connection ends
			} else {
				t.Error("8 GiB later nobody has taken over")
			}
			return pk, nil
		}))
		conn = s.Conn(t)
		old := mqtttest.NewClient(t, conn, packets.V5)
		old.Send(testkit.Durable("c"))
		mqtttest.Expect[*packets.Connack](old)
		old.Write(message)
		mqtttest.Dial(t, s, testkit.Durable("c")).Ping()
	})
}
