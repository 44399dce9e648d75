package broker

import (
	"hash/maphash"

	"github.com/linnetmq/linnet/packets"
)

const (
	// aliasSize is what a Topic Alias adds to a PUBLISH.
	aliasSize = 3
	// maxAliases and maxAliasedTopic limit the memory for aliases.
	maxAliases, maxAliasedTopic = 10_000, 512
)

// aliasTable holds the outbound Topic Aliases of a connection. A topic gets one when it is sent for the second time, so
// that an upload of retained messages does not use them up. An alias is never reassigned: a broker that discards a
// PUBLISH unread would deliver the following ones on the wrong topic. It is guarded by Target.mu.
type aliasTable struct {
	maximum int // the remote broker's Topic Alias Maximum [MQTT-3.3.2-9]
	byTopic map[string]alias
	seen    map[uint64]struct{} // hashes of recent topics that have no alias
}

type alias struct {
	id    uint16
	known bool // the remote broker has the topic
}

func newAliasTable(maximum uint16) aliasTable {
	return aliasTable{min(int(maximum), maxAliases), map[string]alias{}, map[uint64]struct{}{}}
}

// apply adds an alias to a packet that is about to be sent, if there is one, and reports whether it did.
func (a *aliasTable) apply(pk *packets.Publish) bool {
	topic := pk.Topic
	entry, ok := a.byTopic[topic]
	if !ok {
		if len(a.byTopic) >= a.maximum || len(topic) <= aliasSize || len(topic) > maxAliasedTopic || !a.isRepeated(topic) {
			return false
		}
		entry.id = uint16(len(a.byTopic) + 1)
	}
	if pk.Properties.TopicAlias = entry.id; entry.known {
		pk.Topic = ""
	} else {
		a.byTopic[topic] = alias{entry.id, true}
	}
	return true
}

func (a *aliasTable) isRepeated(topic string) bool {
	key := maphash.String(hashSeed, topic)
	_, seen := a.seen[key]
	if len(a.seen) >= maxAliases {
		clear(a.seen)
	}
	a.seen[key] = struct{}{}
	return seen
}

// forget makes the next message repeat its topic. The remote broker may have refused one before reading its alias.
func (a *aliasTable) forget(topic string) {
	if entry, ok := a.byTopic[topic]; ok {
		a.byTopic[topic] = alias{id: entry.id}
	}
}
