package bridge

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// streak counts the messages that a target has refused since it last accepted one.
type streak struct {
	active atomic.Bool // avoids the lock while the target accepts messages

	mu      sync.Mutex // a leaf lock
	refused int64
	since   time.Time // the time of the first of these rejections
}

// end records that the target has accepted a message.
func (s *streak) end() {
	if s.active.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refused, s.since = 0, time.Time{}
		s.active.Store(false)
	}
}

// endOnShortcut wraps o.Shortcut so that a message that is delivered without being queued also ends the streak.
func (s *streak) endOnShortcut(o mqtt.CollectorOptions) mqtt.CollectorOptions {
	if shortcut := o.Shortcut; shortcut != nil {
		o.Shortcut = func(pk *packets.Publish, about *mqtt.Collected, publish func(*packets.Publish) error) bool {
			done := shortcut(pk, about, publish)
			if done {
				s.end()
			}
			return done
		}
	}
	return o
}

// extend records that the target has refused a message.
func (s *streak) extend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused++; s.since.IsZero() {
		s.since = time.Now()
	}
	s.active.Store(true)
}

func (s *streak) status() (refused int64, since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused, s.since
}

// Before the dead-letter queue is full, a target counts as refusing everything once it has refused this many
// messages in a row, and accepted none for this long.
const (
	refusingCount = 3
	refusingTime  = time.Minute
)

// stallOnRefusals is like stall, for a target that is reachable but rejects every message.
func (c *forwarder) stallOnRefusals(why error) {
	c.stalled.Store(true)
	target := &c.bridge.stats.target
	target.RecordError(why)
	if target.Up(); !c.refusing.Swap(true) {
		c.bridge.log.Warn("target rejects every message; fix the cause, then resend the dead-lettered messages", "err", why)
	}
}

// endStreakIfEmpty gives the target a new start once all dead letters have been deleted or resent.
func (b *Bridge) endStreakIfEmpty() {
	if t := b.deadLetters.totals.Load(); t != nil && t.messages == 0 {
		b.streak.end()
	}
}
