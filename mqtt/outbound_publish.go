package mqtt

import (
	"encoding/binary"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// outgoing is a complete PUBLISH as it is sent to one receiver.
type outgoing struct {
	topic           string
	payload         []byte
	immutable       bool   // payload belongs to a Message and never changes
	properties      []byte // forwarded, encoded
	subscriptionIDs []uint32
	expiry          uint32
	hasExpiry       bool
	packetID        uint16
	alias           uint16
	qos             byte
	dup             bool
	retain          bool
	sample          instant // arrival time if it is sampled, else 0
}

func (pub *publication) outgoing(subscriptionIDs []uint32, retain bool, clk clock.Clock) outgoing {
	out := outgoing{topic: pub.topic, payload: pub.payload, properties: pub.properties, subscriptionIDs: subscriptionIDs, retain: retain}
	if pub.expires != 0 {
		out.hasExpiry, out.expiry = true, secondsLeft(pub.expires, clk.Now())
	}
	return out
}

// outgoing returns the PUBLISH for this delivery at the given time.
func (d *delivery) outgoing(now instant) outgoing {
	out := outgoing{
		topic: d.msg.Topic, payload: d.msg.Payload, immutable: true, properties: d.msg.properties, subscriptionIDs: d.subscriptionIDs,
		packetID: d.packetID, qos: d.qos, retain: d.retain,
	}
	if d.msg.expires != 0 {
		out.hasExpiry, out.expiry = true, secondsLeft(d.msg.expires, now) // [MQTT-3.3.2-6]
	}
	return out
}

// append encodes the PUBLISH directly, without validation: the topic, payload and properties were validated
// on arrival.
func (out *outgoing) append(dst []byte, v packets.Version) []byte {
	return append(out.appendHead(dst, v), out.payload...)
}

// appendHead appends everything before the payload.
func (out *outgoing) appendHead(dst []byte, v packets.Version) []byte {
	size := out.remaining(v)
	first := byte(packets.TypePublish)<<4 | out.qos<<1
	if out.dup {
		first |= 8
	}
	if out.retain {
		first |= 1
	}
	dst = packets.AppendHeader(dst, first, size)
	dst = append(dst, byte(len(out.topic)>>8), byte(len(out.topic)))
	dst = append(dst, out.topic...)
	if out.qos > 0 {
		dst = append(dst, byte(out.packetID>>8), byte(out.packetID))
	}
	if v == packets.V5 {
		dst = out.appendProperties(dst)
	}
	return dst
}

func (out *outgoing) remaining(v packets.Version) int {
	size := 2 + len(out.topic) + len(out.payload)
	if out.qos > 0 {
		size += 2
	}
	if v == packets.V5 {
		n := out.propertiesSize()
		size += varintSize(uint32(n)) + n
	}
	return size
}

func (out *outgoing) propertiesSize() int {
	n := len(out.properties)
	if out.hasExpiry {
		n += 5
	}
	if out.alias != 0 {
		n += 3
	}
	for _, id := range out.subscriptionIDs {
		n += 1 + varintSize(id)
	}
	return n
}

func (out *outgoing) appendProperties(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(out.propertiesSize())) // a Variable Byte Integer has the same encoding
	if out.hasExpiry {
		e := out.expiry
		dst = append(dst, byte(packets.PropMessageExpiryInterval), byte(e>>24), byte(e>>16), byte(e>>8), byte(e))
	}
	if out.alias != 0 {
		dst = append(dst, byte(packets.PropTopicAlias), byte(out.alias>>8), byte(out.alias))
	}
	for _, id := range out.subscriptionIDs {
		dst = binary.AppendUvarint(append(dst, byte(packets.PropSubscriptionID)), uint64(id))
	}
	return append(dst, out.properties...)
}

// size is the whole packet's size in bytes.
func (out *outgoing) size(v packets.Version) int {
	n := out.remaining(v)
	return 1 + varintSize(uint32(n)) + n
}

// refusesSize reports whether a PUBLISH is larger than the client accepts [MQTT-3.1.2-24].
func (c *Client) refusesSize(out *outgoing) bool {
	return c.maximumPacketSize > 0 && out.size(c.version) > int(c.maximumPacketSize)
}

