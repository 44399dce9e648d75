package rules

import (
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// resendPause is the time without resent dead letters after which a resend counts as finished.
const resendPause = 5 * time.Second

// resend remembers when each topic's retained message was published before the current resend. Without that, the first
// dead letter of a topic would look newer than the second.
type resend struct {
	retainedAt map[string]time.Time
	last       time.Time
}

// isOutdated reports whether m is a resent dead letter whose result would replace a newer retained message.
func (r *resend) isOutdated(m *bridge.Message, topic string, s *Sources) bool {
	if !m.Resent() || s == nil || s.RetainedAt == nil {
		r.retainedAt = nil
		return false
	}
	if r.retainedAt == nil || time.Since(r.last) > resendPause {
		r.retainedAt = map[string]time.Time{}
	}
	at, ok := r.retainedAt[topic]
	if r.last = time.Now(); !ok {
		at = s.RetainedAt(topic)
		r.retainedAt[topic] = at
	}
	return at.After(m.At)
}
