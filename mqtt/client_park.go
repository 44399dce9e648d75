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

// Idle connections are parked to save memory. The reader goroutine exits, and a single poller that watches
// all parked sockets starts a new one when input arrives. Only the Client, the session and the socket remain
// (for TCP, just the file descriptor). Parking requires a real socket, possibly with TLS or WebSocket on top,
// and an operating system for which there is a poller. Active connections are usually parked too: see
// inbound_loop.go.

// parkAfter is how long a connection must be idle before it is parked. It is short because the Go runtime
// never frees goroutine descriptors: they cost half a KiB each, for the peak number of goroutines.
const parkAfter = 500 * time.Millisecond

// parkFirstAfter replaces parkAfter for a connection that has never been parked. Most clients only listen,
// and during a connection storm the number waiting to be parked determines how much memory the runtime keeps
// afterward.
const parkFirstAfter = 100 * time.Millisecond

// parkInterval is the shortest time between two scans of the awake connections.
const parkInterval = parkFirstAfter / 2

// maximumShortParks is how many consecutive parks shorter than parkAfter are allowed before the connection
// stays awake. Bare sockets are parked as soon as they have no input, and a client that connects, subscribes
// and waits never needs more than this.
const maximumShortParks = 3

// waveSize is how many connections must park in one burst (a wave) before the memory of their goroutines is
// returned to the operating system.
const waveSize = 1000

// minimumAwakeForWave is how many connections must be awake for a park to count toward a wave. With fewer,
// the memory that one frees is reused by the next and is not worth a garbage collection.
const minimumAwakeForWave = 100

// firstParks is how many parks of a new connection count toward a wave even if they free no memory. It parks
// while waiting for its CONNECT, for its SUBSCRIBE, and once more after that.
const firstParks = 3

// errParked is returned by inbound.run when the connection was parked.
var errParked = errors.New("the connection is parked")

// parker parks the connections of one server.
type parker struct {
	server *Server
	poller *socket.Poller
	loop   socket.Loop
	failed atomic.Bool // the poller no longer watches parked connections
	// allInLoop is set while it is known that no connection has a goroutine. It changes under mu.
	allInLoop atomic.Bool

	subscribesOutside atomic.Int32 // how many more SUBSCRIBE packets must leave the loop, see slowSubscribe

	clockOffset time.Duration // socket.Now minus the server's clock, which saves readers a second look at the clock

	publishes int64 // the number that the server had received at the previous scan; owned by scanLoop

	mu             sync.Mutex
	slots          socket.Table[*Client]
	awake          map[*Client]struct{}
	hungUp         []*Client   // see wakeLater; nil unless a goroutine wakes them
	wave           int         // parks since memory was last returned to the operating system
	waveAtLastScan int         // value of wave at the previous scan
	pausedScans    *time.Timer // the timer of scanLoop while pauseScans has stopped or slowed it; otherwise nil
}

// startParker starts the parker for the first raw socket. Until then a server has neither the poller nor its
// goroutines.
func (s *Server) startParker() *parker {
	s.parkOnce.Do(func() {
		poller, err := socket.NewPoller()
		if err != nil {
			s.log.Warn("cannot start poller; idle connections use more memory", "err", err)
			return
		}
		if poller == nil {
			return // no poller on this system
		}
		p := &parker{server: s, poller: poller, awake: make(map[*Client]struct{})}
		if s.spawn(p.scanLoop) {
			p.startLoop()
			s.parker.Store(p)
		} else {
			poller.Close()
		}
	})
	return s.parker.Load()
}

// startLoop starts waking parked connections. The loop stops when the poller fails or is closed, which scanLoop does
// on exit.
func (p *parker) startLoop() {
	p.clockOffset = socket.Now() - time.Duration(p.server.clock.Now())
	p.loop.Poller, p.loop.Defers, p.loop.Go = p.poller, true, p.server.spawn
	p.loop.NewHandler = func() socket.Handler { return &loopHandler{parker: p} }
	p.loop.Stopped = func(err error) {
		if err != nil {
			p.disable(err)
		}
	}
	p.loop.Start()
}

// releaseSlot removes and returns the client parked on a descriptor, or nil if the event is stale.
func (p *parker) releaseSlot(fd int32, generation uint32) (c *Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slot := p.slots.Lookup(fd, generation); slot != nil {
		c = slot.Client
		slot.Client, slot.Missed = nil, c == nil
	}
	return c
}

// disable handles a poller failure by waking all connections. It closes the poller, so all later attempts to
// park fail.
func (p *parker) disable(err error) {
	p.server.log.Error("polling failed; idle connections use more memory", "err", err)
	p.failed.Store(true)
	p.poller.Close()
	for _, c := range p.releaseAllSlots() {
		c.wake(nil)
	}
}

// releaseAllSlots removes and returns all parked clients.
func (p *parker) releaseAllSlots() []*Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slots.RemoveAll()
}

