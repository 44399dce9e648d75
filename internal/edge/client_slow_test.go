package edge

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// However the input is cut, packets stay whole, and messages and replies each keep their order.
func TestSlowQueueKeepsPacketsWhole(t *testing.T) {
	separate := func(b []byte) map[bool][]byte {
		all := map[bool][]byte{}
		for len(b) > 0 {
			first, n, size, err := packets.ScanHeader(b)
			if err != nil || n == 0 || n+size > len(b) {
				t.Fatal("a packet is damaged")
			}
			isReply := socket.Overtakes(packets.Type(first >> 4))
			all[isReply], b = append(all[isReply], b[:n+size]...), b[n+size:]
		}
		return all
	}
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		var in, out []byte
		for i := range 60 {
			size := r.IntN(1 << r.IntN(16))
			in = append(packets.AppendHeader(in, []byte{0x30, 0x90}[r.IntN(2)], size), bytes.Repeat([]byte{byte(i)}, size)...)
		}
		var q slowQueue
		for rest := in; len(rest) > 0 || q.size() > 0; out = append(out, q.next()...) {
			if q.size() == 0 {
				q = slowQueue{head: q.tail, tail: q.tail}
			}
			n := min(len(rest), r.IntN(1<<r.IntN(17)))
			q.add(rest[:n])
			rest = rest[n:]
		}
		if got, want := separate(out), separate(in); !bytes.Equal(got[true], want[true]) || !bytes.Equal(got[false], want[false]) {
			t.Errorf("seed %d: the packets have changed", seed)
		}
	}
}
