package mqtt

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// KeepLoopBusy makes the event loop behave as if many clients were active.
func KeepLoopBusy(s *Server) { s.startParker().loop.SetBusy(math.MaxInt64) }

// inlineHook is called for messages to the topic "inline" that the event loop handles. It rejects those that it does not.
type inlineHook func()

func (h inlineHook) OnPublish(_ *Client, pk *packets.Publish) (*packets.Publish, error) {
	if pk.Topic != "inline" {
		return pk, nil
	}
	if !bytes.Contains(debug.Stack(), []byte("(*Turn).Run")) {
		return nil, packets.ErrNotAuthorized
	}
	h()
	return pk, nil
}

// joinLoop sends packets until the client is parked with its reader.
func joinLoop(t *testing.T, s *Server, p *socketPeer, clientID string) *Client {
	t.Helper()
	c, _ := s.Client(clientID)
	eventually(t, clientID+" joins the loop", func() bool {
		if c.parked.Load() && c.reader.Load() != nil {
			return true
		}
		p.send(&packets.Pingreq{})
		p.expect(packets.TypePingresp)
		return false
	})
	return c
}

func TestLoopContinuesWithoutABlockedHook(t *testing.T) {
	t.Parallel()
	blocked, release := make(chan struct{}), make(chan struct{})
	s, addr := parkServer(t, inlineHook(sync.OnceFunc(func() { close(blocked); <-release })))
	unblock := sync.OnceFunc(func() { close(release) })
	defer unblock()
	KeepLoopBusy(s)
	slow := dialPeer(t, addr, packets.Connect{ClientID: "slow", CleanStart: true})
	other := dialPeer(t, addr, packets.Connect{ClientID: "other", CleanStart: true})
	other.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "#"}}})
	other.expect(packets.TypeSuback)
	eventually(t, "the hook blocks the loop", func() bool {
		slow.send(&packets.Publish{Topic: "inline"})
		select {
		case <-blocked:
			return true
		default:
			return false
		}
	})
	slow.send(&packets.Publish{Topic: "last"}) // its event arrives while the reader is blocked
	park(t, s, "other")
	other.send(&packets.Pingreq{})
	other.expect(packets.TypePingresp)
	unblock()
	next := func() string { return other.expect(packets.TypePublish).(*packets.Publish).Topic }
	topic := next()
	if topic != "inline" {
		t.Errorf("%s overtook the blocked message", topic)
	}
	for topic != "last" {
		topic = next()
	}
}

// Without load, only the first of several readers whose hooks block may delay the loop.
func TestBlockedHooksDoNotAddUp(t *testing.T) {
	t.Parallel()
	var blocked, inline atomic.Int32
	release := make(chan struct{})
	s, addr := parkServer(t, HookFuncs{OnPublish: func(*Client, *packets.Publish) bool {
		if bytes.Contains(debug.Stack(), []byte("(*Turn).Run")) {
			inline.Add(1)
		}
		blocked.Add(1)
		<-release
		return true
	}})
	defer close(release)
	var peers []*socketPeer
	for i := range 12 {
		peers = append(peers, dialPeer(t, addr, packets.Connect{ClientID: fmt.Sprint(i), CleanStart: true}))
	}
	for i := range peers {
		park(t, s, fmt.Sprint(i))
	}
	p := s.parker.Load()
	p.mu.Lock() // the loop waits at its first event, so that all have arrived when it continues
	for _, peer := range peers {
		peer.send(&packets.Publish{Topic: "t"})
	}
	p.mu.Unlock()
	eventually(t, "all hooks are called", func() bool { return int(blocked.Load()) == len(peers) })
	if n := inline.Load(); n > 1 {
		t.Errorf("%d readers have blocked the loop", n)
	}
}

func TestQuietClientIsReadInTheLoop(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t, inlineHook(func() {}))
	p := dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true})
	eventually(t, "a single message runs inline", func() bool {
		park(t, s, "p")
		p.send(&packets.Publish{Topic: "inline", QoS: 1, PacketID: 1})
		return !p.expect(packets.TypePuback).(*packets.Puback).Code.Failed()
	})
}

