package bridge

import (
	"slices"
	"sync"
)

// inbox is a FIFO queue of the messages that have been read from the session but not yet sent to the target.
// Its memory use is proportional to its contents, since there may be thousands of bridges.
type inbox struct {
	wake chan struct{} // capacity 1; signaled when a message is added

	mu   sync.Mutex
	list []*inflight
	next int // index of the first message in list that has not been popped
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
	q.mu.Unlock()
	notify(q.wake)
}

// pushFront inserts messages at the front of the queue.
func (q *inbox) pushFront(first ...*inflight) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(first) > q.next {
		q.list, q.next = slices.Concat(first, q.list[q.next:]), 0
		return
	}
	q.next -= len(first)
	copy(q.list[q.next:], first)
}

// all returns a copy of the queue.
func (q *inbox) all() []*inflight {
	q.mu.Lock()
	defer q.mu.Unlock()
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
