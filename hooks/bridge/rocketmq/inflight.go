package rocketmq

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
)

const (
	maxRequests = 64   // concurrent requests, each for a different lane
	maxInflight = 8192 // messages; Send blocks at this limit
)

// inflight holds the in-flight messages. Each stays until RocketMQ has accepted it.
type inflight struct {
	slots chan struct{} // a semaphore with one slot per message
	due   chan *lane    // lanes whose first message is ready to be sent; never blocks

	mu         sync.Mutex
	lanes      map[orderKey]*lane
	backingOff map[*lane]*time.Timer // lanes that are backing off after a failure
	count      int                   // total number of messages
	closed     bool                  // no more messages are added
	empty      chan struct{}         // closed once closed is set and count is 0
	current    *connection           // nil while disconnected
	changed    chan struct{}         // closed when current changes
}

// orderKey identifies a sequence of messages that RocketMQ keeps in order. RocketMQ stores messages from
// concurrent requests in any order, so each key has only one request at a time.
type orderKey struct{ topic, group string }

// lane is the queue of messages for one orderKey.
type lane struct {
	orderKey
	queue  []*outbound
	pauses *retry.Backoff // nil until the first message was refused
}

func (f *inflight) init() {
	f.slots, f.due = make(chan struct{}, maxInflight), make(chan *lane, maxInflight)
	f.lanes, f.backingOff = map[orderKey]*lane{}, map[*lane]*time.Timer{}
	f.empty, f.changed = make(chan struct{}), make(chan struct{})
}

// add appends a message to its lane. The caller has acquired a slot.
func (f *inflight) add(s *outbound) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	f.count++
	at := orderKey{s.topic, s.group}
	if l := f.lanes[at]; l != nil {
		l.queue = append(l.queue, s)
		return
	}
	l := &lane{orderKey: at, queue: []*outbound{s}}
	f.lanes[at] = l
	f.due <- l
}

// shutdown stops further additions and retries. The returned channel is closed when nothing is in flight.
func (f *inflight) shutdown() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	n := 0
	for l, timer := range f.backingOff {
		timer.Stop()
		n += len(l.queue)
	}
	clear(f.backingOff)
	f.remove(n)
	return f.empty
}

// remove subtracts finished messages from the count.
func (f *inflight) remove(n int) {
	f.count -= n
	if f.closed && f.count == 0 {
		close(f.empty)
	}
}

// next removes the first message of a lane, and schedules the following one.
func (f *inflight) next(l *lane) {
	<-f.slots
	f.mu.Lock()
	defer f.mu.Unlock()
	l.pauses = nil
	l.queue[0] = nil
	l.queue = l.queue[1:]
	if len(l.queue) > 0 {
		f.due <- l
	} else {
		delete(f.lanes, l.orderKey)
	}
	f.remove(1)
}

// retryAfter schedules a lane again after a delay. During shutdown, it leaves the messages to the next start.
func (f *inflight) retryAfter(l *lane, pause time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		f.remove(len(l.queue))
		return
	}
	f.backingOff[l] = time.AfterFunc(pause, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if _, still := f.backingOff[l]; still {
			delete(f.backingOff, l)
			f.due <- l
		}
	})
}

func (f *inflight) attach(c *connection) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current = c
	close(f.changed)
	f.changed = make(chan struct{})
}

// connected waits for a connection. It returns nil if the target is closing and has none.
func (t *Target) connected() *connection {
	for {
		t.mu.Lock()
		c, changed := t.current, t.changed
		t.mu.Unlock()
		if c != nil && c.ctx.Err() == nil {
			return c
		}
		select {
		case <-changed:
		case <-t.stopping:
			return nil
		}
	}
}

// work sends the first messages of lanes. Open starts maxRequests workers, and Close stops them.
func (t *Target) work() {
	for {
		select {
		case <-t.ctx.Done():
			return
		case l := <-t.due:
			t.mu.Lock()
			s := l.queue[0]
			t.mu.Unlock()
			t.forward(l, s)
		}
	}
}

// forward sends the first message of a lane, which then leaves the lane unless
// RocketMQ is unreachable.
func (t *Target) forward(l *lane, s *outbound) {
	c := t.connected()
	switch {
	case c == nil:
		t.retryAfter(l, 0)
		return
	case s.origin.Recalled():
		t.finish(l, s, bridge.ErrRecalled)
		return
	case !s.expires.IsZero() && !time.Now().Before(s.expires):
		t.finish(l, s, bridge.ErrExpired)
		return
	}
	switch err := c.send(s); {
	case err == nil:
		t.finish(l, s, nil)
	case c.isPermanent(s.topic, err):
		t.finish(l, s, bridge.Refuse(t.explain(s.topic, err)))
	case isAmbiguous(err):
		t.finish(l, s, bridge.Suspect(t.explain(s.topic, err)))
	case c.ctx.Err() != nil: // run reports the error and reconnects
		t.retryAfter(l, 0)
	default:
		t.health.refused(t.explain(s.topic, err), l.pauses == nil)
		if l.pauses == nil {
			l.pauses = &retry.Backoff{First: minBackoff, Longest: maxBackoff}
		}
		t.retryAfter(l, l.pauses.Next())
	}
}

// finish reports the result of a lane's first message to the bridge.
func (t *Target) finish(l *lane, s *outbound, err error) {
	if l.pauses != nil {
		t.health.finished()
	}
	s.done(err)
	t.next(l)
}
