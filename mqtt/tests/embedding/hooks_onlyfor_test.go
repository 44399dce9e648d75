package embedding

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// picky is a hook of one user's clients.
type picky struct {
	*testkit.Recorder
	username string
	asked    atomic.Int64
}

func (h *picky) OnlyFor(cl *mqtt.Client) bool {
	h.asked.Add(1)
	return cl.Username() == h.username
}

func (h *picky) OnPacketRead(cl *mqtt.Client, pk packets.Packet) (packets.Packet, error) {
	h.Add("%s sent %s", cl.ID(), pk.Type())
	return pk, nil
}

func (h *picky) OnPacketSent(cl *mqtt.Client, pk packets.Packet, _ []byte) {
	h.Add("%s got %s", cl.ID(), pk.Type())
}

func (h *picky) OnPublishQueued(cl *mqtt.Client, pk *packets.Publish) {
	h.Add("%s waits for %s", cl.ID(), pk.Topic)
}

func (h *picky) OnPublishDropped(cl *mqtt.Client, pk *packets.Publish, why mqtt.DropReason) {
	h.Add("%s lost %s: %s", cl.ID(), pk.Topic, why)
}

func (h *picky) OnQosComplete(cl *mqtt.Client, pk *packets.Publish) {
	h.Add("%s has %s", cl.ID(), pk.Topic)
}

// A hook with OnlyFor is told of its clients alone, connected or not.
func TestOnlyForObservers(t *testing.T) {
	t.Parallel()
	hook := &picky{Recorder: new(testkit.Recorder), username: "observed"}
	named := testkit.FnConnect(func(cl *mqtt.Client, pk *packets.Connect) error {
		if cl.ID() == "a" {
			pk.Username = "observed"
		}
		return nil
	})
	s := testkit.NewServer(t, named)
	b := mqtttest.Dial(t, s, testkit.Durable("b"))
	if err := s.AddHook(hook, nil); err != nil {
		t.Fatal(err)
	}
	a := mqtttest.Dial(t, s, testkit.Durable("a"))
	hook.Expect(t, "a got CONNACK")
	publish := func(topic string, qos byte) {
		t.Helper()
		if err := s.Publish(topic, nil, false, qos); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []*mqtttest.Client{a, b} {
		c.Subscribe("t/#", 1)
	}
	publish("t/1", 1)
	for _, c := range []*mqtttest.Client{a, b} {
		c.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](c).PacketID})
		c.Ping()
	}
	hook.Expect(t, "a sent SUBSCRIBE", "a got SUBACK", "a got PUBLISH", "a sent PUBACK", "a has t/1", "a sent PINGREQ", "a got PINGRESP")
	for _, c := range []*mqtttest.Client{a, b} {
		c.Disconnect(packets.CodeSuccess)
	}
	hook.Expect(t, "a sent DISCONNECT")
	for range 5 {
		publish("t/2", 1)
	}
	publish("t/3", 0)
	waits := "a waits for t/2"
	hook.Expect(t, waits, waits, waits, waits, waits, "a lost t/3: not_connected")
	if asked := hook.asked.Load(); asked != 6 { // a before and after it has its name, b, the sessions of both, and the server's own client
		t.Errorf("it was asked %d times", asked)
	}
	if err := s.RemoveHook(hook); err != nil {
		t.Fatal(err)
	}
	mqtttest.Dial(t, s, testkit.Durable("a")).Message()
	hook.Expect(t)
}

type pickyACL struct {
	testkit.FnACL
	clientID string
}

func (h pickyACL) OnlyFor(cl *mqtt.Client) bool { return cl.ID() == h.clientID }

// Each hook with OnlyFor decides about its clients alone.
func TestOnlyForDeciders(t *testing.T) {
	t.Parallel()
	deny := func(forbidden string) testkit.FnACL {
		return func(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
			if topic == forbidden {
				return mqtt.Deny, nil
			}
			return mqtt.Pass, nil
		}
	}
	s := testkit.NewServer(t, pickyACL{deny("x"), "a"}, pickyACL{deny("y"), "b"}, pickyACL{deny("z"), "a"})
	for _, tt := range []struct{ clientID, denied string }{{"a", "xz"}, {"b", "y"}, {"c", ""}} {
		c := mqtttest.Dial(t, s, mqtttest.Connect(tt.clientID))
		for _, filter := range []string{"x", "y", "z"} {
			if code := c.Subscribe(filter, 0); code.Failed() != strings.Contains(tt.denied, filter) {
				t.Errorf("%s subscribes to %s: %v", tt.clientID, filter, code)
			}
		}
	}
}
