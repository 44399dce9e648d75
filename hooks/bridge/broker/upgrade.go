package broker

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/internal/client"
)

// Release 0.5 did not record the topics whose retained message it had discarded. For each address and topic, it stored
// half a SHA-256 hash of the payload that both brokers had, with one more byte after a local change.

// convertHashes marks the two-way topics whose local value release 0.5 has not sent, since a refresh would replace it.
// The broker must be serving.
func (t *Target) convertHashes() {
	hashes := t.notes.oldHashes
	if len(hashes) == 0 {
		return
	}
	if t.twoWay && t.o.OfflineQueue != QueueAll {
		complete := t.queue.RangeRetained(t.Filters(), func(topic string, _ []byte) bool {
			if t.isTwoWayTopic(topic) && t.wasDiscarded(topic, hashes) {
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
	if name != topic {
		name += "\x00" + topic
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
	signal(n.wake)
}
