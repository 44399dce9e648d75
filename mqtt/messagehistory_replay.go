package mqtt

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/history"
	"github.com/linnetmq/linnet/packets"
)

// replay is the state of a subscription that requested history. While it runs, it delivers all recorded
// messages for the subscription; messages on other topics are delivered as usual.
//
//  1. It reads the history page by page, and refills the session's queue whenever that is empty.
//  2. Publishers hand it their messages. It holds a few in memory; for the others it extends the range that
//     it must read.
//  3. When it has read that range, it queues the held messages and finishes, in one step under the session's
//     lock.
//
// Every message up to the seqTime that was read has been routed, since its commit has finished. So each later
// one is either held or delivered live: there is no gap and no duplicate. A durable session stores its
// position in the commit that queues the messages. The session's lock guards the mutable fields.
type replay struct {
	sub     *subscription // the current subscription: resubscribing keeps the replay
	running atomic.Bool
	after   atomic.Int64 // the position up to which everything has been queued

	// See history.Reader.
	last  int
	began seqTime

	until     seqTime // the position up to which it must read
	held      []positionedMessage
	heldBytes int64

	reader    *history.Reader
	busy      bool                // a goroutine is reading for it, or waiting for its commit
	page      []positionedMessage // with HistoryTimeProperty added
	reached   seqTime             // the position that page reaches
	deletions int64               // the history's deletion count before page was read
}

// positionedMessage is a message with its position.
type positionedMessage struct {
	at      seqTime
	message *Message
}

// StoredReplay is the stored state of a subscription that requested history.
type StoredReplay struct {
	// Asked is false for all other subscriptions.
	Asked bool
	// Running reports whether old messages remain to be delivered: those after After.
	Running bool
	// After and LastUntil are times in microseconds since 1970. LastUntil is the end of the old messages. In a
	// member's store it may be -1, which stands for the end of the history.
	After int64
	// Last, if not 0, limits the messages up to LastUntil to the last Last of each topic.
	Last      int
	LastUntil int64
}

// stored returns the replay's stored form. It may be called without the session's lock; r may be nil.
func (r *replay) stored() StoredReplay {
	if r == nil || !r.running.Load() {
		return StoredReplay{Asked: r != nil}
	}
	return StoredReplay{Asked: true, Running: true, After: r.after.Load(), Last: r.last, LastUntil: int64(r.began)}
}

// newReplay restores a replay. It returns nil if no history was requested.
func (s *Server) newReplay(from StoredReplay) *replay {
	if !from.Asked {
		return nil
	}
	r := &replay{last: from.Last, began: seqTime(from.LastUntil)}
	if r.began < 0 {
		r.began = s.histories.Latest()
	}
	r.running.Store(from.Running)
	r.after.Store(from.After)
	return r
}

// newRequestedReplay creates a replay from the value that a subscriber sent.
func (s *Server) newRequestedReplay(since string) (*replay, error) {
	q, err := ParseHistoryQuery(since, s.clock.WallNow())
	if err != nil {
		return nil, err
	}
	start := s.histories.Latest()
	after := min(max(0, history.TimeOf(q.From)-1), start)
	return s.newReplay(StoredReplay{Asked: true, Running: true, After: int64(after), Last: q.Last, LastUntil: int64(start)}), nil
}

// inheritReplay ensures that a subscription that replaces old does not receive history a second time. The
// session's lock is held.
func (sub *subscription) inheritReplay(old *subscription) {
	switch {
	case old == nil:
	case old.replay != nil && (sub.replay != nil || old.replay.running.Load()):
		sub.replay = old.replay
	default:
		sub.replay = nil
	}
}

// startReplay is called once the subscription is in the index, so that every publisher with a later seqTime
// sees it. s.mu is held.
func (s *session) startReplay(sub *subscription) {
	r, hs := sub.replay, &s.server.histories
	isNew := r.sub == nil
	if r.sub = sub; !isNew || !r.running.Load() {
		return
	}
	hs.AdvanceTo(max(seqTime(r.after.Load()), r.began)) // they may date from before a restart
	r.until = hs.Latest()
	if s.replays == nil {
		s.replays = new(replayQueue)
	}
	s.replays.add(r, &s.subscriptions)
}

