package rocketmq

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// encoder converts the broker's messages to RocketMQ's.
type encoder struct {
	topic, group, tag, keys, payload *bridge.Template // payload may be nil
	format                           Format
}

// outbound is an in-flight message.
type outbound struct {
	origin       *bridge.Message
	topic, group string
	message      pack // without its type and body, which are appended last
	system       pack // its system_properties
	body         []byte
	expires      time.Time // zero: never
	done         func(error)
}

// These are the limits of RocketMQ: TopicValidator, and maxMessageGroupSize of the proxy,
// which a group must be below.
const (
	maxTopic = 127
	maxGroup = 63
)

func (t *Target) encode(m *bridge.Message) *outbound {
	e := t.encoder
	s := &outbound{origin: m, topic: legalTopic(e.topic.Text(m)), group: legalGroup(e.group.Text(m))}
	at := m.At
	if at.IsZero() {
		at = time.Now()
	}
	if left := m.Properties.MessageExpiryInterval; left > 0 {
		s.expires = time.Now().Add(time.Duration(left) * time.Second)
	}
	s.message = t.resource(s.topic)
	for name, value := range properties(m) {
		s.message = s.message.entry(2, name, value)
	}
	s.system = pack{}.text(1, clean(e.tag.Text(m)))
	for key := range strings.FieldsSeq(clean(e.keys.Text(m))) {
		s.system = s.system.text(2, key)
	}
	const identity = 1
	s.system = s.system.text(3, t.messageID()).number(5, identity).
		part(7, pack{}.number(1, uint64(at.Unix())).number(2, uint64(at.Nanosecond()))). //arch:ok it is shown
		text(8, t.host)
	switch {
	case e.payload != nil:
		s.body = e.payload.Append(nil, m)
	case e.format == JSON || m.Event != bridge.Published:
		s.body = m.JSON()
	default:
		s.body = m.Payload
	}
	return s
}

// resource encodes a topic as the first field of a message or request.
func (t *Target) resource(topic string) pack {
	return pack{}.part(1, pack{}.text(1, t.options.Namespace).text(2, topic))
}

// messageID identifies a message, also for consumers: one that arrives twice after a lost
// connection keeps its ID. RocketMQ's tools read the time from it: version 1, 8 bytes for
// the producer, the seconds since 2021, and a number (message_id_codec.go of
// github.com/apache/rocketmq-clients).
func (t *Target) messageID() string {
	id := append([]byte{1}, t.id[:]...)
	id = binary.BigEndian.AppendUint32(id, uint32(time.Since(idEpoch)/time.Second))
	id = binary.BigEndian.AppendUint32(id, t.number.Add(1))
	return strings.ToUpper(hex.EncodeToString(id))
}

var idEpoch = time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC)

// messageType is a RocketMQ message type. A topic accepts one type or all.
type messageType uint64

const (
	normal messageType = 1 + iota
	fifo
	delay
	transaction
)

func (m messageType) String() string {
	switch m {
	case normal:
		return "NORMAL"
	case fifo:
		return "FIFO"
	case delay:
		return "DELAY"
	case transaction:
		return "TRANSACTION"
	}
	return fmt.Sprint(uint64(m))
}

// request builds the SendMessage request, including the gRPC prefix, for the given message type.
func (s *outbound) request(kind messageType) []byte {
	system := s.system.number(6, uint64(kind))
	if kind == fifo {
		system = system.text(17, s.group)
	}
	message := s.message.part(3, system)
	size := len(message)
	if len(s.body) > 0 {
		size += protowire.SizeTag(4) + protowire.SizeBytes(len(s.body))
	}
	request := make(pack, prefixSize, prefixSize+protowire.SizeTag(1)+protowire.SizeBytes(size))
	request = protowire.AppendVarint(protowire.AppendTag(request, 1, protowire.BytesType), uint64(size))
	request = append(request, message...)
	if len(s.body) > 0 {
		request = protowire.AppendBytes(protowire.AppendTag(request, 4, protowire.BytesType), s.body)
	}
	binary.BigEndian.PutUint32(request[1:], uint32(len(request)-prefixSize))
	return request
}

// properties returns the headers of a message. RocketMQ allows one per name, so a repeated User Property is
// joined with commas. It does not accept control characters, so a value that has any is encoded in Base64,
// and its name gets the suffix "_base64".
func properties(m *bridge.Message) map[string]string {
	all := make(map[string]string, 8+len(m.Properties.User))
	for name, value := range m.Headers() {
		name = clean(name)
		if reserved(name) {
			name = "user." + name
		}
		if !isClean(value) {
			name, value = name+"_base64", base64.StdEncoding.EncodeToString([]byte(value))
		}
		if old, twice := all[name]; twice {
			value = old + "," + value
		}
		all[name] = value
	}
	return all
}

// reserved reports whether a name is like those that RocketMQ reserves (MessageConst): capitals, digits and
// underscores, or two underscores at the beginning.
func reserved(name string) bool {
	return strings.HasPrefix(name, "__") || strings.Trim(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == ""
}

// legalTopic turns a string into a name that RocketMQ allows.
func legalTopic(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '_', r == '-':
			return r
		case r == '/': //arch:ok RocketMQ has no levels
			return '-'
		}
		return '_'
	}, text)
}

// legalGroup returns a group name that RocketMQ allows. A string that is too long or not clean is replaced by
// its hash.
func legalGroup(text string) string {
	switch {
	case strings.TrimSpace(text) == "":
		return "linnet" // messages of the broker itself
	case len(text) <= maxGroup && isClean(text):
		return text
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

func isClean(text string) bool {
	return utf8.ValidString(text) && strings.IndexFunc(text, unicode.IsControl) < 0
}

// clean substitutes an underscore for each character that RocketMQ does not accept in strings.
func clean(text string) string {
	if isClean(text) && !strings.Contains(text, "|") {
		return text
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == utf8.RuneError || r == '|' {
			return '_'
		}
		return r
	}, text)
}
