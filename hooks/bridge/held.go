package bridge

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/blame"
	"github.com/linnetmq/linnet/internal/retry"
)

// This file holds the messages for a destination that is missing or forbidden (see blame.Refusal). They stay unacknowledged,
// while the target gets the other messages. held_retry.go retries them, and held_blame.go decides which are dead-lettered.
// docs/dev/algorithms.md has the promise.

// heldMessages is the state of one connection to the session, which redelivers the messages after it closes.
type heldMessages struct {
	count    atomic.Int64  // the messages of all destinations
	accepted atomic.Uint64 // the highest sendSeq that the remote system has confirmed
	due      atomic.Bool   // it is time to retry
	opened   atomic.Bool   // a destination may have isOpen

	mu           sync.Mutex
	destinations map[uint64]*destination
	wrong        map[uint64]bool // the destinations that have failed alone without ever working
	shown        *destination    // the one that the status names; nil unless one is worth reporting
	pauses       retry.Backoff
	timer        *time.Timer // nil unless a retry is scheduled

	// Owned by sendLoop.
	round  []*inflight // the retries that are not in the inbox yet
	trying []*inflight // those that may be in the inbox or with the target
}

// destination is a destination with held messages.
type destination struct {
	refusal    blame.Refusal // the last one
	began      time.Time     // of the first one
	triedAll   time.Time     // when all messages were last retried
	since      uint64        // the sendSeq of the first refused message
	failsAlone bool          // the remote system has confirmed a message between two refusals
	isOpen     bool          // a retried message is finished, so the others are about to be sent
	queue      []*inflight   // in order, including those that are being retried
}

// heldState is what heldMessages knows about a message.
type heldState struct {
	accepted  uint64        // heldMessages.accepted when the message was last sent
	sent      atomic.Uint64 // its sendSeq, for the target's goroutines
	confirmed atomic.Uint64 // its sendSeq when the remote system confirmed it

	// Guarded by heldMessages.mu.
	destination *destination
	isRetried   bool   // it is in the round, in the inbox or with the target
	refusedBy   uint64 // the destination that last refused this message itself
	refused     uint64 // its sendSeq then, or 0
	since       uint64 // its sendSeq when it was first held
}

// waitsBehind implements blame.Bridge.Behind.
func waitsBehind(message any, id uint64) error {
	m, _ := message.(*Message)
	u := m.inflight
	if u == nil || u.session.held.count.Load() == 0 {
		return nil
	}
	h := &u.session.held
	h.mu.Lock()
	defer h.mu.Unlock()
	d := h.destinations[id]
	if d == nil || u.held.destination == d || d.queue[0].arrival > u.arrival {
		return nil
	}
	return Suspect(d.unsent())
}

// unsent returns the error of a message that waits behind the others.
func (d *destination) unsent() *blame.Refusal {
	r := d.refusal
	r.Unsent = true
	return &r
}

// hold keeps or dead-letters a message whose destination is refused.
func (c *forwarder) hold(u *inflight, r *blame.Refusal) {
	h := &u.session.held
	if u.session.isClosed() {
		return
	}
	h.mu.Lock()
	if u.id == 0 && u.held.destination == nil && h.count.Load() >= int64(c.probeWindow()) { // nothing else bounds QoS 0
		h.mu.Unlock()
		c.bridge.stats.overrun.Add(1)
		return
	}
	d := h.add(u, r)
	dead := c.takeDeadLetters(u, r)
	if h.shown == nil && d.isWorthReporting() {
		h.shown = d
	}
	c.scheduleRetry(h)
	h.mu.Unlock()
	for _, x := range dead {
		x.finish(Refuse(r.Err))
	}
	if !r.Unsent {
		c.bridge.stats.target.RecordError(r.Err)
	}
	c.reportHeld()
	if h.count.Load() >= int64(c.window) && c.window < minProbeWindow && !c.widened.Swap(true) {
		u.session.disconnect() // the next connection has a larger window
	}
	notify(c.inbox.wake) // the destination may be open, or another part may have begun a recall
}

// probeWindow returns how many messages the forwarder looks at to find one that the target accepts.
func (c *forwarder) probeWindow() int { return max(c.window, minProbeWindow) }

