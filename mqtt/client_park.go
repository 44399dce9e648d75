package mqtt

import (
	"errors"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
)

// An idle connection is parked: its goroutine ends, and one poller for all
// parked sockets starts another when the first byte comes. All that remains is
// its Client, its session and the socket (for TCP, just the descriptor). Only
// sockets park, plain or with TLS and WebSocket on top, and only where there is
// a poller for them.

// parkAfter is how long an open connection must have been silent to be parked. It is
// short because the runtime never frees goroutine descriptors: half a KiB each, for
// the peak number of goroutines.
const parkAfter = 500 * time.Millisecond

// parkFirstAfter is the same for a connection that was never parked: most
// clients only listen, and when many connect at once, those that wait to be
// parked decide how much memory the runtime keeps for connections that are
// awake.
const parkFirstAfter = 100 * time.Millisecond

// parkInterval is the shortest time between two scans of the awake connections.
const parkInterval = parkFirstAfter / 2

// maximumShortParks is how many times in a row a connection may be parked for less than
// parkAfter before it stays awake. Bare sockets are parked as soon as they have no input:
// a client that connects, subscribes and waits never needs more.
const maximumShortParks = 3

// waveSize is how many connections must have parked in a row for the memory of
// their goroutines to be given back to the system.
const waveSize = 1000

// minimumAwakeForWave is how many connections must be awake for one that parks to count towards a wave.
// What a few give up one after another is used by the next, and not worth a collection.
const minimumAwakeForWave = 100

// firstParks is how many times a new connection counts towards a wave, even if it gave up
// no memory: it waits for its CONNECT, its SUBSCRIBE, and what comes then.
const firstParks = 3

// errParked is returned by inbound.run when the connection was parked.
var errParked = errors.New("the connection is parked")

// parkable is a transport whose socket can be parked.
type parkable interface {
	// Park gives up what a parked socket does not need and has the poller wait for its
	// descriptor, with the generation that note returns; again says whether the poller has
	// waited for it before. It fails without calling note if the connection is closed.
	Park(poller *socket.Poller, register func(fd int32, again bool) (generation uint32)) error
	// Unpark takes again what Park gave up, so that Serve waits. Without it, Serve
	// returns socket.ErrDry when there is nothing to read.
	Unpark() error
}

// parker parks the connections of one server.
type parker struct {
	server *Server
	poller *socket.Poller
	failed atomic.Bool // the poller no longer watches parked connections

	mu             sync.Mutex
	slots          []parkSlot // by descriptor
	awake          map[*Client]struct{}
	wave           int // parked since memory was last given back
	waveAtLastScan int // wave at the last sweep
}

// parkSlot remembers who waits on a descriptor. The generation comes back with
// the event, since descriptor numbers are used again.
type parkSlot struct {
	client     *Client
	generation uint32
}

// startParker starts parking when the first raw socket comes: until then a
// server has neither the poller nor its goroutines.
func (s *Server) startParker() *parker {
	s.parkOnce.Do(func() {
		poller, err := socket.NewPoller()
		if err != nil {
			s.log.Warn("idle connections keep their goroutines", "err", err)
			return
		}
		if poller == nil {
			return // no poller on this system
		}
		p := &parker{server: s, poller: poller, awake: make(map[*Client]struct{})}
		if s.spawn(p.pollLoop) && s.spawn(p.scanLoop) {
			s.parker.Store(p)
		} else {
			poller.Close()
		}
	})
	return s.parker.Load()
}

// pollLoop is the goroutine that wakes parked connections. It ends when the poller
// is closed, which sweep does last, or fails.
func (p *parker) pollLoop() {
	var last *wakeTicket
	err := p.poller.Wait(func(fd int32, generation uint32) {
		if c := p.releaseSlot(fd, generation); c != nil {
			ticket := &wakeTicket{previous: last}
			last = ticket
			c.wake(ticket)
			// The runtime starts the newest goroutine first, so without this the first
			// sender would be served last.
			runtime.Gosched()
		}
	})
	if err != nil {
		p.disable(err)
	}
}

