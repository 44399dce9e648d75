package mqtt

import (
	"bytes"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

// scattered is a transport that writes from several places, at most so many bytes.
type scattered struct {
	countedWrites
	most  int
	parts [][]byte // as they were given
	got   []byte   // what was written in any way
}

func (t *scattered) TryWriteParts(parts [][]byte) (int, error) {
	t.parts = append(t.parts, parts...)
	before := len(t.got)
	for _, part := range parts {
		t.got = append(t.got, part[:min(len(part), t.most-(len(t.got)-before))]...)
	}
	return len(t.got) - before, nil
}

func (*scattered) Unread() (more, known bool) { return false, true }

func (t *scattered) TryWrite(b []byte) (int, bool, error) {
	t.got = append(t.got, b...)
	return len(b), true, nil
}

func (t *scattered) WriteAll(b []byte) error {
	t.got = append(t.got, b...)
	return nil
}

// contains reports whether one of the parts is b itself.
func (t *scattered) contains(b []byte) bool {
	for _, part := range t.parts {
		if len(part) == len(b) && &part[0] == &b[0] {
			return true
		}
	}
	return false
}

func TestBorrowedPayloads(t *testing.T) {
	t.Parallel()
	const everything = 1 << 30
	small, large := bytes.Repeat([]byte("s"), minimumBorrowed-1), bytes.Repeat([]byte("l"), minimumBorrowed)
	for _, tc := range []struct {
		name     string
		payloads [][]byte
		most     int
		before   func(c *Client) // the flush
		after    func(c *Client)
		lent     bool
	}{
		{name: "a large payload", payloads: [][]byte{large}, most: everything, lent: true},
		{name: "a small one", payloads: [][]byte{small}, most: everything},
		{name: "between small ones", payloads: [][]byte{small, large, large, small}, most: everything, lent: true},
		{name: "written in part", payloads: [][]byte{small, large, large}, most: 3 * minimumBorrowed / 2, lent: true},
		{name: "written not at all", payloads: [][]byte{large}, lent: true},
		{name: "somebody else writes it", payloads: [][]byte{large}, most: everything, before: (*Client).flush},
		{name: "somebody else writes already", payloads: [][]byte{large}, most: everything, before: func(c *Client) {
			c.out.mu.Lock()
			c.out.writing = true
			c.out.mu.Unlock()
		}, after: func(c *Client) { c.writeRest(output{}, 0) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := New(nil)
			c, _ := openClient(s, "receiver")
			out := &scattered{most: tc.most}
			c.transport = out
			r := &router{server: s}
			pub := publication{router: r, inReadBuffer: true}
			pub.setBorrowThreshold(1)
			var want []byte
			var payloads [][]byte
			for _, payload := range tc.payloads {
				payload = bytes.Clone(payload)
				p := outgoing{topic: "t", payload: payload}
				if !c.appendPublish(&p, &pub) {
					t.Fatal("the queue is closed")
				}
				payloads, want = append(payloads, payload), p.append(want, packets.V311)
			}
			if tc.before != nil {
				tc.before(c)
			}
			r.flush()
			for _, payload := range payloads {
				if lent := tc.lent && len(payload) >= minimumBorrowed; out.contains(payload) != lent {
					t.Errorf("a payload of %d bytes left from its place: %v", len(payload), !lent)
				}
				clear(payload) // its place is used again
			}
			if tc.after != nil {
				tc.after(c)
			}
			if err := s.Close(); err != nil { // it waits for writers
				t.Error(err)
			}
			if !bytes.Equal(out.got, want) {
				t.Errorf("%d bytes were written, not the %d expected", len(out.got), len(want))
			}
			if c.out.pending != 0 || c.out.external != nil {
				t.Errorf("%d bytes are left", c.out.pending)
			}
		})
	}
}
