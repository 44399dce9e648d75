package mqtt

import (
	"errors"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// deliveryCheck reports whether messages on a topic may be delivered to a subscription.
type deliveryCheck func(topic string) bool

// authorize returns an error if the client may not publish to the packet's topic. If sampled is set, the
// check is timed.
func (p *publisher) authorize(set *hookSet, pk *packets.Publish, sampled bool) error {
	c, topic, checked := p.client, pk.Topic, pk.Topic
	if ns := c.ns; ns != nil {
		if !ns.contains(topic) || ns.tenant.Deleted() {
			p.traffic.denied++
			return errOutsideNamespace
		}
		topic, checked = topic[len(ns.prefix):], topic[len(ns.prefix)-len(ns.visible):]
	}
	if c.inline && (!c.isCollector || !isSystemTopic(topic)) {
		return p.server.refuseCommandTopic(topic)
	}
	if isSystemTopic(topic) {
		if c.isBridgeStateTopic(topic, pk.Payload) {
			c.notifyBridgeState(set, pk)
			return nil
		}
		p.traffic.denied++
		return errSystemTopic(topic)
	}
	if err := p.server.refuseReserved(topic); err != nil {
		p.traffic.denied++
		return err
	}
	if sampled || p.timedTurn != nil || set.onAccessDecided != nil {
		return p.authorizeObserved(set, checked, sampled)
	}
	err := set.checkACL(c, checked, true)
	if err != nil {
		p.traffic.denied++
	}
	return err
}

// authorizeObserved is the slow path of authorize, for a PUBLISH that is timed or that OnAccessDecided hooks
// observe.
func (p *publisher) authorizeObserved(set *hookSet, topic string, sampled bool) error {
	start := p.startHookTimer(sampled)
	err := set.decideAccess(p.client, topic, true)
	p.stopHookTimer(hookACL, start, sampled)
	if err != nil {
		p.traffic.denied++
	}
	return err
}

func errSystemTopic(topic string) error {
	return protocolErrorf(packets.ErrNotAuthorized, "topics under %s are reserved for the server", topic[:strings.IndexByte(topic+"/", '/')])
}

// isSystemTopic reports whether a topic is reserved for the server ($SYS and $share).
func isSystemTopic(topic string) bool {
	return strings.HasPrefix(topic, "$SYS/") || strings.HasPrefix(topic, "$share/") || topic == "$SYS" || topic == "$share"
}

// decideAccess calls checkACL and reports the result to the OnAccessDecided hooks.
func (set *hookSet) decideAccess(c *Client, topic string, write bool) error {
	err := set.checkACL(c, topic, write)
	for _, notify := range set.onAccessDecided {
		notify(c, topic, write, err)
	}
	return err
}

// checkACL calls the ACL checkers in order: the first Allow or Deny wins. An error denies access, with its
// Reason Code if it has one. If no checker decides, access is denied, unless a HookFuncs allows topics by
// default.
func (set *hookSet) checkACL(c *Client, topic string, write bool) error {
	return set.askACL(set.aclCheckers, c, topic, write)
}

func (set *hookSet) askACL(checkers []func(*Client, string, bool) (Decision, error), c *Client, topic string, write bool) error {
	for _, hook := range checkers {
		decision, err := hook(c, topic, write)
		switch {
		case err != nil:
			if _, ok := errors.AsType[packets.Code](err); ok {
				return err
			}
			c.server.log.Warn("ACL check failed", "client_id", c.clientID, "topic", topic, "err", err)
			return errNotAuthorized
		case decision == Allow:
			return nil
		case decision == Deny:
			return errNotAuthorized
		}
	}
	if set.allowsByDefault || set.logins != nil && !set.hasAllowList {
		return nil
	}
	return errNotAuthorized
}

// errNotAuthorized is preallocated, so that a denial does not allocate.
var errNotAuthorized = protocolErrorf(packets.ErrNotAuthorized, "no ACL rule allows this action")

// deliveryCheck returns the check for a full filter, given without its $share prefix, or nil if it needs none.
func (set *hookSet) deliveryCheck(c *Client, filter string) *deliveryCheck {
	if c.ns != nil {
		return c.ns.confine(set, c, filter)
	}
	return set.hookDeliveryCheck(c, filter)
}

// hookDeliveryCheck combines the hooks' delivery checks for a filter. It returns nil if there are none.
func (set *hookSet) hookDeliveryCheck(c *Client, filter string) *deliveryCheck {
	var all deliveryCheck
	for _, hook := range set.deliveryCheckers {
		next := deliveryCheck(hook(c, filter))
		switch before := all; {
		case next == nil:
		case before == nil:
			all = next
		default:
			all = func(topic string) bool { return before(topic) && next(topic) }
		}
	}
	if all == nil {
		return nil
	}
	return &all
}

// delivers reports whether the ACL allows messages on a topic to reach the subscription.
func (sub *subscription) delivers(topic string) bool {
	check := sub.check.Load()
	return check == nil || (*check)(topic)
}

// matches reports whether the subscription's filter, without its prefixes, matches a topic.
func (sub *subscription) matches(topic string) bool {
	_, filter, _ := topics.SplitShare(sub.plain())
	return topics.Match(filter, topic)
}

// RecheckAccess applies changed ACLs to connected clients. Clients that an OnReadmit hook rejects are
// disconnected, and the OnDeliveryCheck hooks are called again for all subscriptions of the others. It blocks
// until that is done, which takes a while with very many clients. CONNECTs and SUBSCRIBEs in progress are
// rechecked as well. Offline sessions are checked when their client reconnects.
func (s *Server) RecheckAccess() { s.RecheckClients(func(*Client) bool { return true }) }

// RecheckClients is RecheckAccess for a change that affects only some clients.
func (s *Server) RecheckClients(affected func(*Client) bool) {
	s.accessEpoch.Add(1)
	s.index.Outdate() // routes also cache the denials of offline sessions
	for _, c := range s.connections() {
		if c.session.Load() != nil && affected(c) {
			s.guard(func() { s.recheck(c) })
		}
	}
}

// recheckSince rechecks a client if RecheckAccess was called after the given epoch.
func (s *Server) recheckSince(c *Client, epoch uint64) {
	if !c.inline && s.accessEpoch.Load() != epoch {
		s.recheck(c)
	}
}

// recheck reevaluates whether a connected client may stay connected, and what may be delivered to it.
func (s *Server) recheck(c *Client) {
	set := c.hooks()
	for _, hook := range set.onReadmit {
		if err := hook(c); err != nil {
			s.log.Info("client no longer authorized", "client_id", c.clientID, "remote", c.RemoteAddr(), "err", err)
			c.stop(withCode(err))
			return
		}
	}
	s.recheckDeliveries(set, c)
}

// recheckDeliveries reevaluates the delivery checks of a client's session, and drops the queued messages that
// are now denied.
func (s *Server) recheckDeliveries(set *hookSet, c *Client) {
	sess := c.session.Load()
	if len(set.deliveryCheckers) == 0 && set.mounter == nil && c.ns == nil || sess == nil {
		return
	}
	var subs []*subscription
	sess.mu.Lock()
	sess.subscriptions.all(func(sub *subscription) { subs = append(subs, sub) })
	sess.unlock()
	for _, sub := range subs {
		_, filter, shared := topics.SplitShare(sub.plain())
		check := set.deliveryCheck(c, filter)
		if old := sub.check.Swap(check); !shared && (old != nil || check != nil) {
			sess.invalidateRoutes(sub)
		}
		c.renewExclusive(sess, sub.filter)
	}
	sess.dropDenied(sess.queueCheck(subs))
	sess.requestShared() // it may now be allowed to take messages from offline subscribers
}

// queueCheck combines the checks of a session's subscriptions into one check for its queue, or returns nil if
// there are none. Each check applies only to the topics that its filter matches, and a message stays queued
// if any matching subscription allows it. A message that matches no subscription, such as one queued before
// an UNSUBSCRIBE, must pass all checks. The result is called with s.mu held.
func (s *session) queueCheck(subs []*subscription) *deliveryCheck {
	var checks []deliveryCheck
	for _, sub := range subs {
		if check := sub.check.Load(); check != nil {
			checks = append(checks, *check)
		}
	}
	if checks == nil {
		return nil
	}
	matching := func(topic string) []*subscription {
		return slices.DeleteFunc(slices.Clone(subs), func(sub *subscription) bool { return !sub.matches(topic) })
	}
	if len(subs) > listMaximum {
		index := new(topics.Index[int, *subscription])
		for i, sub := range subs {
			_, filter, _ := topics.SplitShare(sub.plain())
			index.Put(filter, i, sub)
		}
		matching = func(topic string) []*subscription { return index.Match(topic, nil) }
	}
	combined := deliveryCheck(func(topic string) bool {
		found := matching(topic)
		if len(found) == 0 { // the session may have subscribed since
			s.subscriptions.all(func(sub *subscription) {
				if sub.matches(topic) {
					found = append(found, sub)
				}
			})
		}
		if len(found) > 0 {
			return slices.ContainsFunc(found, func(sub *subscription) bool { return sub.delivers(topic) })
		}
		return !slices.ContainsFunc(checks, func(check deliveryCheck) bool { return !check(topic) })
	})
	return &combined
}

// invalidateRoutes makes publishers look up their routes again, since routes cache the result of the
// subscription's delivery check.
func (s *session) invalidateRoutes(sub *subscription) {
	s.mu.Lock()
	defer s.unlock()
	if !s.ended && s.subscriptions.has(sub) {
		s.server.index.Put(sub.plain(), sub.indexKey(), sub)
	}
}

// dropDenied removes the queued messages in memory that the check denies, and keeps the check for resends and the
// rest of the backlog. check may be nil.
func (s *session) dropDenied(check *deliveryCheck) {
	s.mu.Lock()
	defer s.unlock()
	s.check = check
	if check == nil {
		return
	}
	denied := func(d *delivery) bool { return !(*check)(d.msg.Topic) }
	drop := func(d delivery) { s.dropStale(d, DropNotAuthorized) }
	s.queue.dropWhere(denied, drop)
	if s.backlog != nil {
		s.backlog.loaded.dropWhere(denied, drop)
	}
}
