// Package expiry tells when to read which part of a queue in order to find its expired messages. It holds no messages.
//
// A [Schedule] promises:
//
//   - Each sequence number that was added is in a range that Take returns within a second of its time, unless its queue
//     is forgotten. A range may also have sequence numbers that have left the queue.
//   - Nothing is returned while nothing is due, except for the whole queue after AddAll, or once most entries are for
//     messages that have left. That happens at most once for as many calls of Add as the queue has messages.
//   - An entry takes 16 bytes, and covers consecutive sequence numbers that are due in the same second. A queue has at
//     most about twice as many entries as it had messages at the last Add.
//   - Queues take turns, so a long one does not delay the others.
package expiry

import (
	"container/heap"
	"math"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// Range has the sequence numbers with From <= seq < To.
type Range struct{ From, To uint64 }

// All is the range of a whole queue.
var All = Range{0, math.MaxUint64}

// Schedule has the deadlines of queues, which K identifies. It is safe for concurrent use, and calls nothing but its
// timers while it holds its lock.
type Schedule[K comparable] struct {
	timers *clock.Timers
	start  func()

	mu      sync.Mutex
	queues  map[K]*queue[K]
	due     []*queue[K] // in the order of their turns
	running bool        // start has been called, and Take has not returned false since
}

// New returns an empty Schedule. It calls start when something has become due. start must not block, and must have Take
// called until that returns false.
func New[K comparable](timers *clock.Timers, start func()) *Schedule[K] {
	return &Schedule[K]{timers: timers, start: start, queues: make(map[K]*queue[K])}
}

// queue has the entries of one key. It has at least one, unless it was forgotten.
type queue[K comparable] struct {
	schedule *Schedule[K]
	key      K
	timer    clock.Timer
	isDue    bool    // it is in Schedule.due
	last     entry   // the newest entry, which may still grow; its count is 0 if there is none
	entries  entries // all others
}

// entry is a range of sequence numbers that is due at the start of a second of the clock.
type entry struct {
	from          uint64
	count, second uint32
}

// unbounded is the count of an entry that reaches to the end of its queue.
const unbounded = math.MaxUint32

func (e entry) at() clock.Instant { return clock.Instant(e.second) * clock.Instant(time.Second) }

func (e entry) asRange() Range {
	if e.count == unbounded {
		return Range{e.from, All.To}
	}
	return Range{e.from, e.from + uint64(e.count)}
}

func newEntry(r Range, at clock.Instant) entry {
	var second clock.Instant
	if at > 0 {
		second = (at-1)/clock.Instant(time.Second) + 1
	}
	return entry{from: r.From, count: uint32(min(r.To-r.From, unbounded)), second: uint32(min(second, math.MaxUint32))}
}

// spareEntries is how many entries a queue may have beyond twice its length.
const spareEntries = 64

// Add schedules a message that has joined a queue, which now has length messages.
func (s *Schedule[K]) Add(key K, seq uint64, at clock.Instant, length int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queueOf(key)
	if len(q.entries) > 2*length+spareEntries {
		q.replaceWithAll()
	} else {
		q.add(newEntry(Range{seq, seq + 1}, at))
	}
}

// AddAll makes a whole queue due at once. Whoever reads it calls Put for the messages that expire later.
func (s *Schedule[K]) AddAll(key K) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queueOf(key).replaceWithAll()
}

// Put schedules a part of a range from Take again. It ignores an empty range.
func (s *Schedule[K]) Put(key K, r Range, at clock.Instant) {
	if r.From >= r.To {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queueOf(key).add(newEntry(r, at))
}

// Forget removes the entries of a queue.
func (s *Schedule[K]) Forget(key K) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.queues[key]; q != nil {
		q.remove()
	}
}

// Take removes a range that is due, and returns false if there is none.
func (s *Schedule[K]) Take(now clock.Instant) (key K, r Range, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.due) > 0 && !ok {
		q := s.due[0]
		s.due[0], s.due, q.isDue = nil, s.due[1:], false
		if s.queues[q.key] != q {
			continue
		}
		q.closeLast()
		if q.entries[0].at() <= now {
			key, r, ok = q.key, q.entries.popFirst().asRange(), true
		}
		switch {
		case len(q.entries) == 0:
			q.remove()
		case q.entries[0].at() <= now:
			q.enqueue()
		default:
			s.timers.Set(&q.timer, q.entries[0].at())
		}
	}
	s.running = ok
	return key, r, ok
}

func (s *Schedule[K]) queueOf(key K) *queue[K] {
	q := s.queues[key]
	if q == nil {
		q = &queue[K]{schedule: s, key: key}
		q.timer.Owner = q
		s.queues[key] = q
	}
	return q
}

func (q *queue[K]) add(e entry) {
	last := &q.last
	continuesLast := last.count > 0 && last.second == e.second && last.asRange().To == e.from
	if continuesLast && e.count < unbounded-last.count {
		last.count += e.count
		return
	}
	q.closeLast()
	q.last = e
	if len(q.entries) == 0 || e.second < q.entries[0].second {
		q.schedule.timers.Set(&q.timer, e.at())
	}
}

func (q *queue[K]) closeLast() {
	if q.last.count > 0 {
		heap.Push(&q.entries, q.last)
		q.last = entry{}
	}
}

func (q *queue[K]) replaceWithAll() {
	q.last, q.entries = entry{}, nil
	q.add(newEntry(All, 0))
}

func (q *queue[K]) remove() {
	delete(q.schedule.queues, q.key)
	q.schedule.timers.Retire(&q.timer)
	q.entries = nil
}

func (q *queue[K]) enqueue() {
	if !q.isDue {
		q.isDue, q.schedule.due = true, append(q.schedule.due, q)
	}
}

// Expire is the callback of the queue's timer.
func (q *queue[K]) Expire(clock.Instant) {
	s := q.schedule
	s.mu.Lock()
	q.enqueue()
	wasRunning := s.running
	s.running = true
	s.mu.Unlock()
	if !wasRunning {
		s.start()
	}
}

// entries is a heap with the earliest entry first.
type entries []entry

func (h entries) Len() int           { return len(h) }
func (h entries) Less(i, j int) bool { return h[i].second < h[j].second }
func (h entries) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }

func (h *entries) Push(x any) {
	e, _ := x.(entry) // nothing else is pushed
	*h = append(*h, e)
}

func (h *entries) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil // popFirst has read the entry
}

func (h *entries) popFirst() entry {
	first := (*h)[0]
	heap.Pop(h)
	return first
}
