package bridge

import (
	"slices"
	"time"
)

// This file retries held messages. Usually only a destination's first is retried, and once that is finished, the rest return
// to the inbox.

const (
	// maxRetryPause is short because a server may need several requests to notice a repair: RocketMQ's proxy answers from its
	// caches while it refreshes them.
	maxRetryPause = 5 * time.Second
	// maxFullRetryPause is the longest time between retries of all messages, if the first one's content may be at fault.
	maxFullRetryPause = 40 * time.Second
	// maxTrying is how many retries a new message may have to wait for.
	maxTrying = 100
)

// scheduleRetry makes sendLoop call retryHeld after a pause. The caller holds h.mu.
func (c *forwarder) scheduleRetry(h *heldMessages) {
	if h.timer == nil && len(h.destinations) > 0 {
		h.timer = time.AfterFunc(h.pauses.Next(), func() {
			h.due.Store(true)
			notify(c.inbox.wake)
		})
	}
}

// retryHeld returns the held messages that are due to the inbox. It runs in sendLoop.
func (c *forwarder) retryHeld() {
	h := c.held.Load()
	if h == nil {
		return
	}
	if h.opened.Load() && c.drain() && !c.recalled.Load() { // a later message that the target still has would overtake them
		c.inbox.merge(h.takeOpen())
		c.reportHeld()
	}
	if !h.due.Load() && len(h.round) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.trying = slices.DeleteFunc(h.trying, func(u *inflight) bool { return !u.held.isRetried || u.held.destination == nil })
	if h.due.Swap(false) {
		h.timer = nil
		c.scheduleRetry(h)
		left := len(h.round)
		for _, d := range h.destinations {
			h.round = d.appendRetries(h.round)
		}
		slices.SortFunc(h.round[left:], byArrival)
	}
	for len(h.round) > 0 && len(h.trying) < maxTrying {
		c.inbox.push(h.round[0])
		h.trying, h.round = append(h.trying, h.round[0]), h.round[1:]
	}
}

// takeOpen stops holding the messages of open destinations, and returns those that are not in the inbox.
func (h *heldMessages) takeOpen() (all []*inflight) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.opened.Store(false)
	h.round = slices.DeleteFunc(h.round, func(u *inflight) bool {
		u.held.isRetried = !u.held.destination.isOpen
		return !u.held.isRetried
	})
	for _, d := range h.destinations {
		if !d.isOpen {
			continue
		}
		for _, u := range d.queue {
			if u.held.destination = nil; !u.held.isRetried {
				all = append(all, u)
			}
		}
		h.count.Add(-int64(len(d.queue)))
		h.forget(d)
	}
	return all
}

// appendRetries appends the messages that test the destination, and those that have expired.
func (d *destination) appendRetries(to []*inflight) []*inflight {
	if d.isOpen || slices.ContainsFunc(d.queue, func(u *inflight) bool { return u.held.isRetried }) {
		return to
	}
	trials := 1
	if pause := min(d.triedAll.Sub(d.began), maxFullRetryPause); d.refusal.ByContent && time.Since(d.triedAll) >= pause {
		trials, d.triedAll = len(d.queue), time.Now()
	}
	for _, u := range d.queue {
		expiry := time.Duration(u.message.Properties.MessageExpiryInterval) * time.Second
		if expiry == 0 || time.Since(u.receivedAt) < expiry {
			if trials--; trials < 0 {
				continue
			}
		}
		u.held.isRetried, to = true, append(to, u)
	}
	return to
}
