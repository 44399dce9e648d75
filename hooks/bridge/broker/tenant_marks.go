package broker

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/packets"
)

// A tenant's client sees a bridge's mark on inbound messages, and must not be able to skip the bridge by sending it back.
// But the client may also be a broker in a ring. So a tenant's message gets a second mark, which is valid only for its
// payload, and only that one counts when a tenant sends it.

var markKey = []byte(rand.Text())

// isFromTenant also covers a tenant's message that a rule or another bridge has forwarded.
func isFromTenant(m *bridge.Message) bool {
	return routemark.IsTenant(m.ClientID) || bridge.Passed(m.Properties.User, routemark.Boundary)
}

// payloadMark returns the second mark. It has a colon, so that it does not count as a hop.
func (t *Target) payloadMark(payload []byte) string {
	mac := hmac.New(sha256.New, markKey)
	mac.Write([]byte(t.mark))
	mac.Write(payload)
	return "sent:" + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:9])
}

// errCrossed is the result of an outbound message that is discarded as a loop.
var errCrossed = fmt.Errorf("%w: %w", bridge.ErrNoNews, routemark.ErrLoop)

// hasCrossed reports whether an outbound message has already passed through this bridge.
func (t *Target) hasCrossed(m *bridge.Message, remoteTopic string) bool {
	user := m.Properties.User
	if !bridge.Passed(user, t.mark) {
		return false
	}
	trusted := routemark.Has(user, m.ClientID, t.mark) || bridge.Passed(user, t.payloadMark(m.Payload))
	if t.offline == nil { // the mark of a rule's target stands for the rule, which ignores all that is derived from its results
		return trusted
	}
	kind, _ := routemark.Classify(user, t.mark, routemark.NewStamp(m.Topic, remoteTopic, m.Payload))
	return trusted && kind != routemark.New
}

// withMarks returns the User Properties to send a message with.
func (t *Target) withMarks(m *bridge.Message, remoteTopic string) []packets.UserProperty {
	stamp := routemark.NewStamp(m.Topic, remoteTopic, m.Payload)
	if m.Retain && t.isTwoWayTopic(m.Topic) {
		stamp.At = t.publishedAt(m)
	}
	user := m.Properties.User
	if len(user) > 0 {
		user = routemark.Bounded(user, m.ClientID)
	}
	user = bridge.Marked(user, stamp.After(t.markWithTime(m)))
	if isFromTenant(m) {
		user = bridge.Marked(user, t.payloadMark(m.Payload))
	}
	return user
}

// publishedAt returns when a retained message was published, or zero if that is unknown.
func (t *Target) publishedAt(m *bridge.Message) time.Time {
	if !m.At.IsZero() || t.offline == nil {
		return m.At
	}
	current, _ := t.offline.Retained(m.Topic)
	return current.PublishedAt
}
