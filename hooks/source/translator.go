package source

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Record is one item from an origin.
type Record struct {
	// Topic, Payload and At are what ${topic}, ${payload} and ${at} stand for. A nil Payload is a tombstone,
	// and becomes an empty payload regardless of the template.
	Topic   string
	Payload []byte
	At      time.Time
	// Values holds the values of the origin's other placeholders; see bridge.Places.
	Values []packets.UserProperty
	// Properties are published with the message.
	Properties packets.Properties
}

// message returns the record in the form that templates read.
func (r *Record) message() *bridge.Message {
	return &bridge.Message{Topic: r.Topic, Payload: r.Payload, At: r.At, Properties: packets.Properties{User: r.Values}}
}

// strictTemplate is a template that fails unless the record has a value for each placeholder.
type strictTemplate struct {
	*bridge.Template
	values []bridge.Value
}

func parseStrict(places bridge.Places, text string, syntax bridge.Syntax) (w strictTemplate, err error) {
	if w.Template, err = places.Parse(text, syntax); err == nil {
		_, w.values = w.Values()
	}
	return w, err
}

func (w *strictTemplate) of(m *bridge.Message) (text string, ok bool) {
	for i := range w.values {
		value := w.values[i].Of(m)
		if text, isText := value.([]byte); value == nil || isText && len(text) == 0 {
			return "", false
		}
	}
	return w.Text(m), true
}

// translator converts records to messages.
type translator struct {
	topic   strictTemplate
	payload *bridge.Template // nil: the record's payload is used
	options Options
}

func (o *Options) translator() (t *translator, err error) {
	switch {
	case o.Origin == nil:
		return nil, errors.New("the Origin option is required")
	case o.QoS > 2:
		return nil, fmt.Errorf("qos: %d is not valid; use 0, 1 or 2", o.QoS)
	}
	for _, filter := range o.Within {
		if err := topics.ValidFilter(filter); err != nil {
			return nil, fmt.Errorf("within: %q: %w", filter, err)
		}
	}
	t = &translator{options: *o}
	if err := t.parseTopic(); err != nil {
		return nil, fmt.Errorf("publish: %w", err)
	}
	if o.Payload != "" {
		if t.payload, err = o.Origin.Places().Parse(o.Payload, bridge.SyntaxOf(o.Payload)); err != nil {
			return nil, fmt.Errorf("payload: %w", err)
		}
	}
	return t, nil
}

func (t *translator) parseTopic() (err error) {
	text, syntax := t.options.Topic, bridge.Topic
	if strings.HasPrefix(text, "${") && bridge.PlaceLength(text) == len(text) {
		syntax = bridge.Text
	}
	if t.topic, err = parseStrict(t.options.Origin.Places(), text, syntax); err != nil {
		return err
	}
	literals, _ := t.topic.Values()
	if len(t.topic.values) == 0 {
		return t.allows(literals[0], strconv.Quote)
	}
	if _, fixed := topics.Level(literals[0], 1); !fixed && len(t.options.Within) == 0 {
		return errors.New("the first topic level depends on the record; list the allowed topics under within, for example [devices/#]")
	}
	return validTopic(strings.Join(literals, "x"), strconv.Quote)
}

// quoted marks a topic in an error as data from a record, which not every API key may see.
func quoted(topic string) string {
	text := fmt.Sprintf("%.200q", topic)
	return quote.Mark(text[1 : len(text)-1])
}

func validTopic(topic string, show func(string) string) error {
	if err := topics.ValidName(topic); err != nil {
		return fmt.Errorf("%s: %w", show(topic), err)
	}
	if strings.HasPrefix(topic, "$") {
		return fmt.Errorf("%s: topics that start with $ are reserved for the broker", show(topic))
	}
	if strings.ContainsFunc(topic, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Noncharacter_Code_Point) }) { // MQTT 5.0, 1.5.4
		return fmt.Errorf("%s: the topic contains a control character, which subscribers may treat as a protocol error", show(topic))
	}
	return nil
}

// allows returns why publishing to a topic is not allowed, or nil if it is. show formats the topic for the error.
func (t *translator) allows(topic string, show func(string) string) error {
	if err := validTopic(topic, show); err != nil {
		return err
	}
	if within := t.options.Within; len(within) > 0 && !slices.ContainsFunc(within, func(filter string) bool { return topics.Match(filter, topic) }) {
		return fmt.Errorf("%s is not within %s", show(topic), strings.Join(within, ", "))
	}
	return nil
}

// packet returns what is published for a record.
func (t *translator) packet(r *Record) (*packets.Publish, error) {
	m := r.message()
	if err := bridge.CheckPayload(m, t.topic.Template, t.payload); err != nil {
		return nil, err
	}
	topic, ok := t.topic.of(m)
	if !ok {
		return nil, fmt.Errorf("the record is missing a value for the topic template %s", t.options.Topic)
	}
	pk := &packets.Publish{Topic: topic, Payload: r.Payload, QoS: t.options.QoS, Retain: t.options.Retain, Properties: r.Properties}
	if t.payload != nil && r.Payload != nil {
		pk.Payload, pk.Properties.ContentType = t.payload.Append(nil, m), ""
	}
	return pk, t.allows(topic, quoted)
}
