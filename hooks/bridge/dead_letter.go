package bridge

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// This file implements dead-lettering. A message takes these steps once the target has rejected it, or
// poison.go has identified it as a poison message:
//
//   - deadLetter adds it to a list of pending dead letters.
//   - The deadLetterLoop goroutine writes the list to the dead-letter queue (dead_letter_queue.go).
//   - If RefusedOptions.Topic is set, the same goroutine publishes a notification there.
//   - Only then is the message acknowledged, which removes it from the bridge's queue. A crash can therefore
//     duplicate a dead letter, but cannot lose it.
//
// Before these steps, dead_letter_room.go has reserved room for the message. The public API is in refused.go.

// pendingDeadLetter is a rejected message that has not been written to the dead-letter queue yet. It stays in
// the bridge's queue until then.
type pendingDeadLetter struct {
	Refused
	inflight *inflight
	ack      error // the result to acknowledge the message with
}

// maxReasonBytes limits the stored error text, which may quote the message.
const maxReasonBytes = 1000

func reasonOf(err error) string {
	reason := err.Error()
	return strings.ToValidUTF8(reason[:min(len(reason), maxReasonBytes)], "")
}

func newPendingDeadLetter(u *inflight, why, ack error) *pendingDeadLetter {
	r := Refused{At: time.Now(), Reason: reasonOf(why), Message: u.message, delivered: u.parts.accepted(u.delivered)}
	return &pendingDeadLetter{Refused: r, inflight: u, ack: ack}
}

// deadLetter queues a message to be stored as a dead letter and then acknowledged.
func (c *forwarder) deadLetter(a *pendingDeadLetter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.inflight.isTransient() && len(c.pendingDead) >= max(c.window, cmp.Or(c.refused.MaximumMessages, largeMessages)) { // the window does not bound QoS 0 while the store fails
		c.bridge.deadLetters.discarded.Add(1)
		c.reserved = c.reserved.minus(a.inflight.reserved)
		return
	}
	c.pendingDead = append(c.pendingDead, *a)
	wakeup.Signal(c.deadLetterWake)
}

// deadLetterLoop stores, announces and acknowledges pending dead letters in batches. It is started by start,
// and returns when ctx is canceled, or when the target is closed and nothing is pending.
func (c *forwarder) deadLetterLoop(ctx context.Context) {
	defer close(c.deadLetterLoopDone)
	for last := false; !last; {
		select {
		case <-c.deadLetterWake:
		case <-c.targetClosed:
			last = true
		}
		c.mu.Lock()
		all := c.pendingDead
		c.pendingDead = nil
		c.mu.Unlock()
		if !c.store(ctx, all) || !c.announce(ctx, all) {
			return
		}
		for i := range all {
			all[i].inflight.acknowledge(all[i].ack)
		}
	}
}

// store writes messages to the dead-letter queue, with retries, and reports whether it succeeded.
func (c *forwarder) store(ctx context.Context, all []pendingDeadLetter) bool {
	if len(all) == 0 || c.refused.MaximumMessages < 0 {
		c.release(all)
		return true
	}
	b, records, skipped := c.bridge, make([][]byte, 0, len(all)), 0
	for i := range all {
		if all[i].inflight.discard {
			b.deadLetters.discarded.Add(1)
			skipped++
			continue
		}
		record, err := encodeRefused(&all[i].Refused)
		if err != nil {
			b.deadLetters.discarded.Add(1)
			b.log.Warn("cannot dead-letter message", "topic", all[i].Message.Topic, "err", err)
			continue
		}
		records = append(records, record)
	}
	var state retry.State
	for pauses := (retry.Backoff{First: minBackoff, Longest: maxBackoff}); ; {
		err := b.deadLetters.put(ctx, records)
		if err == nil {
			c.release(all)
			c.logDiscarded(skipped)
			return true
		}
		if ctx.Err() == nil && state.Down(err) {
			b.log.Warn("cannot write to dead-letter queue; messages stay in the bridge's queue", "err", err)
		}
		if !pauses.Wait(ctx.Done()) {
			return false
		}
	}
}

func (c *forwarder) logDiscarded(n int) {
	if n > 0 && time.Since(c.loggedAt) > time.Minute {
		c.loggedAt = time.Now()
		c.bridge.log.Warn("dead-letter queue full, discarding QoS 0 messages that cannot be converted; resend or delete its messages",
			"discarded", c.bridge.deadLetters.discarded.Load())
	}
}

// refusedMark is the route mark of a dead-letter notification; see Marked. A rejected notification causes no
// further notification, or two bridges could loop forever.
const refusedMark = "bridge:refused"

// announce publishes dead letters to RefusedOptions.Topic, and reports whether it finished. If the
// dead-letter queue is disabled, it retries temporary failures.
func (c *forwarder) announce(ctx context.Context, all []pendingDeadLetter) bool {
	if c.refused.Topic == "" {
		return true
	}
	left := slices.DeleteFunc(slices.Clone(all), func(a pendingDeadLetter) bool {
		return routemark.Has(a.Message.Properties.User, a.Message.ClientID, refusedMark)
	})
	pauses := retry.Backoff{First: minBackoff, Longest: maxBackoff}
	for isRetry := false; ; isRetry = true {
		answers := c.publishRefused(left, isRetry)
		var again []pendingDeadLetter
		for i := range left {
			select {
			case err := <-answers:
				if err != nil && c.announceFailed(err) {
					again = append(again, left[i])
				}
			case <-ctx.Done():
				return false
			}
		}
		if left = again; len(left) == 0 {
			return true
		}
		if !pauses.Wait(ctx.Done()) {
			return false
		}
	}
}

// publishRefused makes one attempt to publish each notification. The results arrive on the channel in the
// same order.
func (c *forwarder) publishRefused(all []pendingDeadLetter, isRetry bool) <-chan error {
	answers := make(chan error, len(all)) // buffered so that no callback blocks
	for i := range all {
		pk := &packets.Publish{Topic: c.refused.Topic, QoS: 1, Payload: announcement(c.bridge.Name(), &all[i].Refused)}
		pk.Properties.ContentType, pk.Properties.User = "application/json", Marked(nil, refusedMark)
		m := &inboundMessage{topic: pk.Topic, internal: true, done: func(err error) { answers <- err }}
		if isRetry {
			m.err = c.checkStore()
		}
		c.inbound.publish(m, pk)
	}
	return answers
}

// announceFailed logs why a message was not published, and reports whether to retry it.
func (c *forwarder) announceFailed(err error) (again bool) {
	if again = c.refused.MaximumMessages < 0 && IsPassing(err); again {
		c.bridge.stats.target.RecordError(fmt.Errorf("dead-lettered messages stay queued until they can be published to %s: %w", c.refused.Topic, err))
	}
	if _, isNews := c.announcing.Refuse(err); isNews {
		c.bridge.log.Warn("cannot publish to dead-letter topic", "topic", c.refused.Topic, "tried_again", again, "err", err)
	}
	return again
}

func announcement(bridge string, r *Refused) []byte {
	text, err := json.Marshal(struct {
		Bridge    string    `json:"bridge"`
		RefusedAt time.Time `json:"refused_at"`
		Because   string    `json:"refused_because"`
		Notice
	}{bridge, r.At, r.Reason, r.Message.Notice()})
	if err != nil { // a date beyond the year 9999
		return []byte("{}")
	}
	return text
}
