package rest

import (
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// receivedView is a message with information about its origin.
type receivedView struct {
	apitypes.MessageView
	Publisher   string     `json:"publisher,omitempty" doc:"The publisher's client ID."`
	PublishedAt time.Time  `json:"published_at,omitzero" doc:"When the message was published. Omitted if that is unknown."`
	ExpiresAt   *time.Time `json:"expires_at,omitempty"`
	Skipped     int        `json:"skipped,omitzero" doc:"In a rate-limited stream, the number of messages skipped before this one."`
	DecodeAt    time.Time  `json:"decode_at,omitzero" doc:"For Sparkplug messages in a stream. Pass this value as at to /payloads/decode to use the birth certificate that preceded the message."`
}

// packetOf converts a message to a PUBLISH.
func packetOf(m *apitypes.MessageView) (*packets.Publish, error) {
	if m.Payload != nil && m.PayloadBase64 != nil {
		return nil, fmt.Errorf("message on %q: set either payload or payload_base64, not both", m.Topic)
	}
	pk := &packets.Publish{Topic: m.Topic, Payload: m.PayloadBase64, QoS: m.QoS, Retain: m.Retain}
	if m.Payload != nil {
		pk.Payload = []byte(*m.Payload)
	}
	p := &pk.Properties
	p.ContentType, p.ResponseTopic, p.CorrelationData = m.ContentType, m.ResponseTopic, m.CorrelationData
	p.PayloadFormatIndicator = m.PayloadFormatIndicator
	if m.MessageExpiryInterval != nil {
		p.MessageExpiryInterval = *m.MessageExpiryInterval
		p.Set(packets.PropMessageExpiryInterval)
	}
	for _, u := range m.UserProperties {
		p.User = append(p.User, packets.UserProperty{Key: u.Key, Value: u.Value})
	}
	return pk, nil
}

// viewMessage converts a PUBLISH to its JSON form. The result shares the packet's slices, so the caller must
// clone a packet that will be reused.
func viewMessage(pk *packets.Publish) apitypes.MessageView {
	p := &pk.Properties
	m := apitypes.MessageView{
		Topic: pk.Topic, QoS: pk.QoS, Retain: pk.Retain,
		ContentType: p.ContentType, ResponseTopic: p.ResponseTopic, CorrelationData: p.CorrelationData,
		PayloadFormatIndicator: p.PayloadFormatIndicator,
	}
	setPayload(&m, pk.Payload)
	if p.Has(packets.PropMessageExpiryInterval) {
		seconds := p.MessageExpiryInterval
		m.MessageExpiryInterval = &seconds
	}
	for _, u := range p.User {
		m.UserProperties = append(m.UserProperties, apitypes.UserProperty(u))
	}
	return m
}

func setPayload(m *apitypes.MessageView, payload []byte) {
	if utf8.Valid(payload) {
		text := string(payload)
		m.Payload = &text
		return
	}
	m.PayloadBase64 = payload
}
