package broker

import (
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/internal/routestamp"
)

// markWithTime returns the bridge's mark for an outbound message. It is preceded by the time at which this broker accepted
// the message, unless the route has the time of an earlier broker.
func (t *Target) markWithTime(m *bridge.Message) string {
	if !routemark.PublishedAt(m.Properties.User, m.ClientID, m.Topic, m.Payload).IsZero() {
		return t.mark
	}
	at := t.publishedAt(m)
	if at.IsZero() {
		return t.mark
	}
	return routestamp.TimeWord(at) + " " + t.mark
}
