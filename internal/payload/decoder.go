package payload

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// Format is a way to encode a payload, named as in the configuration.
type Format string

// The formats.
const (
	FormatCBOR        Format = "cbor"
	FormatMessagePack Format = "msgpack"
	FormatProtobuf    Format = "protobuf"
	FormatSparkplug   Format = "sparkplug"
)

// Choice specifies the payload format for a set of topic filters.
type Choice struct {
	Filters []string
	Format  Format
	Schema  *Schema // for FormatProtobuf
}

// Decoder selects the format of each payload and decodes it. The zero value and nil recognize only what a
// message itself declares, by its Content Type or a Sparkplug topic. It may be used from any goroutine.
type Decoder struct {
	choices atomic.Pointer[[]Choice]
	births  Births
}

// Choose replaces the choices. The first matching choice wins, and overrides what a message
// itself declares.
func (d *Decoder) Choose(choices []Choice) { d.choices.Store(&choices) }

// FormatOf returns the format of a message, or "" if it has no supported format. It does not allocate.
func (d *Decoder) FormatOf(topic, contentType string) Format {
	if c := d.choice(topic, ""); c != nil {
		return c.Format
	}
	if _, rest := trimSparkplug(topic, d != nil && d.births.tenants.Load()); rest != "" {
		return FormatSparkplug
	}
	return formatOfType(contentType)
}

// Births returns the Sparkplug birth certificates that the decoder uses.
func (d *Decoder) Births() *Births { return &d.births }

// Decode reads the payload of a message on a topic in a format. Protobuf needs a choice with a
// schema for the topic. Sparkplug metrics get their names and types from the device's latest birth;
// see [Sparkplug] for the result if that is unknown.
func (d *Decoder) Decode(format Format, topic string, b []byte) (any, error) {
	return d.decode(format, topic, b, birthSelector{latest: true})
}

func (d *Decoder) decode(format Format, topic string, b []byte, when birthSelector) (any, error) {
	switch format {
	case FormatCBOR:
		return CBOR(b)
	case FormatMessagePack:
		return MessagePack(b)
	case FormatSparkplug:
		return new(sparkplugReader).read(b, d.birthOf(topic, when))
	case FormatProtobuf:
		if c := d.choice(topic, FormatProtobuf); c != nil {
			return c.Schema.Decode(b)
		}
		return nil, errors.New("no schema is configured for this topic; add one under payloads in the configuration")
	}
	return nil, fmt.Errorf("unknown format %q", format)
}

// AsJSONAt returns the payload of a message as JSON if it has one of the formats, else b itself.
// An empty payload, which removes a retained message, has none. received is when the broker
// received the message, zero if that is unknown, and selects the Sparkplug birth. The result is
// meant to be forwarded, so a Sparkplug integer whose sign is unknown is an error.
func (d *Decoder) AsJSONAt(received time.Time, topic, contentType string, b []byte) ([]byte, error) {
	return d.asJSON(topic, contentType, b, birthSelector{at: received})
}

// AsJSON is like AsJSONAt, but uses the latest Sparkplug birth.
func (d *Decoder) AsJSON(topic, contentType string, b []byte) ([]byte, error) {
	return d.asJSON(topic, contentType, b, birthSelector{latest: true})
}

func (d *Decoder) asJSON(topic, contentType string, b []byte, when birthSelector) ([]byte, error) {
	var value any
	var err error
	switch format := d.FormatOf(topic, contentType); {
	case format == "" || len(b) == 0:
		return b, nil
	case format == FormatSparkplug:
		value, err = d.exactSparkplug(topic, b, when)
	default:
		value, err = d.decode(format, topic, b, when)
	}
	if err != nil {
		return nil, err
	}
	return JSON(value)
}

var errUntyped = errors.New("the sign of a Sparkplug integer is unknown because no known birth certificate defines its data type; request a rebirth from the edge node")

func (d *Decoder) exactSparkplug(topic string, b []byte, when birthSelector) (any, error) {
	var r sparkplugReader
	value, err := r.read(b, d.birthOf(topic, when))
	if err == nil && r.incomplete && d != nil {
		d.births.countUnknown(topic)
	}
	if err == nil && r.untyped {
		return nil, errUntyped
	}
	return value, err
}

// birthOf returns the definitions that apply to a message, nil if there are none. d may be nil.
func (d *Decoder) birthOf(topic string, when birthSelector) *scope {
	if d == nil {
		return nil
	}
	device, kind := d.births.sparkplugTopic(topic)
	if kind == notSparkplug || kind == birthMessage {
		return nil
	}
	return d.births.find(device, when).scope()
}

// choice returns the first choice for a topic with the given format, or with
// any format if that is "".
func (d *Decoder) choice(topic string, format Format) *Choice {
	if d == nil || d.choices.Load() == nil {
		return nil
	}
	choices := *d.choices.Load()
	for i := range choices {
		for _, filter := range choices[i].Filters {
			if (format == "" || choices[i].Format == format) && topics.Match(filter, topic) {
				return &choices[i]
			}
		}
	}
	return nil
}

// mediaTypes are the suffixes of the media types registered with IANA (application/cbor, +cbor,
// application/vnd.msgpack), and of two older ones for MessagePack that are still common.
var mediaTypes = []struct {
	end    string
	format Format
}{
	{"/cbor", FormatCBOR},
	{"+cbor", FormatCBOR},
	{"/vnd.msgpack", FormatMessagePack},
	{"/msgpack", FormatMessagePack},
	{"/x-msgpack", FormatMessagePack},
}

func formatOfType(contentType string) Format {
	name, _, _ := strings.Cut(contentType, ";")
	name = strings.TrimSpace(name)
	for _, known := range mediaTypes {
		if start := len(name) - len(known.end); start >= 0 && strings.EqualFold(name[start:], known.end) {
			return known.format
		}
	}
	return ""
}
