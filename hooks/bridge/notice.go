package bridge

import (
	"encoding/json"
	"slices"
	"time"
	"unicode/utf8"
)

// Notice is one event in the body of a webhook request.
type Notice struct {
	Event    Event     `json:"event"`
	At       time.Time `json:"at"`
	ClientID string    `json:"client_id"`
	Username string    `json:"username,omitempty"`
	Remote   string    `json:"remote,omitempty"`
	Listener string    `json:"listener,omitempty"`
	// Reason is why a connection ended, missing after a DISCONNECT.
	Reason string `json:"reason,omitempty"`
	// Filters are those subscribed to or unsubscribed from.
	Filters []string `json:"filters,omitempty"`
	// Topic and the rest describe a message; either Payload or PayloadBase64 is
	// set, whichever suits the payload.
	Topic         string  `json:"topic,omitempty"`
	QoS           byte    `json:"qos,omitempty"`
	Retain        bool    `json:"retain,omitempty"`
	Payload       *string `json:"payload,omitempty"`
	PayloadBase64 []byte  `json:"payload_base64,omitempty"`
}

// Notice returns the message or event in the form that webhooks send.
func (m *Message) Notice() Notice {
	n := Notice{Event: m.Event, At: m.At, ClientID: m.ClientID, Username: m.Username}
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
