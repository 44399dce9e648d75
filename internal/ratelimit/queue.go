package ratelimit

import (
	"container/list"
	"net/netip"
	"sync"
)

// Queue is a fair semaphore. Waiting sources are served round-robin, and each source's callers in FIFO order,
// so a thousand callers from one address delay another address by one slot. One address may use all slots
// while no other wants any. It is safe for concurrent use.
type Queue struct {
	mu        sync.Mutex
	free      int
	waiting   int
	waitLists map[netip.Prefix]*waitList
	round     list.List // of *waitList; the first is served next
}

// waitList holds the waiting callers of one source. It exists only while there are any.
type waitList struct {
	source  netip.Prefix
	callers list.List     // of chan struct{}, which is closed to grant the slot
	elem    *list.Element // its element in Queue.round
}

// NewQueue returns a Queue with n slots.
func NewQueue(n int) *Queue { return &Queue{free: n, waitLists: map[netip.Prefix]*waitList{}} }

// TryTake acquires a slot if one is free. Leave releases it.
func (q *Queue) TryTake() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.takeLocked()
}

func (q *Queue) takeLocked() bool {
	if q.free == 0 {
		return false
	}
	q.free--
	return true
}

// Take waits for a slot, which Leave releases. It returns false if done is closed first.
func (q *Queue) Take(source netip.Prefix, done <-chan struct{}) bool {
	q.mu.Lock()
	if q.takeLocked() {
		q.mu.Unlock()
		return true
	}
	l := q.waitLists[source]
	if l == nil {
		l = &waitList{source: source}
		l.elem, q.waitLists[source] = q.round.PushBack(l), l
	}
	slot := make(chan struct{})
	caller := l.callers.PushBack(slot)
	q.waiting++
	q.mu.Unlock()

	select {
	case <-slot:
		return true
	case <-done:
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-slot: // it was granted in the meantime
		q.leaveLocked()
	default:
		q.removeLocked(l, caller)
	}
	return false
}

// Leave releases a slot, and grants it to the next caller if there is one.
func (q *Queue) Leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.leaveLocked()
}

func (q *Queue) leaveLocked() {
	if q.waiting == 0 {
		q.free++
		return
	}
	l, _ := q.round.Front().Value.(*waitList) // the list holds no other type
	q.round.MoveToBack(l.elem)
	close(q.removeLocked(l, l.callers.Front()))
}

func (q *Queue) removeLocked(l *waitList, caller *list.Element) chan struct{} {
	slot, _ := l.callers.Remove(caller).(chan struct{}) // the list holds no other type
	if l.callers.Len() == 0 {
		q.round.Remove(l.elem)
		delete(q.waitLists, l.source)
	}
	if q.waiting--; q.waiting == 0 {
		q.waitLists = map[netip.Prefix]*waitList{} // a map never shrinks
	}
	return slot
}

// Waiting returns how many callers are waiting for a slot.
func (q *Queue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting
}