func TestConnectionEndsInTheLoop(t *testing.T) {
	t.Parallel()
	connect := packets.Connect{ClientID: "p", CleanStart: true}
	for name, end := range map[string]func(*Server, *socketPeer){
		"DISCONNECT": func(_ *Server, p *socketPeer) { p.send(&packets.Disconnect{}) },
		"malformed":  func(_ *Server, p *socketPeer) { p.Write([]byte{0x30, 0}) },
		"close":      func(_ *Server, p *socketPeer) { p.Close() },
		"reset":      func(_ *Server, p *socketPeer) { p.Conn.(*net.TCPConn).SetLinger(0); p.Close() },
		"panic":      func(_ *Server, p *socketPeer) { p.send(&packets.Publish{Topic: "panic"}) },
		"takeover":   func(_ *Server, p *socketPeer) { dialPeer(p.t, p.RemoteAddr().String(), connect) },
		"shutdown":   func(s *Server, _ *socketPeer) { s.Shutdown(context.Background()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, addr := parkServer(t, panicOnTopic{})
			KeepLoopBusy(s)
			p := dialPeer(t, addr, connect)
			c := joinLoop(t, s, p, "p")
			p.send(&packets.Publish{Topic: "t"})
			end(s, p)
			eventually(t, "the connection ends", func() bool { return c.inputWait.Load() == endedInputWait })
			if name != "shutdown" && name != "reset" && name != "panic" && c.received.messages.Load() == 0 {
				t.Error("its last message was not handled")
			}
			p.Close()
			eventually(t, "the parker forgets it", func() bool { return !slices.Contains(s.parker.Load().appendAwake(nil), c) })
		})
	}
}

type panicOnTopic struct{}

func (panicOnTopic) OnPublished(_ *Client, pk *packets.Publish) {
	if pk.Topic == "panic" {
		panic("a hook of a test")
	}
}

func TestIdleConnectionReleasesItsReader(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	KeepLoopBusy(s)
	c := joinLoop(t, s, dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true}), "p")
	eventually(t, "it is parked without a reader", func() bool { return c.isIdle() && len(s.parker.Load().appendAwake(nil)) == 0 })
}

// Publishers enter and leave the loop because of large packets, split packets and takeovers.
func TestLoopKeepsOrder(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	KeepLoopBusy(s)
	dial := func(id any) *socketPeer {
		return dialPeer(t, addr, packets.Connect{ClientID: fmt.Sprint(id), CleanStart: true})
	}
	sub := dial("sub")
	sub.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "#"}}})
	sub.expect(packets.TypeSuback)
	var publishers []*socketPeer
	for i := range 40 {
		publishers = append(publishers, dial(i))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 30 {
		want := map[string][]string{}
		for n := range 3 * len(publishers) {
			i, choice := n%len(publishers), random.IntN(60)
			topic, payload := fmt.Sprint(i), fmt.Sprint(round, n)
			if choice == 0 {
				payload = strings.Repeat(payload, 5000)
			}
			want[topic] = append(want[topic], payload)
			b, _ := (&packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: uint16(n + 1)}).Append(nil, packets.V5)
			if choice == 1 {
				publishers[i].Write(b[:3])
				b = b[3:]
			}
			publishers[i].Write(b)
			if choice == 2 && len(want[topic]) == 1 {
				publishers[i] = dial(i)
			}
		}
		for range 3 * len(publishers) {
			pk := sub.expect(packets.TypePublish).(*packets.Publish)
			if next := want[pk.Topic]; len(next) == 0 || string(pk.Payload) != next[0] {
				t.Fatalf("publisher %s: got %.20q, want the first of %.20q", pk.Topic, pk.Payload, next)
			}
			want[pk.Topic] = want[pk.Topic][1:]
		}
		for i, p := range publishers {
			for id := 0; id != 2*len(publishers)+i+1; {
				id = int(p.expect(packets.TypePuback).(*packets.Puback).PacketID)
			}
		}
	}
}

// subscribeHook is called for each SUBSCRIBE.
type subscribeHook func()

func (h subscribeHook) OnSubscribe(_ *Client, pk *packets.Subscribe) *packets.Subscribe {
	h()
	return pk
}

func TestLoopContinuesWithoutABlockedSubscribe(t *testing.T) {
	t.Parallel()
	blocked, release := make(chan struct{}), make(chan struct{})
	s, addr := parkServer(t, subscribeHook(func() { close(blocked); <-release }))
	unblock := sync.OnceFunc(func() { close(release) })
	defer unblock()
	KeepLoopBusy(s)
	slow := dialPeer(t, addr, packets.Connect{ClientID: "slow", CleanStart: true})
	other := dialPeer(t, addr, packets.Connect{ClientID: "other", CleanStart: true})
	park(t, s, "slow")
	park(t, s, "other")
	slow.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}})
	<-blocked
	other.send(&packets.Publish{Topic: "t", Payload: []byte("x"), Retain: true, QoS: 1, PacketID: 1})
	other.expect(packets.TypePuback)
	unblock()
	slow.expect(packets.TypeSuback)
	slow.expect(packets.TypePublish)
}

