package bridge

import (
	"cmp"

	"github.com/linnetmq/linnet/internal/blame"
)

// This file decides which held messages become dead letters. The only evidence is a message that the remote system has
// confirmed between two refusals. If it went to the same destination, the refused message's content may be at fault; see
// blame.Refusal.Blames. If it went anywhere, the destination fails alone, so this is no outage.

// maxWrongNames bounds heldMessages.wrong, since clients may choose the names.
const maxWrongNames = 10_000

// confirm implements blame.Bridge.Confirm.
func confirm(message any) {
	if m, _ := message.(*Message); m.inflight != nil {
		m.inflight.held.isConfirmed.Store(true)
	}
}

// recordAccepted records a message that the target has finished without an error.
func (h *heldMessages) recordAccepted(u *inflight) {
	if u.held.isConfirmed.Load() && u.sendSeq > h.accepted.Load() { // a race can only make it too low, which delays a dead letter
		h.accepted.Store(u.sendSeq)
	}
}

// judge records the remote system's refusal of a held message, and reports whether that message is at fault: for its content,
// or because its name fails alone and has never worked. The caller holds h.mu.
func (h *heldMessages) judge(u *inflight, r *blame.Refusal) bool {
	d, byContent := u.held.destination, r.Blames(u.held.refusal)
	d.refusal.Err, d.refusal.ByContent, u.held.refusal = r.Err, r.ByContent, r
	d.since = cmp.Or(d.since, u.sendSeq)
	d.failsAlone = d.failsAlone || d.since < u.held.accepted || !r.Worked && h.wrong[r.Destination]
	isWrong := d.failsAlone && !r.Worked
	if isWrong {
		if len(h.wrong) >= maxWrongNames {
			clear(h.wrong)
		}
		h.wrong[r.Destination] = true
	}
	return byContent || isWrong
}

// takeDeadLetters removes the messages that become dead letters now that u is held: u if it is at fault, or else those that
// crowd its destination, oldest first. The caller holds the lock.
func (c *forwarder) takeDeadLetters(u *inflight, r *blame.Refusal) (dead []*inflight) {
	h, d := &u.session.held, u.held.destination
	if !r.Unsent && h.judge(u, r) && (c.admit(u, r.Err) || u.held.since < h.accepted.Load()) { // see applyStreak
		h.remove(u, true)
		return []*inflight{u}
	}
	room := c.probeWindow() / 2 // the other half is for the messages of working destinations
	if d.isOpen || !h.exceedsShare(d, room) || !d.failsAlone && h.mayBeOutage() {
		return nil
	}
	for i := 0; i < len(d.queue) && h.exceedsShare(d, room); {
		switch x := d.queue[i]; {
		case x.held.isRetried:
			i++
		case c.admit(x, r.Err):
			h.remove(x, false)
			dead = append(dead, x)
		default:
			return dead
		}
	}
	return dead
}

// exceedsShare reports whether the held messages need more than room, and d has more than an equal share of it. The caller
// holds h.mu.
func (h *heldMessages) exceedsShare(d *destination, room int) bool {
	return int(h.count.Load()) > room && len(d.queue)*len(h.destinations) > room
}

// mayBeOutage reports whether a destination that has worked is refused, and has not failed alone. The caller holds h.mu.
func (h *heldMessages) mayBeOutage() bool {
	for _, d := range h.destinations {
		if d.refusal.Worked && !d.failsAlone {
			return true
		}
	}
	return false
}
