package mqtt

import (
	"runtime"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
)

// sendRetained sends the next retained message of the first cursor, and
// reports whether it found one and whether there is room for another.
func (s *session) sendRetained(c *Client, now instant) (sent, room bool) {
	cur := s.cursors[0]
	sub := cur.sub
	if !c.hasRoomWithin(min(buffer.Large, int(s.server.current.Load().Capabilities.MaximumClientWritesPending)/2)) || // allow a burst, but no backlog
		(sub.qos > 0 && !s.windowHasRoom(c)) {
		return false, false
	}
	if b := s.backlog; b != nil && sub.qos > 0 && (b.spilled > 0 || b.loaded.len >= minimumLoaded) {
		return false, true // wait until the backlog has drained somewhat
	}
	if !s.sendsRetained.Load() {
		s.sendsRetained.Store(true)
	}
	m, done := cur.take(&s.server.retained, now)
	replaced := !s.subscriptions.has(sub)
	if done || replaced {
		if !replaced && s.backlog != nil && cur.isStored() {
			s.lockedTx().PutSubscription(s.backlog.sessionID, sub.stored())
		}
		s.cursors.pop()
		s.sendsRetained.Store(false)
		return false, true
	}
	if m != nil && sub.replay != nil && s.server.histories.Match(m.Topic) != nil { // the replay delivers it
		return false, true
	}
	if m == nil || s.collector != nil && !s.collector.wantsRetained(m) {
		return false, true
	}
	if c.Ending() { // the delivery check may have called HoldBack
		cur.next--
		return false, false
	}
	s.tally.matched++
	d := delivery{msg: m, subscriptionIDs: cur.ids(), qos: min(m.QoS, sub.qos), retain: true, fromRetained: true, receivedAt: now} // [MQTT-3.3.1-8]
	if s.collector != nil {
		s.collector.annotateRetained(&d)
	}
	if s.backlog != nil && d.qos > 0 {
		return true, s.sendRetainedDurable(c, d, cur)
	}
	return true, s.sendLocked(c, d, nil)
}

// awaitRetained returns once the message that sendRetained may have taken is in the write buffer. A QoS 0 message is
// sent without s.mu, and could otherwise overtake the retained message that it has just replaced.
func (s *session) awaitRetained() {
	if s.sendsRetained.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
	}
}

// retainedPace throttles the sending of retained messages. A million of them would saturate one core for the
// server and another for the receiver, and other clients would wait for CPU time. So after each burst the
// session pauses for as long as the burst took, or longer if many sessions are streaming, which limits them
// all to half of the machine. The session's other messages are not delayed, and there are no pauses while no
// other client is active.
type retainedPace struct {
	spent    time.Duration // duration of the current burst
	others   int64         // highest total seen of bytes received from other clients
	activeAt instant       // when that total last grew, or another session streamed
}

// currentPace returns the session's pace, which most sessions never need. s.mu is held.
func (s *session) currentPace() *retainedPace {
	if s.pace == nil {
		s.pace = new(retainedPace)
	}
	return s.pace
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

// recordStreaming adds the time since the given instant to the burst, and starts a pause after a full burst.
// s.mu is held.
func (s *session) recordStreaming(since instant) {
	now := s.server.clock.Now()
	s.currentPace().spent += time.Duration(now - since)
	if s.pace.spent < burstTime || len(s.cursors) == 0 {
		return
	}
	spent := s.pace.spent
	s.pace.spent = 0
	if s.isAlone(now) && runtime.GOMAXPROCS(0) > 1 { // a single CPU would poll for packets only after the burst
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
	pace, others := s.currentPace(), s.server.stats.allReceived()
	if s.client != nil {
		others -= s.client.received.bytes.Load() // this may be ahead of the total, which briefly undercounts the others
	}
	if s.server.streamer.Swap(s.key) != s.key || others > pace.others {
		pace.others, pace.activeAt = max(others, pace.others), now
	}
	return now-pace.activeAt > instant(aloneAfter)
}

// pause runs on its own goroutine. It sleeps for d, or until the server stops, and then resumes sending.
func (s *session) pause(d time.Duration) {
	s.server.wait(d)
	s.server.pausing.Add(-1)
	s.mu.Lock()
	s.streamPaused = false
	s.unlock()
	s.sendWaiting()
}

// cursorsWait reports whether streaming must wait because the next retained message has to be stored and the
// store is down. s.mu is held.
func (s *session) cursorsWait() bool {
	return s.backlog != nil && s.cursors[0].isStored() && s.server.repair.down.Load()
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
	body.Properties = d.msg.properties // without its version: this is not a duplicate of the live message
	tx := s.server.options.Store.Begin()
	tx.Enqueue(&body, []StoredReference{ref})
	cur.queued = d.msg.Topic
	tx.PutSubscription(b.sessionID, cur.stored())
	d.storeFirst = d.qos == 2 && level != StoreLazy
	if !d.storeFirst {
		level = StoreLazy // nothing waits for this commit
	}
	tx.Commit(level, (&commit{server: s.server, commitEffects: commitEffects{deliveries: []durableDelivery{{s, d.seq}}}}).done)
	if b.idle() && !s.mustWait(&d) && s.window.hasFree(packetIDFor(d.seq)) {
		b.advanceFrom()
		return s.sendLocked(c, d, nil)
	}
	s.pushDurable(d)
	return true
}
