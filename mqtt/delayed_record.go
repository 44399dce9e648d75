package mqtt

import (
	"bytes"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

const (
	delayedNotebook = "delayed"
	delayedKeySize  = 2 * bucket.OrderedSize
	delayedInline   = 8   // a bit beside those of flagsOf
	publishedSuffix = "p" // makes the key of a message that of the note that it is published
)

// DelayedMessage is a pending message that was published to $delayed/.
type DelayedMessage struct {
	// ID identifies the message for DeleteDelayed.
	ID int64
	// Due is when it will be published.
	Due time.Time
	// Publish holds the message, with its target topic: without $delayed/ and the time.
	Publish packets.Publish
	// ClientID, Username, Listener and Remote describe the publisher.
	ClientID, Username, Listener string
	Remote                       Remote

	version packets.Version
	inline  bool
	sentTo  string // its publisher's topic, if hooks have rewritten that to $delayed/
}

// appendDelayed appends the value of a delayed message's record.
func appendDelayed(dst []byte, c *Client, pk *packets.Publish, sentTo string) ([]byte, error) {
	flags := flagsOf(pk.QoS, pk.Retain)
	if c.inline {
		flags |= delayedInline
	}
	properties := pk.Properties
	properties.Unset(packets.PropTopicAlias)
	encoded, err := properties.Append(nil, packets.TypePublish)
	dst = append(dst, flags, byte(c.version))
	for _, text := range []string{pk.Topic, sentTo, c.clientID, c.username, c.listener, c.Remote().String()} {
		dst = bucket.AppendField(dst, text)
	}
	return append(bucket.AppendField(dst, encoded), pk.Payload...), err
}

// parseDelayed reads a record into a message that refers to nothing of it.
func parseDelayed(key string, value []byte) (m *DelayedMessage, ok bool) {
	if len(key) != delayedKeySize {
		return nil, false
	}
	m = &DelayedMessage{Due: clock.FromUnix(0, bucket.Ordered(key)), ID: bucket.Ordered(key[bucket.OrderedSize:])}
	fields, pk := bucket.Reader{Rest: bytes.Clone(value)}, &m.Publish
	flags := byte(fields.Number())
	pk.QoS, pk.Retain, m.inline = min(flags&flagQoSMask, 2), flags&flagRetain != 0, flags&delayedInline != 0
	m.version = packets.Version(fields.Number())
	var remote string
	for _, text := range []*string{&pk.Topic, &m.sentTo, &m.ClientID, &m.Username, &m.Listener, &remote} {
		*text = string(fields.Field())
	}
	m.Remote, _ = ParseRemote(remote) // one that cannot be read matches no rule about addresses
	_, err := pk.Properties.Decode(fields.Field(), packets.TypePublish)
	pk.Payload = fields.Rest
	return m, err == nil && !fields.Short
}

// publisher returns a client without a connection that represents the original publisher.
func (m *DelayedMessage) publisher(s *Server, values *[]clientValue) *Client {
	c := s.NewClient(nil, m.Listener, m.ClientID, m.inline)
	c.username, c.version = m.Username, m.version
	return c.impersonate(m.Listener, m.Remote, values)
}
