package mqtt

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/bare"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/packets"
)

// isOpen reports whether the client's socket has a place in Go's poller.
func isOpen(c *Client) bool {
	return c.transport.(interface{ Opened() *bare.Open }).Opened() != nil
}

// A client that connects, subscribes and waits is served and parked without its
// socket ever being opened.
func TestNewConnectionsStayBare(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	p := dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true})
	c, ok := s.Client("p")
	if !ok {
		t.Fatal("it is not connected")
	}
	isBare := func(when string) {
		t.Helper()
		eventually(t, "it is parked "+when, c.parked.Load)
		if isOpen(c) {
			t.Errorf("its socket is open %s", when)
		}
	}
	isBare("after its CONNECT")
	p.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t", QoS: 1}}})
	p.expect(packets.TypeSuback)
	isBare("after its SUBSCRIBE")
	if err := s.Publish("t", []byte("x"), false, 1); err != nil {
		t.Fatal(err)
	}
	got := p.expect(packets.TypePublish).(*packets.Publish)
	p.send(&packets.Puback{PacketID: got.PacketID})
	isBare("after its PUBACK")
}

// Whoever sends no CONNECT has no goroutine here, and is cut off in time, also in the
// middle of one.
func TestSilentConnectionsAreParkedAndEnd(t *testing.T) {
	t.Parallel()
	for name, sent := range map[string]string{"nothing": "", "half a CONNECT": "\x10\x0c\x00\x04MQ"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := New(&Options{SysTopicResendInterval: -1, ConnectTimeout: time.Hour})
			l := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
			if err := errors.Join(s.AddListener(l), s.Serve()); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s.Close() }) // its error is another test's
			conn, err := net.Dial("tcp", l.Address())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() }) // it has served
			if _, err := io.WriteString(conn, sent); err != nil {
				t.Fatal(err)
			}
			var c *Client
			eventually(t, "it is there, and parked if it is silent", func() bool {
				all := s.connections()
				if len(all) == 1 {
					c = all[0]
				}
				return c != nil && (sent != "" || c.parked.Load())
			})
			bringForward(t, s, c, time.Hour)
			if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
				t.Fatal(err)
			}
			if n, err := conn.Read(make([]byte, 1)); n > 0 || err == nil || isTimeout(err) {
				t.Errorf("read %d bytes, %v; want the end", n, err)
			}
			eventually(t, "it is forgotten", func() bool { return len(s.connections()) == 0 })
		})
	}
}

// bringForward has the deadline of a client, which is at most so far away, come now.
func bringForward(t *testing.T, s *Server, c *Client, most time.Duration) {
	t.Helper()
	eventually(t, "its deadline is set", func() bool {
		at, set := s.deadlines.When(&c.deadline)
		if left := time.Duration(at - s.clock.Now()); left > most {
			t.Fatalf("it may stay for %v, want %v at most", left, most)
		}
		return set
	})
	s.deadlines.Set(&c.deadline, s.clock.Now())
}

// A CONNECT that comes byte by byte, and what follows it, is read whole.
func TestTricklingConnect(t *testing.T) {
	t.Parallel()
	_, addr := parkServer(t)
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // it has served
	connect, err := (&packets.Connect{Version: packets.V5, ClientID: "p", CleanStart: true}).Append(nil, packets.V5)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range append(connect, 0xC0, 0) {
		if _, err := conn.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	p := &socketPeer{t, conn, packets.NewReader(conn, 0)}
	p.SetVersion(packets.V5)
	p.expect(packets.TypeConnack)
	p.expect(packets.TypePingresp)
}

// sendLarge sends a message that the event loop does not handle.
func sendLarge(p *socketPeer) {
	p.send(&packets.Publish{Topic: "large", Payload: make([]byte, 3<<10), QoS: 1, PacketID: 1})
	p.expect(packets.TypePuback)
}

// The end of a connection that comes with its last bytes is seen at once: nothing
// else would tell of it.
func TestEOFArrivesWithTheLastBytes(t *testing.T) {
	t.Parallel()
	for _, awake := range []bool{false, true} {
		s, addr := parkServer(t)
		p := dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true})
		if awake {
			c, _ := s.Client("p")
			eventually(t, "it stays awake", func() bool {
				sendLarge(p)
				return isOpen(c)
			})
		}
		for range 2 { // in one segment, as far as that can be had
			if _, err := p.Write([]byte{0xC0, 0}); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.Conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "it is gone", func() bool { _, connected := s.Client("p"); return !connected })
	}
}

