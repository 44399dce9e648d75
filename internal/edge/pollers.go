package edge

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
)

// Pollers watch the sockets of parked clients, so that those need no goroutine. They also read them, see
// socket.Loop. One instance serves all links of a process.
type Pollers struct {
	loop socket.Loop
	wg   sync.WaitGroup

	unbatched atomic.Bool // see SetBatching

	mu      sync.Mutex
	clients socket.Table[*client]
}

// NewPollers starts the pollers. It returns nil on a system that has none.
func NewPollers() (*Pollers, error) {
	epoll, err := socket.NewPoller()
	if epoll == nil {
		return nil, err
	}
	p := new(Pollers)
	p.loop.Poller, p.loop.Stopped = epoll, p.stopped
	p.loop.NewHandler = func() socket.Handler { return &loopHandler{Pollers: p} }
	p.loop.Go = func(f func()) bool { p.wg.Go(f); return true }
	p.wg.Add(1) // until stopped
	p.loop.Start()
	return p, nil
}

// Close stops the pollers, once their links are closed. p may be nil.
func (p *Pollers) Close() {
	if p != nil {
		p.loop.Poller.Close()
		p.wg.Wait()
	}
}

// SetBatching sets whether many quiet clients put the loop under load, so that their input shares writes.
// That is the default. p may be nil.
func (p *Pollers) SetBatching(enabled bool) {
	if p != nil {
		p.unbatched.Store(!enabled)
	}
}

// park has the loop wake the client when its socket has input, and reports whether that worked. c.mu is held.
func (p *Pollers) park(c *client, t socket.Parkable) bool {
	if c.turn != nil && !c.missed && socket.IsBare(c.transport) {
		return true // it is still registered
	}
	if c.writing {
		return false
	}
	c.missed = false
	return t.Park(p.loop.Poller, func(fd int32, _ bool) uint32 {
		p.mu.Lock()
		defer p.mu.Unlock()
		if c.fd != fd {
			p.clients.Remove(c.fd, c)
		}
		c.fd = fd
		return p.clients.Register(fd, c)
	}) == nil
}

// remove forgets a client. p may be nil.
func (p *Pollers) remove(c *client) {
	if p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.clients.Remove(c.fd, c)
	}
}

// clientOf returns the client that an event is for, or nil if the event is stale.
func (p *Pollers) clientOf(e socket.Event) *client {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slot := p.clients.Lookup(e.FD, e.Generation); slot != nil {
		return slot.Client
	}
	return nil
}

// stopped wakes all clients after the poller was closed or has failed. They keep their goroutines from then on.
func (p *Pollers) stopped(error) {
	defer p.wg.Done()
	p.loop.Poller.Close()
	p.mu.Lock()
	all := p.clients.RemoveAll()
	p.mu.Unlock()
	for _, c := range all {
		if c.claimReader() {
			c.link.wg.Go(func() { c.read(nil) })
		}
	}
}

// loopHandler implements socket.Handler.
type loopHandler struct {
	*Pollers
	corked []*writer // the links that have input of this poll
}

// Ready reads the client's input, inline or on a new goroutine.
func (h *loopHandler) Ready(t *socket.Turn, e socket.Event) {
	switch c := h.clientOf(e); {
	case c == nil || !c.claimReader():
	case t.MayRun(e, c.transport):
		if w := c.link.w; t.UnderLoad() && !slices.Contains(h.corked, w) {
			w.cork()
			h.corked = append(h.corked, w)
		}
		c.turn = t
		c.activity.BeginEvent()
		t.Run(func() { c.read(nil) })
	default:
		c.link.wg.Go(func() { c.read(nil) })
		runtime.Gosched() // the runtime starts the newest goroutine first, which would reorder the clients
	}
}

// Flush lets each link send the input of a poll in one write.
func (h *loopHandler) Flush() {
	for _, w := range h.corked {
		w.uncork()
	}
	clear(h.corked)
	h.corked = h.corked[:0]
}

// leaveLoop allows the reader to block. It does nothing unless the reader runs inline.
func (c *client) leaveLoop() {
	c.turn.Leave()
	c.turn = nil
}

// recordRead moves the client into or out of the loop, depending on the load and the size of its reads.
func (c *client) recordRead(n int) {
	switch p := c.link.pollers; {
	case p == nil || !socket.CanBeBare(c.transport):
	case !p.belongsInLoop(c, n):
		c.leaveLoop()
	case c.turn == nil:
		_ = c.conn.SetReadDeadline(time.Now()) // leads to idle; an error surfaces on the next read
	}
}

// belongsInLoop counts a read. Unlike the broker, an edge does not defer an active subscriber's acknowledgments, since
// it cannot tell whether queued messages wait for them.
func (p *Pollers) belongsInLoop(c *client, n int) bool {
	load, now := &p.loop.Load, socket.Now()
	read := socket.Read{Now: now, Silence: now - c.readAt, Size: n, Inline: c.turn != nil}
	c.readAt = now
	if !p.unbatched.Load() && load.Batching.IsQuiet(read.Silence) {
		load.Batching.Count(now)
		read.Batched = load.Batching.Active(now)
	}
	return c.activity.Record(load, read)
}
