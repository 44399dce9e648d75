package bridge

import (
	"fmt"
	"sync"
	"time"
)

// Formats converts payloads in other formats to JSON.
type Formats interface {
	// Has reports whether payloads with a given topic or Content Type are in such a format.
	Has(topic, contentType string) bool
	// AsJSON returns such a payload as JSON.
	AsJSON(topic, contentType string, payload []byte) ([]byte, error)
}

// Decoding returns a target whose templates read payloads in other formats as JSON: in placeholders like
// ${payload.temp}, and in a ${payload} inside JSON. Everywhere else t gets the bytes that were published. A
// payload is decoded only when a template needs it.
//
// If formats also has the following method, it is called instead of AsJSON, with Message.At. It is for
// formats such as Sparkplug, where the meaning of a payload depends on earlier messages.
//
//	AsJSONAt(at time.Time, topic, contentType string, payload []byte) ([]byte, error)
func Decoding(t Target, formats Formats) Target { return &decoding{t, formats} }

type decoding struct {
	Target
	formats Formats
}

// Send implements Target.
func (d *decoding) Send(m *Message, done func(error)) {
	if len(m.Payload) == 0 || !d.formats.Has(m.Topic, m.Properties.ContentType) {
		d.Target.Send(m, done)
		return
	}
	with := *m
	with.decoded = &decoded{m.Payload, sync.OnceValues(func() ([]byte, error) {
		if timed, ok := d.formats.(TimedFormats); ok {
			return timed.AsJSONAt(m.At, m.Topic, m.Properties.ContentType, m.Payload)
		}
		return d.formats.AsJSON(m.Topic, m.Properties.ContentType, m.Payload)
	})}
	d.Target.Send(&with, done)
}

// decoded is a non-empty payload and its lazily computed JSON form.
type decoded struct {
	payload []byte
	json    func() ([]byte, error)
}

// readable returns the payload as templates read it. On error it returns the payload as published.
func (m *Message) readable() ([]byte, error) {
	d := m.decoded
	if d == nil || len(m.Payload) != len(d.payload) || &m.Payload[0] != &d.payload[0] { // a copy may have been given another payload
		return m.Payload, nil
	}
	text, err := d.json()
	if err != nil {
		return m.Payload, fmt.Errorf("decode payload: %w", err)
	}
	return text, nil
}

// text is like readable, for callers that leave the error to CheckPayload.
func (m *Message) text() []byte {
	text, _ := m.readable()
	return text
}

// WithDecodedPayload returns a copy of the message whose Payload is the JSON form of a payload in a
// binary format. Templates read that JSON everywhere, except that ${base64(payload)} and
// ${hex(payload)} still encode the bytes that were published.
func (m *Message) WithDecodedPayload(json []byte) *Message {
	with := *m
	with.Payload, with.original = json, m.undecoded()
	return &with
}

// undecoded returns the payload as it was published.
func (m *Message) undecoded() []byte {
	if m.original != nil {
		return m.original
	}
	return m.Payload
}

// TimedFormats is the optional method of Formats; see Decoding.
type TimedFormats interface {
	AsJSONAt(at time.Time, topic, contentType string, payload []byte) ([]byte, error)
}
