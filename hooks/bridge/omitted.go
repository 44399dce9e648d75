package bridge

import (
	"errors"
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// These User Properties mark a message that was stored without its payload or properties, such as the last
// message before a silence. They pass through the queue, and show receivers what is missing.
var (
	payloadOmitted    = packets.UserProperty{Key: "linnet-omitted", Value: "payload"}
	propertiesOmitted = packets.UserProperty{Key: "linnet-omitted", Value: "properties"}
)

// ErrOmitted is returned by CheckPayload if a template inserts a part of the message that was omitted.
var ErrOmitted = errors.New("the message's payload or properties were too large to store, so they cannot be inserted; use the rule's value to select only what is needed")

// OmitPayload removes the payload, and marks the message so that CheckPayload refuses it for templates that
// read the payload.
func (m *Message) OmitPayload() {
	m.Payload, m.Properties.User = nil, append(slices.Clip(m.Properties.User), payloadOmitted)
}

// OmitProperties is like OmitPayload, for the properties. It preserves the Content Type and the route that
// Passed checks.
func (m *Message) OmitProperties() {
	var kept packets.Properties
	isRoute := func(p packets.UserProperty) bool { return p.Key == routeProperty }
	if i := slices.IndexFunc(m.Properties.User, isRoute); i >= 0 && len(m.Properties.User[i].Value) <= maxPreservedProperty {
		kept.User = append(kept.User, m.Properties.User[i])
	}
	if len(m.Properties.ContentType) <= maxPreservedProperty {
		kept.ContentType = m.Properties.ContentType
	}
	kept.User = append(kept.User, propertiesOmitted)
	m.Properties = kept
}

// maxPreservedProperty bounds what OmitProperties keeps, in bytes.
const maxPreservedProperty = 1024

// PayloadOmitted reports whether the payload is empty because of OmitPayload.
func (m *Message) PayloadOmitted() bool {
	return len(m.Payload) == 0 && slices.Contains(m.Properties.User, payloadOmitted)
}

// isOmitted reports whether the placeholder inserts a part of the message that was omitted.
func (p *part) isOmitted(m *Message) bool {
	if p.field == propertyField {
		return slices.Contains(m.Properties.User, propertiesOmitted)
	}
	return (p.field == payloadField || p.field == valueField) && m.PayloadOmitted()
}
