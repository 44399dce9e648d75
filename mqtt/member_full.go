package mqtt

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/topics"
)

// A member cannot reject a forwarded message: the publisher may already have its acknowledgment, and other
// members the message. Instead, it reports the filters of its full queues to the sending peer. That peer then
// rejects matching messages at the source, or picks another subscriber of the shared subscription.

// fullQueues holds the full local queues that have been reported on a link, by key.
type fullQueues struct {
	mu       sync.Mutex // taken before session.mu
	reported map[uint64]*fullQueue
}

// fullQueue is either one session's queue, or the queues of all local subscribers of a shared subscription.
type fullQueue struct {
	session *session
	group   *shareGroup
	topic   string // for a group, the topic of the message that filled it
	filters []string
}

// fullFilters indexes the filters of a peer's full queues by queue key. The value is false for a shared
// subscription.
type fullFilters = topics.Index[uint64, bool]

// fullFiltersOf returns a peer's full queues. Neither the field nor a method names their type: see filterIndex.
func fullFiltersOf(p *peer) *fullFilters {
	full, _ := p.fullFilters.Load().(*fullFilters) // set when the peer is created
	return full
}

// sharedKey marks the key of a shared subscription, which is the same at all members.
const sharedKey = 1 << 63

func (q *fullQueue) key() uint64 {
	if q.group != nil {
		return q.group.id | sharedKey
	}
	return q.session.key
}

func (q *fullQueue) isFull() bool {
	if q.group == nil {
		return q.session.queueLevel.Load() != levelEmpty && q.session.full(1, false)
	}
	return q.group.fullAmong(q.topic, 1, func(m *subscription) bool { return m.session.peer == nil })
}

func (q *fullQueue) currentFilters() []string {
	if q.group != nil {
		return []string{q.group.filter}
	}
	return q.session.queueingFilters()
}

// queueingFilters returns the sorted filters of the session's non-shared QoS 1 and 2 subscriptions.
func (s *session) queueingFilters() []string { return s.queueingFiltersSince(math.MaxInt64) }

// queueingFiltersSince returns the queueingFilters that already existed at the given time.
func (s *session) queueingFiltersSince(at instant) (filters []string) {
	s.mu.Lock()
	s.subscriptions.all(func(sub *subscription) {
		if sub.group == nil && sub.qos > 0 && sub.since <= at {
			filters = append(filters, sub.plain())
		}
	})
	s.mu.Unlock()
	slices.Sort(filters)
	return filters
}

// reportFull reports to the peer those receivers of its message that have no room for another.
func (l *link) reportFull(to *route) {
	rejects := l.members.server.current.Load().Capabilities.QueuePolicy == RejectPublish
	for i := range to.receivers {
		rc := &to.receivers[i]
		if rc.group == nil && (!rejects || rc.session == nil || rc.qos == 0) {
			continue
		}
		if q := (fullQueue{session: rc.session, group: rc.group, topic: to.topic}); q.isFull() {
			l.reportQueue(q)
		}
	}
}

func (l *link) reportQueue(q fullQueue) {
	x := &l.fullQueues
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.reported[q.key()] != nil {
		return
	}
	if x.reported == nil {
		x.reported = make(map[uint64]*fullQueue)
	}
	q.filters = q.currentFilters()
	x.reported[q.key()] = &q
	l.sendQueueFull(&q, true)
}

// reportDrained withdraws the reports for queues that have room again or whose filters have changed.
func (l *link) reportDrained() {
	x := &l.fullQueues
	x.mu.Lock()
	all := slices.Collect(maps.Values(x.reported))
	x.mu.Unlock()
	for _, q := range all {
		if !q.isFull() || !slices.Equal(q.filters, q.currentFilters()) {
			x.mu.Lock()
			delete(x.reported, q.key())
			l.sendQueueFull(q, false)
			x.mu.Unlock()
		}
	}
}

func (l *link) sendQueueFull(q *fullQueue, full bool) {
	for _, filter := range q.filters {
		l.sendControl(linkproto.TopicFull, full, append(binary.BigEndian.AppendUint64(nil, q.key()), filter...))
	}
}

// handleQueueFull processes a peer's notice that the queue behind a filter has become full, or has room
// again.
func (l *link) handleQueueFull(b []byte, full bool) error {
	if len(b) < 8 || topics.ValidFilter(string(b[8:])) != nil {
		return linkproto.Unexpected("filter in a queue-full notification")
	}
	if key, filter := binary.BigEndian.Uint64(b), string(b[8:]); full {
		fullFiltersOf(l.peer).Put(filter, key, key&sharedKey == 0)
	} else {
		fullFiltersOf(l.peer).Delete(filter, key)
	}
	return nil
}

// isFullFor reports whether the peer has reported that its subscribers in a shared subscription are all full.
// p may be nil.
func (p *peer) isFullFor(g *shareGroup) (full bool) {
	if p != nil {
		_, full = fullFiltersOf(p).Get(g.filter, g.id|sharedKey)
	}
	return full
}

// anyFull reports whether a message would go to a full queue at a peer, or to a full local queue for a peer.
// m may be nil.
func (m *Members) anyFull(rt *route, size int64) bool {
	if m == nil || isSystemTopic(rt.topic) {
		return false
	}
	var room [16]bool
	for _, p := range *m.peers.Load() {
		if full := fullFiltersOf(p); full.Len() > 0 && slices.Contains(full.Match(rt.topic, room[:0]), true) {
			return true
		}
		if p.queueLen.Load() > 0 && p.mayWant(m.matchingPeers(rt)) && p.session.refuses(size, false) {
			return true
		}
	}
	return false
}

// mayWant reports whether the peer is in the set of matching peers, or has never advertised its filters.
func (p *peer) mayWant(matching uint32) bool { return matching&p.bit != 0 || !p.filtersSynced.Load() }

// shed drops a message that matches none of the peer's last known filters if the peer's queue is half full,
// and reports whether it did. The other half is reserved for matching messages.
func (p *peer) shed(pub *publication) bool {
	if p.queueLen.Load() == 0 {
		return false
	}
	s := p.session
	s.mu.Lock()
	defer s.unlockFor(pub.router)
	if p.belowFraction(2) {
		return false
	}
	s.discardUncounted(delivery{msg: pub.asMessage(), qos: pub.qos}, DropQueueFull)
	return true
}

// belowFraction reports whether the peer's queue is below 1/nth of its limits. session.mu is held.
func (p *peer) belowFraction(nth int) bool {
	s, limits := p.session, p.members.limits.Load()
	return nth*s.queued() < limits.messages && int64(nth)*s.queuedBytes() < limits.bytes
}
