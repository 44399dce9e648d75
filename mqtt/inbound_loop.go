package mqtt

import (
	"errors"
	"runtime"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// Connections that send small packets stay parked between packets, and the parker's event loop runs their
// readers inline (see socket.Loop). It takes the reader's role by clearing Client.parked, as wake does, and runs the
// same code as a goroutine would. So ordering, takeover and shutdown need no special cases. The differences are:
//
//   - Output is flushed once for all the connections of one poll.
//   - The reader calls leaveLoop before anything that is likely to block, and then has the goroutine to itself.
//   - An active connection keeps its reader while it is parked, with the cached routes and pending acknowledgments.
//     It counts as awake, so the parker's scan releases the reader once the connection is idle.

// loopHandler handles the events of one worker of the loop. It implements socket.Handler.
type loopHandler struct {
	parker  *parker
	last    *wakeTicket   // of the last connection that got a goroutine
	yieldAt time.Duration // the earliest time for the next yield; see socket.Now

	receivers, senders []*Client // connections that have yet to be flushed
}

// loopState is the part of a reader that concerns the loop.
type loopState struct {
	turn     *socket.Turn // nil unless the reader runs inline
	event    socket.Event // the event that it runs for
	awake    bool         // the inline reader's connection is in parker.awake
	yields   bool         // a PUBLISH yields to the connections that have goroutines; see arrivals
	activity socket.Activity
	ackReads uint8 // consecutive reads of PUBACKs that could have waited, up to readsToDefer
}

// readsToDefer is the number of such reads after which a connection is parked in socket.Loop.Deferred. A device that
// acknowledges a command and then replies never reaches it.
const readsToDefer = 16

// errParkedInLoop replaces errParked if the reader must not be used anymore, not even to recycle it.
var errParkedInLoop = errors.New("the connection is parked in the event loop")

// Ready implements socket.Handler.
func (h *loopHandler) Ready(t *socket.Turn, e socket.Event) {
	c, s := h.parker.releaseSlot(e.FD, e.Generation), h.parker.server
	keepsOrder := t.UnderLoad() || h.last.hasStarted()
	switch {
	case c == nil:
	case e.Hangup && t.InMassHangup():
		h.parker.wakeLater(c)
	case !keepsOrder || !t.MayRun(e, c.transport) || c.session.Load() == nil:
		h.Flush()
		h.last = &wakeTicket{previous: h.last}
		c.wake(h.last)
		h.yield()
	case c.parked.CompareAndSwap(true, false):
		awake := c.reader.Load() != nil
		in := s.resumeReading(c, nil)
		in.loop.turn, in.loop.event, in.loop.awake = t, e, awake
		in.loop.yields = !t.UnderLoad() && !h.parker.allInLoop.Load()
		in.loop.activity.BeginEvent()
		t.Run(func() { s.guard(in.serve) })
	}
}

// slowYield is the duration of a yield that shows that the CPUs are saturated.
const slowYield = time.Millisecond

// yield lets a connection's new goroutine start. The runtime starts the newest one first, so the first sender would
// otherwise be served last. On saturated CPUs a yield waits for all other goroutines, so the next events do without.
func (h *loopHandler) yield() {
	if began := socket.Now(); began >= h.yieldAt {
		runtime.Gosched()
		if now := socket.Now(); now-began >= slowYield {
			h.yieldAt = now + slowYield
		}
	}
}

// Flush implements socket.Handler.
func (h *loopHandler) Flush() {
	if len(h.senders) == 0 {
		return
	}
	for _, c := range h.receivers {
		c.out.unlist()
	}
	all := append(h.receivers, h.senders...)
	h.parker.server.guard(func() { flushEach(all, nil) })
	clear(all)
	clear(h.senders)
	h.receivers, h.senders = all[:0], h.senders[:0]
}

// leaveLoop allows the reader to block. It does nothing unless the reader runs inline.
func (in *inbound) leaveLoop() {
	if t := in.loop.turn; t != nil {
		in.loop.turn, in.timedTurn = nil, nil
		t.Leave()
		in.server.parker.Load().markAwake(in.client)
	}
}

// startTimingHooks is called before a batch of packets. If the loop asks for it, the hooks of each PUBLISH are timed. Other
// hooks are called in too many places, so with those the whole batch counts, and the result is its start.
func (in *inbound) startTimingHooks() (start instant) {
	switch {
	case !in.loop.turn.TimesHooks():
	case in.client.hooks().hasUntimed():
		return in.server.clock.Now()
	default:
		in.timedTurn = in.loop.turn
	}
	return 0
}

// stopTimingHooks takes the result of startTimingHooks.
func (in *inbound) stopTimingHooks(start instant) {
	if start != 0 {
		in.timedTurn = in.loop.turn
		in.reportHookTime(start)
	}
	in.timedTurn = nil
}

// reportHookTime tells the loop that hooks have run since start, if it has asked.
func (r *router) reportHookTime(start instant) {
	if r.timedTurn != nil {
		r.timedTurn.AddHookTime(time.Duration(r.server.clock.Now() - start))
	}
}

// hasUntimed reports whether an inline reader may call hooks that have no timer of their own.
func (set *hookSet) hasUntimed() bool {
	perPacket := len(set.onPacketRead) + len(set.onPacketProcessed) + len(set.onPacketEncode) + len(set.onPacketSent)
	perMessage := len(set.onSelectSubscribers) + len(set.onRetainMessage)
	perDelivery := len(set.onPublishQueued) + len(set.onPublishDropped) + len(set.onQosPublish) + len(set.onQosComplete)
	return perPacket+perMessage+perDelivery > 0
}

// A SUBSCRIBE is handled inline, unless it may have to wait. An ACL backend usually has no cached decision for it, so
// after one has taken longer than slowSubscribe, the next quickSubscribes must be faster, on their own goroutines.
const (
	slowSubscribe   = 200 * time.Microsecond
	quickSubscribes = 16
)

// skipQuickSubscribes returns b without the SUBSCRIBE packets at its start that may be handled inline.
func (in *inbound) skipQuickSubscribes(b []byte) []byte {
	for len(b) > 0 && packets.Type(b[0]>>4) == packets.TypeSubscribe {
		_, n, size, err := packets.ScanHeader(b)
		if err != nil || n == 0 || n+size > len(b) || !in.subscribesInMemory() || in.server.parker.Load().subscribesOutside.Load() > 0 {
			break
		}
		b = b[n+size:]
	}
	return b
}

// recordSubscribe records how long a SUBSCRIBE has taken.
func (p *parker) recordSubscribe(began instant) {
	if time.Duration(p.server.clock.Now()-began) > slowSubscribe {
		p.subscribesOutside.Store(quickSubscribes)
	} else if p.subscribesOutside.Load() > 0 {
		p.subscribesOutside.Add(-1)
	}
}

// ackWeight scales the size of a read that starts with an acknowledgment. Four bytes stand for a whole message, and a
// subscriber that acknowledges large batches is cheaper to serve on its own goroutine.
const ackWeight = 64

// recordRead moves the connection into or out of the loop, depending on the load and the size of its reads.
func (in *inbound) recordRead(fresh int, silence time.Duration) {
	c, inline := in.client, in.loop.turn != nil
	if !c.parkable {
		return
	}
	switch {
	case !in.belongsInLoop(socket.Read{Silence: silence, Size: fresh, Inline: inline}):
		in.leaveLoop()
	case inline:
	case socket.CanBeBare(c.transport):
		_ = c.conn.SetReadDeadline(time.Now()) // leads to handleIdle; an error surfaces on the next read
	default:
		in.loop.activity.Reset()
	}
}

// belongsInLoop counts a read. While many quiet clients send, acknowledgments for which no message is queued can wait.
func (in *inbound) belongsInLoop(read socket.Read) bool {
	p := in.server.parker.Load()
	load := &p.loop.Load
	read.Now = time.Duration(in.now) + p.clockOffset
	if in.quiet {
		load.Batching.Count(read.Now)
	}
	isActive := load.Batching.Active(read.Now)
	canWait := isActive && onlyPubacks(in.buf) && in.session().queueLevel.Load() == levelEmpty && !in.server.current.Load().DisableBatching
	if in.loop.ackReads = min(in.loop.ackReads+1, readsToDefer); !canWait {
		in.loop.ackReads = 0
	}
	read.Batched = canWait || isActive && in.quiet
	if t := packets.Type(in.buf[0] >> 4); !read.Batched && t >= packets.TypePuback && t <= packets.TypePubcomp {
		read.Size = min(read.Size, buffer.Small) * ackWeight
	}
	return in.loop.activity.Record(load, read)
}

// onlyPubacks reports whether b consists of complete PUBACK packets.
func onlyPubacks(b []byte) bool {
	for len(b) > 0 {
		first, n, size, err := packets.ScanHeader(b)
		if err != nil || n == 0 || n+size > len(b) || packets.Type(first>>4) != packets.TypePuback {
			return false
		}
		b = b[n+size:]
	}
	return true
}

// deferFlush leaves it to the loop to flush the client and its receivers, and reports whether it could.
func (in *inbound) deferFlush() bool {
	if len(in.touched) >= coalesceMinimum { // so many writes would delay the other connections
		in.loop.activity.Reset()
		in.leaveLoop()
	}
	if in.loop.turn == nil {
		return false
	}
	deferred := in.loop.turn.Locked(func(handler socket.Handler) {
		h, _ := handler.(*loopHandler) // the loop has no other handlers
		for _, c := range in.touched {
			if c.out.enlist() {
				h.receivers = append(h.receivers, c)
			}
		}
		h.senders = append(h.senders, in.client)
	})
	if !deferred {
		in.loop.activity.Stalled()
		in.leaveLoop()
		return false
	}
	clear(in.touched)
	in.touched = in.touched[:0]
	in.flush()
	return true
}

// parkInLoop parks a connection that the loop serves or should serve. Once it returns true, the reader may belong to
// another goroutine.
func (in *inbound) parkInLoop() bool {
	c, p, state := in.client, in.server.parker.Load(), in.loop
	if state.turn == nil && !state.activity.PrefersLoop() {
		return false
	}
	now := in.server.clock.Now()
	t, ok := c.transport.(socket.Parkable)
	idle := now-instant(c.lastReceived.Load()) >= instant(parkFirstAfter)
	if !ok || p.failed.Load() || len(in.buf) > 0 || in.auth != nil || state.turn == nil && (idle || !p.loop.Inline(socket.Now())) {
		in.loop.activity.Reset()
		return false
	}
	c.recordPark(now)
	buffer.Release(in.buf)
	in.buf, in.loop.turn = nil, nil
	keep := state.turn == nil || state.awake || c.parksTooOften(now)
	if keep {
		c.reader.Store(in)
	} else {
		in.session().trim()
		c.inbound = in.aliases
		in.parkAcks()
	}
	tried, armed := true, true
	poller, deferred := p.poller, state.ackReads == readsToDefer && p.loop.Deferred() != nil && socket.CanBeBare(c.transport)
	if deferred {
		poller = p.loop.Deferred()
	}
	if state.turn == nil || deferred != state.event.Deferred || !socket.IsBare(c.transport) || !p.reclaimSlot(state.event, c, keep && !state.awake) {
		tried, armed = p.arm(c, t, poller)
	}
	if !tried {
		c.reader.Store(nil)
		in.resumeAcks()
		in.loop.turn = state.turn
		in.loop.activity.Reset()
		return false
	}
	if !keep {
		in.recycle()
	}
	if !armed {
		p.loop.Suspend(socket.Now()) // so that the next reader does not try again
	}
	if (!armed || c.needsReader()) && c.parked.CompareAndSwap(true, false) {
		p.markAwake(c)
		c.continueAlone(0)
	}
	return true
}

// reclaimSlot parks a connection again after an event, without a system call. It fails if another event has been
// missed meanwhile.
func (p *parker) reclaimSlot(e socket.Event, c *Client, markAwake bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	slot := p.slots.Lookup(e.FD, e.Generation)
	if slot == nil || c.fd != e.FD || slot.Missed || p.failed.Load() {
		return false
	}
	if markAwake {
		p.markAwakeLocked(c)
	}
	if c.parks < firstParks && c.reader.Load() == nil {
		c.parks++
		p.wave++
		p.resumeScansLocked()
	}
	slot.Client = c
	c.parked.Store(true)
	return true
}
