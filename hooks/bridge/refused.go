package bridge

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// RefusedOptions configures dead-lettering: what happens to messages that the target does not accept. Zero
// values select the defaults.
type RefusedOptions struct {
	// Tries is the minimum number of attempts before a message that fails with Suspect is dead-lettered;
	// default 10, at least 2. A message that fails with context.DeadlineExceeded gets fewer, since each
	// attempt delays all other messages for a long time. It is also how many of a destination's oldest messages are
	// retried after Defer.
	Tries int
	// MaximumMessages and MaximumBytes limit the dead-letter queue, which is in the server's Store if it has
	// one, and otherwise in memory. Nothing is evicted: while it is full, a rejected message waits
	// as with Defer, unless it is Malformed and was published at QoS 0. By default, dead letters share the
	// space of the bridge's queue. A negative MaximumMessages disables the dead-letter queue.
	MaximumMessages int
	MaximumBytes    int64
	// Topic, if not empty, also receives each dead letter, as Message.JSON plus the fields "bridge",
	// "refused_at" and "refused_because". Another bridge can forward it from there.
	Topic string
}

func (o *RefusedOptions) setDefaults() error {
	o.Tries = cmp.Or(o.Tries, 10)
	switch {
	case o.Tries < 2:
		return fmt.Errorf("Refused.Tries is %d; must be at least 2", o.Tries)
	case o.MaximumBytes < 0:
		return errors.New("Refused.MaximumBytes must not be negative")
	case o.Topic != "" && (topics.ValidName(o.Topic) != nil || strings.HasPrefix(o.Topic, "$")):
		return fmt.Errorf("Refused.Topic is %q; must be a topic without wildcards that does not start with $", o.Topic)
	}
	return nil
}

// Refused is a dead letter: a message that the target did not accept.
type Refused struct {
	// ID increases with each dead letter of a bridge, and is never reused.
	ID      uint64
	At      time.Time // when it was dead-lettered
	Reason  string
	Message *Message

	delivered delivered
}

// Errors of SendAgain and DeleteRefused.
var (
	ErrNotKept   = errors.New("no dead-lettered message has this ID")
	ErrQueueFull = errors.New("the bridge's queue is full; resend the remaining messages after the target has caught up")
)

// OpenRemoved opens the dead letters that a removed bridge has left in the server's Store, and reports whether
// there are any. Use only the Name, Status, Refused and DeleteRefused methods of the result, and only while the server has
// no bridge with this name.
func OpenRemoved(s *mqtt.Server, name string) (b *Bridge, found bool, err error) {
	if !s.Notebook("refused:").Durable() { // without a store, every name that is looked up would use memory
		return nil, false, nil
	}
	b = &Bridge{options: Options{Name: name}}
	if err := b.deadLetters.open(s, name); err != nil {
		return nil, false, err
	}
	return b, b.deadLetters.totals.Load().messages > 0, nil
}

// Refused calls f for each dead letter with an ID of at least from, oldest first, until f returns false. f
// may retain its argument, and must not call SendAgain or DeleteRefused.
func (b *Bridge) Refused(from uint64, f func(*Refused) bool) error {
	if b.deadLetters.notebook == nil {
		return errNotAdded
	}
	return b.deadLetters.each(from, f)
}

// SendAgain moves the dead letters with the given IDs, or all of them if no ID is given, to the end of the
// bridge's queue. It returns how many it moved, even on error. A message that is rejected again gets a new
// ID, and one whose Message Expiry Interval has passed is counted as expired. One loses its Retain flag if its topic's
// retained message has changed. See NamedPart for bridges with
// several targets.
func (b *Bridge) SendAgain(ctx context.Context, ids ...uint64) (int, error) {
	if resend := b.deadLetters.resend; resend != nil {
		return b.deadLetters.remove(ctx, ids, resend)
	}
	if b.collector == nil {
		return 0, errNotAdded
	}
	defer b.resetRefusalsIfEmpty()
	n, err := b.deadLetters.remove(ctx, ids, func(record []byte) error {
		r, err := decodeRefused(record)
		if err != nil {
			return err
		}
		if b.collector.Full(int64(len(record)) + minimumMessageSize) {
			return ErrQueueFull
		}
		if !r.Message.age(time.Since(r.At)) {
			b.stats.expired.Add(1)
			return nil
		}
		if !r.delivered.has(resentMark) {
			r.delivered = r.delivered.with(resentMark)
		}
		r.Message.Retain = r.Message.Retain && b.isStillRetained(r.Message)
		return b.enqueue(r.Message, r.delivered)
	})
	b.stats.resent.Add(int64(n))
	return n, err
}

// isStillRetained reports whether a message with the Retain flag still has its topic's current value.
func (b *Bridge) isStillRetained(m *Message) bool {
	current, ok := b.server.RetainedMessage(m.Topic)
	if !ok {
		return len(m.Payload) == 0
	}
	o := b.Options()
	isDerived := o.Queue.Choose != nil || len(o.Filters) == 0 // its payload may differ from the published one
	return bytes.Equal(current.Payload, m.Payload) || isDerived && current.PublishedAt.Sub(m.At).Abs() < time.Millisecond
}

// DeleteRefused deletes the dead letters with the given IDs, or all of them if no ID is given. It returns how
// many it deleted, even on error.
func (b *Bridge) DeleteRefused(ctx context.Context, ids ...uint64) (int, error) {
	if b.deadLetters.notebook == nil {
		return 0, errNotAdded
	}
	defer b.resetRefusalsIfEmpty()
	return b.deadLetters.remove(ctx, ids, nil)
}

// resetRefusalsIfEmpty gives the target a new start once all dead letters have been deleted or resent.
func (b *Bridge) resetRefusalsIfEmpty() {
	if t := b.deadLetters.totals.Load(); t != nil && t.messages == 0 {
		b.stats.refusals.reset()
	}
}

// age subtracts whole seconds from the Message Expiry Interval [MQTT-3.3.2-6], and reports whether the
// message is still unexpired.
func (m *Message) age(by time.Duration) bool {
	expiry, seconds := &m.Properties.MessageExpiryInterval, int64(by/time.Second)
	if *expiry == 0 || seconds <= 0 {
		return true
	}
	if seconds >= int64(*expiry) {
		return false
	}
	*expiry -= uint32(seconds)
	return true
}
