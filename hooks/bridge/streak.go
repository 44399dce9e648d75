package bridge

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// streak counts the messages that a target has refused since it last accepted one. A target that refuses
// everything is more likely broken or misconfigured than all messages are wrong. So once a streak alone
// fills the dead-letter queue, further refusals count as suspects: they stay queued until the target
// accepts a message, or the dead-letter queue is emptied. Further Malformed messages are discarded instead,
// so that one faulty device cannot block the others.
type streak struct {
	active  atomic.Bool  // avoids the lock while the target accepts messages
	resends atomic.Int32 // calls of SendAgain that have not yet freed the room of their dead letters

	mu      sync.Mutex // a leaf lock
	stored  usage      // the streak's share of the dead-letter queue, including pending dead letters
	refused int64      // rejections since this process started
	since   time.Time  // the time of the first of these rejections
}

// recordSlack covers the timestamp of a record, whose length varies.
const recordSlack = 16

// resume initializes the streak with the dead letters of an earlier run, since that run's streak may
// continue. If they could not be counted, t is nil, and the dead-letter queue is assumed to be full.
func (s *streak) resume(t *deadLetterTotals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stored = usage{math.MaxInt32 / 2, math.MaxInt64 / 2}
	if t != nil {
		s.stored = t.minus(t.suspects) // extend adds those
	}
	s.active.Store(true)
}

// end records that the target has accepted a message.
func (s *streak) end() {
	if s.active.Load() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stored, s.refused, s.since = usage{}, 0, time.Time{}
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

// extend adds a rejected message to the streak, and reports false if it does not fit. suspects is the space
// used by dead letters that are never evicted.
func (s *streak) extend(record, suspects usage, o *RefusedOptions) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o.MaximumMessages > 0 && !s.stored.plus(record).plus(suspects).fits(o) {
		return false
	}
	if s.stored, s.refused = s.stored.plus(record), s.refused+1; s.since.IsZero() {
		s.since = time.Now()
	}
	s.active.Store(true)
	return true
}

// shrink records that dead letters were deleted or resent, and how many are left or about to be stored.
func (s *streak) shrink(left usage) {
	if left.messages == 0 {
		s.end()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stored = usage{min(s.stored.messages, left.messages), min(s.stored.bytes, left.bytes+recordSlack*int64(left.messages))}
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

var errRefusesAll = errors.New("the dead-letter queue is full, so further rejected messages stay queued")

// stallOnRefusals is like stall, for a target that is reachable but rejects every message.
func (c *forwarder) stallOnRefusals(why error) {
	c.stalled.Store(true)
	target := &c.bridge.stats.target
	target.RecordError(why)
	if target.Up(); !c.refusing.Swap(true) {
		c.bridge.log.Warn("target rejects every message; fix the cause, then resend the dead-lettered messages", "err", why)
	}
}

// applyStreak updates the streak with the target's result for a message, and returns the result to act on. A
// rejection that does not fit in the dead-letter queue becomes a Suspect, so that the message stays queued.
func (c *forwarder) applyStreak(u *inflight, err error) error {
	if err == nil {
		c.bridge.streak.end()
	}
	if err == nil || isRedelivered(err) || errors.Is(err, ErrExpired) || errors.Is(err, ErrNoNews) {
		return err
	}
	if c.failedBeforeProbe(u) { // the target has accepted another message since, so the fault is in this one
		return err
	}
	// A resend frees its room only when it ends, so messages wait until then. Check that before admit: it may end in between.
	mayDiscard := isMalformed(err) && c.bridge.streak.resends.Load() == 0
	if c.admit(u, err) {
		return err
	}
	if mayDiscard {
		u.discard = true // storing it would evict a message of the streak
		return err
	}
	u.parts.forgetRefusals()
	return Suspect(fmt.Errorf("%w; %w", err, errRefusesAll))
}

// admit adds a refused message to the streak, and reports whether the dead-letter queue has room for it.
func (c *forwarder) admit(u *inflight, why error) bool {
	record, _ := encodeRefused(&newPendingDeadLetter(u, why, why).Refused, false) // store reports any error
	size := usage{1, int64(len(record)) + recordSlack}
	c.mu.Lock()
	defer c.mu.Unlock()
	suspects := c.reserved
	if t := c.bridge.deadLetters.totals.Load(); t != nil {
		suspects = suspects.plus(t.suspects)
	}
	if !c.bridge.streak.extend(size, suspects, &c.refused) {
		return false
	}
	u.admitted, c.admitted = size, c.admitted.plus(size)
	return true
}

// shrinkStreak makes the room that deleted or resent dead letters have left available to the streak.
// Messages that the target has refused meanwhile may not be stored yet, and still need theirs.
func (b *Bridge) shrinkStreak() {
	b.mu.Lock()
	c := b.forwarder
	b.mu.Unlock()
	var pending usage
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		pending = c.admitted
	}
	if t := b.deadLetters.totals.Load(); t != nil {
		b.streak.shrink(t.minus(t.suspects).plus(pending))
	}
}
