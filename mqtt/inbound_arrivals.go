package mqtt

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// arrivals keeps an order between connections that the specification does not ask for but users
// expect: someone who subscribes on one connection and then, without waiting for the SUBACK, publishes
// on another wants the message. When goroutines become ready together, Go starts the newest first, so
// a PUBLISH that ends a silence first yields to connections that became readable with it, then waits
// for those woken before it and for readers that are handling a SUBSCRIBE or UNSUBSCRIBE, though not
// for the store. Both are bounded, and a connection that publishes all the time is not held up.
type arrivals struct {
	changing atomic.Int32 // readers handling a SUBSCRIBE or UNSUBSCRIBE
}

const (
	// quietAfter is the silence after which a PUBLISH yields.
	quietAfter = 100 * time.Microsecond
	// maximumYields bounds its waiting: a hook may hold up a SUBSCRIBE for long.
	maximumYields = 100
	// yieldsPerPause is how often a yield is replaced by a pause of quietAfter.
	yieldsPerPause = 20
)

// wakeTicket is the place of a connection among those that the parker woke.
type wakeTicket struct {
	previous *wakeTicket // nil once this one is taken
	started  atomic.Bool
}

// markStarted says that the connection has begun to handle what it was woken for, or
// will not. Its reader calls it; nil is nobody's turn.
func (t *wakeTicket) markStarted() {
	if t != nil {
		t.previous = nil
		t.started.Store(true)
	}
}

// previousStarted reports whether the one woken just before has taken its turn, as it does only
// after those before it unless they are slow.
func (t *wakeTicket) previousStarted() bool {
	return t == nil || t.previous == nil || t.previous.started.Load()
}

// enter is called before a batch that begins with a packet of type t, with the caller's turn,
// if any. If it returns true the caller must call leave, after the batch or sooner.
func (a *arrivals) enter(t packets.Type, silence time.Duration, ticket *wakeTicket) (changes bool) {
	defer ticket.markStarted()
	switch {
	case t == packets.TypeSubscribe || t == packets.TypeUnsubscribe:
		a.changing.Add(1)
		return true
	case t == packets.TypePublish && silence > quietAfter:
		a.yield(ticket)
	}
	return false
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
