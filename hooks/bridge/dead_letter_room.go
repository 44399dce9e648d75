package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// This file decides whether the dead-letter queue takes a message. Nothing is evicted: a message that it does not take
// stays in the bridge's queue as a Suspect, and is retried until the target accepts it or there is room.
//
// Without limits, the dead-letter queue shares the space of the bridge's queue, so a faulty device or tenant cannot block
// the others. But a target that refuses everything is more likely broken than all messages are wrong, and should get them
// without a resend once it is repaired. So a large dead-letter queue takes only a few refusals in a row.

const (
	// A dead-letter queue is large beyond one of these.
	largeMessages = 10_000
	largeBytes    = 64 << 20
	// maximumInRow is how many consecutive refusals a large dead-letter queue takes.
	maximumInRow = 100
	// recordSlack covers the timestamp of a record, whose length varies.
	recordSlack = 16
)

var errRefusesAll = errors.New("the dead-letter queue is full, so further rejected messages stay queued")

// admitResult takes the target's result for a message, and returns the result to act on. A rejection that the dead-letter
// queue does not take becomes a Suspect, so that the message stays queued.
func (c *forwarder) admitResult(u *inflight, err error) error {
	if err == nil {
		c.bridge.streak.end()
	}
	if err == nil || isRedelivered(err) || errors.Is(err, ErrExpired) || errors.Is(err, ErrNoNews) || c.admit(u, err) {
		return err
	}
	if isMalformed(err) && u.isExpendable() {
		u.discard = true
		return err
	}
	u.parts.forgetRefusals()
	return Suspect(fmt.Errorf("%w; %w", err, errRefusesAll))
}

// isExpendable reports whether the message was published at QoS 0, and has not been a dead letter.
func (u *inflight) isExpendable() bool { return u.message.QoS == 0 && !u.delivered.has(resentMark) }

// admit reserves room in the dead-letter queue for a refused message, and reports whether there was any.
func (c *forwarder) admit(u *inflight, why error) bool {
	inRow, _ := c.bridge.streak.status()
	mayBeLarge := inRow < maximumInRow
	if isMalformed(why) { // that says nothing about the target
		mayBeLarge = !u.isExpendable()
	}
	if !c.reserveRoom(newPendingDeadLetter(u, why, why), mayBeLarge) {
		return false
	}
	c.bridge.streak.extend()
	return true
}

// reserve is like admit, for a message that has failed while the target accepted another one.
func (c *forwarder) reserve(a *pendingDeadLetter) bool { return c.reserveRoom(a, true) }

func (c *forwarder) reserveRoom(a *pendingDeadLetter, mayBeLarge bool) bool {
	o, queue := &c.refused, &c.bridge.deadLetters
	if o.MaximumMessages < 0 {
		return true
	}
	record, _ := encodeRefused(&a.Refused) // store reports any error
	size := usage{1, int64(len(record)) + recordSlack}
	if queue.totals.Load() == nil { // the store could not be read at startup
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = queue.update(ctx, func(*deadLetterTotals) ([]mqtt.Note, error) { return nil, nil }) // forces a recount; a failure is retried on the next call
	}
	limit := usage{cmp.Or(o.MaximumMessages, math.MaxInt), cmp.Or(o.MaximumBytes, c.bridge.collector.Space())}
	if o.MaximumMessages == 0 && o.MaximumBytes == 0 && !mayBeLarge {
		limit = usage{largeMessages, min(limit.bytes, largeBytes)}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	t := queue.totals.Load()
	if t == nil || !t.plus(c.reserved).plus(size).fits(limit) {
		return false
	}
	a.inflight.reserved, c.reserved = size, c.reserved.plus(size)
	return true
}

// release frees the reservations of messages that the dead-letter queue's totals now include.
func (c *forwarder) release(all []pendingDeadLetter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range all {
		c.reserved = c.reserved.minus(all[i].inflight.reserved)
	}
}
