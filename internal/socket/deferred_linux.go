package socket

import (
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// deferredPoller watches the sockets whose input can wait. Their packets do not wake the loop, which polls them when it is
// awake anyway.
//
// Each poll arranges for one event of the loop's poller, after which the next is due. That is the expiration of a timer
// while input keeps arriving, and otherwise the next input. So an idle loop is not woken.
//
// Its methods do nothing if it is nil.
type deferredPoller struct {
	poller, parent *Poller
	timer          *kernelTimer
	dueAt          atomic.Int64 // the earliest time for the next poll; whoever advances it polls
}

const (
	// deferredInterval is the shortest time between two polls that no event has asked for.
	deferredInterval = time.Millisecond
	// maxDeferral is the longest time between two polls, while input keeps arriving.
	maxDeferral = 2 * time.Millisecond
)

// newDeferredPoller returns nil if the process is out of descriptors.
func newDeferredPoller(parent *Poller) *deferredPoller {
	poller, err := newPoller(false)
	if err != nil {
		return nil
	}
	d := &deferredPoller{poller: poller, parent: parent, timer: newKernelTimer(OwnThread)} // no thread waits for it
	if d.timer == nil {
		poller.Close()
		return nil
	}
	d.dueAt.Store(math.MaxInt64)
	if parent.arm(int32(d.timer.fd), 0, eachEvent, false) != nil || parent.arm(poller.fd, 0, oneEvent, false) != nil {
		d.close()
		return nil
	}
	return d
}

// poll returns the events, if a poll is due.
func (d *deferredPoller) poll(b *eventBuffer, now time.Duration) []Event {
	if d == nil {
		return nil
	}
	if due := d.dueAt.Load(); int64(now) < due || !d.dueAt.CompareAndSwap(due, int64(now+deferredInterval)) {
		return nil
	}
	events, _, _ := d.poller.poll(b, false) // it is closed only after the last poll, and cannot fail otherwise
	for i := range events {
		events[i].Deferred = true
	}
	if len(events) > 0 && len(events) < maxEvents {
		d.timer.set(maxDeferral)
		return events
	}
	d.dueAt.Store(math.MaxInt64)
	_ = d.parent.arm(d.poller.fd, 0, oneEvent, true) // fails only if the parent is closed, which stops the loop
	return events
}

// removeOwnEvents removes the events of the parent that make a poll due. The caller must then call poll before it waits.
func (d *deferredPoller) removeOwnEvents(events []Event) []Event {
	if d == nil {
		return events
	}
	others := slices.DeleteFunc(events, func(e Event) bool { return e.FD == d.poller.fd || e.FD == int32(d.timer.fd) })
	if len(others) < len(events) {
		d.dueAt.Store(0)
	}
	return others
}

func (d *deferredPoller) close() {
	if d != nil {
		d.timer.close()
		d.poller.Close()
	}
}
