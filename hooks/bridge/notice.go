package bridge

import (
	"encoding/json"
	"slices"
	"unicode/utf8"

	"github.com/linnetmq/linnet/hooks/webhook"
)

// Notice returns the message or event in the form that webhooks send.
func (m *Message) Notice() webhook.Notice {
	n := webhook.Notice{Event: webhook.Event(m.Event), At: m.At, ClientID: m.ClientID, Username: m.Username}
	if d := m.Details; d != nil {
		n.Remote, n.Listener, n.Reason, n.Filters = d.Remote, d.Listener, d.Reason, slices.Clone(d.Filters)
	}
	if m.Event != Published {
		return n
	}
	n.Topic, n.QoS, n.Retain = m.Topic, m.QoS, m.Retain
	if utf8.Valid(m.Payload) {
		text := string(m.Payload)
		n.Payload = &text
	} else {
		n.PayloadBase64 = m.Payload
	}
	return n
}

// JSON returns the message or event as the JSON object that webhooks send.
func (m *Message) JSON() []byte {
	text, err := json.Marshal(m.Notice())
	if err != nil { // a date beyond the year 9999
		return []byte("{}")
	}
	return text
}
