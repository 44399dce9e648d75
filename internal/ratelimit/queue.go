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
	mu      sync.Mutex
	free    int
	waiting int
	groups  waitList
}

// Caller specifies whom a slot is charged to. Groups are served round-robin, and so are the sources within each.
type Caller struct {
	Group  string
	Source netip.Prefix
	// GroupFailing makes the whole group wait behind others, until a caller arrives without it. Failing makes the
	// caller wait behind others of its group.
	GroupFailing, Failing bool
}

// failingTurn is how often callers that wait behind others get a slot anyway: one in this many.
const failingTurn = 16

// waitList is a node of the tree of groups, their sources, and those sources' callers. It exists only while a caller
// under it is waiting.
type waitList struct {
	key    waitKey
	parent *waitList
	in     *list.List // its parent's round or failing
	elem   *list.Element

	children       map[waitKey]*waitList
	round, failing list.List // of *waitList; the first is served next
	turns          uint
	callers        list.List // of chan struct{}, which is closed to grant the slot; only a source has any
}

type waitKey struct {
	group   string
	source  netip.Prefix
	failing bool
}

// child returns the child with a key, creating it if needed, and sets its priority.
func (l *waitList) child(key waitKey, failing bool) *waitList {
	if l.children == nil {
		l.children = map[waitKey]*waitList{}
	}
	c, round := l.children[key], &l.round
	if failing {
		round = &l.failing
	}
	switch {
	case c == nil:
		c = &waitList{key: key, parent: l}
		l.children[key] = c
	case c.in == round:
		return c
	default:
		c.in.Remove(c.elem)
	}
	c.in, c.elem = round, round.PushBack(c)
	return c
}

// next returns the child whose turn it is.
func (l *waitList) next() *waitList {
	round := &l.round
	if l.turns++; round.Len() == 0 || l.failing.Len() > 0 && l.turns%failingTurn == 0 {
		round = &l.failing
	}
	c, _ := round.Front().Value.(*waitList) // the list holds no other type
	round.MoveToBack(c.elem)
	return c
}

// NewQueue returns a Queue with n slots.
func NewQueue(n int) *Queue { return &Queue{free: n} }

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
	return q.TakeFor(Caller{Source: source}, done)
}

// TakeFor is like Take for a caller that belongs to a group, or has a lower priority.
func (q *Queue) TakeFor(c Caller, done <-chan struct{}) bool {
	q.mu.Lock()
	if q.takeLocked() {
		q.mu.Unlock()
		return true
	}
	l := q.groups.child(waitKey{group: c.Group}, c.GroupFailing).child(waitKey{source: c.Source, failing: c.Failing}, c.Failing)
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
	l := q.groups.next().next()
	close(q.removeLocked(l, l.callers.Front()))
}

func (q *Queue) removeLocked(l *waitList, caller *list.Element) chan struct{} {
	slot, _ := l.callers.Remove(caller).(chan struct{}) // the list holds no other type
	for ; l.parent != nil && l.callers.Len() == 0 && len(l.children) == 0; l = l.parent {
		l.in.Remove(l.elem)
		delete(l.parent.children, l.key)
	}
	if q.waiting--; q.waiting == 0 {
		q.groups.children = nil // a map never shrinks
	}
	return slot
}

// Waiting returns how many callers are waiting for a slot.
func (q *Queue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting
}
