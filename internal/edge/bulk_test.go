package edge_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
	"github.com/linnetmq/linnet/test/faketime"
)

// wire is the edge's end of a link that counts, and may limit, what the leader sends.
type wire struct {
	net.Conn
	perByte  time.Duration
	old      bool // the leader gets no limits, as if either node ran release 0.4
	received atomic.Int64
	stall    atomic.Int64 // the duration by which the next read is delayed
}

func (w *wire) options(o edge.UplinkOptions) edgetest.Options {
	o.Timing = edge.DefaultTiming
	return edgetest.Options{UplinkOptions: o, Wrap: func(c net.Conn) net.Conn { w.Conn = c; return w }}
}

func (w *wire) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	w.received.Add(int64(n))
	faketime.Wait(time.Duration(n)*w.perByte + time.Duration(w.stall.Swap(0)))
	return n, err
}

func (w *wire) Write(b []byte) (int, error) {
	if w.old {
		w.old, b = false, slices.Concat(b[:4], []byte{0xff}, b[5:]) // the kind of the first frame
	}
	return w.Conn.Write(b)
}

func randomPayload(seed, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return b
}

// subscribers connects clients with different versions and QoS. Each subscribes to "all" and to its number.
func subscribers(t *testing.T, s *mqtttest.Server, n int) (all []*mqtttest.Client) {
	t.Helper()
	for i := range n {
		pk := mqtttest.Connect(strconv.Itoa(i))
		pk.Version = []packets.Version{packets.V311, packets.V5}[i%2]
		c := mqtttest.Dial(t, s, pk)
		c.Subscribe("all", byte(i/2%2))
		c.Subscribe(strconv.Itoa(i), 0)
		all = append(all, c)
	}
	return all
}

func TestPayloadCrossesOnce(t *testing.T) {
	for _, old := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const clients, size = 40, 100_000
			w := &wire{old: old}
			s, _ := linked(t, w.options(edge.UplinkOptions{}))
			all, payload := subscribers(t, s, clients), randomPayload(1, size)
			s.Publish("all", payload, false, 1)
			for _, c := range all {
				expect(t, c, string(payload))
			}
			if n := w.received.Load(); old && n < clients*size || !old && n > size*5/4 {
				t.Errorf("%d bytes crossed the link; with release 0.4: %t", n, old)
			}
		})
	}
}

// The history is small, so that blocks are overwritten all the time.
func TestRandomPayloadsArriveIntact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, link := linked(t, (&wire{perByte: 10}).options(edge.UplinkOptions{MemoryBudget: 1 << 20}))
		all, pub, r := subscribers(t, s, 4), dial(t, s, "pub"), rand.New(rand.NewPCG(1, 2))
		for range 60 {
			var sent []string
			for range 5 {
				seed := r.IntN(40)
				sent = append(sent, string(randomPayload(seed, 1+seed*seed*seed)))
				pub.Publish("all", sent[len(sent)-1], 0, false)
			}
			for _, c := range all {
				expect(t, c, sent...)
			}
		}
		if synctest.Wait(); link.Up.Held() != 0 {
			t.Errorf("the edge still counts %d bytes", link.Up.Held())
		}
	})
}

// 6 MB of different payloads wait for a link with 1 MB/s.
func TestSmallFramesPassBulkData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := linked(t, (&wire{perByte: time.Microsecond}).options(edge.UplinkOptions{}))
		all := subscribers(t, s, 200)
		for i := range all {
			s.Publish(strconv.Itoa(i), randomPayload(i, 30_000), false, 0)
		}
		last, _ := s.Client("199")
		last.Close() // its data must still arrive
		began := time.Now()
		if dial(t, s, "new").Publish("t", "", 1, false); time.Since(began) > 2*time.Second {
			t.Errorf("three round trips took %v", time.Since(began))
		}
		for i, c := range all {
			expect(t, c, string(randomPayload(i, 30_000)))
		}
	})
}

// A subscriber has a full window at the edge when it slows down to 30 KB/s.
func TestPingrespPassesTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := linked(t, new(wire).options(edge.UplinkOptions{}))
		c := subscribers(t, s, 1)[0]
		for range 30 {
			s.Publish("all", make([]byte, 100_000), false, 0)
			c.Message()
		}
		for i := range 900 {
			s.Publish("all", randomPayload(i, 2000), false, 0)
		}
		var asked time.Time
		for i := 0; i < 900; {
			if <-time.After(time.Second / 15); i == 45 && asked.IsZero() {
				asked = time.Now()
				c.Send(&packets.Pingreq{})
			}
			pk, isMessage := c.Receive().(*packets.Publish)
			switch {
			case !isMessage && time.Since(asked) > 6*time.Second:
				t.Fatalf("PINGRESP took %v", time.Since(asked))
			case !isMessage:
				asked = time.Time{}
			case string(pk.Payload) != string(randomPayload(i, 2000)):
				t.Fatalf("message %d is damaged or out of order", i)
			default:
				i++
			}
		}
		if !asked.IsZero() {
			t.Error("PINGRESP came after all messages")
		}
	})
}

func TestMemoryBudget(t *testing.T) {
	const budget = 1 << 20
	for _, tt := range []struct {
		clients      int
		old, dropped bool
	}{{clients: 4}, {clients: 50, dropped: true}, {clients: 50, old: true, dropped: true}} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var dropped atomic.Bool
				s, link := linked(t, (&wire{old: tt.old}).options(edge.UplinkOptions{MemoryBudget: budget, OnOverBudget: func(int) { dropped.Store(true) }}))
				subscribers(t, s, tt.clients) // they never read
				reader, payload := dial(t, s, "reader"), randomPayload(1, 500_000)
				reader.Subscribe("own", 0)
				if s.Publish("all", payload, false, 0); tt.old {
					<-time.After(2 * time.Second)
				}
				for range 100 {
					if <-time.After(time.Second); link.Up.Held() > budget*3/4 {
						t.Fatalf("the edge holds %d bytes", link.Up.Held())
					}
					reader.Ping()
				}
				s.Publish("own", payload, false, 0)
				if expect(t, reader, string(payload)); dropped.Load() != tt.dropped {
					t.Errorf("clients were disconnected: %t", dropped.Load())
				}
			})
		})
	}
}
