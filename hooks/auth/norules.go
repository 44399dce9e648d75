package auth

import "github.com/linnetmq/linnet/mqtt"

// presenceEvents matches the topics that report on other clients. Their names, addresses and activity should
// not be visible unless a rule allows it.
const presenceEvents = "$SYS/broker/connection/clients/#"

// EMQXEvents matches the topics on which package emqx reports on clients.
const EMQXEvents = "$SYS/brokers/+/clients/#"

// Private lists additional filters whose topics, like the presence events of clients, can be read only if a
// rule allows it.
type Private []string

// WithoutRules is the decision when there are no rules at all: everything is allowed, except subscribing to
// and receiving the presence events of clients.
// It also denies reading the topics in p.
func (p Private) WithoutRules(action Action, topic string) Verdict {
	rel := p.relate(&Request{Action: action, Topic: topic})
	if rel == covers {
		return Verdict{Decision: mqtt.Deny, Rule: "the default for presence events, which require an ACL rule (none is configured)", NoRules: true}
	}
	return Verdict{Decision: mqtt.Allow, Rule: "no ACL rules are configured", NoRules: true, Narrower: rel == overlaps}
}

// relate returns how much of what a request would read is private.
func (p Private) relate(r *Request) relation {
	if r.Action == Publish {
		return disjoint
	}
	rel := relate(presenceEvents, r)
	for _, filter := range p {
		rel = max(rel, relate(filter, r))
	}
	return rel
}
