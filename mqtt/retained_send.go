package mqtt

import (
	"runtime"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
)

// sendRetained sends the next retained message of the first cursor, and reports whether it found one and whether there
// is room for another.
func (s *session) sendRetained(c *Client, cur *retainedCursor, now instant) (sent, room bool) {
	sub := cur.sub
	if !s.subscriptions.has(sub) {
		return false, s.finishCursor(cur)
	}
	if !c.hasRoomWithin(min(buffer.Large, int(s.server.current.Load().Capabilities.MaximumClientWritesPending)/2)) { // allow a burst, but no backlog
		return false, false
	}
	m, done := cur.take(&s.server.retained, now)
	if done {
		return false, s.finishCursor(cur)
	}
	if m != nil && sub.replay != nil && s.server.histories.Match(m.Topic) != nil { // the replay delivers it
		return false, true
	}
	if m == nil {
		return false, true
	}
	qos := min(m.QoS, sub.qos) // [MQTT-3.3.1-8]
	if s.collector != nil {
		qos = max(1, qos)
	}
	if c.Ending() || (qos > 0 && !s.hasRoomForRetained(c, cur)) { // the delivery check may have called HoldBack
		cur.next--
		return false, false
	}
	if s.collector != nil && !s.collector.wantsRetained(m) {
		return false, true
	}
	s.tally.matched++
	d := delivery{msg: m, subscriptionIDs: cur.ids(), qos: qos, retain: true, fromRetained: true, receivedAt: now}
	if s.collector != nil {
		s.collector.annotateRetained(&d)
	}
	if s.backlog != nil && d.qos > 0 {
		s.sendRetainedDurable(c, d, cur)
		return true, true
	}
	return true, s.sendLocked(c, d, nil)
}

// finishCursor removes the first cursor, which has nothing more to take, and reports whether the line can continue. It stays while a failed
// commit could rewind it, or a restart would have to repeat some of its messages. s.mu is held.
func (s *session) finishCursor(cur *retainedCursor) bool {
	isCurrent := s.subscriptions.has(cur.sub)
	if len(s.resend) > 0 {
		return false
	}
	if isCurrent && len(cur.unstored) > 0 {
		return true // see awaitsStore
	}
	if isCurrent && s.backlog != nil && cur.isStored() {
		s.lockedTx().PutSubscription(s.backlog.sessionID, cur.sub.stored())
	}
	s.cursors.pop()
	return true
}

// retainedPace throttles the sending of retained messages. A million of them would saturate one core for the
// server and another for the receiver, and other clients would wait for CPU time. So after each burst the
// session pauses for as long as the burst took, or longer if many sessions are streaming, which limits them
// all to half of the machine. There are no pauses while no other client is active.
type retainedPace struct {
	spent    time.Duration // duration of the current burst
	others   int64         // highest total seen of bytes received from other clients
	activeAt instant       // when that total last grew, or another session streamed
}

// burstTime is how long a session sends before it pauses. The runtime rounds
// short pauses up to a millisecond.
const burstTime = 100 * time.Microsecond

// aloneAfter is how long all other clients must be silent before a session
// streams without pauses.
const aloneAfter = 50 * time.Millisecond

// recordStreaming adds the time since the given instant to the burst, and starts a pause after a full burst.
// s.mu is held.
func (s *session) recordStreaming(since instant) {
	if len(s.cursors) == 0 || s.streamPaused {
		return
	}
	now, pace := s.server.clock.Now(), &s.cursors[0].pace
	pace.spent += time.Duration(now - since)
	if pace.spent < burstTime {
		return
	}
	spent := pace.spent
	pace.spent = 0
	if s.isAlone(pace, now) && runtime.GOMAXPROCS(0) > 1 { // a single CPU would poll for packets only after the burst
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
func (s *session) isAlone(pace *retainedPace, now instant) bool {
	others := s.server.stats.allReceived()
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
	s.endPause()
}

func (s *session) endPause() {
	s.mu.Lock()
	s.streamPaused = false
	s.unlock()
	s.sendWaiting()
}
