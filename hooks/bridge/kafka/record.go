package kafka

import (
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// encoder converts messages to records.
type encoder struct {
	topic, key, payload *bridge.Template // payload may be nil
	format              Format
}

// maxTopicLength is the longest name that Kafka accepts, see org.apache.kafka.common.internals.Topic.
const maxTopicLength = 249

// validTopic reports whether Kafka accepts a topic name that consists of legal characters.
func validTopic(name string) bool {
	return name != "" && len(name) <= maxTopicLength && name != "." && name != ".."
}

func (e *encoder) record(m *bridge.Message) *kgo.Record {
	r := &kgo.Record{Timestamp: m.At}
	if name, fixed := e.topic.Constant(); fixed {
		r.Topic = name
	} else {
		r.Topic = string(legalTopic(e.topic.Append(nil, m)))
	}
	if key := e.key.Append(make([]byte, 0, len(m.ClientID)), m); len(key) > 0 {
		r.Key = key // without a key Kafka spreads records over the partitions
	}
	switch {
	case e.payload != nil:
		r.Value = e.payload.Append([]byte{}, m)
	case e.format == Comqtt:
		r.Value = comqttJSON(m)
		return r
	case e.format == JSON || m.Event != bridge.Published:
		r.Value = m.JSON()
	default:
		r.Value = m.Payload
	}
	if r.Value == nil {
		r.Value = []byte{} // nil deletes the key from a compacted topic
	}
	r.Headers = headers(m)
	return r
}

// legalTopic turns text, in place, into a name that Kafka allows.
func legalTopic(text []byte) []byte {
	for i, b := range text {
		switch {
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', b == '.', b == '_', b == '-':
		case b == '/': //arch:ok Kafka has no levels
			text[i] = '.'
		default:
			text[i] = '_'
		}
	}
	return text
}

// headers returns the parts of the message that are not in the payload.
func headers(m *bridge.Message) []kgo.RecordHeader {
	all := make([]kgo.RecordHeader, 0, 7+len(m.Properties.User)+3)
	buf := make([]byte, 0, len(m.Topic)+len(m.ClientID)+len(m.Username)+32) // one allocation for most
	for name, value := range m.Headers() {
		start := len(buf)
		buf = append(buf, value...)
		all = append(all, kgo.RecordHeader{Key: name, Value: buf[start:len(buf):len(buf)]})
	}
	return all
}

// comqttRecord is what comqtt's bridge writes: type Message of its plugin/bridge/kafka/kafka.go. The packet
// identifier, which comqtt includes for QoS 1 and 2, is always omitted, as comqtt does for QoS 0.
type comqttRecord struct {
	Action          string   `json:"action"`
	ClientID        string   `json:"clientid"`
	Username        string   `json:"username"`
	Remote          string   `json:"remote,omitempty"`
	Listener        string   `json:"listener,omitempty"`
	Topics          []string `json:"topics,omitempty"`
	Payload         []byte   `json:"payload,omitempty"`
	ProtocolVersion byte     `json:"protocolVersion,omitempty"`
	Clean           bool     `json:"clean,omitempty"`
	Timestamp       int64    `json:"ts"`
}

var comqttActions = map[bridge.Event]string{
	bridge.Started: "start", bridge.Published: "publish", bridge.Connected: "connect", bridge.Disconnected: "disconnect",
	bridge.Subscribed: "subscribe", bridge.Unsubscribed: "unsubscribe",
}

func comqttJSON(m *bridge.Message) []byte {
	at := m.At
	if at.IsZero() {
		at = time.Now()
	}
	r := comqttRecord{
		Action: comqttActions[m.Event], ClientID: m.ClientID, Username: m.Username,
		Timestamp: at.Unix(), //arch:ok it is shown
	}
	d := m.Details
	if d == nil {
		d = &bridge.Details{}
	}
	switch m.Event {
	case bridge.Started: // there is nothing to add
	case bridge.Published:
		r.Topics, r.Payload = []string{m.Topic}, m.Payload
	case bridge.Connected:
		r.Remote, r.Listener, r.ProtocolVersion, r.Clean = d.Remote, d.Listener, byte(d.Version), d.CleanStart
	case bridge.Disconnected:
		r.Payload = []byte(d.Reason)
	case bridge.Subscribed, bridge.Unsubscribed:
		r.Topics = d.Filters
	}
	text, err := json.Marshal(r)
	if err != nil { // strings and numbers always have an encoding
		return []byte("{}")
	}
	return text
}
