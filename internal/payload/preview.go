package payload

import (
	"errors"
	"time"
	"unicode/utf8"
)

var errNotUTF8 = errors.New("a string in the payload is not valid UTF-8 and cannot be shown as JSON; configure the device to send UTF-8")

// Preview returns a payload as JSON for inspection, and the name of the format it used. An empty format
// defaults to the result of FormatOf; if that is empty too, no JSON is returned. Sparkplug is decoded with
// the device's latest birth.
func (d *Decoder) Preview(format, topic, contentType string, b []byte) (used string, json []byte, err error) {
	return d.preview(format, topic, contentType, b, birthSelector{latest: true})
}

// PreviewAt is like Preview, but uses the Sparkplug birth that preceded the message. at is when the broker
// received the message or, with inHistory, its time in a message history.
func (d *Decoder) PreviewAt(at time.Time, inHistory bool, format, topic, contentType string, b []byte) (used string, json []byte, err error) {
	return d.preview(format, topic, contentType, b, birthSelector{at: at, inHistory: inHistory})
}

func (d *Decoder) preview(format, topic, contentType string, b []byte, when birthSelector) (used string, json []byte, err error) {
	if format == "" {
		format = string(d.FormatOf(topic, contentType))
	}
	if format == "" || len(b) == 0 {
		return "", nil, nil
	}
	value, err := d.decode(Format(format), topic, b, when)
	if err == nil {
		json, err = JSON(value)
	}
	if !utf8.Valid(json) {
		return format, nil, errNotUTF8
	}
	return format, json, err
}

// DecodeTime returns a time with which PreviewAt selects the birth that applies to a topic now, even
// after a rebirth. It is zero unless the topic is that of a Sparkplug message that needs a birth.
func (d *Decoder) DecodeTime(topic string) time.Time {
	device, kind := d.births.sparkplugTopic(topic)
	if kind == notSparkplug || kind == birthMessage {
		return time.Time{}
	}
	return time.UnixMicro(d.births.latestSince(device)).UTC()
}

// Witness makes a message the latest birth of its device, if it is a Sparkplug birth certificate. It is for
// programs that read messages in order, such as "linnet sub", and does nothing after Births.Open.
// It implements rest.Payloads.
func (d *Decoder) Witness(topic string, b []byte) {
	if _, kind := d.births.sparkplugTopic(topic); kind == birthMessage && !d.births.opened.Load() {
		d.births.Record(Arrival{Topic: topic, Payload: b, At: time.UnixMicro(1)})
	}
}