// scanLoop asks idle connections to park, many times a second if there are few. It exits when the server
// stops or parking is disabled.
func (p *parker) scanLoop() {
	defer p.poller.Close()
	if s := p.server; s.options.Store != nil { // it needs real time, which a server with real sockets has
		defer s.held.timer.UseKernel(socket.GoPoller, s.spawn)()
	}
	timer := time.NewTimer(parkInterval)
	defer timer.Stop()
	var awake []*Client // reused between scans
	for !p.failed.Load() {
		select {
		case <-p.server.done:
			return
		case <-timer.C:
		}
		begin := p.server.clock.Now()
		asked := 0
		awake, asked = p.requestParkAll(awake, begin)
		if !p.hasTraffic() && p.releaseMemory(asked, p.server.SessionCount()) {
			awake = nil
		}
		if !p.pauseScans(timer, p.server.SessionCount()) {
			timer.Reset(pauseAfter(parkInterval, time.Duration(p.server.clock.Now()-begin)))
		}
	}
}

// pauseScans reports whether there is neither a goroutine to end nor memory to release. If so, scans only look for idle
// readers of the loop, until resumeScansLocked.
func (p *parker) pauseScans(timer *time.Timer, sessions int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pausedScans = nil
	p.allInLoop.Store(p.areAllParkedLocked())
	if !p.allInLoop.Load() || p.hasWaveLocked(sessions) {
		return false
	}
	if len(p.awake) > 0 {
		timer.Reset(parkAfter)
	}
	p.pausedScans = timer
	return true
}

func (p *parker) areAllParkedLocked() bool {
	for c := range p.awake {
		if !c.parked.Load() {
			return false
		}
	}
	return true
}

func (p *parker) resumeScansLocked() {
	if p.pausedScans != nil {
		p.pausedScans.Reset(parkInterval)
		p.pausedScans = nil
	}
}

// hasWaveLocked reports whether enough connections have parked to be worth a garbage collection.
func (p *parker) hasWaveLocked(sessions int) bool { return p.wave >= max(waveSize, sessions/4) }

// requestParkAll asks all idle connections that are awake to park. list is scratch space, which it returns
// for reuse.
func (p *parker) requestParkAll(list []*Client, now instant) (_ []*Client, asked int) {
	list = p.appendAwake(list[:0])
	for _, c := range list {
		if c.requestPark(now - c.parkDelay()) {
			asked++
		}
	}
	clear(list) // do not keep closed connections reachable
	return list, asked
}

// appendAwake appends the connections that have a reader.
func (p *parker) appendAwake(list []*Client) []*Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	list = slices.Grow(list, len(p.awake))
	for c := range p.awake {
		list = append(list, c)
	}
	return list
}

// markAwake records that a connection has a reader goroutine.
func (p *parker) markAwake(c *Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.markAwakeLocked(c)
}

func (p *parker) markAwakeLocked(c *Client) {
	p.awake[c] = struct{}{}
	p.allInLoop.Store(false)
	p.resumeScansLocked()
}

// minimumTraffic is the number of messages between two scans that postpones releaseMemory, whose collections would
// delay them.
const minimumTraffic = 5

// hasTraffic reports whether that many messages have arrived since the last call.
func (p *parker) hasTraffic() bool {
	before := p.publishes
	p.publishes = p.server.stats.receivedPublishes()
	return p.publishes-before >= minimumTraffic
}

