package bridge

import (
	"iter"

	"github.com/linnetmq/linnet/packets"
)

// Header names, for targets whose protocol has message headers.
const (
	eventHeader           = "event"
	topicHeader           = "topic"
	qosHeader             = "qos"
	retainHeader          = "retain"
	clientIDHeader        = "client_id"
	usernameHeader        = "username"
	atHeader              = "at"
	contentTypeHeader     = "content_type"
	responseTopicHeader   = "response_topic"
	correlationDataHeader = "correlation_data"
)

var (
	qosStrings    = [...]string{"0", "1", "2"}
	retainStrings = map[bool]string{false: "false", true: "true"}
)

// Headers yields the message's metadata as name-value pairs. User Properties keep their names, which may
// repeat; a name that clashes with a built-in header gets the prefix "user.".
func (m *Message) Headers() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		p := &m.Properties
		at := ""
		if !m.At.IsZero() {
			at = m.At.UTC().Format(TimeLayout)
		}
		about := [...]packets.UserProperty{
			{Key: eventHeader, Value: string(m.Event)},
			{Key: clientIDHeader, Value: m.ClientID},
			{Key: usernameHeader, Value: m.Username},
			{Key: atHeader, Value: at},
			{Key: contentTypeHeader, Value: p.ContentType},
			{Key: responseTopicHeader, Value: p.ResponseTopic},
			{Key: correlationDataHeader, Value: string(p.CorrelationData)},
		}
		rest := about[:]
		if m.Event == Published {
			rest = rest[1:]
			if !yield(topicHeader, m.Topic) || !yield(qosHeader, qosStrings[min(m.QoS, 2)]) || !yield(retainHeader, retainStrings[m.Retain]) {
				return
			}
		}
		for _, h := range rest {
			if h.Value != "" && !yield(h.Key, h.Value) {
				return
			}
		}
		for _, user := range p.User {
			if !yield(userHeader(user.Key), user.Value) {
				return
			}
		}
	}
}

func userHeader(name string) string {
	switch name {
	case eventHeader, topicHeader, qosHeader, retainHeader, clientIDHeader, usernameHeader, atHeader,
		contentTypeHeader, responseTopicHeader, correlationDataHeader:
		return "user." + name
	}
	return name
}
