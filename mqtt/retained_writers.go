package mqtt

import (
	"sync"
	"time"
)

// Subscribers must get the retained writes to a topic in the order in which they are stored, so a writer waits until the
// previous one has routed its message. Routing waits for neither a connection nor a commit, and inline handlers run
// afterward. The hooks that run meanwhile may block or publish, so the wait has a limit.
const (
	maxWriterWait       = 250 * time.Millisecond
	maxHookedWriterWait = 10 * time.Millisecond
)

// retainedWriters has a queue for each topic that is being written. Its lock is a leaf lock.
type retainedWriters struct {
	mu     sync.Mutex
	issued uint64
	last   map[string]uint64        // the ticket of each topic's last writer
	next   map[uint64]chan struct{} // wakes the writer that follows a ticket
}

// enter waits for the earlier writers of a topic, and returns the ticket for leave.
func (w *retainedWriters) enter(topic string, limit time.Duration) (ticket uint64) {
	w.mu.Lock()
	if w.last == nil {
		w.last, w.next = make(map[string]uint64), make(map[uint64]chan struct{})
	}
	w.issued++
	ticket, previous := w.issued, w.last[topic]
	w.last[topic] = ticket
	if previous == 0 {
		w.mu.Unlock()
		return ticket
	}
	done := make(chan struct{})
	w.next[previous] = done
	w.mu.Unlock()
	select {
	case <-done:
	case <-time.After(limit):
	}
	return ticket
}

func (w *retainedWriters) leave(topic string, ticket uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last[topic] == ticket {
		delete(w.last, topic)
		return
	}
	close(w.next[ticket])
	delete(w.next, ticket)
}

func (set *hookSet) writerWait() time.Duration {
	if set.wantsMessages() || set.onRetainMessage != nil || set.onSelectSubscribers != nil {
		return maxHookedWriterWait
	}
	return maxWriterWait
}

// releaseWriterTicket lets the topic's next writer continue. It does nothing if the publisher has no ticket.
func (p *publisher) releaseWriterTicket(topic string) {
	if p.writerTicket != 0 {
		p.server.retained.writers.leave(topic, p.writerTicket)
		p.writerTicket = 0
	}
}

// finishRetain releases the ticket, and then calls the inline handlers, which are never in a shared subscription.
func (p *publisher) finishRetain(to *route, pub *publication) {
	p.releaseWriterTicket(pub.topic)
	for i := range to.receivers {
		if rc := &to.receivers[i]; rc.inline != nil && !pub.hadEarlierCopy(rc) {
			rc.inline.deliver(pub)
		}
	}
}
