package mqtt

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

// A v3 client whose message could not be stored is disconnected and sends it
// again. What stands behind it must not be acknowledged, else the messages change
// places [MQTT-4.6.0-2]; a v5 client is told and goes on.
func TestNothingIsAcknowledgedAfterARefusalThatDisconnects(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		version packets.Version
		bytes   int // of answers
	}{
		{"MQTT 3.1.1", packets.V311, 4},
		{"MQTT 5.0", packets.V5, 4 + 5 + 4 + 4},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := New(nil)
			defer s.Close()
			c := s.newClient(nil, "l")
			c.version = tt.version
			q := &ackQueue{client: c, room: make(chan struct{}, 1)}
			for id := uint16(1); id <= 3; id++ {
				q.push(pendingAck{t: packets.TypePuback, id: id})
			}
			q.push(pendingAck{t: packets.TypePuback, id: 4, ready: true})
			q.resolve(1, nil)
			q.resolve(1, errors.New("no disk"))
			q.resolve(1, nil)
			if n := q.len(); n != 0 {
				t.Errorf("%d acknowledgements are left", n)
			}
			if done := q.isIdle(); done != (tt.version == packets.V5) {
				t.Errorf("the connection may be parked: %t", done)
			}
			if taken := q.push(pendingAck{t: packets.TypePuback, id: 5, ready: true}); taken != (tt.version != packets.V5) {
				t.Errorf("one more was taken: %t", taken)
			}
			if have := c.out.pending; have != tt.bytes {
				t.Errorf("%d bytes of answers, want %d", have, tt.bytes)
			}
		})
	}
}

// duringSent is called for each packet that is sent.
type duringSent func()

func (f duringSent) OnPacketSent(*Client, packets.Packet, []byte) { f() }

// A connection is not parked, which forgets the queue, while an acknowledgement is
// leaving: the next could overtake it.
func TestAckQueueIsKeptWhileAnAckIsBeingSent(t *testing.T) {
	t.Parallel()
	s := New(nil)
	defer s.Close()
	c := s.newClient(nil, "l")
	q := &ackQueue{client: c, room: make(chan struct{}, 1)}
	sent := 0
	if err := s.AddHook(duringSent(func() {
		if sent++; q.isIdle() {
			t.Error("the connection may be parked")
		}
	}), nil); err != nil {
		t.Fatal(err)
	}
	q.push(pendingAck{t: packets.TypePuback, id: 1})
	q.resolve(1, nil)
	if sent != 1 || !q.isIdle() {
		t.Errorf("%d packets were sent; done: %t", sent, q.isIdle())
	}
}

// A refused PUBLISH whose answer leaves behind others is counted once, and is no fault of
// the store.
func TestRefusalBehindOthersIsCountedOnce(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	s := New(&Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	defer s.Close()
	c := s.newClient(nil, "l")
	c.version = packets.V5
	in := &inbound{server: s, client: c}
	in.deferAck(pendingAck{t: packets.TypePuback, id: 1})
	if err := in.refuse(&publication{sentQoS: 1, packetID: 2}, "t", errNotAuthorized); err != nil {
		t.Fatal(err)
	}
	in.acks.resolve(1, nil)
	if n := s.Stats().Refused["not authorized"]; n != 1 {
		t.Errorf("counted %d times: %v", n, s.Stats().Refused)
	}
	if log.Len() > 0 {
		t.Errorf("logged: %s", &log)
	}
	if want := []byte{0x40, 2, 0, 1, 0x40, 3, 0, 2, 0x87}; !bytes.Equal(c.out.buf, want) {
		t.Errorf("sent % x, want % x", c.out.buf, want)
	}
}
