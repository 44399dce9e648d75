package broker

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Release 0.5 did not record the topics whose retained message it had discarded. For each address and topic, it stored
// half a SHA-256 hash of the payload that both brokers had, with one more byte after a local change.

// hasSentNothing reports whether a bridge without a stored state may have discarded values, but has delivered none.
func (t *Target) hasSentNothing() bool {
	return t.o.OfflineQueue != QueueAll && len(t.notes.oldHashes) == 0 && !t.predatesOfflineQueue()
}

// predatesOfflineQueue reports whether the store was upgraded from a release before 0.5, which queued everything.
func (t *Target) predatesOfflineQueue() bool {
	link, ok := t.link.(bridge.BacklogKeeper)
	return ok && link.KeepsBacklog(time.Unix(0, 0))
}

// convertHashes marks the topics whose local value release 0.5 has not sent. The broker must be serving.
func (t *Target) convertHashes() {
	hashes := t.notes.oldHashes
	if len(hashes) == 0 {
		return
	}
	if t.o.OfflineQueue != QueueAll {
		complete := t.queue.RangeRetained(t.Filters(), func(topic string, _ []byte) bool {
			if t.wasDiscarded(topic, hashes) {
				t.notes.addMissed(topic)
			}
			return true
		})
		if !complete {
			return
		}
	}
	t.notes.dropHashes()
}

func (t *Target) wasDiscarded(topic string, hashes map[string]string) bool {
	m, inbound := t.offline.Retained(topic)
	p, name := find(t.out, topic)
	if m.Message == nil || inbound || !t.o.OfflineQueue.discards(min(m.QoS, p.qos)) {
		return false
	}
	if in, local := find(t.in, name); in != nil && local != name {
		name += "\x00" + local
	}
	payload := sha256.Sum256(m.Payload)
	return !slices.ContainsFunc(t.servers, func(s client.Target) bool {
		return hashes[fmt.Sprintf("%.16x", sha256.Sum256([]byte(s.Address+"\x00"+name)))] == string(payload[:sha256.Size/2])
	})
}

// dropHashes lets the next save delete the hashes, after it has stored the missed topics.
func (n *notes) dropHashes() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.oldHashes, n.converted = nil, true
	wakeup.Signal(n.wake)
}
