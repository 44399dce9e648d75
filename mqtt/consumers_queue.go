package mqtt

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
)

// groupQueue is the queue of a consumer group: a session, and the messages that were taken from it for workers and are
// not finished. It lives as long as that session, so a group that is removed and added again continues where it was.
type groupQueue struct {
	server  *Server
	session *session
	group   atomic.Pointer[ConsumerGroup] // nil while it is not declared
	share   atomic.Pointer[shareGroup]
	options atomic.Pointer[ConsumerGroupOptions]

	wallOffset int64                     // from an instant to nanoseconds since 1970; fixed, so that setting the clock expires nothing
	metadata   atomic.Pointer[[1]uint32] // for the messages of the current second
	lastQoS0   atomic.Uint32             // the arrival time of the newest message that was published at QoS 0

	// session.mu guards these. session.inflightBytes is the size of the held messages.
	oldest, newest *heldMessage
	held           int
	counted        int // its part of consumerGroups.queued

	dispatcher

	wake, wakeDeadLetters chan struct{} // capacity 1

	mu          sync.Mutex // a leaf lock
	results     []dispatch.Result
	deadLetters []dispatch.Result
	failure     error // why dead letters cannot be stored
	rates       groupRates
	skips       []uint64 // see SkipFailing
}

// heldMessage is a message that has left the session's queue in memory, but not its stored one. It counts as queued,
// except while it is in a worker's window.
type heldMessage struct {
	delivery
	older, newer *heldMessage // guarded by the lock of the queue's session
	rejection    *string      // its worker's Reason String; set before the result is reported

	dispatch.Message // the dispatcher owns it
}

// heldOf returns the heldMessage that embeds m.
func heldOf(m *dispatch.Message) *heldMessage {
	held, _ := m.Body.(*heldMessage)
	return held
}

// A delivery in a group's queue has no Subscription Identifiers. The field holds its arrival time in seconds since 1970
// instead, followed by a mark of consumers_adopt.go, or, if it has come back as a dead letter, by the cause and the
// characters of the Reason String. So the store needs no support for these.

// mark returns what follows the arrival time, or 0.
func (m *heldMessage) mark() uint32 {
	if len(m.subscriptionIDs) < 2 {
		return 0
	}
	return m.subscriptionIDs[1]
}

// reasonString returns the text with which a worker has rejected the message.
func (m *heldMessage) reasonString() string {
	if m.rejection != nil {
		return *m.rejection
	}
	var text []rune
	for i := 2; i < len(m.subscriptionIDs); i++ {
		text = append(text, rune(m.subscriptionIDs[i]))
	}
	return string(text)
}

func (q *groupQueue) wallSeconds(at instant) uint32 {
	return uint32(max(0, int64(at)+q.wallOffset) / int64(time.Second))
}

// metadataAt returns the metadata of a message that is queued now. It has the mark only while the group is paused.
func (q *groupQueue) metadataAt(now instant, mark uint32) []uint32 {
	seconds, cached := q.wallSeconds(now), q.metadata.Load()
	if q.share.Load().isPaused() {
		return []uint32{seconds, mark}
	}
	if cached == nil || cached[0] != seconds {
		cached = &[1]uint32{seconds}
		q.metadata.Store(cached)
	}
	return cached[:]
}

// ageOf returns for how long a delivery has been queued, rounded down to seconds.
func (q *groupQueue) ageOf(d *delivery, now instant) time.Duration {
	if len(d.subscriptionIDs) == 0 {
		return 0
	}
	return time.Duration(max(0, int64(q.wallSeconds(now))-int64(d.subscriptionIDs[0]))) * time.Second
}

// isExpired reports whether a delivery has passed its own expiry [MQTT-3.3.2-5] or the group's age limit.
func (q *groupQueue) isExpired(d *delivery) bool {
	limit := q.options.Load().MaximumAge
	if limit == 0 && d.msg.expires == 0 {
		return false
	}
	now := q.server.clock.Now()
	return d.msg.expired(now) || limit > 0 && q.ageOf(d, now)-time.Second >= limit
}

