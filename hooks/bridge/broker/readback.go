package broker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/packets"
)

// A remote broker that was restored from a backup still has the session, so only its values show the loss. This file reads
// the outbound-only ones back, with temporary subscriptions to their exact topics.

const (
	maxClearedTopics = 32             // how many of the latest deletions are checked
	maxUnanswered    = 32             // if more topics yield no value at all, reads are presumably denied
	readBackoff      = 24 * time.Hour // after a read has closed the connection
)

var (
	errReadsOff = errors.New("the bridge has not read its outbound values back, so it would not notice a restore of the remote broker; " +
		"if its user may subscribe to those topics, set sync_retained to always")
	errReadDenied = errors.New("the remote broker refused or disconnected when the bridge read its outbound values back, so a restore " +
		"of that broker would go unnoticed; grant the bridge's user read access to those topics, or set sync_retained to never")
)

// whyNotRead returns why the bridge must not subscribe to its outbound topics, or nil. A broker may disconnect a client that
// lacks the permission, so SyncAuto does not try with one like AWS IoT Core, or for a bridge that only publishes to one address.
func (t *Target) whyNotRead(c *conn) error {
	onlyPublishes := len(t.in) == 0 && len(t.servers) == 1
	switch {
	case t.o.NoUnsubscribe:
		return errors.New("the bridge cannot read its outbound values back; set unsubscribe to true")
	case t.o.RetainedSync == SyncAuto && (onlyPublishes || !c.replaysWildcards()):
		return errReadsOff
	case time.Since(time.Unix(t.notes.get().ReadFailedAt, 0)).Abs() < readBackoff:
		return errReadDenied
	}
	return nil
}

// readBack records the remote values of the outbound-only topics that this connection has not sent.
func (t *Target) readBack(ctx context.Context, c *conn) {
	r := c.sync
	if !c.sessionPresent || !c.retain || t.o.RetainedSync == SyncNever {
		return
	}
	r.unread = t.whyNotRead(c)
	if r.unread != nil {
		return
	}
	wanted, complete := t.topicsToRead(c)
	if !complete {
		r.unread = errReadsOff
		return
	}
	var exact []subscription
	reading := make(map[string]string)
	for _, topic := range wanted {
		out, remote := find(t.out, topic)
		if in, _ := find(t.in, remote); out != nil && in == nil { // otherwise the answer would be delivered locally
			reading[remote] = topic
			exact = append(exact, subscription{filter: remote, retainHandling: replayAlways, temporary: true})
		}
	}
	if len(exact) == 0 {
		return
	}
	t.locked(func() { r.reading = reading })
	t.readValues(ctx, c, exact, reading, shortGap)
	t.locked(func() {
		if c.readRefused {
			r.unread = errReadDenied
		}
	})
}

// readValues requests values in batches. The UNSUBSCRIBE cancels those that a busy broker has not sent yet [MQTT-3.10.4-2],
// so it requests the missing ones again, one at a time, for as long as that yields more.
func (t *Target) readValues(ctx context.Context, c *conn, missing []subscription, localTopics map[string]string, gap time.Duration) {
	awaitAnswers := func() (answered bool) {
		t.awaitGap(ctx, c, gap, longGap)
		asked := len(missing)
		missing = slices.DeleteFunc(missing, func(s subscription) bool { return !c.sync.topics.isUnseen(localTopics[s.filter]) })
		return len(missing) < asked
	}
	t.requestValues(ctx, c, missing)
	mayHaveMore := awaitAnswers() || len(missing) <= maxUnanswered
	for mayHaveMore && len(missing) > 0 {
		for one := range slices.Chunk(missing, 1) {
			t.requestValues(ctx, c, one)
		}
		mayHaveMore = awaitAnswers()
	}
}

// topicsToRead returns local topics, and whether their values are within the limits.
func (t *Target) topicsToRead(c *conn) (all []string, complete bool) {
	size := 0
	complete = t.queue.RangeRetained(t.Filters(), func(topic string, payload []byte) bool {
		if t.isUnconfirmedOutbound(c, topic, payload) {
			all, size = append(all, topic), size+len(payload)
		}
		return t.o.RetainedSync == SyncAlways || (len(all) <= maxAutoValues && size <= maxAutoBytes)
	})
	return append(all, t.notes.get().Cleared...), complete
}

// isReading reports whether the SUBSCRIBE that awaits its answer is from readBack. The caller holds Target.mu.
func (c *conn) isReading() bool {
	return c.sync != nil && c.awaitedCodes > 0 && c.sync.reading[c.subscribing[0].filter] != ""
}

// recordRead handles a message that matches no inbound filter. Only the reader calls it.
func (t *Target) recordRead(c *conn, pk *packets.Publish) {
	r := c.sync
	if r == nil || !pk.Retain {
		return
	}
	var topic string
	t.locked(func() {
		topic = r.reading[pk.Topic]
		if topic != "" {
			r.activity++
		}
	})
	if topic == "" {
		return
	}
	r.topics.update(topic, func(s topicState) topicState {
		s.remote = payloadHash(pk.Payload)
		return s
	})
	if r.mayBeSeparate && t.isOwnFormerValue(c, pk, topic) {
		t.notes.addMissed(topic)
	}
}

// isOwnFormerValue reports whether this bridge sent a remote value, and the local one was replaced before this connection.
func (t *Target) isOwnFormerValue(c *conn, pk *packets.Publish, topic string) bool {
	stamp := routemark.NewStamp(pk.Topic, topic, pk.Payload)
	stamp.Inbound = true
	kind, _ := routemark.Classify(pk.Properties.User, t.mark, stamp)
	local, _ := t.offline.Retained(topic)
	return kind == routemark.Echo && local.Message != nil && local.PublishedAt.Before(c.since) && !bytes.Equal(local.Payload, pk.Payload)
}

// recordCleared remembers an outbound deletion, which leaves no local value to compare.
func (t *Target) recordCleared(topic string) {
	if t.o.RetainedSync == SyncNever || t.isTwoWayTopic(topic) {
		return
	}
	t.notes.update(func(s *syncState) {
		all := slices.DeleteFunc(slices.Clone(s.Cleared), func(other string) bool { return other == topic })
		all = append(all, strings.Clone(topic))
		s.Cleared = all[max(0, len(all)-maxClearedTopics):]
	})
}
