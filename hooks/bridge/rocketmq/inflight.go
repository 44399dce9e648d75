package rocketmq

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

const (
	maxRequests = 64   // concurrent requests, each for a different lane
	maxInflight = 8192 // messages; Send blocks at this limit
)

// inflight holds the in-flight messages. Each stays until RocketMQ has accepted it.
type inflight struct {
	slots chan struct{} // a semaphore with one slot per message
	due   chan *lane    // lanes whose first message is ready to be sent; never blocks

	mu      sync.Mutex
	lanes   map[orderKey]*lane
	count   int           // total number of messages
	closed  bool          // no more messages are added
	empty   chan struct{} // closed once closed is set and count is 0
	current *connection   // nil while disconnected
	changed chan struct{} // closed when current changes
}

// orderKey identifies a sequence of messages that RocketMQ keeps in order. RocketMQ stores messages from
// concurrent requests in any order, so each key has only one request at a time.
type orderKey struct{ topic, group string }

// lane is the queue of messages for one orderKey.
type lane struct {
	orderKey
	queue  []*outbound
	failed bool // the first message has failed, through no fault of its own
}

func (f *inflight) init() {
	f.slots, f.due = make(chan struct{}, maxInflight), make(chan *lane, maxInflight)
	f.lanes = map[orderKey]*lane{}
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
	f.remove(0)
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
	l.failed = false
	l.queue[0] = nil
	l.queue = l.queue[1:]
	if len(l.queue) > 0 {
		f.due <- l
	} else {
		delete(f.lanes, l.orderKey)
	}
	f.remove(1)
}

// retry schedules a lane for the next connection. During shutdown, it leaves the messages to the next start.
func (f *inflight) retry(l *lane) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		f.remove(len(l.queue))
	} else {
		f.due <- l
	}
}

// fail stops the use of a connection, so that run replaces it.
func (f *inflight) fail(c *connection, cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == c {
		f.current = nil
		c.failed <- cause
	}
}

func (f *inflight) attach(c *connection) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current = c
	close(f.changed)
	f.changed = make(chan struct{})
}

// connected waits for a connection, and adds one to its sending. It returns nil if the target is closing and has none.
func (t *Target) connected() *connection {
	for {
		t.mu.Lock()
		c, changed := t.current, t.changed
		if c != nil && c.ctx.Err() == nil {
			c.sending.Add(1)
			t.mu.Unlock()
			return c
		}
		t.mu.Unlock()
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
	if c == nil {
		t.retry(l)
		return
	}
	defer c.sending.Done()
	switch {
	case s.origin.Recalled():
		t.finish(l, s, bridge.ErrRecalled)
		return
	case !s.expires.IsZero() && !time.Now().Before(s.expires):
		t.finish(l, s, bridge.ErrExpired)
		return
	}
	err := c.send(s)
	switch mark := t.markFor(err); {
	case err == nil:
		t.recovery.Succeeded()
		t.finish(l, s, nil)
	case mark != nil:
		t.finish(l, s, mark(t.explain(s.topic, err)))
	case c.ctx.Err() != nil: // run reports the error and reconnects
		t.retry(l)
	default:
		err = t.explain(s.topic, err)
		t.health.refused(err, !l.failed)
		l.failed = true
		t.fail(c, err)
		t.retry(l)
	}
}

// finish reports the result of a lane's first message to the bridge.
func (t *Target) finish(l *lane, s *outbound, err error) {
	if l.failed {
		t.health.finished()
	}
	s.done(err)
	t.next(l)
}
