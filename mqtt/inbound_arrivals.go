package mqtt

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// arrivals provides an ordering between connections that the specification does not require but users expect.
// Someone who subscribes on one connection and then publishes on another, without waiting for the SUBACK,
// expects to get the message. But when goroutines become ready together, Go runs the newest first. So the
// first PUBLISH after an idle period yields to connections that became readable at the same time. It then
// waits for connections woken before it, and for readers that are handling a SUBSCRIBE or UNSUBSCRIBE, though
// not for their commits. Both waits are bounded, and a connection that publishes continuously is not delayed.
// The event loop keeps the order among parked connections. Under load, it does not yield to others.
type arrivals struct {
	changing atomic.Int32 // readers handling a SUBSCRIBE or UNSUBSCRIBE
}

const (
	// quietAfter is the idle time after which a PUBLISH yields.
	quietAfter = 100 * time.Microsecond
	// maximumYields limits the wait, since a hook may block a SUBSCRIBE for a long time.
	maximumYields = 100
	// yieldsPerPause is the number of yields after which one is replaced by a sleep of quietAfter.
	yieldsPerPause = 20
)

// wakeTicket is a connection's position among those that the parker woke.
type wakeTicket struct {
	previous *wakeTicket // nil once this one has started
	started  atomic.Bool
}

// markStarted records that the connection has started handling its input, or never will. The connection's
// reader calls it; t may be nil.
func (t *wakeTicket) markStarted() {
	if t != nil {
		t.previous = nil
		t.started.Store(true)
	}
}

// previousStarted reports whether the connection woken just before this one has started. That implies that
// all earlier ones have too, unless they were too slow.
func (t *wakeTicket) previousStarted() bool { return t == nil || t.previous.hasStarted() }

func (t *wakeTicket) hasStarted() bool { return t == nil || t.started.Load() }

// enter is called before a batch that starts with a packet of type t. ticket may be nil. If enter returns
// true, the caller must call leave, at the end of the batch or sooner.
func (a *arrivals) enter(t packets.Type, silence time.Duration, ticket *wakeTicket) (changes bool) {
	defer ticket.markStarted()
	switch {
	case changesSubscriptions(t):
		a.changing.Add(1)
		return true
	case t == packets.TypePublish && silence > quietAfter:
		a.yield(ticket)
	}
	return false
}

func changesSubscriptions(t packets.Type) bool {
	return t == packets.TypeSubscribe || t == packets.TypeUnsubscribe
}

func (a *arrivals) yield(ticket *wakeTicket) {
	runtime.Gosched()
	for i := range maximumYields {
		switch {
		case ticket.previousStarted() && a.changing.Load() == 0:
			return
		case i%yieldsPerPause == yieldsPerPause-1:
			time.Sleep(quietAfter) //nolint:forbidigo // no event says that the other thread waits for the processor of this one
		default:
			runtime.Gosched()
		}
	}
}

func (a *arrivals) leave() { a.changing.Add(-1) }
