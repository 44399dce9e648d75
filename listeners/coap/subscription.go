package coap

import (
	"context"
	"slices"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// subscription is what an observation or a GET subscribes to. Its messages are recognized by their
// Subscription Identifier, since their topics need not match the filter: it may have a prefix such as
// $exclusive/, or be rewritten by a hook.
type subscription struct {
	filter string
	id     uint32 // 0 if the server has no Subscription Identifiers
}

// subscriptionTo returns the subscription that existing observations of filter use, or a new one.
func (s *session) subscriptionTo(filter string) subscription {
	const largestID = 1<<28 - 1
	if o := s.withFilter(filter); o != nil {
		return o.subscription
	}
	if server := &s.client.Connack().Properties; server.Has(packets.PropSubscriptionIDAvailable) && server.SubscriptionIDAvailable == 0 {
		return subscription{filter: filter}
	}
	s.lastID = s.lastID%largestID + 1
	return subscription{filter, s.lastID}
}

// matches reports whether a message was delivered for this subscription.
func (sub subscription) matches(pk *packets.Publish) bool {
	if sub.id != 0 {
		return slices.Contains(pk.Properties.SubscriptionIDs, sub.id)
	}
	return topics.Match(topics.AllPrefixes.ParseFilter(sub.filter).Topic, pk.Topic) || topics.Match(sub.filter, pk.Topic) // the prefix may be disabled
}

// isShared reports whether a filter joins a group. $queue/ does with package hooks/emqx.
func isShared(filter string) bool { return topics.AllPrefixes.ParseFilter(filter).Shared() }

// The values of Retain Handling that are used here.
const (
	withRetained    = 0
	withoutRetained = 2
)

// subscribe subscribes with QoS 0. Notifications are confirmed anyway, and the session does not outlive the device.
func (s *session) subscribe(ctx context.Context, sub subscription, retainHandling byte) error {
	var properties packets.Properties
	if sub.id != 0 {
		properties.SubscriptionIDs = []uint32{sub.id}
	}
	granted, err := s.client.Subscribe(ctx, properties, packets.Subscription{Filter: sub.filter, RetainHandling: retainHandling})
	if err == nil && granted[0].Failed() {
		return granted[0]
	}
	return err
}

// release ends the subscription to a filter unless it is observed. In any case it is a round trip: what
// the server has sent before has been received.
func (s *session) release(ctx context.Context, filter string) error {
	if o := s.withFilter(filter); o != nil {
		return s.subscribe(ctx, o.subscription, withoutRetained)
	}
	_, err := s.client.Unsubscribe(ctx, packets.Properties{}, filter)
	return err
}
