package mqtt

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

// replay is what a subscription has that asked for history. While it runs, all messages that a history keeps
// come by it, and those of other topics as usual:
//
//  1. It reads the history page by page, and fills the session's queue whenever that is empty.
//  2. Publishers leave their messages with it. It holds a few, and notes of the others that it must read as far.
//  3. When it has read that far it queues those that it holds, and is over, in one step under the session's lock.
//
// A message up to the mark that was read has been routed, since its commit is over. So each later one is either
// held or comes live: there is no gap, and nothing comes twice. A durable session stores how far it is in the
// commit that queues the messages. The session's lock guards what changes.
type replay struct {
	sub     *subscription // the current one: a client that subscribes again keeps its replay
	running atomic.Bool
	after   atomic.Int64 // the place up to which the session has got everything

	// See historyReader. began is notBegun while this member catches up.
	last  int
	began atomic.Int64

	until     seqTime // it must read up to here
	held      []positionedMessage
	heldBytes int64

	reader    *historyReader
	busy      bool                // a goroutine reads for it, or waits for its commit
	page      []positionedMessage // with their times among the properties
	reached   seqTime             // of the page
	deletions int64               // before the page was read
}

const notBegun = -1

// StoredReplay is what a Store keeps of a subscription that has asked for history.
type StoredReplay struct {
	// Asked is false for all other subscriptions.
	Asked bool
	// Running reports whether old messages are still to come: those after After.
	Running bool
	// After and LastUntil are times in microseconds since 1970. LastUntil is when old messages end, -1 if that is not known yet.
	After int64
	// Last, if not 0, says that of the messages up to LastUntil only the latest so many of each topic are wanted.
	Last      int
	LastUntil int64
}

// stored may be called without the session's lock; r may be nil.
func (r *replay) stored() StoredReplay {
	if r == nil || !r.running.Load() {
		return StoredReplay{Asked: r != nil}
	}
	return StoredReplay{Asked: true, Running: true, After: r.after.Load(), Last: r.last, LastUntil: r.began.Load()}
}

// newReplay returns nil if no history was asked for.
func newReplay(from StoredReplay) *replay {
	if !from.Asked {
		return nil
	}
	r := &replay{last: from.Last}
	r.began.Store(from.LastUntil)
	r.running.Store(from.Running)
	r.after.Store(from.After)
	return r
}

// newRequestedReplay begins where a subscriber says.
func (s *Server) newRequestedReplay(since string) (*replay, error) {
	q, err := ParseHistoryQuery(since, s.clock.wallNow())
	if err != nil {
		return nil, err
	}
	hs := &s.histories
	behind := hs.links.isBehind()
	if behind {
		hs.advanceTo(seqTimeOf(s.clock.wallNow())) // older messages are still to come
	}
	start := hs.latest()
	after := min(max(0, seqTimeOf(q.From)-1), start)
	if behind {
		start = notBegun
	}
	return newReplay(StoredReplay{Asked: true, Running: true, After: int64(after), Last: q.Last, LastUntil: int64(start)}), nil
}

// inheritReplay sees to it that a subscription which replaces old gets only what that has not had. s.mu is held.
func (sub *subscription) inheritReplay(old *subscription) {
	switch {
	case old == nil:
	case old.replay != nil && (sub.replay != nil || old.replay.running.Load()):
		sub.replay = old.replay
	default:
		sub.replay = nil
	}
}

// startReplay is called once publishers can find the subscription: those with a later mark will. s.mu is held.
func (s *session) startReplay(sub *subscription) {
	r, hs := sub.replay, &s.server.histories
	isNew := r.sub == nil
	if r.sub = sub; !isNew || !r.running.Load() {
		return
	}
	hs.advanceTo(seqTime(max(r.after.Load(), r.began.Load()))) // those of an earlier run
	r.until = hs.latest()
	s.enqueueReplay(r)
}

// replayQueue holds the replays of a session, which run one after the other.
type replayQueue struct{ list []*replay }

// first returns the one whose turn it is, nil if there is none. q may be nil.
func (q *replayQueue) first() *replay {
	if q == nil || len(q.list) == 0 {
		return nil
	}
	return q.list[0]
}