// releaseSlot takes the client that waits on a descriptor, nil if it is gone.
func (p *parker) releaseSlot(fd int32, generation uint32) (c *Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if int(fd) < len(p.slots) && p.slots[fd].generation == generation {
		c = p.slots[fd].client
		p.slots[fd].client = nil
	}
	return c
}

// disable wakes all connections, since the poller no longer will, and keeps them
// awake. With the poller closed, any attempt to park fails.
func (p *parker) disable(err error) {
	p.server.log.Error("cannot poll: from now on idle connections keep their goroutines and use more memory", "err", err)
	p.failed.Store(true)
	p.poller.Close()
	for _, c := range p.releaseAllSlots() {
		c.wake(nil)
	}
}

// releaseAllSlots takes all clients that wait.
func (p *parker) releaseAllSlots() (all []*Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.slots {
		if c := p.slots[i].client; c != nil {
			p.slots[i].client = nil
			all = append(all, c)
		}
	}
	return all
}

// scanLoop asks silent connections to park, many times a second if there are few.
// It ends with the server, or when nobody can be parked any more.
func (p *parker) scanLoop() {
	defer p.poller.Close()
	timer := time.NewTimer(parkInterval)
	defer timer.Stop()
	var awake []*Client // used again
	for !p.failed.Load() {
		select {
		case <-p.server.done:
			return
		case <-timer.C:
		}
		begin := p.server.clock.now()
		asked := 0
		awake, asked = p.requestParkAll(awake, begin)
		if p.releaseMemory(asked) {
			awake = nil
		}
		timer.Reset(pauseAfter(parkInterval, time.Duration(p.server.clock.now()-begin)))
	}
}

// requestParkAll asks all awake, silent connections to park. It collects the awake ones
// in a list, which it returns for reuse.
func (p *parker) requestParkAll(list []*Client, now instant) (_ []*Client, asked int) {
	list = p.appendAwake(list[:0])
	for _, c := range list {
		if c.requestPark(now - c.parkDelay()) {
			asked++
		}
	}
	clear(list) // do not keep connections alive that end meanwhile
	return list, asked
}

// appendAwake appends the connections that have a goroutine.
func (p *parker) appendAwake(list []*Client) []*Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	list = slices.Grow(list, len(p.awake))
	for c := range p.awake {
		list = append(list, c)
	}
	return list
}

// markAwake remembers a connection that has a goroutine.
func (p *parker) markAwake(c *Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awake[c] = struct{}{}
}

// releaseMemory returns the memory of ended goroutines once a wave of parking
// is over.
func (p *parker) releaseMemory(asked int) (over bool) {
	p.mu.Lock()
	over = asked == 0 && p.wave >= waveSize && p.wave == p.waveAtLastScan
	if over {
		p.wave = 0
	}
	p.waveAtLastScan = p.wave
	p.mu.Unlock()
	if over {
		freeOSMemory()
	}
	return over
}

// freeOSMemory returns unused memory to the system. The first collection moves
// pooled objects to the pools' victim caches, the second frees them.
func freeOSMemory() {
	runtime.GC()
	debug.FreeOSMemory()
}

// parkDelay is how long the connection must be silent to be parked.
func (c *Client) parkDelay() instant {
	if c.parkedAt.Load() == 0 {
		return instant(parkFirstAfter)
	}
	return instant(parkAfter)
}

// recordPark notes that the connection is about to be parked. Waiting for its CONNECT
// does not count.
func (c *Client) recordPark(now instant) {
	if c.session.Load() == nil {
		return
	}
	if last := c.parkedAt.Swap(int64(now)); last != 0 && now-instant(last) < instant(parkAfter) {
		c.shortParks++
	} else {
		c.shortParks = 0
	}
}

// parksTooOften reports whether the connection was parked too often lately to be parked
// as soon as it has no input.
func (c *Client) parksTooOften(now instant) bool {
	return c.shortParks >= maximumShortParks && now-instant(c.parkedAt.Load()) < instant(parkAfter)
}

