package broker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Topics with high priority have a second queue (bridge.PriorityTarget), whose messages enter through a lane. They
// bypass the other messages that are waiting to be sent or resent, a part of the window is reserved for them, and
// bytewindow.go keeps few bytes ahead of them. To the synchronization of retained messages, the two queues are one.

var _ bridge.PriorityTarget = (*Target)(nil)

// One part in urgentShare of the window is reserved, since no slot is freed while acknowledgments wait behind a download.
const urgentShare = 4

// PriorityFilters implements bridge.PriorityTarget.
func (t *Target) PriorityFilters() (filters []string) {
	for _, p := range t.out {
		if p.urgent {
			filters = append(filters, p.filter)
		}
	}
	return filters
}

// HasPriority implements bridge.PriorityTarget.
func (t *Target) HasPriority(topic string) bool {
	p, _ := find(t.out, topic)
	return p != nil && p.urgent
}

// PriorityLane implements bridge.PriorityTarget.
func (t *Target) PriorityLane() bridge.Target { return &t.lane }

// lane is the target of the priority queue.
type lane struct {
	target *Target
	// These are zero without a priority queue. They are set before the Target is opened.
	link    bridge.Link
	offline bridge.OfflineState
	opened  time.Time

	// Guarded by Target.mu.
	waiting int // the number of blocked Send calls
	closing bool

	mu     sync.RWMutex // read-locked while a result is reported
	closed bool
}

var (
	_ bridge.OfflineTarget = (*lane)(nil)
	_ bridge.BrokerTarget  = (*lane)(nil)
)

func (l *lane) Filters() []string { return l.target.PriorityFilters() }

func (l *lane) KeepsMarks() bool { return l.target.KeepsMarks() }

func (l *lane) EndLoop() { l.target.EndLoop() }

// OfflineFilter is called after that of the Target.
func (l *lane) OfflineFilter(state bridge.OfflineState) func(topic string, qos byte, retain bool) bool {
	t := l.target
	l.offline = state
	if queue, ok := state.(bridge.RetainedQueue); ok && t.queue != nil {
		t.observeWrites(queue)
		t.queue = bothQueues{t.queue, queue}
	}
	return t.discardFunc()
}

func (l *lane) Open(link bridge.Link) error {
	l.link, l.opened = link, time.Now()
	return nil
}

func (l *lane) Send(m *bridge.Message, done func(error)) {
	l.target.send(m, true, func(err error) {
		l.mu.RLock()
		defer l.mu.RUnlock()
		if !l.closed {
			done(err)
		}
	})
}

// Close waits for the lane's messages. The Target closes the connection.
func (l *lane) Close(ctx context.Context) error {
	t := l.target
	defer context.AfterFunc(ctx, func() { t.locked(t.changed.Broadcast) })()
	t.locked(func() {
		l.closing = true
		t.changed.Broadcast()
		for ctx.Err() == nil && t.conn != nil && slices.ContainsFunc(t.outbox.slots, func(f *outbound) bool { return f != nil && f.fromLane && !f.parked }) {
			t.changed.Wait()
		}
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	return nil
}

// reportUp and reportDown report the state of the connection for both queues.
func (t *Target) reportUp() {
	if t.link.Up(); t.lane.link != nil {
		t.lane.link.Up()
	}
}

func (t *Target) reportDown(err error) {
	if t.link.Down(err); t.lane.link != nil {
		t.lane.link.Down(err)
	}
}

// hasRoomForUrgent is hasRoom for a message from the lane. The caller holds t.mu.
func (t *Target) hasRoomForUrgent() bool {
	b, c := &t.outbox, t.conn
	if c == nil || len(b.free)+len(b.parked) == 0 {
		return false
	}
	open := c.unacked
	for _, f := range b.resend {
		if f.urgent || f.fromLane {
			return false
		}
		if f.sentQoS == 2 { // the remote broker may count it against its Receive Maximum
			open++
		}
	}
	return open < c.window && t.canSend(c, true)
}

// mustYield reports whether an ordinary message has to leave the connection to urgent ones. The caller holds t.mu.
func (t *Target) mustYield(c *conn) bool {
	return c.bytes != nil && (c.bytes.isFull() || c.unacked >= max(1, c.window-max(1, c.window/urgentShare)))
}

// isSuperseded reports whether a retained message may be from before its topic's priority changed, and has been
// replaced. The other queue may then have sent the later value.
func (t *Target) isSuperseded(f *outbound) bool {
	isFromThisSetting := f.urgent == f.fromLane && f.message.At.After(t.lane.opened)
	if !f.message.Retain || isFromThisSetting || t.lane.offline == nil {
		return false
	}
	var current []byte
	if m, _ := t.offline.Retained(f.message.Topic); m.Message != nil {
		current = m.Payload
	}
	return !bytes.Equal(current, f.message.Payload)
}

// bothQueues presents the main queue and the priority queue as one.
type bothQueues struct {
	bridge.RetainedQueue
	high bridge.RetainedQueue
}

func (q bothQueues) Barrier() (passed func() bool) {
	main, high := q.RetainedQueue.Barrier(), q.high.Barrier()
	return func() bool {
		mainPassed, highPassed := main(), high() // each begins to count at its first call
		return mainPassed && highPassed
	}
}

// QueueRetained relies on each queue to skip the other's topics.
func (q bothQueues) QueueRetained(topic string) error {
	return errors.Join(q.RetainedQueue.QueueRetained(topic), q.high.QueueRetained(topic))
}

func (q bothQueues) QueueAllRetained() {
	q.RetainedQueue.QueueAllRetained()
	q.high.QueueAllRetained()
}

func (q bothQueues) Overflowed() int64 { return q.RetainedQueue.Overflowed() + q.high.Overflowed() }

func (q bothQueues) IsFull() bool { return q.RetainedQueue.IsFull() || q.high.IsFull() }

func (q bothQueues) ReportSync(state string) {
	q.RetainedQueue.ReportSync(state)
	q.high.ReportSync(state)
}
