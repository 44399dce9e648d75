package broker

import (
	"slices"

	"github.com/linnetmq/linnet/topics"
)

// A remote broker may send one copy of a message for each matching subscription, so a filter that is nested in another
// gets no subscription of its own. Copies are never discarded on arrival: they look like repeated messages, and some
// brokers send a single copy with only one of its Subscription Identifiers.

// subscription is a subscription on the remote broker.
type subscription struct {
	mapping
	nested []mapping // the other filters whose messages it delivers
	split  bool      // it was refused, so those have their own subscriptions until it is granted

	retainHandling byte
	id             uint32 // the Subscription Identifier, or 0
	echo           bool   // it lacks No Local
	temporary      bool   // it only requests a value, so it is not repeated if it is refused
}

// subscriptionsFor returns the subscriptions that deliver the messages of the inbound mappings.
func subscriptionsFor(in []mapping) (all []subscription) {
	for _, p := range distinct(in) {
		if i := slices.IndexFunc(all, func(s subscription) bool { return s.covers(&p) }); i >= 0 {
			all[i].nested = append(all[i].nested, p)
			continue
		}
		wider := subscription{mapping: p, retainHandling: replayIfNew}
		for _, s := range all {
			if p.covers(&s.mapping) {
				wider.nested = append(append(wider.nested, s.mapping), s.nested...)
			}
		}
		all = append(slices.DeleteFunc(all, func(s subscription) bool { return p.covers(&s.mapping) }), wider)
	}
	return all
}

// inboundFilters returns the configured remote filters, as they appear in a SUBSCRIBE.
func (t *Target) inboundFilters() (all []string) {
	for _, p := range distinct(t.in) {
		all = append(all, p.share+p.filter)
	}
	return all
}

// distinct returns one mapping for each filter, with the highest QoS.
func distinct(in []mapping) (all []mapping) {
	for _, p := range in {
		if i := slices.IndexFunc(all, func(q mapping) bool { return q.share == p.share && q.filter == p.filter }); i >= 0 {
			all[i].qos = max(all[i].qos, p.qos)
		} else {
			all = append(all, p)
		}
	}
	return all
}

// covers reports whether a subscription for p can replace that for inner. QoS 0 is never raised: the remote broker
// would queue those messages during an outage, and they could displace the ones that must not be lost.
func (p *mapping) covers(inner *mapping) bool {
	return p.share == "" && inner.share == "" && (p.qos > 0 || inner.qos == 0) && topics.Covers(p.filter, inner.filter)
}

func (s *subscription) requestedQoS() byte {
	qos := s.qos
	for _, p := range s.nested {
		qos = max(qos, p.qos)
	}
	return qos
}

// splitUp returns the subscriptions for the nested filters, the first time that s is refused. It also returns s to its
// own QoS, because the raised one may be what was refused.
func (s *subscription) splitUp() []subscription {
	if s.split {
		return nil
	}
	all := subscriptionsFor(s.nested)
	for i := range all {
		all[i].retainHandling, all[i].id, all[i].echo = s.retainHandling, s.id, s.echo
	}
	s.split, s.nested = true, slices.DeleteFunc(slices.Clone(s.nested), func(p mapping) bool { return p.qos > s.qos })
	return all
}

// localQoS returns the QoS to publish an inbound message with. Its subscription may have QoS 2 only for a nested filter.
func (t *Target) localQoS(topic string, qos byte) byte {
	if qos == 2 && !slices.ContainsFunc(t.in, func(p mapping) bool { return p.qos == 2 && topics.Match(p.filter, topic) }) {
		return 1
	}
	return qos
}
