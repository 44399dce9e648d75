package mqtt

import (
	"cmp"
	"slices"

	"github.com/linnetmq/linnet/internal/publishermark"
)

// lane holds the unfinished messages of one key. Without an order, each message has its own.
type lane struct {
	key         string
	first, last *heldMessage // those that wait, oldest first
	holder      *worker      // who has the others; nil if there are none
	inflight    int32
	keyed       bool // it is in dispatcher.lanes
	listed      bool // it is in waitingLanes, blamedLanes or deniedLanes
}

// isFree reports whether any worker may get the lane's next message.
func (l *lane) isFree() bool { return l.first != nil && l.holder == nil }

func (l *lane) waiting() (n int) {
	for m := l.first; m != nil; m = m.next {
		n++
	}
	return n
}

func compareAge(a, b *lane) int { return cmp.Compare(a.first.number, b.first.number) }

// publisherKey identifies the client that has published a message, or has caused a rule to publish it.
func publisherKey(m *Message) string {
	if !publishermark.IsRule(m.Origin) {
		return m.Origin
	}
	properties, _ := m.Properties()
	return cmp.Or(publishermark.Find(properties.User), m.Origin)
}

// admit adds a message from the queue to its lane.
func (q *groupQueue) admit(m *heldMessage) {
	q.countWaiting(1, m)
	q.admitted++
	m.number = q.admitted
	if mark := m.mark(); mark != 0 && mark < markAdopted {
		q.deadLetter(m, deadLetterCause(mark))
		return
	}
	l := &m.ownLane
	if order := q.options.Load().Order; order != Unordered {
		key := m.msg.Topic
		if order == OrderByClient {
			key = publisherKey(m.msg)
		}
		if existing := q.lanes[key]; existing != nil {
			l = existing
		} else {
			l.key, l.keyed, q.lanes[key] = key, true, l
		}
	}
	if m.lane = l; l.last == nil {
		l.first = m
	} else {
		l.last.next = m
	}
	l.last = m
	q.list(l)
}

// putBack returns messages to the front of their lanes, and those to their places among the waiting ones.
func (q *groupQueue) putBack(returned []*heldMessage) {
	slices.SortFunc(returned, func(a, b *heldMessage) int { return cmp.Compare(b.number, a.number) })
	for _, m := range returned {
		l := m.lane
		if m.next, l.first = l.first, m; m.next == nil {
			l.last = m
		}
		q.countWaiting(1, m)
		q.list(l)
	}
	q.rescan.Store(true)
}

func (q *groupQueue) countWaiting(n int, m *heldMessage) {
	q.waitingBytes += int64(n) * m.msg.size()
}

func (q *groupQueue) list(l *lane) {
	if !l.listed {
		l.listed = true
		q.waitingLanes = append(q.waitingLanes, l)
	}
}

func (q *groupQueue) dropIfEmpty(l *lane) {
	if l.keyed && l.first == nil && l.holder == nil {
		delete(q.lanes, l.key)
	}
}

// pop removes the first waiting message of a lane.
func (q *groupQueue) pop(l *lane) *heldMessage {
	m := l.first
	if l.first, m.next = m.next, nil; l.first == nil {
		l.last = nil
	}
	q.countWaiting(-1, m)
	return m
}

func (q *groupQueue) dropFirst(l *lane, reason DropReason) {
	q.finished = append(q.finished, result{message: q.pop(l), outcome: outcomeDropped, reason: reason})
}

// reviewWaiting gathers all lanes in waitingLanes, and removes expired and poison messages.
func (q *groupQueue) reviewWaiting() {
	q.waitingLanes = append(append(q.waitingLanes, q.blamedLanes...), q.deniedLanes...)
	q.blamedLanes, q.deniedLanes = nil, nil
	q.denied.Store(0)
	ended, declared := q.session.hasEnded(), q.group.Load() != nil
	for _, l := range q.waitingLanes {
		for l.first != nil && ended {
			q.dropFirst(l, DropSessionEnded)
		}
		for l.first != nil && declared && q.isExpired(&l.first.delivery) {
			q.dropFirst(l, DropExpired)
		}
	}
	q.reviewFailing()
}

func (q *groupQueue) sortWaiting() {
	q.waitingLanes = slices.DeleteFunc(q.waitingLanes, q.unlistIfServed)
	q.separateBlamed()
	slices.SortFunc(q.waitingLanes, compareAge)
}

func (q *groupQueue) unlistIfServed(l *lane) bool {
	if l.listed = l.first != nil; !l.listed {
		q.dropIfEmpty(l)
	}
	return !l.listed
}
