package mqtt

import (
	"fmt"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// appendPacket queues one control packet, which the next flush sends. It is
// for packets that are not on the hot path, and must not be called under a lock.
func (c *Client) appendPacket(pk packets.Packet) (err error) {
	set := c.hooks()
	if set.wantsSent() {
		defer c.closeOnPanic(&err)
	}
	if set.onPacketEncode != nil {
		pk = set.encodePacket(c, pk)
	}
	scratch := buffer.Borrow(buffer.Small)
	b, err := c.encode(scratch, pk)
	if err == nil {
		err = c.appendBytes(pk.Type(), b)
	}
	if err == nil {
		for _, notify := range set.onPacketSent {
			notify(c, pk, b)
		}
	}
	if cap(b) != cap(scratch) {
		buffer.Release(b)
	}
	buffer.Release(scratch)
	return err
}

// encode appends a packet's encoding to dst. Where the packet would exceed the client's Maximum Packet Size,
// optional properties are left out: its User Properties if that is enough, else its Reason String, else both
// [MQTT-3.4.2-2] [MQTT-3.4.2-3] [MQTT-3.5.2-2] [MQTT-3.5.2-3] [MQTT-3.6.2-2] [MQTT-3.6.2-3] [MQTT-3.7.2-2]
// [MQTT-3.7.2-3] [MQTT-3.9.2-1] [MQTT-3.9.2-2] [MQTT-3.11.2-1] [MQTT-3.11.2-2] [MQTT-3.14.2-3]
// [MQTT-3.14.2-4] [MQTT-3.15.2-2] [MQTT-3.15.2-3].
func (c *Client) encode(dst []byte, pk packets.Packet) ([]byte, error) {
	b, err := pk.Append(dst, c.version)
	p := optionalProperties(pk)
	if err != nil || p == nil || !c.exceeds(b) {
		return b, err
	}
	reason, user := p.ReasonString, p.User
	for _, try := range []struct {
		reason string
		user   []packets.UserProperty
	}{{reason, nil}, {"", user}, {"", nil}} {
		p.ReasonString, p.User = try.reason, try.user
		if b, err = pk.Append(dst, c.version); err != nil || !c.exceeds(b) {
			break
		}
	}
	return b, err
}

// exceeds reports whether an encoded packet is larger than the client accepts.
func (c *Client) exceeds(b []byte) bool {
	return c.maximumPacketSize > 0 && len(b) > int(c.maximumPacketSize)
}

// optionalProperties returns the properties of a packet whose Reason String and User Properties are purely
// informational, or nil for other packets.
func optionalProperties(pk packets.Packet) *packets.Properties {
	switch pk := pk.(type) {
	case *packets.Connack:
		return &pk.Properties
	case *packets.Puback:
		return &pk.Properties
	case *packets.Pubrec:
		return &pk.Properties
	case *packets.Pubrel:
		return &pk.Properties
	case *packets.Pubcomp:
		return &pk.Properties
	case *packets.Suback:
		return &pk.Properties
	case *packets.Unsuback:
		return &pk.Properties
	case *packets.Disconnect:
		return &pk.Properties
	case *packets.Auth:
		return &pk.Properties
	}
	return nil
}

// appendBytes queues one encoded packet.
func (c *Client) appendBytes(t packets.Type, b []byte) error {
	if c.exceeds(b) {
		return packets.ErrPacketTooLarge // [MQTT-3.1.2-24]
	}
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return errOutboundClosed
	}
	o.setBufferLocked(append(o.growLocked(len(b)), b...))
	if t == packets.TypePublish {
		o.messages++
		c.server.stats.sentPublish(c.shard, b[0]>>1, len(b))
	} else {
		c.server.stats.sent(c.shard, t, len(b))
	}
	o.closed = t == packets.TypeDisconnect // nothing may follow a DISCONNECT [MQTT-3.14.4-1]
	return nil
}

// appendFinalRaw queues a final reply for a client that does not speak MQTT.
func (o *outbound) appendFinalRaw(b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.closed {
		o.setBufferLocked(append(o.growLocked(len(b)), b...))
		o.closed = true
	}
}

// closeOnPanic is deferred around hooks that are called for this client on another client's goroutine. After
// a panic it closes this client's connection only.
func (c *Client) closeOnPanic(err *error) {
	if p := recover(); p != nil {
		c.server.panicked(p)
		*err = fmt.Errorf("panic: %v", p)
		c.kill(*err)
	}
}

func (set *hookSet) encodePacket(c *Client, pk packets.Packet) packets.Packet {
	for _, change := range set.onPacketEncode {
		if changed := change(c, pk); changed != nil {
			pk = changed
		}
	}
	return pk
}

// wantsSent reports whether any hook observes every outgoing packet.
func (set *hookSet) wantsSent() bool {
	return set.onPacketEncode != nil || set.onPacketSent != nil
}
