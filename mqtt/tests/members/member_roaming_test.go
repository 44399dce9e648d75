package members

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Clients that publish and subscribe at QoS 2 go to another member when theirs does not take them.
func TestRandomHistoriesOfMembersWithRoamingClients(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 1, 1, 100) {
		for name, tc := range map[string]roaming{
			"stand-ins": {trouble: (*meshHistory).loseMembers, standIns: true},
			"refusals":  {trouble: func(h *meshHistory, rnd *rand.Rand) { h.makeTrouble(rnd, 40*time.Second) }, refuses: true},
			"leaving":   {trouble: (*meshHistory).leaveOneByOne},
		} {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				testkit.InMesh(t, func(t *testing.T) { tc.run(t, rand.New(rand.NewPCG(seed, 1))) })
			})
		}
	}
}

type roaming struct {
	trouble  func(*meshHistory, *rand.Rand)
	refuses  bool
	standIns bool // each client gets at least one; else none does
}

func (tc roaming) run(t *testing.T, rnd *rand.Rand) {
	options := func(_ string, o *mqtt.Options) { o.Members.RefuseWhileAway = tc.refuses }
	h := &meshHistory{Mesh: testkit.NewMeshWith(t, options, "a", "b", "c"), over: make(chan struct{})}
	var roamers []*roamer
	h.silent.Store(true)
	for i, name := range h.Names {
		r := &roamer{
			pub: meshPublisher{number: i, member: name, qos: 2}, delay: time.Duration(rnd.IntN(300)) * time.Millisecond,
			open: make(map[uint16]string), got: make(map[string]int), forgotten: make(map[string]bool), givenUp: make(map[string]bool),
		}
		roamers = append(roamers, r)
		h.clients.Go(func() { r.roam(h) })
	}
	testkit.Advance(2 * time.Second)
	h.silent.Store(false)
	tc.trouble(h, rnd)
	h.silent.Store(true)
	testkit.Advance(20 * time.Second)
	h.ExpectNoDedupSets()
	h.ExpectAccounted()
	close(h.over)
	h.clients.Wait()
	for _, from := range roamers {
		if len(from.pub.unfinished) > 0 || from.pub.sent.Load() < 20 || tc.standIns != (from.sessions > 1) {
			t.Errorf("%s has sent %d, of which %d are unfinished, in %d sessions", from.pub.member, from.pub.sent.Load(), len(from.pub.unfinished), from.sessions)
		}
		for _, to := range roamers {
			to.check(t, from)
		}
	}
}

// loseMembers kills each member once. While it is being merged with, the other two may crash.
func (h *meshHistory) loseMembers(rnd *rand.Rand) {
	some := func(most time.Duration) time.Duration { return time.Duration(rnd.Int64N(int64(most))) }
	h.slowWires(rnd)
	for _, i := range rnd.Perm(3) {
		h.Kill(h.Names[i])
		testkit.Advance(4*time.Second + some(4*time.Second))
		h.Start(h.Names[i])
		if testkit.Advance(time.Second + some(time.Second)); rnd.IntN(2) == 0 {
			h.Crash(h.Names[(i+1+rnd.IntN(2))%3])
		}
		testkit.Advance(20 * time.Second)
	}
}

// leaveOneByOne ends with one member.
func (h *meshHistory) leaveOneByOne(rnd *rand.Rand) {
	h.slowWires(rnd)
	for range 2 {
		name := h.Names[rnd.IntN(len(h.Names))]
		testkit.Advance(time.Duration(1000+rnd.IntN(1000)) * time.Millisecond)
		h.Leave(name)
		testkit.Advance(10 * time.Second)
		h.silent.Store(true)
		testkit.Advance(2 * time.Second)
		h.Remove(name)
		h.silent.Store(false)
	}
}

func (h *meshHistory) slowWires(rnd *rand.Rand) {
	for _, w := range []*testkit.Wire{h.Wire("a", "b"), h.Wire("a", "c"), h.Wire("b", "c")} {
		w.Slow(time.Duration(rnd.IntN(100)) * time.Millisecond)
	}
}

// roamer keeps to the specification: without a session at the server, it forgets its own.
type roamer struct {
	pub      meshPublisher
	delay    time.Duration // of its PUBRECs and PUBCOMPs, so that flows are open whenever something happens
	sessions int
	open     map[uint16]string // payloads that wait for PUBREL
	got      map[string]int

	forgotten map[string]bool // they were open then, so they may come twice
	givenUp   map[string]bool // its own that had no PUBREC then
}

func (r *roamer) roam(h *meshHistory) {
	for turn := 0; ; turn++ {
		if c, ack := h.connect([]string{"a", "b", "c"}[(r.pub.number+turn)%3], "at "+r.pub.member); ack != nil {
			if turn = -1; !ack.SessionPresent {
				r.forget()
			}
			r.serve(c)
			c.Close()
		}
		select {
		case <-h.over:
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (r *roamer) forget() {
	for _, payload := range r.open {
		r.forgotten[payload] = true
	}
	for _, pk := range r.pub.unfinished {
		if pk, ok := pk.(*packets.Publish); ok {
			r.givenUp[string(pk.Payload)] = true
		}
	}
	clear(r.open)
	r.pub.unfinished = nil
	r.sessions++
}

func (r *roamer) serve(c meshConn) {
	c.send(&packets.Subscribe{PacketID: 60000, Subscriptions: []packets.Subscription{{Filter: "t/#", QoS: 2, RetainHandling: 2}}})
	r.pub.resend(c)
	publishes, answers := time.NewTicker(150*time.Millisecond), time.NewTicker(r.delay+time.Millisecond)
	defer publishes.Stop()
	defer answers.Stop()
	for due := []packets.Packet(nil); ; {
		select {
		case <-c.history.over:
			return
		case <-publishes.C:
			r.pub.publish(c)
		case <-answers.C:
			for _, pk := range due {
				c.send(pk)
			}
			due = nil
		case pk := <-c.packets:
			switch pk := pk.(type) {
			case *packets.Suback:
			case *packets.Publish:
				if _, again := r.open[pk.PacketID]; !again {
					r.open[pk.PacketID] = string(pk.Payload)
					r.got[string(pk.Payload)]++
				}
				due = append(due, &packets.Pubrec{PacketID: pk.PacketID})
			case *packets.Pubrel:
				delete(r.open, pk.PacketID)
				due = append(due, &packets.Pubcomp{PacketID: pk.PacketID})
			default:
				if !r.pub.handle(c, pk) {
					return
				}
			}
		}
	}
}

func (r *roamer) check(t *testing.T, from *roamer) {
	t.Helper()
	for n := range from.pub.sent.Load() {
		payload := fmt.Sprint(from.pub.number, n+1)
		if got := r.got[payload]; got == 0 && !from.givenUp[payload] || got > 1 && !r.forgotten[payload] {
			t.Errorf("the client of %s has got %q %d times", r.pub.member, payload, got)
			return
		}
	}
}