// packet converts the PUBLISH to a packets.Publish for hooks. It shares the slices.
func (out *outgoing) packet() *packets.Publish {
	pk := &packets.Publish{
		Topic: out.topic, Payload: out.payload, QoS: out.qos, Dup: out.dup, Retain: out.retain, PacketID: out.packetID,
	}
	if len(out.properties) > 0 {
		pk.Properties = decodeForwarded(out.properties)
	}
	pk.Properties.SubscriptionIDs = out.subscriptionIDs
	pk.Properties.TopicAlias = out.alias
	if out.hasExpiry {
		pk.Properties.MessageExpiryInterval = out.expiry
		pk.Properties.Set(packets.PropMessageExpiryInterval)
	}
	return pk
}

func varintSize(n uint32) int {
	size := 1
	for n >= 0x80 {
		n >>= 7
		size++
	}
	return size
}

// appendPublish queues a PUBLISH, using a Topic Alias if the receiver allows it, and reports whether the
// buffer was still open. If pub is not nil, its router will flush the receiver.
func (c *Client) appendPublish(out *outgoing, pub *publication) (ok bool) {
	o := &c.out
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return false
	}
	if o.aliases.maximum > 0 {
		topic := out.topic
		defer func() { out.topic, out.alias = topic, 0 }()
		c.useAliasLocked(out)
	}
	size := out.size(c.version)
	c.encodeLocked(out, pub, size)
	o.messages++
	o.recordSampleLocked(out.sample)
	if pub == nil {
		o.mu.Unlock()
		c.server.stats.sentPublish(c.shard, out.qos, size)
		return true
	}
	r := pub.router
	r.touchLocked(c)
	o.mu.Unlock()
	r.traffic.countOut(out.qos, size)
	return true
}

// useAliasLocked gives the PUBLISH its topic's alias, unless that makes it too
// large for the client [MQTT-3.1.2-24]. c.out.mu is held.
func (c *Client) useAliasLocked(out *outgoing) {
	topic := out.topic
	alias, known := c.out.aliases.aliasFor(topic)
	out.alias = alias
	if known {
		out.topic = ""
	}
	if alias == 0 || !c.refusesSize(out) {
		return
	}
	out.topic, out.alias = topic, 0
	if !known {
		c.out.aliases.removeNewest(topic)
	}
}

// encodeLocked queues a PUBLISH of size bytes, without copying the payload if possible. o.mu is held.
func (c *Client) encodeLocked(out *outgoing, pub *publication, size int) {
	o, n := &c.out, len(out.payload)
	if out.immutable && n >= minimumShared {
		o.putLocked(out.appendHead(o.growLocked(size-n), c.version), payload{b: out.payload})
		return
	}
	if !pub.mayBorrow(n) {
		o.setBufferLocked(out.append(o.growLocked(size), c.version))
		return
	}
	buf := out.appendHead(o.growLocked(size-n), c.version)
	if !c.borrowLocked(pub.router, buf, out.payload) {
		o.setBufferLocked(append(buffer.Grow(buf, n), out.payload...))
	}
}

// aliasTable holds the Topic Aliases of the sending side of one connection:
// topics get an alias in order of their first use until the receiver's Topic
// Alias Maximum is reached [MQTT-3.3.2-9], or maximumAliasBytes.
type aliasTable struct {
	maximum uint16
	bytes   uint32 // approximate memory of byTopic
	byTopic map[string]uint16
}

// aliasFor returns the alias for a topic, and whether the receiver knows it
// already. Zero means none.
func (t *aliasTable) aliasFor(topic string) (alias uint16, known bool) {
	if t.maximum == 0 {
		return 0, false
	}
	if alias, ok := t.byTopic[topic]; ok {
		return alias, true
	}
	if len(t.byTopic) >= int(t.maximum) || t.bytes+aliasBytes(topic) > maximumAliasBytes {
		return 0, false
	}
	if t.byTopic == nil {
		t.byTopic = make(map[string]uint16)
	}
	alias = uint16(len(t.byTopic) + 1)
	t.byTopic[topic] = alias
	t.bytes += aliasBytes(topic)
	return alias, false
}

// maximumAliasBytes limits the memory for one client's outbound aliases. A Topic Alias Maximum of 65,535
// alone would allow too much.
const maximumAliasBytes = 256 << 10

func aliasBytes(topic string) uint32 { return uint32(len(topic)) + 48 }

// removeNewest revokes the most recent alias, which was never sent to the receiver.
func (t *aliasTable) removeNewest(topic string) {
	delete(t.byTopic, topic)
	t.bytes -= aliasBytes(topic)
}
