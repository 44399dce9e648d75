package mqtt

import (
	"cmp"

	"github.com/linnetmq/linnet/packets"
)

// DryRunner runs a server's access checks and limits without counting, logging or changing anything. It passes a request
// through the functions that check a real one, so that explanations match decisions.
type DryRunner struct{ server *Server }

// DryRun returns the server's DryRunner.
func (s *Server) DryRun() DryRunner { return DryRunner{s} }

// The actions of a dry run.
const (
	ActionPublish     = "publish"
	ActionSubscribe   = "subscribe"
	ActionReceive     = "receive"
	ActionUnsubscribe = "unsubscribe"
)

// NewClient returns a client without a connection, session or mount point. clientID is a full name.
func (d DryRunner) NewClient(clientID, username, listener string) *Client {
	c := d.server.NewClient(nil, listener, clientID, false)
	c.username = username
	if t := d.server.tenants.ofClient(clientID); t != nil {
		c.ns = &t.ns
	}
	return c
}

// Check returns why such a client would be denied an action, or nil. The topic is a local name, with any prefix.
func (d DryRunner) Check(c *Client, action, topic string) error {
	set := *c.hooks()
	set.onAccessDecided = nil
	switch action {
	case ActionPublish:
		return d.publish(&set, c, topic)
	case ActionSubscribe:
		return d.subscribe(&set, c, topic)
	case ActionReceive:
		if err := set.custom.explainDelivery(c, topic); err != nil {
			return err
		}
		if set.checksEachDelivery {
			if err := set.checkDelivery(c, topic); err != nil {
				return err
			}
		}
		if check := set.hookDeliveryCheck(c, topic); check == nil || (*check)(topic) {
			return nil
		}
	case ActionUnsubscribe:
		pk := set.changeUnsubscribe(c, &packets.Unsubscribe{Filters: []string{topic}})
		if set.filterChecker == nil || set.filterChecker.MayUnsubscribe(c, pk.Filters[0]) {
			return nil
		}
	}
	return errNotAuthorized
}

// ChecksEachDelivery reports whether a hook makes the server call OnACLCheck for each delivery.
func (d DryRunner) ChecksEachDelivery() bool { return d.server.hooks.Load().checksEachDelivery }

// HasWorkingSubscription reports whether a connected client has a subscription that the ACL allows now, also one that
// its durable session has kept when a repeated SUBSCRIBE was refused. Both names are full ones.
func (d DryRunner) HasWorkingSubscription(clientID, filter string) bool {
	c, connected := d.server.Client(clientID)
	if !connected {
		return false
	}
	sess := c.session.Load()
	local, ok := c.Namespace().Local(filter) //arch:ok a local topic, not a time zone
	return ok && sess != nil && sess.subscriptionTo(filter) != nil && d.Check(c, ActionSubscribe, local) == nil
}

// CheckMessage returns the error for a message from c that exceeds a limit, or nil.
func (d DryRunner) CheckMessage(c *Client, m MessageSummary) error {
	limits := d.server.current.Load().limitsOf(c)
	return limits.check(m, "")
}

// MaximumPayload returns the size of the largest payload that the clients of a listener may send, in a packet that
// has overhead bytes besides the payload.
func (d DryRunner) MaximumPayload(listener string, overhead int) int {
	limits := d.server.current.Load().messageLimits(listener)
	return int(limits.maximumPayload(uint(overhead)))
}

func (d DryRunner) publish(set *hookSet, c *Client, topic string) error {
	s := d.server
	if e := s.commands.Load(); e != nil && topic == e.topic && c.ns == nil {
		return set.checkACL(c, topic, true)
	}
	p := s.newPublisher(c) // it is never finished, so nothing is counted
	return p.authorize(set, &packets.Publish{Topic: c.ns.FullTopic(cmp.Or(s.Prefixes().ParseName(topic).Topic, topic))}, false)
}

func (DryRunner) subscribe(set *hookSet, c *Client, filter string) error {
	pk := set.changeSubscribe(c, &packets.Subscribe{Subscriptions: []packets.Subscription{{Filter: filter}}})
	request, err := c.parseFilterRequest(pk.Subscriptions[0], &pk.Properties)
	if err == nil {
		_, err = c.grant(set, request.plain, false)
	}
	if err == nil && request.exclusive {
		err = set.checkExclusive(c, c.ns.FullFilter(pk.Subscriptions[0].Filter))
	}
	return err
}
