package mqtt

import (
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// Subscribers lists the receivers of one message. OnSelectSubscribers may modify it.
type Subscribers struct {
	// Subscriptions holds the receiving clients by ClientID, with their granted options. Deleting an entry
	// withholds the message from that client.
	Subscriptions map[string]packets.Subscription
	// Shared holds the matching shared subscriptions by full filter, with the ClientIDs of their subscribers.
	// Deleting an entry withholds the message from that subscription.
	Shared map[string][]string
	// SharedSelected specifies, by full filter, the ClientID that receives the message for a shared
	// subscription. For filters that are not listed, the server's strategy chooses. It does not apply to consumer groups.
	SharedSelected map[string]string
}

// selected returns rt as modified by the OnSelectSubscribers hooks.
func (p *publisher) selected(set *hookSet, rt *route, pk *packets.Publish) *route {
	if set.onSelectSubscribers == nil {
		return rt
	}
	return p.selectSubscribers(set, rt, pk)
}

// selectSubscribers lets hooks change the receivers of a message.
func (p *publisher) selectSubscribers(set *hookSet, rt *route, pk *packets.Publish) *route {
	subs := &Subscribers{
		Subscriptions:  make(map[string]packets.Subscription),
		Shared:         make(map[string][]string),
		SharedSelected: make(map[string]string),
	}
	for i := range rt.receivers {
		rc := &rt.receivers[i]
		switch {
		case rc.session != nil:
			subs.Subscriptions[rc.session.clientID] = packets.Subscription{QoS: rc.qos, RetainAsPublished: rc.retainAsPublished}
		case rc.group != nil:
			if _, listed := subs.Shared[rc.group.entry.filter]; !listed && rc.group.queue.Load() != nil {
				subs.Shared[rc.group.entry.filter] = nil // it may have no subscribers
			}
			for _, m := range rc.group.subscribers.all() {
				subs.Shared[rc.group.entry.filter] = append(subs.Shared[rc.group.entry.filter], m.session.clientID)
			}
		}
	}
	for _, change := range set.onSelectSubscribers {
		if changed := change(subs, pk); changed != nil {
			subs = changed
		}
	}
	selected := &route{topic: rt.topic, denied: rt.denied, collectors: rt.collectors}
	for _, rc := range rt.receivers {
		switch {
		case rc.session != nil:
			if _, stays := subs.Subscriptions[rc.session.clientID]; stays {
				selected.receivers = append(selected.receivers, rc)
			}
		case rc.group != nil:
			if _, stays := subs.Shared[rc.group.entry.filter]; stays {
				selected.receivers = append(selected.receivers, rc.selectSubscriber(subs, rt.topic))
			}
		default:
			selected.receivers = append(selected.receivers, rc)
		}
	}
	return selected
}

// selectSubscriber resolves a shared subscription to the subscriber that a hook chose, if any.
func (rc receiver) selectSubscriber(subs *Subscribers, topic string) receiver {
	chosen, ok := subs.SharedSelected[rc.group.entry.filter]
	if !ok || rc.group.queue.Load() != nil {
		return rc
	}
	members := rc.group.subscribers.all()
	i := slices.IndexFunc(members, func(m *subscription) bool { return m.session.clientID == chosen })
	if i < 0 {
		return rc
	}
	m := members[i]
	if !m.delivers(topic) {
		return rc
	}
	return receiver{session: m.session, group: rc.group, qos: m.qos, retainAsPublished: m.retainAsPublished, subscriptionIDs: m.ids()}
}