// A reset that comes with the last bytes is not announced by Go's poller; it is found
// when the silent connection is to be parked, also where that is not possible.
func TestResetArrivesWithTheLastBytes(t *testing.T) {
	t.Parallel()
	for name, missing := range map[string]int{"whole packets": 0, "half a packet": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, addr := parkServer(t)
			p := dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true})
			c, _ := s.Client("p")
			eventually(t, "it stays awake", func() bool {
				sendLarge(p)
				return isOpen(c)
			})
			b, err := (&packets.Publish{Topic: "t"}).Append(nil, packets.V5)
			if err == nil {
				_, err = p.Write(b[:len(b)-missing])
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := p.Conn.(*net.TCPConn).SetLinger(0); err != nil {
				t.Fatal(err)
			}
			if err := p.Close(); err != nil {
				t.Fatal(err)
			}
			eventually(t, "it is gone", func() bool { _, connected := s.Client("p"); return !connected })
		})
	}
}

// Memory is given back when a wave of parking is over, not while it goes on.
func TestMemoryIsReleasedAfterAConnectionBurst(t *testing.T) {
	t.Parallel()
	p := &parker{wave: waveSize}
	for i, tc := range []struct {
		more, asked, sessions int
		over                  bool
	}{{0, 0, 0, false}, {1, 0, 0, false}, {0, 1, 0, false}, {0, 0, 100_000, false}, {0, 0, waveSize, true}, {0, 0, 0, false}} {
		p.wave += tc.more
		if over := p.releaseMemory(tc.asked, tc.sessions); over != tc.over {
			t.Errorf("look %d: over %v, want %v", i, over, tc.over)
		}
	}
}

// What a new connection needed for its CONNECT and SUBSCRIBE is given back, though it
// never was open; what one needs to say something once in a while is not, nor is what
// it gives up while few are awake.
func TestWhichParkingReleasesMemory(t *testing.T) {
	t.Parallel()
	p := &parker{awake: make(map[*Client]struct{})}
	c := new(Client)
	for i, tc := range []struct {
		fresh bool
		awake int
		wave  int
	}{{true, 0, 1}, {false, 0, 2}, {false, 0, 3}, {false, 0, 3}, {true, minimumAwakeForWave - 1, 3}, {true, minimumAwakeForWave, 4}, {false, minimumAwakeForWave, 4}} {
		for len(p.awake) < tc.awake {
			p.markAwake(new(Client))
		}
		p.claimSlot(3, c, tc.fresh)
		if p.wave != tc.wave {
			t.Errorf("after rest %d the wave is %d, want %d", i+1, p.wave, tc.wave)
		}
	}
}

// A parked client that comes rarely is handled without opening its socket; one
// that often sends more than the event loop handles is not parked in between.
func TestRarelyActiveClientsStayBare(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	p := dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true})
	c := park(t, s, "p")
	for range 3 {
		c.parkedAt.Store(int64(s.clock.Now() - instant(time.Hour)))
		p.send(&packets.Pingreq{})
		p.expect(packets.TypePingresp)
		eventually(t, "it to be parked again", c.parked.Load)
		if isOpen(c) {
			t.Error("its socket was opened")
		}
	}
	c.parkedAt.Store(int64(s.clock.Now() + instant(time.Hour)))
	for range maximumShortParks {
		sendLarge(p)
		eventually(t, "it to be parked again", c.parked.Load)
		c.parkedAt.Store(int64(s.clock.Now() + instant(time.Hour)))
	}
	sendLarge(p)
	eventually(t, "its socket to be opened", func() bool { return isOpen(c) })
	c.parkedAt.Store(int64(s.clock.Now()))
	park(t, s, "p")
	if isOpen(c) {
		t.Error("it was parked with an open socket")
	}
}
