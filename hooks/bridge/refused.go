package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// RefusedOptions configure what happens to messages that the target does not accept. Zero values select
// the defaults.
type RefusedOptions struct {
	// Tries is the minimum number of times a Suspect is sent before it is put aside; default 10, at least 2.
	// One whose error is context.DeadlineExceeded gets fewer, since each try holds up all others for long.
	Tries int
	// MaximumMessages and MaximumBytes bound what is kept, in the server's Store or else in memory; default
	// 10,000 messages and 64 MiB. Beyond these limits the oldest are discarded, but never a Suspect: when
	// suspects fill the space, the bridge waits. It also waits when the messages that the target has refused in
	// a row do not fit, until the target accepts one, and meanwhile discards those that are Malformed.
	// A negative MaximumMessages keeps nothing.
	MaximumMessages int
	MaximumBytes    int64
	// Topic, if not empty, also receives each refused message, as Message.JSON plus the fields "bridge",
	// "refused_at" and "refused_because". Another bridge can forward it from there.
	Topic string
}

func (o *RefusedOptions) setDefaults() error {
	o.Tries, o.MaximumMessages, o.MaximumBytes = cmp.Or(o.Tries, 10), cmp.Or(o.MaximumMessages, 10_000), cmp.Or(o.MaximumBytes, 64<<20)
	switch {
	case o.Tries < 2:
		return fmt.Errorf("Refused.Tries is %d, want 2 or more", o.Tries)
	case o.MaximumBytes < 0:
		return errors.New("Refused.MaximumBytes must not be negative")
	case o.Topic != "" && (topics.ValidName(o.Topic) != nil || strings.HasPrefix(o.Topic, "$")):
		return fmt.Errorf("Refused.Topic is %q, want a topic without wildcards that does not begin with $", o.Topic)
	}
	return nil
}

// Refused is a message that was put aside.
type Refused struct {
	// ID grows with each message that a bridge puts aside, and is never used again.
	ID      uint64
	At      time.Time // when it was put aside
	Reason  string
	Message *Message

	delivered delivered
}

// Errors of SendAgain and DeleteRefused.
var (
	ErrNotKept   = errors.New("no refused message has this ID")
	ErrQueueFull = errors.New("the queue of the bridge is full: send the rest again when the target has caught up")
)

// Refused calls f for the messages that were put aside and have an ID of at least from, oldest
// first, until f returns false. f may keep them, and must not call SendAgain or DeleteRefused.
func (b *Bridge) Refused(from uint64, f func(*Refused) bool) error {
	if b.collector == nil {
		return errNotAdded
	}
	return b.shelf.each(from, f)
}

// SendAgain requeues the refused messages with the given IDs, or all if no ID is given, behind those
// that are waiting. It returns how many, even on error. A message that is refused again gets a new ID;
// one whose Message Expiry Interval has passed counts as expired. See NamedPart for bridges with several targets.
func (b *Bridge) SendAgain(ctx context.Context, ids ...uint64) (int, error) {
	if b.collector == nil {
		return 0, errNotAdded
	}
	queue := b.current().Queue
	b.streak.resends.Add(1)
	defer b.streak.resends.Add(-1)
	defer b.shrinkStreak()
	return b.shelf.remove(ctx, ids, func(record []byte) error {
		r, err := decodeRefused(record)
		if err != nil {
			return err
		}
		if info, _ := b.collector.Session(); info.Queued > 0 &&
			(info.Queued >= cmp.Or(queue.MaximumMessages, 1_000_000) || info.QueuedBytes+int64(len(record)) > cmp.Or(queue.MaximumBytes, 1<<30)) {
			return ErrQueueFull
		}
		if !r.Message.age(time.Since(r.At)) {
			b.figures.expired.Add(1)
			return nil
		}
		return b.enqueue(r.Message, r.delivered)
	})
}

// DeleteRefused deletes the refused messages with the given IDs, or all if no ID is given. It returns
// how many, even on error.
func (b *Bridge) DeleteRefused(ctx context.Context, ids ...uint64) (int, error) {
	if b.collector == nil {
		return 0, errNotAdded
	}
	defer b.shrinkStreak()
	return b.shelf.remove(ctx, ids, nil)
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
