package bridge

import (
	"errors"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// HasSubscriber implements RetainedQueue.
func (q *queueControl) HasSubscriber(topic string) bool {
	receives := func(s mqtt.SubscriptionInfo) bool {
		return !s.Denied && s.ClientID != q.bridge.collector.ClientID()
	}
	for query := (mqtt.SubscriptionQuery{Topic: topic}); ; {
		page, err := q.bridge.server.Subscriptions(query)
		if err != nil || slices.ContainsFunc(page.Subscriptions, receives) { // publishing reports an invalid topic
			return true
		}
		if page.Next == "" {
			return false
		}
		query.After = page.Next
	}
}

// CountUndelivered implements RetainedQueue.
func (q *queueControl) CountUndelivered(topic string, why error) {
	f := &q.bridge.stats
	if errors.Is(why, ErrExpired) {
		f.expired.Add(1)
		return
	}
	f.inboundRejected.Add(1)
	// Each is logged, since nothing else names its topic. That happens only for a minute after a start with a new store.
	refused, _ := f.target.Refuse(why)
	q.bridge.log.Warn("incoming bridge message was not delivered", "topic", topic, "refused", refused, "err", why)
}
