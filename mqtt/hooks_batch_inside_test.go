package mqtt

import (
	"fmt"
	"testing"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// openClient makes a client with a session, over a transport that counts.
func openClient(s *Server, id string) (*Client, *countedWrites) {
	sess, c, t := s.newSession(id, ""), s.newClient(nil, "l"), &countedWrites{}
	c.out.closed, c.transport = false, t
	c.receiveMaximum = 65535
	sess.attach(c, 0)
	c.session.Store(sess)
	sess.online.Store(c)
	return c, t
}

// countedWrites is a transport that takes everything at once.
type countedWrites struct{ writes, bytes int }

func (*countedWrites) Serve(buf []byte, _ socket.Feeder) ([]byte, error) { return buf, nil }

func (*countedWrites) Unread() (more, known bool) { return false, true }

func (t *countedWrites) TryWrite(b []byte) (n int, all bool, err error) {
	t.writes++
	t.bytes += len(b)
	return len(b), true, nil
}

func (t *countedWrites) WriteAll(b []byte) error {
	_, _, err := t.TryWrite(b)
	return err
}

// watchful sees every packet that comes and leaves.
type watchful struct{ sent int }

func (*watchful) OnPacketRead(_ *Client, pk packets.Packet) (packets.Packet, error) { return pk, nil }

func (w *watchful) OnPacketSent(*Client, packets.Packet, []byte) { w.sent++ }

// Hooks that see packets do not make each of them a write: what a batch brings
// for a receiver leaves together, and so does what a batch of its acknowledgements
// lets follow.
func TestObservedPacketsLeaveTogether(t *testing.T) {
	t.Parallel()
	const batch, window = 100, 10
	for qos := range byte(2) {
		s, w := New(nil), &watchful{}
		for _, hook := range []any{allowEverything{}, w} {
			if err := s.AddHook(hook, nil); err != nil {
				t.Fatal(err)
			}
		}
		receiver, out := openClient(s, "receiver")
		receiver.receiveMaximum = window
		s.subscribe(receiver.session.Load(), newSubscription(packets.Subscription{Filter: "t/+"}, qos, nil), nil)
		publisher, _ := openClient(s, "publisher")
		in := s.newInbound(publisher)
		var text []byte
		for i := range batch {
			pk := &packets.Publish{Topic: fmt.Sprint("t/", i), QoS: qos}
			if qos > 0 {
				pk.PacketID = uint16(i + 1)
			}
			var err error
			if text, err = pk.Append(text, packets.V311); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := in.handlePackets(text); err != nil {
			t.Fatal(err)
		}
		in.flush()
		if out.writes != 1 || out.bytes == 0 {
			t.Errorf("QoS %d: %d writes of a batch", qos, out.writes)
		}
		if qos == 0 {
			continue
		}
		var acks []byte
		for i := range window {
			acks = packets.AppendPuback(acks, packets.V311, uint16(i+1), 0)
		}
		sent := w.sent
		reader := s.newInbound(receiver)
		if _, err := reader.handlePackets(acks); err != nil {
			t.Fatal(err)
		}
		reader.flush()
		if out.writes != 2 || w.sent-sent != window {
			t.Errorf("%d writes for %d messages after the acknowledgements", out.writes-1, w.sent-sent)
		}
	}
}