// enqueueReplay puts r at the end of the session's queue. It takes out those that were unsubscribed only when they
// are the majority, so that many filters take linear time. s.mu is held.
func (s *session) enqueueReplay(r *replay) {
	if s.replays == nil {
		s.replays = new(replayQueue)
	}
	q := s.replays
	if q.list = append(q.list, r); len(q.list) > 2*s.subscriptions.len() {
		if first := q.first(); !s.hasReplay(first) { // only the first has a reader
			first.reader.release()
		}
		q.list = slices.DeleteFunc(q.list, func(r *replay) bool { return !s.hasReplay(r) })
	}
}

func (s *session) hasReplay(r *replay) bool { return s.subscriptions.get(r.sub.filter) == r.sub }

// replayQoS is the QoS at which a subscription that asked for history gets what is kept. Only QoS 1 leaves
// no gap when a connection is lost, and keeps its order with the rest.
func replayQoS(published, granted byte) byte { return min(max(published, 1), granted) }

// intercept is given a kept message by its publisher, and reports whether the replay will deliver it.
func (r *replay) intercept(s *session, pub *publication) bool {
	if !r.running.Load() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.running.Load() {
		return false
	}
	pub.router.traffic.matched-- // it counts when it is queued
	mustBeStored := pub.sentQoS == 2 && s.backlog != nil
	if s.replays.first() != r || s.client == nil || mustBeStored || len(r.held) >= s.replayBatch() || r.heldBytes >= pageBytes {
		r.until = max(r.until, pub.historyTime)
		r.releaseHeld()
		return true
	}
	r.held = append(r.held, positionedMessage{pub.historyTime, pub.asMessage()})
	r.heldBytes += pub.size()
	return true
}

// releaseHeld leaves the messages that are held to the history.
func (r *replay) releaseHeld() {
	for _, m := range r.held {
		r.until = max(r.until, m.at)
	}
	r.held, r.heldBytes = nil, 0
}

// suspendReplay frees the memory of a replay whose connection is gone. s.mu is held.
func (s *session) suspendReplay() {
	if r := s.replays.first(); r != nil {
		r.releaseHeld()
		r.reader.release()
		r.reader, r.page, r.reached = nil, nil, 0
	}
}

// replayBatch is how many messages a replay queues at a time, which leaves room for others.
func (s *session) replayBatch() int { return max(1, min(maximumLoaded, s.ownLimits().messages/2)) }

// advanceReplay takes the next step of the session's first replay if nothing is queued, and reports whether it is
// worth trying to send again. s.mu is held.
func (s *session) advanceReplay(c *Client) bool {
	r := s.replays.first()
	if r == nil || r.busy || s.hasQueued() || c.Ending() {
		return false
	}
	if r.deletions != s.server.histories.deletions.Load() {
		r.page, r.reached = nil, 0
	}
	after := seqTime(r.after.Load())
	switch {
	case !r.running.Load() || !s.hasReplay(r):
		r.reader.release()
		s.replays.list[0], s.replays.list = nil, s.replays.list[1:]
	case r.began.Load() == notBegun:
		s.beginReplay(c, r)
	case len(r.page) > 0:
		batch := firstOf(r.page, s.replayBatch())
		r.page = r.page[len(batch):]
		r.after.Store(int64(batch[len(batch)-1].at))
		s.queueReplayed(r, batch, after)
	case r.reached > after:
		r.after.Store(int64(r.reached))
	case after < r.until:
		s.readReplay(c, r, after)
	default:
		held := slices.DeleteFunc(r.held, func(m positionedMessage) bool { return m.at <= after })
		r.reader.release()
		r.held, r.reader = nil, nil
		s.qos0Waits.Store(true) // until all that is queued has left
		r.running.Store(false)
		s.queueReplayed(r, held, after)
	}
	return true
}

// firstOf returns about n messages: those with the same place, from several members, are not parted.
func firstOf(page []positionedMessage, n int) []positionedMessage {
	for n < len(page) && page[n].at == page[n-1].at {
		n++
	}
	return page[:min(n, len(page))]
}

// inBackground has a replay rest while work runs without the lock. The function that it returns is called with
// the lock. s.mu is held.
func (s *session) inBackground(r *replay, work func() (finish func(), err error)) {
	r.busy = true
	s.server.spawn(func() {
		finish, err := work()
		if err != nil && !errors.Is(err, ErrServerClosed) && s.online.Load() != nil {
			if s.server.limitedWarnings.allows() {
				s.server.log.Warn("a subscriber waits for its history", "client_id", s.clientID, "err", err)
			}
			s.server.wait(time.Second)
		}
		s.mu.Lock()
		finish()
		r.busy = false
		s.unlock()
		if !errors.Is(err, ErrServerClosed) {
			s.sendWaiting()
		}
	})
}

