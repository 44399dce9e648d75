package mqtt

import (
	"bytes"
	"math/rand/v2"
	"slices"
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
