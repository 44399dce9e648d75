package bridge

import (
	"time"

	"github.com/linnetmq/linnet/hooks/internal/routemark"
)

// PublishedAt returns when the first Linnet accepted the message. That is At, unless the MQTT bridge of another Linnet has
// sent the message with MQTT 5.0. The time is carried in a User Property, so any client that may publish on the topic can
// forge it.
func (m *Message) PublishedAt() time.Time {
	if at := routemark.PublishedAt(m.Properties.User, m.ClientID, m.Topic, m.Payload); !at.IsZero() {
		return at
	}
	return m.At
}

// timeOf returns the time that a placeholder inserts, or zero.
func (p *part) timeOf(m *Message) time.Time {
	if p.published {
		return m.PublishedAt()
	}
	return m.At
}