// replayQueue holds the replays of a session, which run one at a time.
type replayQueue struct{ list []*replay }

// first returns the current replay, or nil if there is none. q may be nil.
func (q *replayQueue) first() *replay {
	if q == nil || len(q.list) == 0 {
		return nil
	}
	return q.list[0]
}

// add appends r. Replays whose subscriptions are no longer in subs are removed only once they are the majority, so
// that many filters take linear time.
func (q *replayQueue) add(r *replay, subs *subscriptionSet) {
	q.list = append(q.list, r)
	if len(q.list) <= 2*subs.len() {
		return
	}
	if first := q.first(); !subs.has(first.sub) { // only the first has a reader
		first.reader.Release()
	}
	q.list = slices.DeleteFunc(q.list, func(r *replay) bool { return !subs.has(r.sub) })
}

// pop removes the current replay.
func (q *replayQueue) pop() {
	q.list[0].reader.Release()
	q.list[0], q.list = nil, q.list[1:]
}

// suspend frees the memory of the current replay after its client has disconnected. q may be nil.
func (q *replayQueue) suspend() {
	if r := q.first(); r != nil {
		r.releaseHeld()
		r.reader.Release()
		r.reader, r.page, r.reached = nil, nil, 0
	}
}

// replayQoS returns the QoS at which a history subscription receives a recorded message. It is at least 1 if
// that was granted, because QoS 0 could leave a gap when the connection is lost, and is not ordered with the
// rest.
func replayQoS(published, granted byte) byte { return min(max(published, 1), granted) }

// intercept is called by the publisher of a recorded message, and reports whether the replay will deliver it.
func (r *replay) intercept(s *session, pub *publication) bool {
	if !r.running.Load() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.running.Load() {
		return false
	}
	pub.router.traffic.matched-- // counted when it is queued
	mustBeStored := pub.sentQoS == 2 && s.backlog != nil
	if s.replays.first() != r || s.client == nil || mustBeStored || len(r.held) >= s.replayBatch() || r.heldBytes >= history.PageBytes {
		r.until = max(r.until, pub.historyTime)
		r.releaseHeld()
		return true
	}
	r.held = append(r.held, positionedMessage{pub.historyTime, pub.asMessage()})
	r.heldBytes += pub.size()
	return true
}

// releaseHeld drops the held messages, which will be read from the history instead.
func (r *replay) releaseHeld() {
	for _, m := range r.held {
		r.until = max(r.until, m.at)
	}
	r.held, r.heldBytes = nil, 0
}

// replayBatch returns how many messages a replay queues at a time, leaving room for others.
func (s *session) replayBatch() int { return max(1, min(maximumLoaded, s.ownLimits().messages/2)) }

// advanceReplay runs the next step of the session's current replay if nothing is queued, and reports whether
// the caller should try sending again. s.mu is held.
func (s *session) advanceReplay(c *Client) bool {
	r := s.replays.first()
	if r == nil || r.busy || s.hasQueued() || c.Ending() {
		return false
	}
	if r.deletions != s.server.histories.Deletions() {
		r.page, r.reached = nil, 0
	}
	after := seqTime(r.after.Load())
	switch {
	case !r.running.Load() || !s.subscriptions.has(r.sub):
		s.replays.pop()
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
		r.reader.Release()
		r.held, r.reader = nil, nil
		s.qos0Waits.Store(true) // until the queue has drained
		r.running.Store(false)
		s.queueReplayed(r, held, after)
	}
	return true
}

// firstOf returns the first n messages, or a few more so as not to split messages that share a position, as they
// can in a history that a member has written.
func firstOf(page []positionedMessage, n int) []positionedMessage {
	for n < len(page) && page[n].at == page[n-1].at {
		n++
	}
	return page[:min(n, len(page))]
}

