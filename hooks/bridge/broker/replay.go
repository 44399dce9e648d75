package broker

import (
	"bytes"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// A remote broker answers a subscription by replaying its retained messages. On a topic that is bridged in both
// directions, the bridge discards a replayed value that the local broker has replaced or deleted.
//
// MQTT does not distinguish a replayed message from a new or queued one. So only the first retained message for each
// topic and subscription counts as replayed.
// The callers of this file's methods hold Target.mu, except where a method takes it.

// maxReplayedTopics ends a replay that a steady stream of new topics would prolong forever.
const maxReplayedTopics = 1_000_000

// maxBacklogWait limits the wait for a replay behind queued messages, which steady traffic would prolong forever.
const maxBacklogWait = 10 * time.Minute

// replay is a connection's state for this file.
type replay struct {
	temporary bool // the last SUBSCRIBE was that of replayNested

	granted []subscription    // those whose retained messages are arriving
	seen    map[digest]int    // how many have arrived, by record key
	ids     map[uint16]digest // their record keys, by packet ID

	grantedAt  time.Time // when the last subscription was granted, or the session resumed
	lastActive time.Time // when the last replayed or queued message arrived
	barrier    int       // the number of the PINGREQ that was sent since then, or 0
}

// topicValue identifies a payload on a remote topic.
type topicValue struct{ key, payload digest }

func (r *replay) markActive() { r.lastActive, r.barrier = time.Now(), 0 }

// beginReplay initializes a new connection's state. An interrupted replay continues in a resumed session.
// isFirst is true for the first connection since the Target was opened.
func (t *Target) beginReplay(c *conn, isFirst bool) {
	c.replay = replay{seen: make(map[digest]int), ids: make(map[uint16]digest), grantedAt: time.Now(), lastActive: time.Now()}
	if r := c.session.interrupted; len(r.granted) > 0 {
		c.replay.granted, c.replay.seen, c.replay.ids = r.granted, r.seen, r.ids
	}
	c.session.interrupted = replay{}
	if isFirst && (!c.sessionPresent || !c.replays()) { // no replay of an earlier run is expected
		t.records.clearFormer()
	}
}

// interruptReplay saves a closed connection's state. A SUBSCRIBE may have started a replay although its SUBACK was lost.
// With MQTT 3, the repeated SUBSCRIBE starts a replay in any case, and expecting two could discard a new message.
func (t *Target) interruptReplay(c *conn) {
	if len(c.replay.granted) == 0 && c.version == packets.V5 {
		for i := range c.subscribing {
			t.expectReplay(c, &c.subscribing[i])
		}
	}
	c.session.interrupted = c.replay
}

// replays reports whether a subscription causes a replay. In a resumed session, only MQTT 3 replays [MQTT-3.8.4-3].
func (c *conn) replays() bool {
	return !c.sessionPresent || c.version != packets.V5
}

// expectReplay records that a subscription was granted.
func (t *Target) expectReplay(c *conn, s *subscription) {
	if r := &c.replay; t.offline != nil && c.replays() && s.share == "" {
		r.granted, r.grantedAt = append(r.granted, *s), time.Now()
		r.markActive()
	}
}

// extendReplay is called for each message of QoS 1 or 2. In a resumed session, a new replay follows the queued messages.
// An interrupted one precedes them.
func (t *Target) extendReplay(c *conn) {
	if r := &c.replay; len(r.granted) > 0 && c.sessionPresent && c.replays() && len(t.out) > 0 && time.Since(r.grantedAt) < maxBacklogWait {
		r.markActive()
	}
}

// addFormerValue records a value that a replay may still contain after the topic's record has changed.
func (t *Target) addFormerValue(key, payload digest) {
	if len(t.in) > 0 {
		t.records.addFormer(topicValue{key, payload})
	}
}

// trackReplayed reports whether a retained message is part of a replay or repeats one that was, and records it if so.
// A redelivered message keeps its packet ID [MQTT-4.4.0-1], but a restart loses the IDs along with the counts.
func (c *conn) trackReplayed(key digest, pk *packets.Publish) bool {
	r := &c.replay
	repeated := pk.Dup && c.mayRepeatReplay() && (r.seen[key] == 0 || r.ids[pk.PacketID] == key)
	if !c.countReplayed(key, pk.Topic) && !repeated {
		return false
	}
	if repeated {
		r.markActive()
	}
	r.ids[pk.PacketID] = key
	return true
}

// countReplayed reports whether a retained message is part of a replay, and counts it if so.
func (c *conn) countReplayed(key digest, topic string) bool {
	r, copies := &c.replay, 0
	all := r.granted
	if len(all) == 0 && !c.sessionPresent && !c.announced { // a replay may precede its SUBACK
		all = c.subscribing
	}
	for i := range all {
		if topics.Match(all[i].filter, topic) {
			copies++
		}
	}
	if r.seen[key] >= copies {
		return false
	}
	if len(r.seen) < maxReplayedTopics {
		r.seen[key]++
		r.markActive()
	}
	return true
}

// mayRepeatReplay reports whether a redelivered message may be part of a replay that was interrupted.
func (c *conn) mayRepeatReplay() bool {
	return len(c.replay.granted) > 0 || c.subscribing != nil && c.replays()
}

// isOutdated reports whether the local broker has replaced or deleted a replayed value.
func (t *Target) isOutdated(c *conn, local *packets.Publish, v topicValue) bool {
	current, inbound := t.offline.Retained(local.Topic)
	record, _ := t.records.get(v.key)
	switch {
	case c.sessionPresent && local.QoS > 0 && !c.mayRepeatReplay(): // it may be a queued message
		return false
	case current.Message != nil && bytes.Equal(current.Payload, local.Payload): // it may be a repeated command
		return false
	case inbound, record.payload != v.payload && !t.records.isFormer(v):
		return false
	case current.Message == nil && local.Properties.MessageExpiryInterval > 0 && !record.superseded: // it has outlived the local copy
		return false
	}
	out, _ := find(t.out, local.Topic)
	return out != nil
}

// advanceReplay ends the replay once it is quiet.
func (t *Target) advanceReplay(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &c.replay
	if len(r.granted) == 0 || c.subscribing != nil || c.unsubscribing || c.sync.awaitsAck || len(c.sync.lookup) > 0 {
		return
	}
	if t.isQuiet(c) {
		t.replayNested(c)
		r.granted, r.seen, r.ids = nil, make(map[digest]int), make(map[uint16]digest)
		t.records.clearFormer()
	}
}

// isQuiet reports whether no replayed message has arrived for lookupQuietTime, and for a round trip after that. Without the
// round trip, the link may be dead, and the next connection would repeat the replay.
func (t *Target) isQuiet(c *conn) bool {
	r := &c.replay
	if r.barrier > 0 {
		return c.pingresps >= r.barrier
	}
	if quiet := time.Since(r.lastActive); quiet >= lookupQuietTime && (!c.awaitsLocalBroker() || quiet >= t.o.Timeout+lookupQuietTime) {
		r.barrier = c.sendPingreq()
	}
	return false
}

// awaitsLocalBroker reports whether the remote broker may be waiting for acknowledgments before it sends more.
func (c *conn) awaitsLocalBroker() bool {
	for _, a := range c.session.inbound {
		if a.conn == c && !a.receivedAt.After(c.replay.lastActive.Add(lookupInterval)) {
			return true
		}
	}
	return false
}

// replayNested asks for the nested topics that the replay lacked, because RabbitMQ replays nothing for a wildcard. It
// unsubscribes in the same write, so that new messages do not arrive twice.
func (t *Target) replayNested(c *conn) {
	if t.o.NoUnsubscribe || c.refused != nil {
		return
	}
	var exact []subscription
	for _, s := range c.replay.granted {
		for _, p := range s.nested {
			if !strings.ContainsAny(p.filter, "+#") && c.replay.seen[t.recordKey(c.addrIndex, p.filter)] == 0 {
				exact, c.session.lookupFilters = append(exact, subscription{mapping: p}), append(c.session.lookupFilters, p.filter)
			}
		}
	}
	if len(exact) > 0 {
		c.sendSubscribe(exact, 0)
		c.replay.temporary = true
		c.unsubscribe(c.session.lookupFilters)
	}
}
