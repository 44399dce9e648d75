package mqtt

import (
	"fmt"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

// allowEverything lets everybody publish.
type allowEverything struct{}

func (allowEverything) OnACLCheck(*Client, string, bool) (Decision, error) { return Allow, nil }

// countRouted is told of every message.
type countRouted struct{ n int }

func (c *countRouted) OnRouted(*Client, *packets.Publish, int) { c.n++ }

// BenchmarkRouting is the way of a PUBLISH of QoS 0 through the broker without the
// system: it is decoded, allowed, routed to one outbound queue and counted, in
// batches of 100. Topics come one after the other, or in turn.
func BenchmarkRouting(b *testing.B) {
	watching := func(filters ...string) func(*Server) error {
		return func(s *Server) error {
			for _, filter := range filters {
				if err := s.Watch(filter); err != nil {
					return err
				}
			}
			return nil
		}
	}
	for _, bc := range []struct {
		name    string
		topics  int
		prepare func(*Server) error
	}{
		{"unwatched", 1, watching()},
		{"others-watched", 1, watching("other/#", "more/+")},
		{"watched", 1, watching("t/#")},
		{"watched-twice", 1, watching("t/#", "#")},
		{"told", 1, func(s *Server) error { return s.AddHook(new(countRouted), nil) }},
		{"others-bridged", 1, func(s *Server) error {
			_, err := s.AddCollector(CollectorPrefix+"b", CollectorOptions{Filters: []string{"other/#"}})
			return err
		}},
		{"unwatched-in-turn", 10, watching()},
		{"watched-in-turn", 10, watching("t/#")},
	} {
		b.Run(bc.name, func(b *testing.B) {
			s := New(nil)
			if err := s.AddHook(allowEverything{}, nil); err != nil {
				b.Fatal(err)
			}
			if err := bc.prepare(s); err != nil {
				b.Fatal(err)
			}
			benchmarkRouting(b, s, bc.topics)
		})
	}
}

func benchmarkRouting(b *testing.B, s *Server, topics int) {
	b.Helper()
	const batch = 100
	receiver, _ := openClient(s, "receiver")
	publisher, _ := openClient(s, "publisher")
	s.subscribe(receiver.session.Load(), newSubscription(packets.Subscription{Filter: "t/+"}, 0, nil), nil)
	in := s.newInbound(publisher)
	var text []byte
	for i := range batch {
		var err error
		text, err = (&packets.Publish{Topic: fmt.Sprint("t/", i%topics), Payload: []byte("0123456789abcdef")}).Append(text, packets.V311)
		if err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		if _, err := in.handlePackets(text); err != nil {
			b.Fatal(err)
		}
		out := &receiver.out
		if len(out.buf) < len(text) {
			b.Fatalf("%d bytes leave", len(out.buf))
		}
		out.buf, out.pending, out.lastRouter, in.touched = out.buf[:0], 0, nil, in.touched[:0] // as if they were written
		in.flush()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/batch, "ns/msg")
}
