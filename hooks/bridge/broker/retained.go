package broker

import (
	"hash/maphash"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
)

// This file keeps a retained message that is resent from replacing a newer one on the remote broker.

// trackRetained appends a retained message to the list of its topic. A parked one is already there.
func (b *outbox) trackRetained(f *outbound) {
	if !f.message.Retain || f.later != nil || b.retained[f.topic] == f {
		return
	}
	if f.earlier = b.retained[f.topic]; f.earlier != nil {
		f.earlier.later = f
	}
	b.retained[f.topic] = f
}

func (b *outbox) untrackRetained(f *outbound) {
	switch {
	case !f.message.Retain:
		return
	case f.later != nil:
		f.later.earlier = f.earlier
	case f.earlier != nil:
		b.retained[f.topic] = f.earlier
	default:
		delete(b.retained, f.topic)
	}
	if f.earlier != nil {
		f.earlier.later = f.later
	}
	f.earlier, f.later = nil, nil
}

// outdateEarlier records that the remote broker has retained f.
func (f *outbound) outdateEarlier() {
	for x := f.earlier; x != nil && !x.outdated; x = x.earlier {
		x.outdated = true
	}
}

// finishAfterEarlier keeps an accepted message in the bridge's queue until the earlier one is finished. A
// restart forgets that the earlier one is outdated, so it must then resend both.
func (f *outbound) finishAfterEarlier() {
	if f.earlier == nil || f.earlier.parked {
		return
	}
	first, second := f.earlier.done, f.done
	f.earlier.done, f.done = func(err error) { first(err); second(nil) }, func(error) {}
}

// maxRememberedRetained limits session.retained. Other topics are resent with each connection.
const maxRememberedRetained = 100_000

var retainedSeed = maphash.MakeSeed()

func topicHash(topic string) uint64 { return maphash.String(retainedSeed, topic) }

func messageHash(m *bridge.Message) uint64 {
	b, _ := (&packets.Publish{Topic: m.Topic, Properties: m.Properties}).Append(nil, packets.V5) // it was decoded from a packet
	return maphash.Bytes(retainedSeed, b) ^ maphash.Bytes(retainedSeed, m.Payload)
}

// rememberRetained records an acknowledged message for repeatsRetained. The caller holds t.mu.
func (t *Target) rememberRetained(c *conn, f *outbound) {
	isCurrent := t.outbox.retained[f.topic] == f && !f.outdated && len(f.message.Payload) > 0
	if t.o.OfflineQueue != QueueAll && isCurrent && len(c.session.retained) < maxRememberedRetained {
		c.session.retained[topicHash(f.topic)] = messageHash(f.message)
	}
}

// forgetRetained records that a remote topic may have another retained message now. The caller holds t.mu.
func (t *Target) forgetRetained(topic string) {
	for _, s := range t.sessions { // two addresses may be the same broker
		delete(s.retained, topicHash(topic))
	}
}

// repeatsRetained reports whether m is one of the retained messages that begin a connection, and the remote
// session has already acknowledged it. The caller holds t.mu.
func (t *Target) repeatsRetained(m *bridge.Message, topic string) bool {
	if !m.Retain || !m.At.IsZero() || t.outbox.retained[topic] != nil {
		return false
	}
	hash, ok := t.conn.session.retained[topicHash(topic)]
	return ok && hash == messageHash(m)
}
