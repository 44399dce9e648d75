package bridge

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/blame"
	"github.com/linnetmq/linnet/internal/retry"
)

// This file holds the messages for a destination that is missing or forbidden (see blame.Refusal). They stay unacknowledged and
// are retried in order, while the target gets the other messages. If they take more than half of the window, the oldest are
// dead-lettered, but only for a destination that has refused a message both before and after the target accepted another.

// heldMessages is the state of one connection to the session, which redelivers the messages after it closes.
type heldMessages struct {
	count atomic.Int64 // the messages that have been held and are not finished
	due   atomic.Bool  // it is time to retry them

	mu           sync.Mutex
	destinations map[uint64]*destination
	accepted     uint64 // the highest sendSeq that the target has accepted
	pauses       retry.Backoff
	timer        *time.Timer // nil unless a retry is scheduled
}

// destination is a destination with held messages.
type destination struct {
	refusal    *blame.Refusal // the last one
	since      uint64         // the sendSeq of the first refused message
	othersWork bool           // the target has accepted a message between two refusals
	queue      []*inflight    // in order
	count      int            // the queue, and the messages that are being retried
}

// heldState is the extra state of a message that has been held.
type heldState struct {
	destination *destination
	refusal     *blame.Refusal // the last one that the remote system gave for this message
}

// waitsBehind implements blame.Gate.
func waitsBehind(message any, id uint64, passRetries bool) error {
	m, _ := message.(*Message)
	u := m.inflight
	if u == nil || u.session.held.count.Load() == 0 || u.message.Alone() {
		return nil
	}
	h := &u.session.held
	h.mu.Lock()
	defer h.mu.Unlock()
	d := h.destinations[id]
	if d == nil || len(d.queue) == 0 || d.queue[0].arrival > u.arrival || passRetries && u.held.destination == d {
		return nil
	}
	return Suspect(&blame.Refusal{Err: d.refusal.Err, Destination: id, Unsent: true})
}

// hold keeps a message whose destination is refused.
func (c *forwarder) hold(u *inflight, r *blame.Refusal) {
	h := &u.session.held
	if u.session.isClosed() {
		return
	}
	if r.Blames(u.held.refusal) {
		u.finish(Refuse(r.Err))
		return
	}
	if u.id == 0 && u.held.destination == nil && h.count.Load() >= int64(u.session.window) { // nothing else bounds QoS 0
		c.bridge.stats.overrun.Add(1)
		return
	}
	h.mu.Lock()
	d := h.add(u, r)
	var excess []*inflight
	if n := min(int(h.count.Load())-u.session.window/2, len(d.queue)); n > 0 && d.othersWork {
		excess, d.queue = slices.Clone(d.queue[:n]), d.queue[n:]
	}
	c.scheduleRetry(h)
	h.mu.Unlock()
	if !r.Unsent {
		c.reportDown(r.Err)
	}
	for len(excess) > 0 && c.admit(excess[0], r.Err) {
		excess[0].finish(Refuse(r.Err))
		excess = excess[1:]
	}
	h.mu.Lock()
	for _, x := range excess { // the dead-letter queue has no room; see streak
		h.add(x, &blame.Refusal{Err: r.Err, Destination: r.Destination, Unsent: true})
	}
	h.mu.Unlock()
	if h.count.Load() >= int64(c.window) && c.window < minProbeWindow && !c.widened.Swap(true) {
		u.session.disconnect() // the next connection has a larger window
	}
}

// add queues a message for its destination. The caller holds h.mu.
func (h *heldMessages) add(u *inflight, r *blame.Refusal) *destination {
	if h.destinations == nil {
		h.destinations, h.pauses = map[uint64]*destination{}, retry.Backoff{First: minDownBackoff, Longest: maxDownBackoff}
	}
	d := h.destinations[r.Destination]
	if d == nil {
		d = &destination{refusal: r, since: u.sendSeq}
		h.destinations[r.Destination] = d
	}
	if u.held.destination != d {
		d.count++
		h.count.Add(1)
		h.remove(u)
		u.held.destination = d
	}
	if !r.Unsent {
		d.refusal, u.held.refusal = r, r
		d.othersWork = d.othersWork || d.since < h.accepted && h.accepted < u.sendSeq
	}
	i, _ := slices.BinarySearchFunc(d.queue, u, byArrival)
	d.queue = slices.Insert(d.queue, i, u)
	return d
}

func byArrival(a, b *inflight) int { return cmp.Compare(a.arrival, b.arrival) }

// remove stops counting a message that is in no queue. The caller holds h.mu.
func (h *heldMessages) remove(u *inflight) {
	d := u.held.destination
	if d == nil {
		return
	}
	u.held.destination = nil
	if d.count--; d.count == 0 {
		delete(h.destinations, d.refusal.Destination)
	}
	if h.count.Add(-1) == 0 {
		h.pauses.Reset()
	}
}

// finishHeld records the final result of any message.
func (c *forwarder) finishHeld(u *inflight, accepted bool) {
	h := &u.session.held
	if h.count.Load() == 0 {
		return
	}
	h.mu.Lock()
	d := u.held.destination
	if accepted {
		if h.accepted = max(h.accepted, u.sendSeq); d != nil {
			d.since, d.othersWork = u.sendSeq, false
		}
	}
	h.remove(u)
	h.mu.Unlock()
	if d != nil && c.targetUp.Load() {
		c.Up()
	}
}

// holdOvertaking holds a retained message that was accepted ahead of a held one on its topic, because it must arrive last. It
// reports whether it did.
func (h *heldMessages) holdOvertaking(u *inflight) bool {
	if !u.message.Retain || h.count.Load() == 0 {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, d := range h.destinations {
		if slices.ContainsFunc(d.queue, func(x *inflight) bool {
			return x.arrival < u.arrival && x.message.Retain && x.message.Topic == u.message.Topic
		}) {
			u.parts = partOutcomes{}
			h.add(u, &blame.Refusal{Err: d.refusal.Err, Destination: id, Unsent: true})
			return true
		}
	}
	return false
}

// scheduleRetry makes sendLoop call retryHeld after a pause. The caller holds h.mu.
func (c *forwarder) scheduleRetry(h *heldMessages) {
	if h.timer == nil {
		h.timer = time.AfterFunc(h.pauses.Next(), func() {
			h.due.Store(true)
			notify(c.inbox.wake)
		})
	}
}

// retryHeld returns the held messages to the inbox when that is due. It runs in sendLoop.
func (c *forwarder) retryHeld() {
	h := c.held.Load()
	if h == nil || !h.due.Load() {
		return
	}
	var again []*inflight
	h.mu.Lock()
	h.due.Store(false)
	h.timer = nil
	for _, d := range h.destinations {
		if len(d.queue) < d.count { // the last retry is not over
			c.scheduleRetry(h)
			continue
		}
		again, d.queue = append(again, d.queue...), nil
	}
	h.mu.Unlock()
	slices.SortFunc(again, byArrival)
	c.inbox.pushFront(again...)
}

// isHolding reports whether any message waits for its destination.
func (c *forwarder) isHolding() bool {
	h := c.held.Load()
	return h != nil && h.count.Load() > 0
}
