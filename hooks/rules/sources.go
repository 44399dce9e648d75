package rules

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/internal/value"
	"github.com/linnetmq/linnet/internal/publishermark"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Sources provides what expressions can query besides the message. Its functions are called concurrently
// while publishers wait, so they must answer from memory. Each may be nil.
type Sources struct {
	// Lookup returns the row of a table as JSON, nil if the table has none with that key.
	Lookup func(table, key string) ([]byte, error)
	// LookupValue, if it is not nil, is called instead of Lookup when the key is a number or a Boolean, which
	// it gets as JSON. It is for tables that may write the number 2.5 as 2.50 or 2,5.
	LookupValue func(table, key string) ([]byte, error)
	// Loaded reports whether a table can be looked up; see Hook.MissingTable.
	Loaded func(table string) bool
	// Decode returns a payload in a binary format as JSON, and any other as it is.
	Decode func(topic, contentType string, payload []byte) ([]byte, error)
	// DecodeAt, if it is not nil, is called instead of Decode, with the time at which the broker received the
	// message. It is for formats such as Sparkplug, where the meaning of a payload depends on earlier messages.
	DecodeAt func(at time.Time, topic, contentType string, payload []byte) ([]byte, error)
	// IsBinary reports whether a Content Type is that of such a format.
	IsBinary func(contentType string) bool
	// Tenants, if not nil, keeps a Publisher from giving a deleted tenant's queued messages to the next tenant with its name.
	Tenants *mqtt.Tenants
	// RetainedAt returns when a topic's retained message was published, or zero. It keeps a Publisher from replacing that
	// message with the result of an older dead letter.
	RetainedAt func(topic string) time.Time
	// MarksPublishers reports whether a Publisher adds a hash of the original publisher's ClientID to a message's route. A
	// consumer group with mqtt.OrderByClient needs it, or else treats the rule as one publisher.
	MarksPublishers func() bool
}

// withPublisher returns a rule's mark, and that of a message's publisher if it is needed; s may be nil.
func (s *Sources) withPublisher(mark string, m *bridge.Message) string {
	isNeeded := s != nil && s.MarksPublishers != nil && s.MarksPublishers()
	if !isNeeded || publishermark.IsRule(m.ClientID) { // an earlier rule has added it
		return mark
	}
	return mark + " " + publishermark.Of(m.ClientID)
}

// Origin describes to a rule's target where its payloads come from. With the zero value they are used as is.
type Origin struct {
	Sources *Sources // the rule's
	Made    bool     // the rule has a Value or Split, so the payloads are not the published ones
	// Envelope indicates that each payload is a JSON object with the topic, payload, QoS, retain flag and
	// properties of a message.
	Envelope bool
}

// forTemplates returns a message as templates read it.
func (o Origin) forTemplates(m *bridge.Message, templates ...*bridge.Template) (*bridge.Message, error) {
	if !o.Made && slices.ContainsFunc(templates, (*bridge.Template).ReadsPayload) && o.Sources.decodes() {
		decoded, err := o.Sources.decode(m)
		if err != nil {
			return nil, err
		}
		m = m.WithDecodedPayload(decoded)
	}
	return m, bridge.CheckPayload(m, templates...)
}

// relabel removes properties that are wrong for a new payload: a Content Type that would make others
// try to decode it, and a Payload Format Indicator that promises UTF-8 (MQTT 5.0, section 3.3.2.3.2).
func (o Origin) relabel(p *packets.Properties, payload []byte, rewritten bool) {
	if p.PayloadFormatIndicator == 1 && !utf8.Valid(payload) {
		p.Unset(packets.PropPayloadFormatIndicator)
	}
	if (o.Made || rewritten) && p.ContentType != "" && o.Sources != nil && o.Sources.IsBinary != nil && o.Sources.IsBinary(p.ContentType) {
		p.ContentType = ""
		p.Unset(packets.PropContentType)
	}
}

// lookup builds the function for a call like lookup("devices", client_id).
func (c *compiler) lookup(arguments []ast.Node) (function, error) {
	table, ok := arguments[0].(*ast.StringNode)
	if !ok {
		return nil, errors.New(`expected a quoted table name, for example lookup("devices", client_id)`)
	}
	if c.sources == nil || c.sources.Lookup == nil {
		return nil, errors.New("no lookup tables are configured")
	}
	c.tables[table.Value] = c.option
	byString, byValue := c.sources.Lookup, c.sources.LookupValue
	return func(r *evalContext, values []any) (any, error) {
		key, ok := keyOf(values[1])
		if !ok {
			return nil, value.ErrKinds
		}
		if err := r.spend(len(key) / value.BytesInStep); err != nil {
			return nil, err
		}
		find := byString
		if _, isString := values[1].(string); !isString && byValue != nil {
			find = byValue
		}
		row, err := find(table.Value, key)
		if row == nil || err != nil {
			return nil, err
		}
		if err := r.spend(len(row)); err != nil {
			return nil, err
		}
		return fromJSON(row)
	}, nil
}

// keyOf converts a value to a lookup key: 7 and "7" are the same.
func keyOf(v any) (key string, ok bool) {
	switch value.KindOf(v) {
	case value.Text:
		key, ok = v.(string)
		return key, ok
	case value.Whole, value.Fraction, value.Bool:
		text, err := value.AppendJSON(nil, v)
		return string(text), err == nil
	default:
		return "", false
	}
}

func fromJSON(text []byte) (any, error) {
	var d value.Document
	if err := d.Read(text); err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	return value.Parse(d.Text)
}
