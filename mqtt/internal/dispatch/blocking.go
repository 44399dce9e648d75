package dispatch

import "time"

// A poison message that blocks every other one cannot be told from an outage. With Options.DeadLetterBlocking, the first
// message of a key becomes a dead letter after its attempts, without evidence. The pause before the next one doubles until
// that proves right, so an outage costs few messages: 10 in an hour, and then one an hour.

const (
	firstBlockingPause   = 5 * time.Second
	longestBlockingPause = time.Hour
)

// blockingState limits the dead letters without evidence.
type blockingState struct {
	unblockedKey   string        // the key of the last one
	blockingPause  time.Duration // the pause after it
	nextUnblocking time.Duration // the end of that pause
}

// WasBlocking reports whether the message has become a dead letter because of Options.DeadLetterBlocking.
func (m *Message) WasBlocking() bool { return m.failures != nil && m.failures.wasBlocking }

// mayUnblock reports whether the first message of a lane may become a dead letter without evidence. Failures in a batch
// are not enough, since another message may have caused them.
func (s *Scheduler) mayUnblock(l *lane) bool {
	o, m := &s.options, l.first
	hadAttempts := o.MaximumAttempts > 0 && m.Attempts() >= o.MaximumAttempts && m.failures.failedAlone
	return o.DeadLetterBlocking && l.keyed && hadAttempts && s.now >= s.nextUnblocking
}

// unblock dead-letters the first message of a lane, and begins the next pause.
func (s *Scheduler) unblock(l *lane) {
	s.unblockedKey = l.key
	s.blockingPause = min(max(2*s.blockingPause, firstBlockingPause), longestBlockingPause)
	s.nextUnblocking = s.now + s.blockingPause
	l.first.failures.wasBlocking = true
	s.deadLetterFirst(l, CauseAttempts)
}

// resetBlockingPause is called for a success. A success on another key, such as a heartbeat, does not show that an outage
// is over while messages are failing.
func (s *Scheduler) resetBlockingPause(m *Message) {
	if s.blockingPause == 0 {
		return
	}
	if m.lane.key == s.unblockedKey || len(s.failing) == 0 {
		s.blockingState = blockingState{}
	}
}
