package broker

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// With SyncNever, the bridge stores a checksum of the last value that has crossed on each topic. A new session needs a
// replay, and MQTT 3 cannot subscribe without one; that must not repeat a command that a device has since cleared or replaced.
// After an overflow of the queue, the checksums show which outbound values were dropped.
// A value without a record counts as new, since it may be.

// crossedValues has those checksums, by their key in the notebook. It is guarded by notes.mu.
type crossedValues struct {
	sums    map[string]string
	unsaved map[string]bool
}

func crossedRecord(topic string, payload []byte) (key, sum string) {
	return fmt.Sprintf("%s%.16x", crossedPrefix, sha256.Sum256([]byte(topic))), strconv.FormatUint(uint64(crc32.ChecksumIEEE(payload)), 16)
}

// findCrossed reports whether a topic has a record, and whether that is of this value.
func (n *notes) findCrossed(topic string, payload []byte) (known, same bool) {
	key, sum := crossedRecord(topic, payload)
	n.mu.Lock()
	defer n.mu.Unlock()
	before, known := n.crossed.sums[key]
	return known, before == sum
}

// swapCrossed records a topic's value, and reports whether it was recorded already.
func (n *notes) swapCrossed(topic string, payload []byte) (same bool) {
	key, sum := crossedRecord(topic, payload)
	n.mu.Lock()
	defer n.mu.Unlock()
	r := &n.crossed
	before, known := r.sums[key]
	switch {
	case len(payload) == 0:
		delete(r.sums, key)
	case before == sum, !known && len(r.sums) >= maxTrackedTopics:
		return known
	default:
		r.sums[key] = sum
	}
	r.unsaved[key] = true
	wakeup.Signal(n.wake)
	return false
}

// forgetCrossed deletes the records, which become outdated without SyncNever.
func (n *notes) forgetCrossed() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key := range n.crossed.sums {
		n.crossed.unsaved[key] = true
	}
	clear(n.crossed.sums)
}

// takeUnsaved returns the records to write or delete.
func (r *crossedValues) takeUnsaved() (all []mqtt.Note) {
	for key := range r.unsaved {
		note := mqtt.Note{Key: key}
		if sum, ok := r.sums[key]; ok {
			note.Value = []byte(sum)
		}
		all = append(all, note)
	}
	clear(r.unsaved)
	return all
}

func (t *Target) recordsCrossed() bool { return t.o.RetainedSync == SyncNever && t.queue != nil }

// recordLocalCopies records the inbound values that crossed before recording began, and are still retained here.
func (t *Target) recordLocalCopies() {
	if !t.recordsCrossed() {
		return
	}
	t.queue.RangeRetained(t.localInboundFilters(), func(topic string, _ []byte) bool {
		local, fromBridge := t.offline.Retained(topic)
		if known, _ := t.notes.findCrossed(topic, nil); fromBridge && !known {
			t.notes.swapCrossed(topic, local.Payload)
		}
		return true
	})
}

// recordReceived records an inbound value, and reports whether it is the replay of one that has crossed on an inbound-only topic.
func (t *Target) recordReceived(a *arrival, pk *packets.Publish, topic string) (repeated bool) {
	same := t.notes.swapCrossed(topic, pk.Payload)
	isReplay := (a.replayed || a.leftover) && len(pk.Payload) > 0
	if !isReplay || a.twoWay {
		return false
	}
	mayRenew := a.fromBridge && pk.Properties.MessageExpiryInterval > 0
	return same && !mayRenew
}

// isDownloaded reports whether SyncNever can omit a subscription's replay, although other inbound topics have changed.
func (t *Target) isDownloaded(c *conn, s *subscription) bool {
	isNew := func(p mapping) bool { return !strings.Contains(c.sync.downloaded, p.storedForm()) }
	return t.recordsCrossed() && c.version == packets.V5 && !isNew(s.mapping) && !slices.ContainsFunc(s.nested, isNew)
}

// awaitUnsent lets the queued messages cross, and returns a function that reports whether a topic's value has not.
func (t *Target) awaitUnsent(ctx context.Context, c *conn) func(topic string) bool {
	since, began := time.UnixMilli(t.notes.get().RecordedSince), time.Now()
	t.await(ctx, c, t.queue.Barrier())
	return func(topic string) bool {
		local, fromBridge := t.offline.Retained(topic)
		mayBeQueued := local.PublishedAt.After(began) && !local.PublishedAt.After(time.Now())
		if local.Message == nil || fromBridge || mayBeQueued || local.PublishedAt.Before(since) {
			return false
		}
		_, same := t.notes.findCrossed(topic, local.Payload)
		return !same
	}
}
