package bridge

import (
	"errors"
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// These User Properties mark a message that was stored without one of its parts, such as the last
// message before a silence. They pass through the queue, and tell receivers what is missing.
var (
	payloadOmitted    = packets.UserProperty{Key: "linnet-omitted", Value: "payload"}
	propertiesOmitted = packets.UserProperty{Key: "linnet-omitted", Value: "properties"}
)

// ErrOmitted is returned by CheckPayload for a template that inserts a part which the message has lost.
var ErrOmitted = errors.New("the payload or the properties of the message were too large to store, so they cannot be inserted: " +
	"select what is needed with the rule's value")

// OmitPayload removes the payload, and marks the message so that CheckPayload refuses it for templates that
// read the payload.
func (m *Message) OmitPayload() {
	m.Payload, m.Properties.User = nil, append(slices.Clip(m.Properties.User), payloadOmitted)
}

// OmitProperties does the same for the properties. It keeps the route that Passed checks, and the Content Type.
func (m *Message) OmitProperties() {
	var kept packets.Properties
	isRoute := func(p packets.UserProperty) bool { return p.Key == routeProperty }
	if i := slices.IndexFunc(m.Properties.User, isRoute); i >= 0 && len(m.Properties.User[i].Value) <= longestKeptProperty {
		kept.User = append(kept.User, m.Properties.User[i])
	}
	if len(m.Properties.ContentType) <= longestKeptProperty {
		kept.ContentType = m.Properties.ContentType
	}
	kept.User = append(kept.User, propertiesOmitted)
	m.Properties = kept
}

// longestKeptProperty bounds what OmitProperties keeps, in bytes.
const longestKeptProperty = 1024

// PayloadOmitted reports whether the payload is empty because of OmitPayload.
func (m *Message) PayloadOmitted() bool {
	return len(m.Payload) == 0 && slices.Contains(m.Properties.User, payloadOmitted)
}

// isOmitted reports whether the placeholder inserts a part that the message has lost.
func (p *part) isOmitted(m *Message) bool {
	if p.field == propertyField {
		return slices.Contains(m.Properties.User, propertiesOmitted)
	}
	return (p.field == payloadField || p.field == valueField) && m.PayloadOmitted()
}
