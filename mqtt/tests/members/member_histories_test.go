package members

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Three members whose links are cut, silent and slow, whose disks hang, and who die, all by a seed. Each
// has two publishers, a subscriber that subscribes at some time, and a worker of a shared subscription.
func TestRandomHistoriesOfMembers(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 1, 2, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) { runMeshHistory(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// meshHistory is what the clients of one history share.
type meshHistory struct {
	*testkit.Mesh
	publishers []*meshPublisher
	silent     atomic.Bool // nothing new is published
	over       chan struct{}
	clients    sync.WaitGroup
}

func runMeshHistory(t *testing.T, rnd *rand.Rand) {
	h := &meshHistory{Mesh: testkit.NewMesh(t, "a", "b", "c"), over: make(chan struct{})}
	var subscribers, workers []*meshSubscriber
	for _, name := range h.Names {
		for qos := range byte(2) {
			h.publishers = append(h.publishers, &meshPublisher{number: len(h.publishers), member: name, qos: qos + 1})
		}
		subscribers = append(subscribers, &meshSubscriber{member: name, filter: "t/#", after: time.Duration(rnd.IntN(20)) * time.Second})
		workers = append(workers, &meshSubscriber{member: name, filter: "$share/g/t/#"})
	}
	for _, sub := range slices.Concat(subscribers, workers) {
		h.clients.Go(func() { h.stayConnected(sub.member, sub.member+sub.filter, sub.serve) })
	}
	testkit.Advance(time.Second)
	for _, pub := range h.publishers {
		h.clients.Go(func() { h.stayConnected(pub.member, fmt.Sprint("pub", pub.number), pub.serve) })
	}
	h.makeTrouble(rnd, 40*time.Second)
	h.silent.Store(true)
	testkit.Advance(20 * time.Second)
	h.ExpectAccounted()
	close(h.over)
	h.clients.Wait()
	for _, pub := range h.publishers {
		if len(pub.unfinished) > 0 || pub.sent.Load() < 20 {
			t.Errorf("publisher %d has sent %d, of which %d are unfinished", pub.number, pub.sent.Load(), len(pub.unfinished))
		}
		for _, sub := range subscribers {
			pub.check(t, "the subscriber at "+sub.member, sub.got[pub.number], sub.from[pub.number], true)
		}
		var shared []int64
		for _, worker := range workers {
			shared = append(shared, worker.got[pub.number]...)
		}
		pub.check(t, "the workers", shared, 0, false)
	}
	h.ExpectRetained(h.RetainedAt("a"))
}

// makeTrouble leaves everything in order again.
func (h *meshHistory) makeTrouble(rnd *rand.Rand, period time.Duration) {
	some := func(most time.Duration) time.Duration { return time.Duration(rnd.Int64N(int64(most))) }
	wires := []*testkit.Wire{h.Wire("a", "b"), h.Wire("a", "c"), h.Wire("b", "c")}
	for end := time.Now().Add(period); time.Now().Before(end); testkit.Advance(some(1500 * time.Millisecond)) {
		name, w := h.Names[rnd.IntN(3)], wires[rnd.IntN(3)]
		switch rnd.IntN(10) {
		case 0:
			w.Cut()
		case 1:
			w.Silence()
		case 2:
			w.Slow(some(400 * time.Millisecond))
		case 3:
			h.Kill(name)
			testkit.Advance(some(2 * time.Second))
			h.Start(name)
		case 4:
			resume := h.Disks[name].Stop()
			testkit.Advance(some(2 * time.Second))
			resume()
		case 5: // it dies with what it had acknowledged to itself only
			time.AfterFunc(some(time.Second), h.Disks[name].Stop())
			testkit.Advance(some(300 * time.Millisecond))
			h.Crash(name)
			testkit.Advance(time.Second)
		default:
			w.Restore()
		}
	}
	for _, w := range wires {
		w.Restore()
		w.Slow(time.Millisecond)
	}
}

// meshConn is a client's connection.
type meshConn struct {
	net.Conn
	history *meshHistory
	packets <-chan packets.Packet // closed with the connection
}

func (c meshConn) send(pk packets.Packet) {
	b, _ := pk.Append(nil, packets.V5)
	c.Write(b)
}

// connect returns the connection of a client with a durable session, and its CONNACK; nil if it was not accepted.
func (h *meshHistory) connect(member, clientID string) (meshConn, *packets.Connack) {
	conn, read := h.Open(member), make(chan packets.Packet, 1<<12)
	if conn == nil {
		return meshConn{}, nil
	}
	h.clients.Go(func() {
		defer close(read)
		r := packets.NewReader(conn, 0)
		r.SetVersion(packets.V5)
		for pk, err := r.ReadPacket(); err == nil; pk, err = r.ReadPacket() {
			read <- pk
		}
	})
	c := meshConn{conn, h, read}
	c.send(testkit.DurableConnect(packets.V5, clientID))
	if ack, ok := (<-read).(*packets.Connack); ok && !ack.Code.Failed() {
		return c, ack
	}
	conn.Close()
	return meshConn{}, nil
}

// stayConnected has such a client served until the history is over.
func (h *meshHistory) stayConnected(member, clientID string, serve func(meshConn)) {
	for {
		if c, ack := h.connect(member, clientID); ack != nil {
			serve(c)
			c.Close()
		}
		select {
		case <-h.over:
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// meshPublisher publishes 1, 2, 3 and so on, which are its packet identifiers too. Some are retained.
type meshPublisher struct {
	number     int
	member     string
	qos        byte
	sent       atomic.Int64
	unfinished []packets.Packet // PUBLISH or PUBREL
}

func (p *meshPublisher) resend(c meshConn) {
	for _, pk := range p.unfinished {
		if again, ok := pk.(*packets.Publish); ok {
			again.Dup = true
		}
		c.send(pk)
	}
}

func (p *meshPublisher) publish(c meshConn) {
	if c.history.silent.Load() {
		return
	}
	n := p.sent.Add(1)
	pk := &packets.Publish{
		Topic: fmt.Sprint("t/", n%3), Payload: fmt.Appendf(nil, "%d %d", p.number, n), QoS: p.qos, PacketID: uint16(n), Retain: n%7 == 0,
	}
	p.unfinished = append(p.unfinished, pk)
	c.send(pk)
}

func (p *meshPublisher) serve(c meshConn) {
	p.resend(c)
	ticker := time.NewTicker(150 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-c.history.over:
			return
		case <-ticker.C:
			p.publish(c)
		case pk := <-c.packets:
			if !p.handle(c, pk) {
				return
			}
		}
	}
}

func (p *meshPublisher) handle(c meshConn, pk packets.Packet) (connected bool) {
	at := func(id uint16) int {
		return slices.IndexFunc(p.unfinished, func(pk packets.Packet) bool {
			if rel, ok := pk.(*packets.Pubrel); ok {
				return rel.PacketID == id
			}
			return pk.(*packets.Publish).PacketID == id
		})
	}
	switch pk := pk.(type) {
	case *packets.Puback:
		p.unfinished = slices.Delete(p.unfinished, at(pk.PacketID), at(pk.PacketID)+1)
	case *packets.Pubcomp:
		p.unfinished = slices.Delete(p.unfinished, at(pk.PacketID), at(pk.PacketID)+1)
	case *packets.Pubrec:
		rel := &packets.Pubrel{PacketID: pk.PacketID}
		p.unfinished[at(pk.PacketID)] = rel
		c.send(rel)
	default:
		return false
	}
	return true
}

// check looks at what a receiver got that is owed all messages after a number.
func (p *meshPublisher) check(t *testing.T, receiver string, got []int64, after int64, ordered bool) {
	t.Helper()
	seen, last := make(map[int64]bool), after
	for _, n := range got {
		switch {
		case seen[n] && p.qos == 2:
			t.Errorf("%s: %d of publisher %d came twice at QoS 2", receiver, n, p.number)
			return
		case !seen[n] && n > after && n < last && ordered:
			t.Errorf("%s: %d of publisher %d came after %d", receiver, n, p.number, last)
			return
		}
		seen[n], last = true, max(last, n)
	}
	for n := after + 1; n <= p.sent.Load(); n++ {
		if !seen[n] {
			t.Errorf("%s: %d of publisher %d is lost", receiver, n, p.number)
			return
		}
	}
}

type meshSubscriber struct {
	member, filter string
	after          time.Duration // when it subscribes
	subscribed     bool
	from           [6]int64   // what each publisher had sent at the SUBACK
	got            [6][]int64 // by publisher
	unreleased     [1 << 16]bool
}

func (s *meshSubscriber) serve(c meshConn) {
	if !s.subscribed {
		testkit.Advance(s.after)
		s.after = 0
		c.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: s.filter, QoS: 2, RetainHandling: 2}}})
	}
	for {
		select {
		case <-c.history.over:
			return
		case pk := <-c.packets:
			if !s.handle(c, pk) {
				return
			}
		}
	}
}

func (s *meshSubscriber) handle(c meshConn, pk packets.Packet) (connected bool) {
	switch pk := pk.(type) {
	case *packets.Suback:
		s.subscribed = true
		for i, pub := range c.history.publishers {
			s.from[i] = pub.sent.Load()
		}
	case *packets.Publish:
		var publisher, n int64
		fmt.Sscan(string(pk.Payload), &publisher, &n)
		if pk.QoS == 1 || !s.unreleased[pk.PacketID] {
			s.got[publisher] = append(s.got[publisher], n)
		}
		if s.unreleased[pk.PacketID] = pk.QoS == 2; pk.QoS == 1 {
			c.send(&packets.Puback{PacketID: pk.PacketID})
		} else {
			c.send(&packets.Pubrec{PacketID: pk.PacketID})
		}
	case *packets.Pubrel:
		s.unreleased[pk.PacketID] = false
		c.send(&packets.Pubcomp{PacketID: pk.PacketID})
	default:
		return false
	}
	return true
}
