package mqtt

import (
	"encoding/binary"
	"time"
	"unsafe"

	"github.com/linnetmq/linnet/packets"
)

// Message is an Application Message that outlives its PUBLISH packet because it is queued, in flight or
// retained. It is immutable and shared by its receivers.
type Message struct {
	// Topic is the Topic Name.
	Topic string
	// Payload must not be changed.
	Payload []byte
	// QoS is the QoS of the PUBLISH. Each receiver gets it capped at its granted QoS.
	QoS byte
	// Retain reports whether the publisher set the RETAIN flag.
	Retain bool
	// Origin is the ClientID of the publisher, or "inline" for the embedding program.
	Origin string

	// properties are the encoded v5 properties forwarded unchanged, without
	// their length and without expiry, alias and subscription identifiers.
	properties []byte
	// expires is when the message expires; 0 means never.
	expires instant
}

// size returns the number of bytes that the message counts against queue limits.
func (m *Message) size() int64 { return messageSize(m.Topic, m.Payload, m.properties) }

func messageSize(topic string, payload, properties []byte) int64 {
	return int64(len(topic) + len(payload) + len(properties) + messageOverhead)
}

// newMessage allocates a Message and an empty slice with room for n bytes, in
// one allocation if n is small.
func newMessage(n int) (*Message, []byte) {
	switch {
	case n <= 32:
		return messageWith[[32]byte]()
	case n <= 64:
		return messageWith[[64]byte]()
	case n <= 128:
		return messageWith[[128]byte]()
	case n <= 256:
		return messageWith[[256]byte]()
	case n <= 512:
		return messageWith[[512]byte]()
	}
	return new(Message), make([]byte, 0, n)
}

func messageWith[A [32]byte | [64]byte | [128]byte | [256]byte | [512]byte]() (*Message, []byte) {
	m := new(struct {
		message Message
		bytes   A
	})
	return &m.message, unsafe.Slice((*byte)(unsafe.Pointer(&m.bytes)), len(m.bytes))[:0] //nolint:gosec // an array of a type parameter has no slices
}

// messageOverhead is the fixed cost of a queued message in bytes.
const messageOverhead = 128

func (m *Message) expired(now instant) bool { return m.expires != 0 && now >= m.expires }

// Properties decodes the message's v5 properties; ok is false if it has none.
func (m *Message) Properties() (p packets.Properties, ok bool) {
	if len(m.properties) == 0 {
		return p, false
	}
	return decodeForwarded(m.properties), true
}

// secondsLeft is the remaining time in whole seconds, rounded up, at least 0.
func secondsLeft(expires, now instant) uint32 {
	if expires <= now {
		return 0
	}
	return uint32((time.Duration(expires-now) + time.Second - 1) / time.Second)
}

// appendForwarded appends to dst the properties of a PUBLISH that are forwarded to the receivers unaltered
// [MQTT-3.3.2-4] [MQTT-3.3.2-15] [MQTT-3.3.2-16] [MQTT-3.3.2-17] [MQTT-3.3.2-18] [MQTT-3.3.2-20], without
// their length.
func appendForwarded(dst []byte, p packets.Properties) ([]byte, error) {
	p.Unset(packets.PropMessageExpiryInterval)
	p.Unset(packets.PropTopicAlias)
	p.Unset(packets.PropSubscriptionID)
	p.Unset(packets.PropWillDelayInterval)
	start := len(dst)
	dst, err := p.Append(dst, packets.TypePublish)
	if err != nil {
		return dst[:start], err
	}
	skip := 1
	for dst[start+skip-1]&0x80 != 0 {
		skip++
	}
	return append(dst[:start], dst[start+skip:]...), nil
}

// decodeForwarded is the inverse of appendForwarded.
func decodeForwarded(b []byte) packets.Properties {
	var p packets.Properties
	whole := append(binary.AppendUvarint(make([]byte, 0, len(b)+4), uint64(len(b))), b...)
	if _, err := p.Decode(whole, packets.TypePublish); err != nil {
		return packets.Properties{} // they were encoded by appendForwarded, so this cannot happen
	}
	return p
}
