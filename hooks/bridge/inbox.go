package bridge

import (
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
)

// inbox is a FIFO queue of the messages that have been read from the session but not yet sent to the target.
// Its memory use is proportional to its contents, since there may be thousands of bridges.
type inbox struct {
	wake chan struct{} // capacity 1; signaled when a message is added

	mu   sync.Mutex
	list []*inflight
	next int // index of the first message in list that has not been popped

	// A message with a deadline is discarded at that time, even while the target is unreachable.
	timer   *time.Timer // nil until one has a deadline
	timerAt time.Time   // zero while the timer is stopped
}

func newInbox() *inbox { return &inbox{wake: make(chan struct{}, 1)} }

func (q *inbox) push(u *inflight) {
	q.mu.Lock()
	if q.next > len(q.list)/2 && len(q.list) == cap(q.list) {
		left := copy(q.list, q.list[q.next:])
		clear(q.list[left:])
		q.list, q.next = q.list[:left], 0
	}
	q.list = append(q.list, u)
	q.scheduleLocked(u.deadline)
	q.mu.Unlock()
	wakeup.Signal(q.wake)
}

// scheduleLocked makes discardExpired run at a deadline, which may be zero, or up to a second later.
func (q *inbox) scheduleLocked(deadline time.Time) {
	if deadline.IsZero() || (!q.timerAt.IsZero() && q.timerAt.Sub(deadline) <= time.Second) {
		return
	}
	q.timerAt = deadline.Add(time.Second)
	if q.timer == nil {
		q.timer = time.AfterFunc(time.Until(q.timerAt), q.discardExpired)
	} else {
		q.timer.Reset(time.Until(q.timerAt))
	}
}

// discardExpired finishes the messages whose deadline has passed.
func (q *inbox) discardExpired() {
	var expired []*inflight
	q.mu.Lock()
	now := time.Now()
	q.timerAt = time.Time{}
	left := slices.DeleteFunc(q.list[q.next:], func(u *inflight) bool {
		if u.deadline.IsZero() || u.deadline.After(now) {
			q.scheduleLocked(u.deadline)
			return false
		}
		expired = append(expired, u)
		return true
	})
	q.list = q.list[:q.next+len(left)]
	q.mu.Unlock()
	for _, u := range expired {
		u.finish(ErrExpired)
	}
}

// stopTimer is called when the inbox has been emptied.
func (q *inbox) stopTimer() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.timerAt = time.Time{}
	if q.timer != nil {
		q.timer.Stop()
	}
}

// clearDeadlines leaves messages to sendLoop, which has other references to them. The inbox's lock is held.
func clearDeadlines(list []*inflight) {
	for _, u := range list {
		u.deadline = time.Time{}
	}
}

// pushFront inserts messages at the front of the queue.
func (q *inbox) pushFront(first ...*inflight) {
	q.mu.Lock()
	defer q.mu.Unlock()
	clearDeadlines(first)
	if len(first) > q.next {
		q.list, q.next = slices.Concat(first, q.list[q.next:]), 0
		return
	}
	q.next -= len(first)
	copy(q.list[q.next:], first)
}

// all returns a copy of the queue. Those messages no longer expire in it.
func (q *inbox) all() []*inflight {
	q.mu.Lock()
	defer q.mu.Unlock()
	clearDeadlines(q.list[q.next:])
	return slices.Clone(q.list[q.next:])
}

// remove removes a message from anywhere in the queue, if present.
func (q *inbox) remove(u *inflight) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(q.list, u); i >= 0 {
		q.list = slices.Delete(q.list, i, i+1)
	}
}

// maxIdleCapacity is the largest capacity that an empty inbox retains.
const maxIdleCapacity = 1024

// pop removes and returns the first message, or nil if the inbox is empty.
func (q *inbox) pop() *inflight {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == len(q.list) {
		return nil
	}
	u := q.list[q.next]
	q.list[q.next] = nil
	if q.next++; q.next == len(q.list) {
		q.list, q.next = q.list[:0], 0
		if cap(q.list) > maxIdleCapacity {
			q.list = nil
		}
	}
	return u
}

func (q *inbox) size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list) - q.next
}