// releaseMemory returns the memory of exited goroutines to the operating system once a wave of parking is
// over. The cost of a collection grows with the number of sessions, so the size of a wave does too.
func (p *parker) releaseMemory(asked, sessions int) (over bool) {
	p.mu.Lock()
	over = asked == 0 && p.hasWaveLocked(sessions) && p.wave == p.waveAtLastScan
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

// parkDelay returns how long the connection must be idle before it is parked.
func (c *Client) parkDelay() instant {
	if c.parkedAt.Load() == 0 {
		return instant(parkFirstAfter)
	}
	return instant(parkAfter)
}

// recordPark updates shortParks before the connection is parked. Parks before the CONNECT are not counted.
func (c *Client) recordPark(now instant) {
	if c.session.Load() == nil {
		return
	}
	if last := c.parkedAt.Swap(int64(now)); last != 0 && now-instant(last) < instant(parkAfter) {
		c.shortParks = min(c.shortParks+1, maximumShortParks)
	} else {
		c.shortParks = 0
	}
}

// parksTooOften reports whether the connection has been parked so often recently that it should stay awake
// when it runs out of input.
func (c *Client) parksTooOften(now instant) bool {
	return c.shortParks >= maximumShortParks && now-instant(c.parkedAt.Load()) < instant(parkAfter)
}

// requestPark wakes the reader of a connection that has been idle since before, so that it parks. After a
// failed attempt, the full idle time must pass again.
func (c *Client) requestPark(before instant) (asked bool) {
	parked := c.parked.Load()
	if parked && c.reader.Load() == nil || !c.parkable || c.session.Load() == nil || c.stopReason() != nil || // a connection closed by its peer must keep reading to see the EOF
		instant(max(c.lastReceived.Load(), c.parkedAt.Load())) > before {
		return false
	}
	if parked {
		c.wake(nil) // it parks again without its reader
		return true
	}
	return c.conn.SetReadDeadline(time.Now()) == nil
}

// park parks the connection if it has no state that needs a reader. Once it returns true, another goroutine
// may already be reading.
func (in *inbound) park() bool {
	c, sess := in.client, in.session()
	if stream, ok := c.transport.(*streamClient); ok {
		return stream.park(in)
	}
	c.recordPark(in.server.clock.Now())
	p := in.server.parker.Load()
	t, ok := c.transport.(socket.Parkable)
	if !c.parkable || p.failed.Load() || !ok || len(in.buf) > 0 || in.auth != nil {
		return false
	}
	buffer.Release(in.buf)
	in.buf = nil
	if sess != nil {
		sess.trim()
	}
	c.inbound = in.aliases
	in.parkAcks()
	tried, armed := p.arm(c, t, p.poller)
	if !tried {
		in.resumeAcks()
		return false
	}
	if armed && !c.needsReader() {
		return true
	}
	if !c.parked.CompareAndSwap(true, false) {
		return true // another goroutine woke it and now owns it
	}
	p.markAwake(c)
	if c.reader.Load() != nil { // it was woken and parked again meanwhile, and has a newer reader
		c.continueAlone(0)
		return true
	}
	in.resumeAcks()
	return false
}

// arm registers a connection with a poller. Once tried is true, other goroutines may wake the connection.
// It does not try while a write is in progress.
func (p *parker) arm(c *Client, t socket.Parkable, poller *socket.Poller) (tried, armed bool) {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.writing {
		return false, false
	}
	err := t.Park(poller, func(fd int32, again bool) (generation uint32) {
		tried = true
		c.fd = fd
		generation = p.claimSlot(fd, c, !again)
		c.parked.Store(true)
		return generation
	})
	return tried, err == nil
}

// remove forgets a closed connection.
func (p *parker) remove(c *Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.awake, c)
	p.slots.Remove(c.fd, c)
}

// claimSlot records which client is parked on a descriptor. fresh reports whether parking freed memory, which
// is not the case for a connection that was woken only briefly.
func (p *parker) claimSlot(fd int32, c *Client, fresh bool) (generation uint32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	generation = p.slots.Register(fd, c)
	if c.reader.Load() != nil {
		p.markAwakeLocked(c)
		return generation
	}
	delete(p.awake, c)
	if fresh && len(p.awake) >= minimumAwakeForWave || c.parks < firstParks {
		p.wave++
		p.resumeScansLocked()
	}
	c.parks = min(c.parks+1, firstParks)
	return generation
}

// wake starts a reader goroutine for a parked connection. ticket is its position among the connections that
// the poller woke, or nil.
func (c *Client) wake(ticket *wakeTicket) {
	if !c.parked.CompareAndSwap(true, false) {
		ticket.markStarted() // another goroutine has woken it
		return
	}
	if c.parkable {
		c.server.parker.Load().markAwake(c)
	}
	if !c.server.spawn(func() { c.server.resumeReading(c, ticket).serve() }) {
		ticket.markStarted()
		_ = c.conn.Close() // the server has stopped
	}
}

// wakeLater wakes a connection that has ended together with many others. Closing thousands takes a large part of a second,
// for which neither the loop nor the goroutines of other connections may wait.
func (p *parker) wakeLater(c *Client) {
	p.mu.Lock()
	isFirst := p.hungUp == nil
	p.hungUp = append(p.hungUp, c)
	p.mu.Unlock()
	if isFirst && !p.server.spawn(p.wakeHungUp) {
		p.wakeHungUp()
	}
}

// wakeHungUp wakes one connection after another, until none is left.
func (p *parker) wakeHungUp() {
	for {
		p.mu.Lock()
		list := p.hungUp
		if p.hungUp = []*Client{}; len(list) == 0 {
			p.hungUp = nil
		}
		p.mu.Unlock()
		if len(list) == 0 {
			return
		}
		for _, c := range list {
			c.wake(nil)
			runtime.Gosched() // so that few of their goroutines are ahead of any other
		}
	}
}

// continueAlone passes the reader's role to a new goroutine, which first pauses until resumeAt. If the server has
// stopped, the caller itself ends the connection.
func (c *Client) continueAlone(resumeAt instant) {
	s := c.server
	serve := func() {
		in := s.resumeReading(c, nil)
		in.resumeAt = resumeAt
		in.serve()
	}
	if !s.spawn(serve) {
		s.guard(serve)
	}
}

// resumeReading returns the reader for a connection that was parked.
func (s *Server) resumeReading(c *Client, ticket *wakeTicket) *inbound {
	if in := c.reader.Swap(nil); in != nil {
		in.ticket = ticket
		return in
	}
	in := s.newInbound(c)
	in.ticket = ticket
	in.aliases, c.inbound = c.inbound, inboundAliases{}
	in.resumeAcks()
	if stream, ok := c.transport.(*streamClient); ok {
		stream.restore(in)
	}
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
	if len(s.qos2.received) == 0 {
		s.qos2.received = nil
	}
	if len(s.resend) == 0 {
		s.resend = nil
	}
}
