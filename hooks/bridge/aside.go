package bridge

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/webhook"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// aside is a refused message on its way to the shelf. It stays in the queue until it is there.
type aside struct {
	Refused
	way      *underway
	ack      error  // what the session is told
	reserved amount // zero unless it is a suspect that is to be kept
}

// longestReason is how many bytes of an error are kept: it may quote the message.
const longestReason = 1000

func newAside(u *underway, why, ack error) *aside {
	reason := why.Error()
	reason = strings.ToValidUTF8(reason[:min(len(reason), longestReason)], "")
	r := Refused{At: time.Now(), Reason: reason, Message: u.message, delivered: u.parts.accepted(u.delivered)}
	return &aside{Refused: r, way: u, ack: ack}
}

// reserve reserves room on the shelf for a suspect, and reports whether there was any. The target may
// still accept a suspect later, so only messages that it has definitely refused are evicted.
func (c *carrier) reserve(a *aside) bool {
	if c.refused.MaximumMessages < 0 {
		return true
	}
	record, _ := encodeRefused(&a.Refused, true) // store reports any error
	a.reserved = amount{1, int64(len(record))}
	if s := &c.bridge.shelf; s.last.Load() == nil { // the store could not be read at the start
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = s.change(ctx, func(*tally) ([]mqtt.Note, error) { return nil, nil }) // forces a count; on failure, next time
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.bridge.shelf.last.Load()
	if t == nil || !t.suspects.plus(c.reserved).plus(a.reserved).fits(&c.refused) {
		return false
	}
	c.reserved = c.reserved.plus(a.reserved)
	return true
}

// release frees the reservations of messages that the shelf now counts.
func (c *carrier) release(all []aside) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range all {
		c.reserved, c.admitted = c.reserved.minus(all[i].reserved), c.admitted.minus(all[i].way.admitted)
	}
}

// putAside queues a message to be stored and then acknowledged.
func (c *carrier) putAside(a *aside) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.way.id == 0 && a.reserved.messages == 0 && len(c.aside) >= max(c.window, c.refused.MaximumMessages) { // the window does not bound QoS 0 while the store fails
		c.bridge.shelf.discarded.Add(1)
		c.admitted = c.admitted.minus(a.way.admitted)
		return
	}
	c.aside = append(c.aside, *a)
	nudge(c.refusals)
}

// keep stores the messages put aside, batching those that have arrived meanwhile. start starts it; it
// ends with ctx, or when the target is closed and nothing is left.
func (c *carrier) keep(ctx context.Context) {
	defer close(c.kept)
	for last := false; !last; {
		select {
		case <-c.refusals:
		case <-c.closed:
			last = true
		}
		c.mu.Lock()
		all := c.aside
		c.aside = nil
		c.mu.Unlock()
		if !c.store(ctx, all) || !c.announce(ctx, all) {
			return
		}
		for i := range all {
			all[i].way.acknowledge(all[i].ack)
		}
	}
}

// store writes messages to the shelf, with retries, and reports whether it succeeded.
func (c *carrier) store(ctx context.Context, all []aside) bool {
	if len(all) == 0 || c.refused.MaximumMessages < 0 {
		c.release(all)
		return true
	}
	b, records, skipped := c.bridge, make([][]byte, 0, len(all)), 0
	for i := range all {
		if all[i].way.discard {
			b.shelf.discarded.Add(1)
			skipped++
			continue
		}
		record, err := encodeRefused(&all[i].Refused, all[i].reserved.messages > 0)
		if err != nil {
			b.shelf.discarded.Add(1)
			b.log.Warn("a refused message cannot be kept", "topic", all[i].Message.Topic, "err", err)
			continue
		}
		records = append(records, record)
	}
	var state retry.State
	for pauses := (retry.Pauses{First: firstPause, Longest: longestPause}); ; {
		discarded, err := b.shelf.put(ctx, records, &c.refused)
		if err == nil {
			c.release(all)
			c.tellDiscarded(skipped + discarded)
			return true
		}
		if ctx.Err() == nil && state.Down(err) {
			b.log.Warn("refused messages cannot be stored now, and stay in the queue of their bridge", "err", err)
		}
		if !pauses.Wait(ctx.Done()) {
			return false
		}
	}
}

func (c *carrier) tellDiscarded(n int) {
	if n > 0 && time.Since(c.toldAt) > time.Minute {
		c.toldAt = time.Now()
		c.bridge.log.Warn("refused messages are discarded for want of room: send them again or delete them, or raise the limits",
			"discarded", c.bridge.shelf.discarded.Load(), "maximum_messages", c.refused.MaximumMessages, "maximum_bytes", c.refused.MaximumBytes)
	}
}

// refusedMark marks an announcement, see Marked. A refused announcement is not announced itself, or two
// bridges could loop forever.
const refusedMark = "bridge:refused"

// announce publishes messages to RefusedOptions.Topic, and reports whether it finished. If they are kept
// nowhere else, it retries those that the broker may accept later.
func (c *carrier) announce(ctx context.Context, all []aside) bool {
	if c.refused.Topic == "" {
		return true
	}
	left := slices.DeleteFunc(slices.Clone(all), func(a aside) bool { return Passed(a.Message.Properties.User, refusedMark) })
	pauses := retry.Pauses{First: firstPause, Longest: longestPause}
	for isRetry := false; ; isRetry = true {
		answers := c.publishRefused(left, isRetry)
		var again []aside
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

// publishRefused publishes messages once. The broker's answers come in their order.
func (c *carrier) publishRefused(all []aside, isRetry bool) <-chan error {
	answers := make(chan error, len(all)) // room for all
	for i := range all {
		pk := &packets.Publish{Topic: c.refused.Topic, QoS: 1, Payload: announcement(c.bridge.Name(), &all[i].Refused)}
		pk.Properties.ContentType, pk.Properties.User = "application/json", Marked(nil, refusedMark)
		m := &message{topic: pk.Topic, own: true, done: func(err error) { answers <- err }}
		if isRetry {
			m.err = c.checkStore()
		}
		c.brought.publish(m, pk)
	}
	return answers
}

// announceFailed logs why a message was not published, and reports whether to retry it.
func (c *carrier) announceFailed(err error) (again bool) {
	if again = c.refused.MaximumMessages < 0 && IsPassing(err); again {
		c.bridge.figures.target.Note(fmt.Errorf("refused messages stay in the queue until %s takes them: %w", c.refused.Topic, err))
	}
	if _, isNews := c.announcing.Refuse(err); isNews {
		c.bridge.log.Warn("a refused message cannot be published", "topic", c.refused.Topic, "tried_again", again, "err", err)
	}
	return again
}

func announcement(bridge string, r *Refused) []byte {
	text, err := json.Marshal(struct {
		Bridge    string    `json:"bridge"`
		RefusedAt time.Time `json:"refused_at"`
		Because   string    `json:"refused_because"`
		webhook.Notice
	}{bridge, r.At, r.Reason, r.Message.Notice()})
	if err != nil { // a date beyond the year 9999
		return []byte("{}")
	}
	return text
}