// requestPark wakes the reader of a connection that has been silent since the
// given time, so that it parks. One that could not park is given the same time
// again.
func (c *Client) requestPark(before instant) (asked bool) {
	if c.parked.Load() || !c.parkable || c.session.Load() == nil || c.stopReason() != nil || // a cut connection must read to find its end
		instant(max(c.lastReceived.Load(), c.parkedAt.Load())) > before {
		return false
	}
	return c.conn.SetReadDeadline(time.Now()) == nil
}

// park parks the connection if it can wait without a reader. After it
// returns true another goroutine may already read.
func (in *inbound) park() bool {
	c, sess := in.client, in.session()
	c.recordPark(in.server.clock.now())
	p := in.server.parker.Load()
	t, ok := c.transport.(parkable)
	if !c.parkable || p.failed.Load() || !ok || len(in.buf) > 0 || in.auth != nil || in.acks != nil && !in.acks.isIdle() {
		return false
	}
	buffer.GiveBack(in.buf)
	in.buf = nil
	if sess != nil {
		sess.trim()
	}
	c.inbound = in.aliases
	tried, armed := p.arm(c, t)
	if !tried {
		return false
	}
	if armed && !c.Ending() && c.inputWait.Load() == nil { // stop and awaitInput may have looked before it was parked
		return true
	}
	if !c.parked.CompareAndSwap(true, false) {
		return true // another goroutine woke it and now owns it
	}
	p.markAwake(c)
	return false
}

// arm has the poller wait for a connection. Once that is tried, others may wake
// it. It is not tried while somebody writes.
func (p *parker) arm(c *Client, t parkable) (tried, armed bool) {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.writing {
		return false, false
	}
	err := t.Park(p.poller, func(fd int32, again bool) (generation uint32) {
		tried = true
		c.fd = fd
		generation = p.claimSlot(fd, c, !again)
		c.parked.Store(true)
		return generation
	})
	return tried, err == nil
}

// remove forgets a connection that is over.
func (p *parker) remove(c *Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.awake, c)
	if int(c.fd) < len(p.slots) && p.slots[c.fd].client == c {
		p.slots[c.fd].client = nil
	}
}

// claimSlot notes which client waits on a descriptor. fresh says whether parking freed memory:
// that of a connection that was woken for a moment did not.
func (p *parker) claimSlot(fd int32, c *Client, fresh bool) (generation uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for int(fd) >= len(p.slots) {
		p.slots = append(p.slots, parkSlot{})
	}
	delete(p.awake, c)
	slot := &p.slots[fd]
	slot.client = c
	slot.generation++
	if fresh && len(p.awake) >= minimumAwakeForWave || c.parks < firstParks {
		p.wave++
	}
	c.parks = min(c.parks+1, firstParks)
	return slot.generation
}

// wake starts a goroutine again for a parked connection. Its turn is its position among
// those that the parker woke, or nil.
func (c *Client) wake(ticket *wakeTicket) {
	if !c.parked.CompareAndSwap(true, false) {
		ticket.markStarted() // somebody else has woken it
		return
	}
	c.server.parker.Load().markAwake(c)
	if !c.server.spawn(func() { c.server.resumeReading(c, ticket).serve() }) {
		ticket.markStarted()
		_ = c.conn.Close() // the server has stopped and waits for nobody
	}
}

// resumeReading makes the reader of a connection that was parked.
func (s *Server) resumeReading(c *Client, ticket *wakeTicket) *inbound {
	in := s.newInbound(c)
	in.ticket = ticket
	in.aliases, c.inbound = c.inbound, inboundAliases{}
	return in
}

// trim releases memory that an idle session does not use.
func (s *session) trim() {
	s.mu.Lock()
	defer s.unlock()
	if s.window.used == 0 {
		s.window.slots, s.window.overflow = nil, nil
	}
	if s.queue.len == 0 {
		s.queue.ring = nil
	}
	if b := s.backlog; b != nil && b.loaded.len == 0 {
		b.loaded.ring = nil
	}
	if len(s.received) == 0 {
		s.received = nil
	}
	if len(s.resend) == 0 {
		s.resend = nil
	}
}