// beginReplay waits until this member has caught up. s.mu is held.
func (s *session) beginReplay(c *Client, r *replay) {
	hs := &s.server.histories
	s.inBackground(r, func() (func(), error) {
		switch err := hs.links.awaitCaughtUp(c.Context(), peerTimeout); {
		case c.Ending():
			return func() {}, nil
		case err != nil:
			return func() {}, err
		}
		return func() {
			r.until = hs.latest()
			r.began.Store(int64(r.until))
		}, nil
	})
}

// readReplay fetches the next page that has something. s.mu is held.
func (s *session) readReplay(c *Client, r *replay, after seqTime) {
	hs := &s.server.histories
	if r.reader == nil {
		r.reader = hs.reader(r.sub.plain(), seqTime(r.began.Load()))
		r.reader.last, r.reader.lastUntil = r.last, r.reader.began
	}
	reader, until, filter := r.reader, r.until, r.sub.filter
	r.deletions = hs.deletions.Load()
	s.inBackground(r, func() (func(), error) {
		var found []foundMessage
		var err error
		for ctx := c.Context(); err == nil && len(found) == 0 && after < until; {
			found, after, err = reader.page(ctx, after, until)
		}
		if errors.Is(err, ErrHistoryTopics) {
			s.refuseReplay(c, filter, err)
		}
		page := make([]positionedMessage, len(found))
		for i, m := range found {
			m.message.properties = withTime(m.message.properties, m.time)
			page[i] = m.positionedMessage
		}
		if c.Ending() {
			return func() {}, nil
		}
		return func() { r.page, r.reached = page, after }, err
	})
}

// queueReplayed queues those of the messages that the subscription may have. before is how far the replay was
// without them. s.mu is held.
func (s *session) queueReplayed(r *replay, messages []positionedMessage, before seqTime) {
	sub, ids := r.sub, r.sub.ids()
	rt := &router{server: s.server, now: s.server.clock.now()}
	if s.backlog != nil {
		if err := s.openQueueLocked(); err != nil {
			s.awaitReplayStored(r, messages, before, func() error { return err })
			return
		}
	}
	for _, pm := range messages {
		m := pm.message
		if sub.noLocal && m.Origin == s.clientID || !sub.delivers(m.Topic) {
			continue
		}
		s.tally.matched++
		d := delivery{msg: m, subscriptionIDs: ids, qos: replayQoS(m.QoS, sub.qos), retain: m.Retain && sub.retainAsPublished, receivedAt: rt.now}
		if s.backlog == nil || d.qos == 0 {
			s.enqueueLocked(d, queueLimits{messages: maximumLoaded + MaximumMembers, bytes: 1 << 40})
			continue
		}
		d.storeFirst = true // so that all of them or none are sent
		rt.addReference(s, &d)
		rt.txn.enqueue(s.server, m)
		s.pushDurable(d)
	}
	if s.backlog != nil {
		rt.begin().tx.PutSubscription(s.backlog.sessionID, s.storedWithCursor(sub))
		stored := rt.commitAwaited(min(s.storeLevel(), StoreWritten))
		s.awaitReplayStored(r, messages, before, func() error { return <-stored })
	}
}

// storedWithCursor is the record of a subscription, with the retained messages that it has yet to get. s.mu is held.
func (s *session) storedWithCursor(sub *subscription) *StoredSubscription {
	for _, cur := range s.cursors {
		if cur.sub == sub && cur.isStored() {
			return cur.stored()
		}
	}
	return sub.stored()
}

// awaitReplayStored has the replay rest until messages are in the session's backlog. If that fails it goes back to
// before them. s.mu is held.
func (s *session) awaitReplayStored(r *replay, messages []positionedMessage, before seqTime, result func() error) {
	s.inBackground(r, func() (func(), error) {
		err := result()
		return func() {
			if err == nil || len(messages) == 0 || r.sub.qos == 0 && s.backlog.opened.Load() {
				return
			}
			r.until = max(r.until, slices.MaxFunc(messages, func(a, b positionedMessage) int { return cmp.Compare(a.at, b.at) }).at)
			r.page, r.reached = nil, 0
			r.after.Store(int64(before))
			r.running.Store(true)
		}, err
	})
}
