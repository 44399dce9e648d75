package broker

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/packets"
)

// line is a Target whose connections are what a test makes of them.
type line struct {
	*testing.T
	*Target
}

func newLine(t *testing.T, v packets.Version) line {
	t.Helper()
	target, err := New(Options{URLs: []string{"mqtt://host"}, ClientID: "bridge", Topics: []Topic{{Pattern: "#", QoS: 2}}, NoState: true, Version: v})
	if err != nil {
		t.Fatal(err)
	}
	target.link = bridgetest.NewLink()
	return line{t, target}
}

// connect begins a connection to a broker that has the session.
func (l line) connect() *conn {
	c := l.newConn(nil, nil, nil, &packets.Connack{SessionPresent: true}, connectParams{version: max(l.o.Version, packets.V311)})
	c.session = l.sessions[0]
	c.session.known = true
	l.begin(c)
	return c
}

// publish sends a message, for which there must be room.
func (l line) publish(topic string, qos byte, retain bool) <-chan error {
	result := make(chan error, 1)
	l.Send(&bridge.Message{Topic: topic, QoS: qos, Retain: retain}, func(err error) { result <- err })
	return result
}

// sent takes what was sent since the last call.
func (l line) sent(c *conn) (all []packets.Packet) {
	l.Helper()
	b, _ := l.takeBuffer(c, nil)
	r := packets.NewReader(bytes.NewReader(b), 0)
	r.SetVersion(c.version)
	for {
		pk, err := r.ReadPacket()
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			l.Fatal(err)
		}
		all = append(all, pk)
	}
}

// A connection may end while a message that the other broker has half taken waits to be sent again.
func TestPartlyAcknowledgedMessageAwaitsResend(t *testing.T) {
	t.Parallel()
	t.Run("alone", func(t *testing.T) {
		t.Parallel()
		l := newLine(t, packets.V5)
		c := l.connect()
		l.publish("a", 2, false)
		l.handleDisconnect(c, errHungUp)
		c = l.connect()
		l.handleAck(c, packets.TypePubrec, 1, packets.CodeSuccess, "")
		l.handleDisconnect(c, errHungUp)
		if got := l.sent(l.connect()); len(got) != 1 || got[0].Type() != packets.TypePubrel || len(l.results) > 0 {
			t.Errorf("sent %v, want PUBREL", got)
		}
	})
	t.Run("refused", func(t *testing.T) {
		t.Parallel()
		l := newLine(t, packets.V5)
		c := l.connect()
		l.publish("a", 2, false)
		l.handleAck(c, packets.TypePubrec, 1, packets.CodeSuccess, "")
		l.handleAck(c, packets.TypePubrec, 1, packets.ErrQuotaExceeded, "")
		l.handleDisconnect(c, errSilent)
		if got := l.sent(l.connect()); len(got) != 1 || got[0].Type() != packets.TypePublish {
			t.Errorf("sent %v, want PUBLISH", got)
		}
	})
}

// A message that ends a connection by itself is a suspect, and is handed back with those behind it.
// They keep their packet identifiers [MQTT-4.4.0-1], until it is clear that they do not come again.
func TestMessageThatEndsConnections(t *testing.T) {
	t.Parallel()
	l := newLine(t, packets.V311)
	c := l.connect()
	bad, good := &bridge.Message{Topic: "bad", QoS: 2}, &bridge.Message{Topic: "good", QoS: 2}
	var errs []error
	for _, m := range []*bridge.Message{bad, good} {
		l.Send(m, func(err error) { errs = append(errs, err) })
	}
	l.handleDisconnect(c, errHungUp)
	c = l.connect()
	if got := l.sent(c); len(got) != 1 {
		t.Errorf("sent %v, want the first alone", got)
	}
	l.handleDisconnect(c, errHungUp)
	if l.reportResults(); len(errs) != 2 || !bridge.IsSuspect(errs[0]) || !errors.Is(errs[1], bridge.ErrRecalled) || !l.outbox.empty() {
		t.Fatalf("the bridge is told %v", errs)
	}
	c = l.connect()
	l.Send(good, func(error) {})
	l.publish("new", 2, false)
	got := l.sent(c)
	if len(got) != 3 {
		t.Fatalf("sent %v", got)
	}
	if pk := got[0].(*packets.Publish); pk.Topic != "good" || pk.PacketID != 2 || !pk.Dup { // [MQTT-3.3.1-1]
		t.Errorf("came again as %+v", pk)
	}
	if rel, ok := got[1].(*packets.Pubrel); !ok || rel.PacketID != 1 || got[2].(*packets.Publish).Dup {
		t.Errorf("sent %v, want the suspect's flow ended, and a new one", got[1:])
	}
}

// A later retained message stays when one before it on its topic comes after it.
func TestOldMessageReplacesNoRetainedOne(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		topic  string
		retain bool // the later one
		want   bool // whether the old one is retained
	}{
		{"refused", "a", true, false},
		{"another topic", "b", true, true},
		{"the later one is not retained", "a", false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			l := newLine(t, packets.V5)
			c := l.connect()
			l.publish("a", 1, true)
			l.publish(tt.topic, 1, tt.retain)
			l.sent(c)
			l.handleAck(c, packets.TypePuback, 1, packets.ErrQuotaExceeded, "")
			l.handleAck(c, packets.TypePuback, 2, packets.CodeSuccess, "")
			l.resumeSending(c)
			if got := l.sent(c); len(got) != 1 || got[0].(*packets.Publish).Retain != tt.want {
				t.Errorf("sent %v, want one PUBLISH with RETAIN %t", got, tt.want)
			}
		})
	}
}

// The remote broker would take a new message with the identifier of an incomplete flow for a duplicate.
func TestFlowsOfAnEarlierRunAreReleasedUntilThatIsConfirmed(t *testing.T) {
	t.Parallel()
	l := newLine(t, packets.V5)
	l.o.NoUnsubscribe = true
	for confirmed := range 3 {
		c := l.newConn(nil, nil, nil, &packets.Connack{SessionPresent: true}, connectParams{version: packets.V5})
		l.begin(c)
		if got := len(l.sent(c)); got != l.o.Inflight-confirmed {
			t.Errorf("sent %d packets after %d confirmations", got, confirmed)
		}
		l.handleAck(c, packets.TypePubcomp, uint16(confirmed+1), packets.CodeSuccess, "")
		l.handleDisconnect(c, errSilent)
	}
}