func TestOnlyQuickSubscribesStayInTheLoop(t *testing.T) {
	t.Parallel()
	s, _ := parkServer(t)
	p, sess := s.startParker(), s.newSession("c", "")
	in := s.newInjector(sess.offlineClient(), sess)
	one, _ := (&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}}).Append(nil, packets.V5)
	check := func(name string, b []byte, want bool) {
		t.Helper()
		if got := isRoutine(in.skipQuickSubscribes(b)); got != want {
			t.Errorf("%s: stays is %v", name, got)
		}
	}
	check("two and a PINGREQ", slices.Concat(one, one, []byte{0xC0, 0}), true)
	check("before a DISCONNECT", slices.Concat(one, []byte{0xE0, 0}), false)
	check("incomplete", one[:len(one)-1], false)
	p.recordSubscribe(s.clock.Now() - instant(time.Second))
	for range quickSubscribes {
		check("after a slow one", one, false)
		p.recordSubscribe(s.clock.After(time.Hour))
	}
	check("after quick ones", one, true)
	sess.backlog = newBacklog(1)
	check("stored session", one, false)
}

type (
	slowPublishHook struct{}
	slowRoutedHook  struct{}
	slowRetainHook  struct{}
	slowReadHook    struct{}
)

func hookDelay() { <-time.After(2 * time.Millisecond) }

func (slowPublishHook) OnPublish(_ *Client, pk *packets.Publish) (*packets.Publish, error) {
	hookDelay()
	return pk, nil
}
func (slowRoutedHook) OnRouted(*Client, *packets.Publish, int)          { hookDelay() }
func (slowRetainHook) OnRetainMessage(*Client, *packets.Publish, int64) { hookDelay() }
func (slowReadHook) OnRead(*Client, int, int) time.Duration             { hookDelay(); return 0 }

// Many clients keep the loop occupied, so that the hook has its share of the time even on an overloaded machine.
// Parallel tests would reduce that share.
func TestSlowHooksSuspendTheLoop(t *testing.T) {
	for _, hook := range []any{slowPublishHook{}, slowRoutedHook{}, slowRetainHook{}, slowReadHook{}} {
		s, addr := parkServer(t, hook)
		KeepLoopBusy(s)
		var peers []*socketPeer
		for i := range 40 {
			peers = append(peers, dialPeer(t, addr, packets.Connect{ClientID: fmt.Sprint(i), CleanStart: true}))
		}
		eventually(t, fmt.Sprintf("%T suspends the loop", hook), func() bool {
			for _, p := range peers {
				p.send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 1, Retain: true})
			}
			for _, p := range peers {
				p.expect(packets.TypePuback)
			}
			return !s.parker.Load().loop.Inline(socket.Now())
		})
	}
}

func TestOnlyAReceiverThatAcknowledgesIsDeferred(t *testing.T) {
	t.Setenv(socket.BatchingVariable, string(socket.BatchingAlways))
	s, addr := parkServer(t)
	sub := dialPeer(t, addr, packets.Connect{ClientID: "sub", CleanStart: true})
	sub.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t", QoS: 1}}})
	sub.expect(packets.TypeSuback)
	c, _ := s.Client("sub")
	// isDeferred takes the reader's role, to see where the last event came from.
	isDeferred := func() (deferred, known bool) {
		if !c.parked.CompareAndSwap(true, false) {
			return false, false
		}
		if in := c.reader.Load(); in != nil {
			deferred, known = in.loop.event.Deferred, true
		}
		s.parker.Load().markAwake(c)
		c.continueAlone(0)
		return deferred, known
	}
	acknowledge := func() {
		if err := s.Publish("t", nil, false, 1); err != nil {
			t.Fatal(err)
		}
		before := c.lastReceived.Load()
		sub.send(&packets.Puback{PacketID: sub.expect(packets.TypePublish).(*packets.Publish).PacketID})
		eventually(t, "the PUBACK is read", func() bool { return c.lastReceived.Load() != before })
	}
	ping := func() {
		sub.send(&packets.Pingreq{})
		sub.expect(packets.TypePingresp)
	}
	for range 2 {
		eventually(t, "its PUBACKs are deferred", func() bool {
			acknowledge()
			deferred, _ := isDeferred()
			return deferred
		})
		eventually(t, "its other packets are read at once", func() bool {
			ping()
			deferred, known := isDeferred()
			return known && !deferred
		})
	}
}

func TestMassHangupLosesNothing(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	sub := dialPeer(t, addr, packets.Connect{ClientID: "sub", CleanStart: true})
	sub.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}})
	sub.expect(packets.TypeSuback)
	peers := make([]*socketPeer, 200)
	for i := range peers {
		peers[i] = dialPeer(t, addr, packets.Connect{ClientID: fmt.Sprint(i), CleanStart: true})
	}
	for i := range peers {
		park(t, s, fmt.Sprint(i))
	}
	p := s.parker.Load()
	p.mu.Lock() // the loop waits at its first event, so that the next poll finds the others
	for _, peer := range peers {
		peer.send(&packets.Publish{Topic: "t"})
		peer.Close()
	}
	p.mu.Unlock()
	for range peers {
		sub.expect(packets.TypePublish)
	}
	eventually(t, "all sessions end", func() bool {
		p.mu.Lock()
		isDone := p.hungUp == nil
		p.mu.Unlock()
		return isDone && s.SessionCount() == 1
	})
}
