package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// ConsumersPrefix precedes the name of a consumer group in the name of its dead-letter queue.
const ConsumersPrefix = "consumers:"

// DeadLetters is the dead-letter queue of an mqtt.ConsumerGroup. It never discards a message:
// while it is full, further dead letters stay in the group's queue.
//
//	dead := bridge.OpenDeadLetters(server, "ingest")
//	group, err := server.AddConsumerGroup("ingest", mqtt.ConsumerGroupOptions{Filter: "meter/#", DeadLetter: dead.Store(0, 0)})
//	dead.ResendTo(group)
type DeadLetters struct {
	// Bridge gives access to the messages. Use only its Name, Status, Refused, SendAgain and DeleteRefused methods.
	Bridge *Bridge

	group atomic.Pointer[mqtt.ConsumerGroup]
}

// OpenDeadLetters returns the dead-letter queue for the consumer group with a name. It is in the server's Store if there is
// one. Open it only once.
func OpenDeadLetters(s *mqtt.Server, group string) *DeadLetters {
	d := &DeadLetters{Bridge: &Bridge{options: Options{Name: ConsumersPrefix + group}}}
	d.Bridge.deadLetters.resend = d.resend
	_ = d.Bridge.deadLetters.open(s, d.Bridge.Name()) // the first update tries again
	return d
}

// ErrDeadLettersFull means that the dead-letter queue of a consumer group has no room.
var ErrDeadLettersFull = errors.New("the dead-letter queue is full; resend or delete its messages, or raise its limits")

// Store returns the function for mqtt.ConsumerGroupOptions.DeadLetter. The default limits are 10,000 messages and 64 MiB.
// The limits do not apply to a backlog that a changed filter no longer matches, which the group's own limit has bounded.
func (d *DeadLetters) Store(maximumMessages int, maximumBytes int64) func(context.Context, []mqtt.DeadLetter) error {
	limit := usage{cmp.Or(maximumMessages, largeMessages), cmp.Or(maximumBytes, largeBytes)}
	invalid := (&RefusedOptions{MaximumBytes: maximumBytes}).setDefaults()
	return func(ctx context.Context, letters []mqtt.DeadLetter) error {
		if invalid != nil {
			return invalid
		}
		return d.Bridge.deadLetters.update(ctx, func(t *deadLetterTotals) (notes []mqtt.Note, err error) {
			for _, l := range letters {
				record, err := encodeRefused(refusedOfGroup(l))
				if err != nil {
					return nil, fmt.Errorf("encode the message on %.200q: %w", l.Packet.Topic, err)
				}
				t.lastID++
				t.add(record)
				if !l.Unmatched && !t.fits(limit) {
					return nil, ErrDeadLettersFull
				}
				notes = append(notes, mqtt.Note{Key: keyOf(t.lastID), Value: record})
			}
			return append(notes, t.lastIDRecord()), nil
		})
	}
}

func refusedOfGroup(l mqtt.DeadLetter) *Refused {
	pk := l.Packet
	m := &Message{Event: Published, At: l.At, ClientID: l.ClientID, Topic: pk.Topic, Payload: pk.Payload, QoS: pk.QoS, Retain: pk.Retain, Properties: pk.Properties}
	return &Refused{At: time.Now(), Reason: l.Reason, Message: m}
}

// ResendTo sets the group whose queue Bridge.SendAgain appends to.
func (d *DeadLetters) ResendTo(g *mqtt.ConsumerGroup) { d.group.Store(g) }

func (d *DeadLetters) resend(record []byte) error {
	r, err := decodeRefused(record)
	if err != nil {
		return err
	}
	g, m := d.group.Load(), r.Message
	switch {
	case g == nil:
		return errNotAdded
	case !m.age(time.Since(r.At)):
		return nil
	}
	pk := &packets.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Properties: m.Properties}
	return g.Requeue(mqtt.DeadLetter{Packet: pk, ClientID: m.ClientID})
}
