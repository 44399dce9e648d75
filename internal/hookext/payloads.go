package hookext

import "time"

// BirthRecorder is the hook that records Sparkplug births.
type BirthRecorder interface {
	// RecordSparkplug is called with each birth before it is routed, and with each other Sparkplug message that
	// a collector or a history gets. It must not block.
	RecordSparkplug(SparkplugArrival)
}

// SparkplugArrival is a Sparkplug message that the broker has accepted.
type SparkplugArrival struct {
	Topic   string
	Payload []byte // not kept
	At      time.Time
	// InHistory is true if At comes from the clock of the message histories.
	InHistory bool
}

// TimedFormats is the optional method of bridge.Formats; see bridge.Decoding.
type TimedFormats interface {
	AsJSONAt(at time.Time, topic, contentType string, payload []byte) ([]byte, error)
}

// TimedPayloads are rest.Payloads that know which Sparkplug birth certificate preceded a message.
type TimedPayloads interface {
	// PreviewAt is like Preview, for a message that the broker received at the given time, or that has this
	// timestamp in a history.
	PreviewAt(at time.Time, inHistory bool, format, topic, contentType string, payload []byte) (used string, json []byte, err error)
	// DecodeTime returns the time to give to PreviewAt for a message that is published now, zero if it makes no difference.
	DecodeTime(topic string) time.Time
}
