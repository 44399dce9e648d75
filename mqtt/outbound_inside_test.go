package mqtt

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

type recordedWrites struct {
	socket.Transport
	b []byte
}

func (w *recordedWrites) WriteAll(b []byte) error {
	w.b = append(w.b, b...)
	return nil
}

// Wherever the writer was when it found the link slow, the replies follow the current packet, and nothing else moves.
func TestSlowWriterKeepsPacketsWhole(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		random, wire := rand.New(rand.NewPCG(seed, 0)), new(recordedWrites)
		c := &Client{transport: wire}
		var frames [][]byte
		add := func(pk packets.Packet) {
			b, _ := pk.Append(nil, packets.V5)
			if frames = append(frames, b); len(b) > 100 && random.IntN(2) == 0 {
				head := random.IntN(2) * 10
				c.out.putLocked(append(c.out.growLocked(head), b[:head]...), payload{b: b[head:]})
			} else {
				c.out.setBufferLocked(append(c.out.growLocked(len(b)), b...))
			}
		}
		for i := range uint16(random.IntN(20)) {
			message := &packets.Publish{Topic: "t", Payload: bytes.Repeat([]byte{0xd0, 0}, random.IntN(3000))}
			add([]packets.Packet{message, message, &packets.Puback{PacketID: i + 1}, &packets.Pubrel{PacketID: i + 1}}[random.IntN(4)])
		}
		add(&packets.Pingresp{})
		add(&packets.Disconnect{})
		begun := 1 + random.IntN(len(frames)-1)
		want := slices.Concat(frames[:begun]...)
		wire.b = slices.Clone(want[:len(want)-random.IntN(2)*random.IntN(len(frames[begun-1]))])
		for _, replies := range []bool{true, false} {
			for _, b := range frames[begun:] {
				if (b[0] == 0x40 || b[0] == 0xd0) == replies {
					want = append(want, b...)
				}
			}
		}
		if err := c.writeSlowly(c.out.takeFor(nil), len(wire.b)); err != nil || !bytes.Equal(wire.b, want) || c.out.pending != 0 {
			t.Fatalf("seed %d: error %v, %d bytes pending, expected bytes written: %t", seed, err, c.out.pending, bytes.Equal(wire.b, want))
		}
	}
}

// After a connection has failed nothing that waits in the session is sent to
// it, though it is not detached yet: a QoS 0 message would be lost.
func TestNothingIsSentToAFailedConnection(t *testing.T) {
	t.Parallel()
	s := New(&Options{Capabilities: Capabilities{QueueQoS0Messages: true}})
	defer s.Close()
	sess, c := s.newSession("c", ""), s.newClient(nil, "l")
	c.receiveMaximum = 10
	sess.attach(c, 3600)
	for range 3 {
		sess.deliver(&publication{router: &router{server: s}}, delivery{msg: &Message{Topic: "t"}})
	}
	c.out.writing = true
	c.writeFailed(io.ErrClosedPipe)
	sess.startSending(c)
	sess.deliver(&publication{router: &router{server: s}}, delivery{msg: &Message{Topic: "t"}})
	if sess.queue.len != 4 {
		t.Errorf("%d messages are left in the queue, want 4", sess.queue.len)
	}
}

// A client with a large Topic Alias Maximum does not make the server remember
// every topic it ever sent.
func TestOutboundAliasesAreBounded(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, topic string
		n, most     int
	}{{"long topics", strings.Repeat("x", 60_000), 500, 5}, {"short topics", "t", 65535, 5000}} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			table := aliasTable{maximum: 65535}
			for i := range tc.n {
				table.aliasFor(fmt.Sprint(tc.topic, i))
				if len(table.byTopic) > tc.most {
					t.Fatalf("%d topics are remembered", len(table.byTopic))
				}
			}
			if alias, known := table.aliasFor(tc.topic + "0"); alias != 1 || !known {
				t.Errorf("alias %d, known %v", alias, known)
			}
		})
	}
}
