package mqtt

import "github.com/linnetmq/linnet/packets"

// Most outgoing PUBLISH packets are plain: a topic and a small payload, without properties. This fast path
// encodes them straight from the publication, without building an outgoing.

// plainOverhead is the maximum size of a plain PUBLISH apart from its topic and payload.
const plainOverhead = 5 + 2 + 2 + 1

// isPlainFor reports whether the publication is plain for a connection, and not too large.
func (pub *publication) isPlainFor(c *Client, subscriptionIDs []uint32) bool {
	n := len(pub.payload)
	return len(pub.properties) == 0 && pub.expires == 0 && len(subscriptionIDs) == 0 && c.out.aliases.maximum == 0 && !pub.mayBorrow(n) &&
		(c.ns == nil || c.ns.contains(pub.topic)) &&
		(c.maximumPacketSize == 0 || uint64(len(pub.topic)+n+plainOverhead) <= uint64(c.maximumPacketSize))
}

// appendPlainLocked encodes a plain publication into an open outbound buffer. c.out.mu is held.
func (pub *publication) appendPlainLocked(c *Client, qos byte, retain bool, packetID uint16) {
	topic := pub.topic
	if c.ns != nil {
		topic = topic[len(c.ns.prefix):]
	}
	o, first, size := &c.out, byte(packets.TypePublish)<<4|qos<<1, 2+len(topic)+len(pub.payload)
	if retain {
		first |= 1
	}
	if qos > 0 {
		size += 2
	}
	if c.version == packets.V5 {
		size++
	}
	whole := 1 + varintSize(uint32(size)) + size
	b := packets.AppendHeader(o.growLocked(whole), first, size)
	b = append(append(b, byte(len(topic)>>8), byte(len(topic))), topic...)
	if qos > 0 {
		b = append(b, byte(packetID>>8), byte(packetID))
	}
	if c.version == packets.V5 {
		b = append(b, 0)
	}
	o.setBufferLocked(append(b, pub.payload...))
	o.messages++
	pub.router.traffic.countOut(qos, whole)
}

// sendPlain sends a plain publication for a delivery that is already in the window.
func (pub *publication) sendPlain(c *Client, d *delivery) {
	o := &c.out
	o.mu.Lock()
	if !o.closed {
		pub.appendPlainLocked(c, d.qos, d.retain, d.packetID)
		o.recordSampleLocked(d.sample())
		pub.router.touchLocked(c)
	}
	o.mu.Unlock()
}