func newGroupQueue(sess *session) *groupQueue {
	s := sess.server
	q := &groupQueue{server: s, session: sess, wake: make(chan struct{}, 1), wakeDeadLetters: make(chan struct{}, 1)}
	q.wallOffset = clock.Nanoseconds(s.clock.WallNow()) - int64(s.clock.Now())
	q.options.Store(ConsumerGroupOptions{}.withDefaults())
	q.scheduler = dispatch.New(q, s.shares.seed)
	sess.collector.groupQueue.Store(q)
	s.spawn(q.run)
	return q
}

// groupQueue returns the queue of the consumer group that the session belongs to, or nil.
func (s *session) groupQueue() *groupQueue {
	if s.collector == nil {
		return nil
	}
	if q := s.collector.groupQueue.Load(); q != nil && q.session == s {
		return q
	}
	return nil
}

func (q *groupQueue) isOrdered() bool { return q.options.Load().Order != Unordered }

// qosOf returns the highest QoS at which a message is delivered.
func (q *groupQueue) qosOf(m *heldMessage) byte {
	if m.msg.QoS == 0 && q.options.Load().UpgradeQoS {
		return 1
	}
	return m.msg.QoS
}

// groupTick is how often a group checks its workers and its age limit.
const groupTick = time.Second

// run dispatches when no publisher or worker does. It exits when the server stops, or when the session has ended and
// no message is held anymore.
func (q *groupQueue) run() {
	s := q.server
	select {
	case <-s.serving:
	case <-s.done:
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.spawn(func() { q.storeDeadLetters(ctx) })
	tick := time.NewTicker(groupTick)
	defer tick.Stop()
	for stops := false; !stops; {
		select {
		case <-q.wake:
		case <-tick.C:
			q.disconnectStalled()
			q.updateRates()
			q.rescan.Store(true)
			stops = q.isFinished()
		case <-s.done:
			stops = true // after a last pass, which deletes what was acknowledged
		}
		s.guard(func() { q.dispatch(nil) })
	}
}

func (q *groupQueue) isFinished() bool {
	q.session.mu.Lock()
	defer q.session.mu.Unlock()
	return q.session.ended && q.held == 0
}

// resume has the queue dispatch soon; q may be nil.
func (q *groupQueue) resume() {
	if q != nil {
		wakeup.Signal(q.wake)
	}
}

// findWorkers has the queue check soon who its workers are and what they may receive; q may be nil.
func (q *groupQueue) findWorkers() {
	if q != nil {
		q.rescan.Store(true)
		wakeup.Signal(q.wake)
	}
}

// sessionEnded continues the group with an empty queue after its session was deleted; q may be nil.
func (q *groupQueue) sessionEnded() {
	if q == nil {
		return
	}
	switch g := q.group.Swap(nil); {
	case g == nil:
	case g.tenant.Deleted():
		g.Remove()
	default:
		g.start()
	}
	q.findWorkers()
}

// deliverToGroup adds a publication to a group's queue. One of QoS 0 is queued too, in a commit that nobody waits for.
func (pub *publication) deliverToGroup(q *groupQueue) {
	r, s := pub.router, q.server
	separate := s.current.Load().Capabilities.MaximumDurableQueueAge != 0 // then the copy for sessions may expire sooner
	if separate && r.hasReferences() {
		r.txn.enqueue(s, pub.stored())
	}
	now := r.now
	if now == 0 {
		now = s.clock.Now()
	}
	if g := q.group.Load(); g != nil {
		g.received.Add(1)
	}
	q.recordQoS(pub.qos, now)
	pub.tally.countRouted(pub, 2)
	q.session.deliver(pub, delivery{
		msg: pub.asMessage(), subscriptionIDs: q.metadataAt(now, markDeferred), qos: 1, receivedAt: r.now,
		storeFirst: pub.qos == 2 || pub.qos == 1 && pub.storeFirst(s, 1),
	})
	if separate && r.hasReferences() {
		r.txn.enqueue(s, pub.asMessage())
	}
	q.dispatch(r)
}

// moveToGroup adds a message from a subscriber's session to the end of a group's queue, whatever its limits are.
func (pub *publication) moveToGroup(q *groupQueue, d *delivery, why deadLetterCause, rejection string) (taken bool) {
	now := q.server.clock.Now()
	if d.msg.expired(now) {
		return false
	}
	q.recordQoS(d.msg.QoS, now)
	metadata := q.metadataAt(now, markAdopted)
	if why != notDead {
		metadata = []uint32{metadata[0], uint32(why)}
		for _, r := range rejection {
			metadata = append(metadata, uint32(r))
		}
	}
	pub.deliverUnlimited(q.session, delivery{msg: d.msg, subscriptionIDs: metadata, qos: 1, storeFirst: true, receivedAt: d.arrivalTime()})
	q.resume()
	return true
}

// deliverUnlimited delivers a message that is moved to or from a group's queue, and so must not be dropped.
func (pub *publication) deliverUnlimited(to *session, d delivery) {
	pub.unlimited = true
	to.deliver(pub, d)
	pub.unlimited = false
	if r := pub.router; r.hasReferences() {
		r.txn.enqueue(r.server, d.msg)
	}
}

var noLimits = queueLimits{messages: math.MaxInt, bytes: math.MaxInt64}

// maximumBytes returns the size at which the queue is full.
func (q *groupQueue) maximumBytes() int64 {
	return cmp.Or(q.options.Load().MaximumBytes, q.server.queueSpace().limit())
}

// limits returns the limits for adding a message to the session. Server-wide ones apply only if it is in memory. s.mu is held.
func (q *groupQueue) limits(moves bool) queueLimits {
	s := q.session
	limits := s.ownLimits()
	limits.bytes -= s.inflightBytes
	return s.adjustLimits(limits, moves || s.backlog != nil)
}

// countStored keeps the stored queue out of Capabilities.MaximumQueuedMessages, which is for sessions. s.mu is held.
func (q *groupQueue) countStored() {
	if n := q.session.queued(); n != q.counted && q.session.backlog != nil {
		q.server.consumers.queued.Add(int64(n - q.counted))
		q.counted = n
	}
}

// hasConsumerGroup reports whether one of the receivers is a consumer group for which f returns true.
func (rt *route) hasConsumerGroup(f func(*groupQueue) bool) bool {
	return slices.ContainsFunc(rt.receivers, func(rc receiver) bool {
		q := rc.group.declaredQueue()
		return q != nil && f(q)
	})
}

// admitGroups rejects a publication for which a consumer group with the policy RejectPublish has no room.
func (rt *route) admitGroups(pub *publication) error {
	for i := range rt.receivers {
		if q := rt.receivers[i].group.declaredQueue(); q != nil {
			if err := q.session.admitDeclared(pub); err != nil {
				return err
			}
		}
	}
	return nil
}

// queueInMemory returns the oldest part of the session's queue of QoS 1 and 2 messages. s.mu is held.
func (s *session) queueInMemory() *queue {
	if s.backlog != nil {
		return &s.backlog.loaded
	}
	return &s.queue
}

// takeLocked appends up to n messages from the front of the queue to list, and holds them. It drops expired ones even
// if n is 0; more reports whether it may have left some of those. s.mu is held.
func (q *groupQueue) takeLocked(list []*heldMessage, n int) (_ []*heldMessage, more bool) {
	s, b, front := q.session, q.session.backlog, q.session.queueInMemory()
	if s.ended || q.group.Load() == nil || s.openQueueLocked() != nil {
		return list, false
	}
	for budget := pumpBudget; front.len > 0; budget-- {
		if more = budget == 0; more {
			break
		}
		if d := front.peek(); q.isExpired(d) {
			q.dropLocked(front.pop(), DropExpired)
		} else if len(list) < n && (b == nil || !s.mustWait(d)) {
			list = append(list, q.holdLocked(front.pop()))
		} else {
			break
		}
	}
	if b != nil && b.needsRefill() && (n > 0 || !s.server.memory.mustSpill()) {
		s.startRefill()
	}
	return list, more
}

func (q *groupQueue) dropLocked(d delivery, reason DropReason) {
	q.session.deleteStored(&d)
	q.session.discardLocked(d, reason)
}

func (q *groupQueue) holdLocked(d delivery) *heldMessage {
	m := &heldMessage{delivery: d, older: q.newest}
	m.Topic, m.Publisher, m.Size, m.Body = d.msg.Topic, d.msg.Origin, d.msg.size(), m
	if q.newest == nil {
		q.oldest = m
	} else {
		q.newest.newer = m
	}
	q.newest = m
	q.held++
	q.session.addHeldBytes(m.Size)
	return m
}

// releaseLocked ends holding a message, and returns its delivery. s.mu is held.
func (q *groupQueue) releaseLocked(m *heldMessage) delivery {
	if m.older == nil {
		q.oldest = m.newer
	} else {
		m.older.newer = m.newer
	}
	if m.newer == nil {
		q.newest = m.older
	} else {
		m.newer.older = m.older
	}
	d := m.delivery
	m.older, m.newer, m.delivery = nil, nil, delivery{} // its lane may stay in use
	m.Topic, m.Publisher = "", ""                       // they may share their memory with the payload
	q.held--
	q.session.addHeldBytes(-m.Size)
	return d
}

// finishLocked removes a held message from the queue. s.mu is held.
func (q *groupQueue) finishLocked(r dispatch.Result) {
	s, d := q.session, q.releaseLocked(heldOf(r.Message))
	switch r.Outcome {
	case dispatch.Expired:
		q.dropLocked(d, DropExpired)
	case dispatch.Deleted:
		q.dropLocked(d, DropSessionEnded)
	case dispatch.DeadLettered:
		q.dropLocked(d, deadLetterDropReason(r.Cause))
	default:
		s.deleteStored(&d)
		if s.backlog != nil && r.Outcome == dispatch.Acknowledged {
			s.markAcknowledged(d.seq, s.server.clock.Now()-d.arrivalTime())
		}
	}
}

// eachHeld calls f for the sequence number of each held message; q may be nil. s.mu is held.
func (q *groupQueue) eachHeld(f func(seq uint64)) {
	if q == nil {
		return
	}
	for m := q.oldest; m != nil; m = m.newer {
		f(m.seq)
	}
}

// heldCount returns the number of held messages; q may be nil. s.mu is held.
func (q *groupQueue) heldCount() int {
	if q == nil {
		return 0
	}
	return q.held
}

// moveToWorker moves a held message to a worker's stored queue, for delivery at QoS 2.
func (q *groupQueue) moveToWorker(m *heldMessage, sub *subscription) {
	s := q.session
	s.mu.Lock()
	d := q.releaseLocked(m)
	s.countQueued(-1, d)
	s.backlog.moving.add(d.seq)
	s.unlock()
	d.group, d.subscriptionIDs, d.qos, d.retain, d.storeFirst = sub.group, sub.ids(), 2, d.msg.Retain && sub.retainAsPublished, true
	r := router{server: q.server}
	pub := publication{router: &r, isMove: true}
	pub.deliverUnlimited(sub.session, d)
	r.begin().tx.Dequeue(s.backlog.sessionID, d.seq)
	r.commitMove(&move{delivery: d, from: s, sources: []durableDelivery{{s, d.seq}}})
	r.flush()
}
