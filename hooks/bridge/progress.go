package bridge

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// stallTime is how long a reachable target may have messages without accepting or refusing one.
const stallTime = time.Minute

var errNoProgress = errors.New("the target has not accepted a message for a minute; check whether it is full or unresponsive")

// progress detects a target that reports no error although no message gets through. Times are offsets from start.
type progress struct {
	start     time.Time
	waitingAt atomic.Int64 // when the target last answered, or got a message after being idle
	expiredAt atomic.Int64 // when a message last expired; 0 if the target has answered since
}

func (p *progress) now() int64 { return int64(time.Since(p.start)) }

// isLosing reports whether the last message has expired, and did so recently.
func (p *progress) isLosing() bool {
	at := p.expiredAt.Load()
	return at != 0 && p.now()-at < int64(stallTime)
}

// begin records that an idle target is given a message.
func (p *progress) begin() {
	if !p.isLosing() {
		p.waitingAt.Store(p.now())
	}
}

// finish records the target's result for a message.
func (p *progress) finish(err error) {
	if err != nil && errors.Is(err, ErrExpired) {
		p.expiredAt.Store(p.now())
		return
	}
	if p.waitingAt.Store(p.now()); p.expiredAt.Load() != 0 {
		p.expiredAt.Store(0)
	}
}

// stalledSince reports whether and since when a target counts as stalled. busy means that it has unfinished messages.
func (p *progress) stalledSince(reachableSince time.Time, busy bool) (since time.Time, stalled bool) {
	deadline := max(time.Duration(p.waitingAt.Load()), reachableSince.Sub(p.start)) + stallTime
	return p.start.Add(deadline), busy && p.now() >= int64(deadline) || p.isLosing() && p.expiredAt.Load() >= int64(deadline)
}

// refusals counts the messages that have been dead-lettered at once since the target last accepted one. Only Status uses it.
type refusals struct {
	count atomic.Int64
	since atomic.Pointer[time.Time] // of the first
}

func (r *refusals) add() {
	if r.count.Add(1) == 1 {
		r.since.Store(new(time.Now()))
	}
}

func (r *refusals) reset() {
	if r.count.Load() != 0 { // a write for each message would be slow
		r.count.Store(0)
	}
}

// countShortcuts wraps o.Shortcut, so that a message that is delivered without being queued counts too.
func (s *stats) countShortcuts(o mqtt.CollectorOptions) mqtt.CollectorOptions {
	if shortcut := o.Shortcut; shortcut != nil {
		o.Shortcut = func(pk *packets.Publish, about *mqtt.Collected, publish func(*packets.Publish) error) bool {
			done := shortcut(pk, about, publish)
			if done {
				s.direct.Add(1)
				s.refusals.reset()
			}
			return done
		}
	}
	return o
}
