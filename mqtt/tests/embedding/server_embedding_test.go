package embedding

import (
	"errors"
	"net"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// keeper keeps what it should not, and a clone, which it may.
type keeper struct {
	kept   []byte
	cloned *packets.Publish
}

func (k *keeper) OnPublished(_ *mqtt.Client, pk *packets.Publish) {
	k.kept, k.cloned = pk.Payload, pk.Clone()
}

// later looks at what a keeper has, when the packet has been handled.
type later struct {
	*keeper
	seen chan string
}

func (l *later) OnPacketProcessed(_ *mqtt.Client, pk packets.Packet, _ error) {
	if pk.Type() == packets.TypePublish {
		l.seen <- string(l.kept) + " " + string(l.cloned.Payload)
	}
}

// TestWhoOwnsPackets: a handler may keep its packet, a hook only a clone, and
// mqtttest.Overwrite shows the difference.
func TestWhoOwnsPackets(t *testing.T) {
	t.Parallel()
	l := &later{new(keeper), make(chan string, 1)}
	s := mqtttest.NewServer(t, mqtttest.Overwrite{}, l)
	var handled *packets.Publish
	if err := s.Subscribe("a", 1, func(_ *mqtt.Client, _ packets.Subscription, pk *packets.Publish) { handled = pk }); err != nil {
		t.Fatal(err)
	}
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Subscribe("a", 1)
	c.Publish("a", "hello", 1, false)
	if got := c.Message(); string(got.Payload) != "hello" {
		t.Errorf("a subscriber got %q", got.Payload)
	}
	if seen := <-l.seen; seen != "##### hello" || string(handled.Payload) != "hello" {
		t.Errorf("kept and cloned %q, handled %q", seen, handled.Payload)
	}
}

func TestNilIsAnError(t *testing.T) {
	t.Parallel()
	s := mqtt.New(testkit.QuietOptions())
	if s.AddListener(nil) == nil {
		t.Error("a nil listener was added")
	}
	if s.DisconnectClient(nil, packets.ErrServerBusy) == nil {
		t.Error("a nil client was disconnected")
	}
}

func TestPublishTo(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	connect := mqtttest.Connect("durable")
	connect.Properties.SessionExpiryInterval = 100
	c := mqtttest.Dial(t, s, connect)
	other := mqtttest.Dial(t, s, mqtttest.Connect("other"))
	for _, qos := range []byte{0, 1, 2} {
		if err := s.PublishTo("durable", &packets.Publish{Topic: "for/you", Payload: []byte("hi"), QoS: qos, Retain: true}); err != nil {
			t.Fatal(err)
		}
		if got := c.Message(); got.Topic != "for/you" || got.QoS != qos || got.Retain {
			t.Errorf("QoS %d: %+v", qos, got)
		}
	}
	c.Disconnect(packets.CodeNormalDisconnection)
	c.ExpectClosed()
	if err := s.PublishTo("durable", &packets.Publish{Topic: "for/you", Payload: []byte("later"), QoS: 1}); err != nil {
		t.Fatal(err)
	}
	connect.CleanStart = false
	if got := mqtttest.Dial(t, s, connect).Message(); string(got.Payload) != "later" {
		t.Errorf("after the return: %q", got.Payload)
	}
	other.Ping() // and got nothing
	if _, retained := s.RetainedMessage("for/you"); retained {
		t.Error("it is retained")
	}
	if err := s.PublishTo("nobody", &packets.Publish{Topic: "a"}); !errors.Is(err, mqtt.ErrNoSession) {
		t.Errorf("nobody: %v", err)
	}
	if err := s.PublishTo("durable", &packets.Publish{Topic: "a/#"}); err == nil {
		t.Error("a filter is no topic")
	}
}

func TestEstablishConnection(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	here, there := net.Pipe()
	done := make(chan error, 1)
	go func() { done <- s.EstablishConnection("own", there) }()
	c := mqtttest.NewClient(t, here, packets.V5)
	c.Send(mqtttest.Connect("piped"))
	mqtttest.Expect[*packets.Connack](c)
	if cl, ok := s.Client("piped"); !ok || cl.Listener() != "own" {
		t.Errorf("client %v, %t", cl, ok)
	}
	c.Disconnect(packets.CodeNormalDisconnection)
	<-done
}

// filters notes what hooks are told of subscriptions.
type filters struct{ gone chan []string }

func (f *filters) OnUnsubscribed(_ *mqtt.Client, pk *packets.Unsubscribe) { f.gone <- pk.Filters }

func TestSubscriptionsEndWithTheSession(t *testing.T) {
	t.Parallel()
	f := &filters{make(chan []string, 1)}
	s := mqtttest.NewServer(t, f)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Subscribe("a", 0)
	c.Subscribe("b/#", 0)
	c.Close()
	got := <-f.gone
	if slices.Sort(got); !slices.Equal(got, []string{"a", "b/#"}) {
		t.Errorf("%q", got)
	}
}
