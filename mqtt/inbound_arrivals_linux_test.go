package mqtt

import (
	"runtime"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

// One processor makes the scheduler's choice visible: both sockets become
// readable before any reader runs, and Go starts the last one first.
func TestSubscribeOnOneConnectionComesBeforePublishOnAnother(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, tc := range []struct {
		name  string
		quiet func(t *testing.T, s *Server, clientID string)
	}{
		{"waiting", func(t *testing.T, s *Server, clientID string) {
			c, _ := s.Client(clientID)
			eventually(t, clientID+" is quiet", func() bool {
				return s.clock.Now()-instant(c.lastReceived.Load()) > instant(2*quietAfter)
			})
		}},
		{"parked", func(t *testing.T, s *Server, clientID string) { park(t, s, clientID) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s, addr := parkServer(t)
			sub := dialPeer(t, addr, packets.Connect{ClientID: "sub", CleanStart: true})
			pub := dialPeer(t, addr, packets.Connect{ClientID: "pub", CleanStart: true})
			const rounds = 50
			inOrder := 0
			for range rounds {
				tc.quiet(t, s, "sub")
				tc.quiet(t, s, "pub")
				sub.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}})
				pub.send(&packets.Publish{Topic: "t", Payload: []byte("at once")})
				sub.expect(packets.TypeSuback)
				pub.send(&packets.Publish{Topic: "t", Payload: []byte("later")})
				if got := sub.expect(packets.TypePublish).(*packets.Publish); string(got.Payload) == "at once" {
					inOrder++
					sub.expect(packets.TypePublish)
				}
				sub.send(&packets.Unsubscribe{PacketID: 2, Filters: []string{"t"}})
				sub.expect(packets.TypeUnsuback)
			}
			t.Logf("%d of %d in order", inOrder, rounds)
			if inOrder < rounds*9/10 { // the system may take the processor away between the two writes
				t.Errorf("%d of %d messages came that were published while the SUBSCRIBE was on its way", inOrder, rounds)
			}
		})
	}
}

// A hook that blocks one SUBSCRIBE does not hold up a PUBLISH elsewhere, and one
// that panics leaves nothing behind.
func TestArrivalsAreBounded(t *testing.T) {
	t.Parallel()
	asked, release := make(chan struct{}), make(chan struct{})
	s, addr := parkServer(t, HookFuncs{OnSubscribe: func(_ *Client, sub packets.Subscription) packets.Code {
		switch sub.Filter {
		case "panic":
			panic("a hook of a test")
		case "block":
			close(asked)
			<-release
		}
		return packets.CodeSuccess
	}})
	subscribe := func(clientID, filter string) *socketPeer {
		p := dialPeer(t, addr, packets.Connect{ClientID: clientID, CleanStart: true})
		p.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter}}})
		return p
	}
	if pk, err := subscribe("panics", "panic").ReadPacket(); err == nil {
		t.Fatalf("got %v after a panic", pk)
	}
	receiver := subscribe("receiver", "t")
	receiver.expect(packets.TypeSuback)
	eventually(t, "no SUBSCRIBE is in hand", func() bool { return s.arrivals.changing.Load() == 0 })

	blocked := subscribe("blocks", "block")
	<-asked
	publisher := dialPeer(t, addr, packets.Connect{ClientID: "publisher", CleanStart: true})
	park(t, s, "publisher")
	publisher.send(&packets.Publish{Topic: "t"})
	receiver.expect(packets.TypePublish)
	close(release)
	blocked.expect(packets.TypeSuback)
}

// A PUBLISH waits until who was woken before it has begun, but not for ever.
func TestPublishWaitsForReadersWokenEarlier(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var a arrivals
	first := new(wakeTicket)
	second := &wakeTicket{previous: first}
	go func() {
		for range maximumYields / 2 { // it is slow
			runtime.Gosched()
		}
		first.markStarted()
	}()
	if a.enter(packets.TypePublish, 2*quietAfter, second) || !first.started.Load() || !second.started.Load() {
		t.Error("the second turn was taken before the first")
	}
	never := new(wakeTicket)
	third := &wakeTicket{previous: never}
	a.enter(packets.TypePublish, 2*quietAfter, third)
	if !third.started.Load() || third.previous != nil {
		t.Error("the third turn was not taken, or holds the one before")
	}
}
