package bridge

import (
	"cmp"
	"slices"

	"github.com/linnetmq/linnet/internal/blame"
)

// This file decides which held messages become dead letters. The only evidence is a message that was sent after a refusal, and
// that the remote system has confirmed before the next. If it went to the same destination, the refused message's content may
// be at fault. If it went anywhere, the destination fails alone, so this is no outage.

// maxWrongNames bounds heldMessages.wrong, since clients may choose the names.
const maxWrongNames = 10_000

// confirm implements blame.Bridge.Confirm.
func confirm(message any) uint64 {
	m, _ := message.(*Message)
	if m.inflight == nil {
		return 0
	}
	sent := m.inflight.held.sent.Load()
	m.inflight.held.confirmed.Store(sent)
	return sent
}

// recordAccepted records a message that the target has finished without an error.
func (h *heldMessages) recordAccepted(u *inflight) {
	if sent := u.held.confirmed.Load(); sent > h.accepted.Load() { // a race can only make it too low, which delays a dead letter
		h.accepted.Store(sent)
	}
}

// forgetRefusalsAfter is called when a held message has been accepted. The destination may have been repaired, so the messages
// behind it start over. The caller holds heldMessages.mu.
func (d *destination) forgetRefusalsAfter(u *inflight) {
	i, _ := slices.BinarySearchFunc(d.queue, u, byArrival)
	for _, later := range d.queue[i+1:] {
		later.held.refused = 0
	}
}

// judge records the remote system's refusal of a held message, and reports whether that message is at fault: for its content,
// or because its name fails alone and has never worked. The caller holds h.mu.
func (h *heldMessages) judge(u *inflight, r *blame.Refusal) bool {
	d, isRefusedAgain := u.held.destination, u.held.refused != 0 && u.held.refusedBy == r.Destination
	byContent := r.ByContent && isRefusedAgain && u.held.refused < r.Accepted
	d.refusal.Err, d.refusal.ByContent, u.held.refusedBy, u.held.refused = r.Err, r.ByContent, r.Destination, u.sendSeq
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

// takeDeadLetters removes the messages that become dead letters now that u is held: u if it is at fault, or else its
// destination's oldest ones, to make room. The caller holds the lock.
func (c *forwarder) takeDeadLetters(u *inflight, r *blame.Refusal) (dead []*inflight) {
	h, d := &u.session.held, u.held.destination
	if !r.Unsent && h.judge(u, r) && c.admitHeld(u, r.Err) {
		h.remove(u, true)
		return []*inflight{u}
	}
	room := c.probeWindow() / 2 // the other half is for the messages of working destinations
	for _, x := range slices.Clone(d.queue[:h.excess(d, room)]) {
		switch {
		case x.held.isRetried: // its result decides
		case r.ByContent && x.held.refused == 0: // the refusal of another message says nothing about this one
			x.held.isRetried = true
			c.inbox.push(x)
		case c.admit(x, r.Err):
			h.remove(x, false)
			dead = append(dead, x)
		default:
			return dead
		}
	}
	return dead
}

// admitHeld is admit for a message that is at fault. If the target has accepted another one since, it is no part of an outage.
func (c *forwarder) admitHeld(u *inflight, why error) bool {
	return c.admit(u, why) || (u.held.since < u.session.held.accepted.Load() && c.reserve(newPendingDeadLetter(u, why, why)))
}

// excess returns by how many messages a destination exceeds its equal share of room, if that is too small for all. A name that
// has worked shares it only with others that have. There is no excess during what may be an outage. The caller holds h.mu.
func (h *heldMessages) excess(d *destination, room int) int {
	if d.isOpen || int(h.count.Load()) <= room {
		return 0
	}
	names, messages := 0, 0
	for _, other := range h.destinations {
		if mayBeOutage := other.refusal.Worked && !other.failsAlone; mayBeOutage && !d.failsAlone {
			return 0
		}
		if other.refusal.Worked || !d.refusal.Worked {
			names, messages = names+1, messages+len(other.queue)
		}
	}
	return max(0, min(messages-room, len(d.queue)-room/names))
}
