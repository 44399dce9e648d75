package delayed

import (
	"bytes"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// The records are:
//
//	due id      a message: flags, protocol version, six strings, properties, payload
//	due id 'p'  an empty marker: the message has been published
//
// due is in nanoseconds since 1970. Both numbers are big-endian, so the records are sorted by due time.
const (
	keySize      = 2 * bucket.OrderedSize
	markerSuffix = "p"

	flagQoSMask = 3
	flagRetain  = 4
	flagInline  = 8
	flagRepeat  = 16
)

// Message is a delayed message with the identity of its publisher.
type Message struct {
	ID  int64 // assigned by Admit
	Due time.Time
	// Publish has the target topic, without $delayed/ and the time.
	Publish packets.Publish
	// SentTo is the topic that the client published to, if a hook rewrote it to $delayed/.
	SentTo string
	// Repeat means that subscribers may get, or may have got, another copy.
	Repeat bool

	ClientID, Username, Listener, Remote string
	Version                              packets.Version
	Inline                               bool // the publisher is the program itself
}

func keyOf(due time.Time, id int64) string {
	return string(bucket.AppendOrdered(bucket.AppendOrdered(nil, clock.Nanoseconds(due)), id))
}

func idIn(key string) int64 { return bucket.Ordered(key[bucket.OrderedSize:]) }

// encode returns the value of the message's record.
func (m *Message) encode() ([]byte, error) {
	pk := &m.Publish
	flags := pk.QoS
	if pk.Retain {
		flags |= flagRetain
	}
	if m.Inline {
		flags |= flagInline
	}
	if m.Repeat {
		flags |= flagRepeat
	}
	properties := pk.Properties
	properties.Unset(packets.PropTopicAlias)
	encoded, err := properties.Append(nil, packets.TypePublish)
	value := []byte{flags, byte(m.Version)}
	for _, s := range []string{pk.Topic, m.SentTo, m.ClientID, m.Username, m.Listener, m.Remote} {
		value = bucket.AppendField(value, s)
	}
	return append(bucket.AppendField(value, encoded), pk.Payload...), err
}

// decode returns the message in a record, which does not alias value. ok is false for a marker or a damaged record.
func decode(key string, value []byte) (m *Message, ok bool) {
	if len(key) != keySize {
		return nil, false
	}
	m = &Message{Due: clock.FromUnix(0, bucket.Ordered(key)), ID: idIn(key)}
	fields, pk := bucket.Reader{Rest: bytes.Clone(value)}, &m.Publish
	flags := byte(fields.Number())
	pk.QoS, pk.Retain, m.Inline = min(flags&flagQoSMask, 2), flags&flagRetain != 0, flags&flagInline != 0
	m.Repeat = flags&flagRepeat != 0
	m.Version = packets.Version(fields.Number())
	for _, s := range []*string{&pk.Topic, &m.SentTo, &m.ClientID, &m.Username, &m.Listener, &m.Remote} {
		*s = string(fields.Field())
	}
	_, err := pk.Properties.Decode(fields.Field(), packets.TypePublish)
	pk.Payload = fields.Rest
	return m, err == nil && !fields.Short
}