// add queues a message for its destination. The caller holds h.mu.
func (h *heldMessages) add(u *inflight, r *blame.Refusal) *destination {
	if h.destinations == nil {
		h.destinations, h.wrong = map[uint64]*destination{}, map[uint64]bool{}
		h.pauses = retry.Backoff{First: minDownBackoff, Longest: maxRetryPause}
	}
	d := h.destinations[r.Destination]
	if d == nil {
		d = &destination{refusal: blame.Refusal{Err: r.Err, Destination: r.Destination}, began: time.Now()}
		h.destinations[r.Destination] = d
	}
	if u.held.destination != d {
		h.remove(u, true) // another of a rule's targets has refused it now
		i, _ := slices.BinarySearchFunc(d.queue, u, byArrival)
		d.queue, u.held.destination = slices.Insert(d.queue, i, u), d
		h.count.Add(1)
	}
	u.held.isRetried, u.held.since = false, cmp.Or(u.held.since, u.sendSeq)
	d.refusal.Worked = d.refusal.Worked || r.Worked
	return d
}

func byArrival(a, b *inflight) int { return cmp.Compare(a.arrival, b.arrival) }

// remove stops holding a message, if it is held. opens means that the others for its destination can be sent. The caller
// holds h.mu.
func (h *heldMessages) remove(u *inflight, opens bool) {
	d := u.held.destination
	if d == nil {
		return
	}
	i, _ := slices.BinarySearchFunc(d.queue, u, byArrival)
	d.queue, u.held.destination = slices.Delete(d.queue, i, i+1), nil
	if h.count.Add(-1); len(d.queue) == 0 {
		h.forget(d)
	} else if opens {
		d.isOpen = true
		h.opened.Store(true)
	}
}

// forget deletes a destination whose messages are no longer held. The caller holds h.mu.
func (h *heldMessages) forget(d *destination) {
	if delete(h.destinations, d.refusal.Destination); len(h.destinations) == 0 {
		h.pauses.Reset()
	}
	if h.shown != d {
		return
	}
	h.shown = nil
	for _, other := range h.destinations {
		if other.isWorthReporting() {
			h.shown = other
			return
		}
	}
}

// finishHeld records the final result of any message.
func (c *forwarder) finishHeld(u *inflight, err error) {
	h := &u.session.held
	if err == nil {
		h.recordAccepted(u)
	}
	if h.count.Load() == 0 && u.held.since == 0 {
		return
	}
	h.mu.Lock()
	if d := u.held.destination; err == nil && d != nil && !d.isOpen {
		d.forgetRefusalsAfter(u)
	}
	h.remove(u, !errors.Is(err, ErrExpired))
	h.mu.Unlock()
	if u.held.since != 0 {
		notify(c.inbox.wake)
		c.reportHeld()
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
	for _, d := range h.destinations {
		if slices.ContainsFunc(d.queue, func(x *inflight) bool {
			return x.arrival < u.arrival && x.message.Retain && x.message.Topic == u.message.Topic
		}) {
			u.parts = partOutcomes{}
			h.add(u, d.unsent())
			return true
		}
	}
	return false
}

// isWorthReporting is false at first for a new name. That usually comes from a misconfigured device, which other messages
// soon show.
func (d *destination) isWorthReporting() bool {
	return len(d.queue) > 0 && (d.refusal.Worked || time.Since(d.began) >= maxDownBackoff)
}

// heldCause returns the refusal that the status shows, or nil.
func (c *forwarder) heldCause() error {
	h := c.held.Load()
	if h == nil || h.count.Load() == 0 {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.shown == nil {
		return nil
	}
	return h.shown.refusal.Err
}

// reportHeld updates the status after the held messages have changed, unless the target itself is down.
func (c *forwarder) reportHeld() {
	c.reporting.Lock()
	defer c.reporting.Unlock()
	switch cause, target := c.heldCause(), &c.bridge.stats.target; {
	case !c.targetUp.Load():
	case cause == nil:
		c.Up()
	case target.Snapshot().Reachable:
		c.reportDown(cause)
	default:
		target.RecordError(cause) // without a log line for each destination and retry
	}
}