// inBackground pauses a replay while work runs on another goroutine without the lock. The function that work
// returns is then called with the lock held. s.mu is held.
func (s *session) inBackground(r *replay, work func() (finish func(), err error)) {
	r.busy = true
	s.server.spawn(func() {
		finish, err := work()
		if err != nil && !errors.Is(err, ErrServerClosed) && s.online.Load() != nil {
			if s.server.limitedWarnings.allows() {
				s.server.log.Warn("history replay delayed", "client_id", s.clientID, "err", err)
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

// readReplay fetches the next non-empty page. s.mu is held.
func (s *session) readReplay(c *Client, r *replay, after seqTime) {
	hs := &s.server.histories
	if r.reader == nil {
		r.reader = hs.NewReader(r.sub.plain(), r.began)
		r.reader.LimitToLast(r.last, r.reader.StartedAt)
	}
	reader, until, filter := r.reader, r.until, r.sub.filter
	r.deletions = hs.Deletions()
	s.inBackground(r, func() (func(), error) {
		var found []history.Entry
		var err error
		for ctx := c.Context(); err == nil && len(found) == 0 && after < until; {
			found, after, err = reader.Page(ctx, after, until)
		}
		if errors.Is(err, ErrHistoryTopics) {
			s.refuseReplay(c, filter, err)
		}
		page := make([]positionedMessage, len(found))
		for i := range found {
			m := messageOf(&found[i])
			m.properties = withTime(m.properties, found[i].Time)
			page[i] = positionedMessage{found[i].Position, &m}
		}
		if c.Ending() {
			return func() {}, nil
		}
		return func() { r.page, r.reached = page, after }, err
	})
}

// refuseReplay removes a subscription whose history cannot be read completely. Its SUBACK has been sent, so
// the only way to notify the client is to disconnect it.
func (s *session) refuseReplay(c *Client, filter string, err error) {
	server := s.server
	server.histories.refused.Add(1)
	if server.limitedWarnings.allows() {
		server.log.Warn("history subscription terminated", "client_id", s.clientID, "filter", filter, "err", err)
	}
	server.unsubscribe(s, filter, nil)
	c.stop(protocolErrorf(packets.ErrQuotaExceeded, "history: %v", err))
}

// queueReplayed queues the messages that the subscription may receive. before is the replay's position
// without them. s.mu is held.
func (s *session) queueReplayed(r *replay, messages []positionedMessage, before seqTime) {
	sub, ids := r.sub, r.sub.ids()
	rt := &router{server: s.server, now: s.server.clock.Now()}
	if s.backlog != nil {
		if err := s.openQueueLocked(); err != nil {
			s.awaitReplayStored(r, messages, before, func() error { return err })
			return
		}
	}
	for _, pm := range messages {
		m := pm.message
		if sub.noLocal && m.Origin == s.clientID || sub.isFalseMatch(m.Topic) || !sub.delivers(m.Topic) {
			continue
		}
		s.tally.matched++
		d := delivery{msg: m, subscriptionIDs: ids, qos: replayQoS(m.QoS, sub.qos), retain: m.Retain && sub.retainAsPublished, receivedAt: rt.now}
		if s.backlog == nil || d.qos == 0 {
			s.enqueueLocked(d, noLimits) // replayBatch bounds their number
			continue
		}
		d.storeFirst = true // so that either all of them are sent or none
		rt.addReference(s, &d)
		rt.txn.enqueue(s.server, m)
		s.pushDurable(d)
	}
	if s.backlog != nil {
		rt.begin().tx.PutSubscription(s.backlog.sessionID, s.cursors.storedWith(sub))
		stored := rt.commitAwaited(min(s.storeLevel(), StoreWritten))
		s.awaitReplayStored(r, messages, before, func() error { return <-stored })
	}
}

// awaitReplayStored pauses the replay until messages are stored in the session's backlog. If that fails, it
// rewinds to before. s.mu is held.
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
