package mqtt

import (
	"runtime"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
)

// addCursor queues a new subscription's retained messages. Cursors of
// subscriptions that were replaced or ended are removed when they outnumber the
// others. s.mu is held.
func (s *session) addCursor(cur *retainedCursor) {
	if len(s.cursors) >= 2*s.subscriptions.len()+8 {
		s.cursors = slices.DeleteFunc(s.cursors, func(old *retainedCursor) bool {
			return s.subscriptions.get(old.sub.filter) != old.sub
		})
	}
	s.cursors = append(s.cursors, cur)
}

// sendRetained sends the next retained message of the first cursor, and
// reports whether it found one and whether there is room for another.
func (s *session) sendRetained(c *Client, now instant) (sent, room bool) {
	cur := s.cursors[0]
	sub := cur.sub
	if !c.hasRoomWithin(min(buffer.Large, int(s.server.options.Capabilities.MaximumClientWritesPending)/2)) || // a burst, not a backlog
		(sub.qos > 0 && !s.windowHasRoom(c)) {
		return false, false
	}
	if b := s.backlog; b != nil && sub.qos > 0 && (b.spilled > 0 || b.loaded.len >= minimumLoaded) {
		return false, true // its turn comes after the backlog has made progress
	}
	m, done := cur.take(&s.server.retained, now)
	replaced := s.subscriptions.get(sub.filter) != sub
	if done || replaced {
		if !replaced && s.backlog != nil && cur.isStored() {
			s.lockedTx().PutSubscription(s.backlog.sessionID, sub.stored())
		}
		s.cursors[0] = nil
		if s.cursors = s.cursors[1:]; len(s.cursors) == 0 {
			s.cursors = nil // an empty slice of it would keep the array
		}
		return false, true
	}
	if m != nil && sub.replay != nil && s.server.histories.match(m.Topic) != nil { // it comes with the history
		return false, true
	}
	if m == nil || s.collector != nil && !s.collector.wantsRetained(m) {
		return false, true
	}
	if c.Ending() { // the check may have held it back
		cur.next--
		return false, false
	}
	s.tally.matched++
	d := delivery{msg: m, subscriptionIDs: sub.ids(), qos: min(m.QoS, sub.qos), retain: true, fromRetained: true, receivedAt: now} // [MQTT-3.3.1-8]
	if s.collector != nil {
		s.collector.annotateRetained(&d)
	}
	if s.backlog != nil && d.qos > 0 {
		return true, s.sendRetainedDurable(c, d, cur)
	}
	return true, s.sendLocked(c, d, nil)
}

// retainedPace spreads the sending of retained messages over time: a million of them
// would keep a core busy, and their receiver another, and others would wait for the
// kernel to give one back. After a burst the session pauses for as long as the burst
// took, or longer if many are streaming, so that together they take half of the
// machine at most. The session's other messages do not wait. It does not pause while
// no other client is active.
type retainedPace struct {
	spent    time.Duration // of the burst
	others   int64         // the highest count seen of bytes from other clients
	activeAt instant       // when that grew, or another session streamed
}

// burstTime is how long a session sends before it pauses. The runtime rounds
// short pauses up to a millisecond.
const burstTime = 100 * time.Microsecond

// aloneAfter is how long all other clients must be silent before a session
// streams without pauses.
const aloneAfter = 50 * time.Millisecond

// isStreaming reports whether retained messages are to be sent now. s.mu is held.
func (s *session) isStreaming() bool {
	return len(s.cursors) > 0 && !s.streamPaused && !s.cursorsWait()
}

// recordStreaming counts the time spent sending since the given moment, and starts a
// pause after a full burst. s.mu is held.
func (s *session) recordStreaming(since instant) {
	now := s.server.clock.now()
	s.pace.spent += time.Duration(now - since)
	if s.pace.spent < burstTime || len(s.cursors) == 0 {
		return
	}
	spent := s.pace.spent
	s.pace.spent = 0
	if s.isAlone(now) && runtime.GOMAXPROCS(0) > 1 { // a single processor would poll for packets only after the burst
		return
	}
	pausing := s.server.pausing.Add(1)
	pause := spent * time.Duration(max(1, 2*int(pausing)/runtime.GOMAXPROCS(0)))
	s.streamPaused = s.server.spawn(func() { s.pause(pause) })
	if !s.streamPaused { // the server has stopped
		s.server.pausing.Add(-1)
	}
}

// isAlone reports whether all other clients have been silent for a while and no
// other session streams. s.mu is held.
func (s *session) isAlone(now instant) bool {
	others := s.server.stats.allReceived()
	if s.client != nil {
		others -= s.client.received.bytes.Load() // which may be ahead, so others seem fewer for a moment
	}
	if s.server.streamer.Swap(s.key) != s.key || others > s.pace.others {
		s.pace.others, s.pace.activeAt = max(others, s.pace.others), now
	}
	return now-s.pace.activeAt > instant(aloneAfter)
}

// pause is the goroutine of a pause: it ends with it, or with the server.
func (s *session) pause(d time.Duration) {
	s.server.wait(d)
	s.server.pausing.Add(-1)
	s.mu.Lock()
	s.streamPaused = false
	s.unlock()
	s.sendWaiting()
}

// cursorsWait reports whether the next retained message must be stored before it is
// sent, and the store is down: it would be lost. s.mu is held.
func (s *session) cursorsWait() bool {
	return s.backlog != nil && s.cursors[0].isStored() && s.server.repair.down.Load()
}

// storeCursors writes all cursors to the store again. s.mu is held.
func (s *session) storeCursors(tx StoreTx) {
	for _, cur := range s.cursors {
		if cur.isStored() && s.subscriptions.get(cur.sub.filter) == cur.sub {
			tx.PutSubscription(s.backlog.sessionID, cur.stored())
		}
	}
}

// sendRetainedDurable sends a retained message of QoS 1 or 2 for a new
// subscription, by way of the backlog, and stores the cursor's progress. s.mu is
// held.
func (s *session) sendRetainedDurable(c *Client, d delivery, cur *retainedCursor) (room bool) {
	b := s.backlog
	if err := s.openQueueLocked(); err != nil {
		s.discardUncounted(d, DropNotStored)
		return false
	}
	level := s.storeLevel()
	ref, body := b.assign(&d), s.server.storedBody(d.msg)
	body.Properties = d.msg.properties // without a stamp: this is no second copy of the message
	tx := s.server.options.Store.Begin()
	tx.Enqueue(&body, []StoredReference{ref})
	cur.queued = d.msg.Topic
	tx.PutSubscription(b.sessionID, cur.stored())
	d.storeFirst = d.qos == 2 && level != StoreLazy
	if !d.storeFirst {
		level = StoreLazy // nobody waits for it
	}
	tx.Commit(level, (&commit{server: s.server, commitEffects: commitEffects{deliveries: []durableDelivery{{s, d.seq}}}}).done)
	if b.idle() && !s.mustWait(&d) && s.window.hasFree(packetIDFor(d.seq)) {
		b.advanceFrom()
		return s.sendLocked(c, d, nil)
	}
	s.pushDurable(d)
	return true
}
