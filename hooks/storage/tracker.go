package storage

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt"
)

// tracker counts the references to the shared bodies written in this run, so that a body is deleted together
// with its last reference. It is an optimization, not authoritative: it drops old entries, and all of them
// when a commit fails. The bodies it has dropped are left to the sweep.
type tracker struct {
	limit int          // references per generation
	held  atomic.Int64 // references in both generations

	mu         sync.Mutex
	young, old generation
	lost       int // bodies that were dropped while still referenced
}

// generation holds the references that were enqueued during one period.
type generation struct {
	references int
	bodies     int
	sessions   map[uint64][]claim // ordered by sequence number
}

// claim is one session's reference to a body.
type claim struct {
	seq  uint64
	body *sharedBody
}

type sharedBody struct {
	id   uint64
	left int // remaining claims
}

// removedRange is a range of sequence numbers that a transaction removes from a session's queue.
type removedRange struct{ session, from, to uint64 }

// add starts tracking a body and its receivers.
func (t *tracker) add(id uint64, to []mqtt.StoredReference) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(to) > t.limit {
		t.lost++
		return
	}
	if t.young.references+len(to) > t.limit {
		t.ageLocked()
	}
	if t.young.sessions == nil {
		t.young.sessions = make(map[uint64][]claim)
	}
	body := &sharedBody{id: id, left: len(to)}
	for i := range to {
		t.young.insert(to[i].Session, claim{to[i].Place, body})
	}
	t.young.bodies++
	t.countLocked()
}

// ageLocked drops the old generation. The caller holds t.mu.
func (t *tracker) ageLocked() {
	t.lost += t.old.bodies
	t.old, t.young = t.young, generation{}
}

func (t *tracker) countLocked() { t.held.Store(int64(t.young.references + t.old.references)) }

// reset drops all entries, which leaves their bodies to the sweep.
func (t *tracker) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lost++ // the failed commit may have had the deletion of a body, which is no longer tracked
	t.ageLocked()
	t.ageLocked()
	t.countLocked()
}

// takeLost returns how many bodies were dropped since the last call.
func (t *tracker) takeLost() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.lost
	t.lost = 0
	return n
}

// empty reports whether no reference is tracked.
func (t *tracker) empty() bool { return t.held.Load() == 0 }

// releaseLocked removes the claims in the ranges, and calls gone for each body that loses its last one. The
// caller holds t.mu until its transaction is queued, so that a later transaction that removes the last claim
// cannot overtake it.
func (t *tracker) releaseLocked(list []removedRange, gone func(id uint64)) {
	for _, s := range list {
		t.young.take(s, gone)
		t.old.take(s, gone)
	}
	t.countLocked()
}

func bySeq(c claim, seq uint64) int { return cmp.Compare(c.seq, seq) }

// insert keeps claims sorted; they nearly always arrive in order. A sequence number that is reused after a
// failure belongs to the newer body.
func (g *generation) insert(session uint64, c claim) {
	list := g.sessions[session]
	i := len(list)
	if i > 0 && list[i-1].seq >= c.seq {
		found := false
		if i, found = slices.BinarySearchFunc(list, c.seq, bySeq); found {
			list[i] = c
			return
		}
	}
	g.sessions[session] = slices.Insert(list, i, c)
	g.references++
}

func (g *generation) take(s removedRange, gone func(id uint64)) {
	list := g.sessions[s.session]
	if len(list) == 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(list, s.from, bySeq)
	j, _ := slices.BinarySearchFunc(list, s.to, bySeq)
	if i >= j {
		return
	}
	for _, c := range list[i:j] {
		if c.body.left--; c.body.left == 0 {
			g.bodies--
			gone(c.body.id)
		}
	}
	g.references -= j - i
	switch {
	case i == 0 && j == len(list):
		delete(g.sessions, s.session)
	case i == 0:
		clear(list[:j])
		g.sessions[s.session] = list[j:]
	default:
		g.sessions[s.session] = slices.Delete(list, i, j)
	}
}
