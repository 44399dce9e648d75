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
// waits in the bridge's queue as with Defer, and is retried until the target accepts it or there is room.
//
// Without limits, the dead-letter queue shares the space of the bridge's queue, so a faulty device or tenant cannot block
// the others.

const (
	// A dead-letter queue is large beyond one of these. It then takes no Malformed messages of QoS 0.
	largeMessages = 10_000
	largeBytes    = 64 << 20
	// recordSlack covers the timestamp of a record, whose length varies.
	recordSlack = 16
)

var errDeadLettersFull = errors.New("the dead-letter queue is full, so further rejected messages stay queued")

// admitResult takes the target's result for a message, and returns the result to act on. A rejection that the dead-letter
// queue does not take is marked with Defer, so that the message stays queued.
func (c *forwarder) admitResult(u *inflight, err error) error {
	switch {
	case err == nil:
		c.bridge.stats.refusals.reset()
	case u.deferred.Load(), IsDeferred(err) && !u.isTransient(), isRedelivered(err), errors.Is(err, ErrExpired), errors.Is(err, ErrNoNews):
	case c.reserve(newPendingDeadLetter(u, err, err)):
		c.bridge.stats.refusals.add()
	case u.isTransient() || u.isExpendable(err):
		u.discard = true
	default:
		return Defer(fmt.Errorf("%w; %w", err, errDeadLettersFull))
	}
	return err
}

// isExpendable reports whether the message is Malformed, was published at QoS 0, and has not been a dead letter.
func (u *inflight) isExpendable(why error) bool {
	return isMalformed(why) && u.message.QoS == 0 && !u.delivered.has(resentMark)
}

// reserve reserves room in the dead-letter queue for a message, and reports whether there was any.
func (c *forwarder) reserve(a *pendingDeadLetter) bool {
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
	if o.MaximumMessages == 0 && o.MaximumBytes == 0 && a.inflight.isExpendable(a.ack) {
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
