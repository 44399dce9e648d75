package broker

import (
	"cmp"
	"slices"
	"time"
)

// backlog holds a topic's inbound messages after the local broker has temporarily rejected one of them. The
// first message is retried until it is accepted; other topics are not delayed.
type backlog struct {
	topic   string
	waiting []*inbound // in order
	tried   *inbound   // the first message, while it is being retried
	held    bool       // true until all messages are stored
}

// hold queues a message that the local broker cannot accept now. The caller holds t.mu.
func (t *Target) hold(a *inbound) {
	b := t.backlogs[a.packet.Topic]
	if b == nil {
		b = &backlog{topic: a.packet.Topic}
		t.backlogs[b.topic] = b
	}
	index, _ := slices.BinarySearchFunc(b.waiting, a, func(x, y *inbound) int { return cmp.Compare(x.seq, y.seq) })
	b.waiting = slices.Insert(b.waiting, index, a)
	if !b.held || b.tried == a {
		b.held, b.tried = true, nil
		time.AfterFunc(t.o.RestartBase, func() { t.retry(b) })
	}
}

// next removes and returns the first message of the backlog, for publishing. The caller holds t.mu.
func (t *Target) next(b *backlog) *inbound {
	a := b.waiting[0]
	b.waiting = b.waiting[1:]
	t.storing++
	return a
}

// retry publishes the first message of the backlog.
func (t *Target) retry(b *backlog) {
	t.mu.Lock()
	if t.closed { // the next Target will receive it
		t.mu.Unlock()
		return
	}
	a := t.next(b)
	b.tried = a
	t.mu.Unlock()
	t.publish(a)
}

// catchUp continues once the first message is stored. It publishes one message at a time, because that one
// may be rejected too and must not be overtaken.
func (t *Target) catchUp(b *backlog) {
	t.mu.Lock()
	if !t.closed && len(b.waiting) > 0 {
		t.mu.Unlock()
		t.retry(b)
		return
	}
	b.held, b.tried = false, nil
	if len(b.waiting) == 0 && t.backlogs[b.topic] == b {
		delete(t.backlogs, b.topic)
	}
	recovered := len(t.backlogs) == 0 && t.conn != nil && !t.conn.fullReported
	t.mu.Unlock()
	if recovered {
		t.reportHealth()
	}
}
