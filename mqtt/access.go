package mqtt

import (
	"errors"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// deliveryCheck reports whether messages of a topic may be delivered.
type deliveryCheck func(topic string) bool

// authorize refuses what the client may not publish to. sampled reports whether the check is timed.
func (in *inbound) authorize(set *hookSet, pk *packets.Publish, sampled bool) error {
	c, topic := in.client, pk.Topic
	if c.inline && (!c.isCollector || !isSystemTopic(topic)) {
		return nil
	}
	if isSystemTopic(topic) {
		if c.isBridgeStateTopic(pk) {
			return nil
		}
		in.traffic.denied++
		return errSystemTopic(topic)
	}
	if err := in.server.refuseReserved(topic); err != nil {
		in.traffic.denied++
		return err
	}
	if sampled || set.onAccessDecided != nil {
		return in.authorizeObserved(set, topic, sampled)
	}
	err := set.checkACL(c, topic, true)
	if err != nil {
		in.traffic.denied++
	}
	return err
}

// authorizeObserved is authorize for a PUBLISH that is measured, or that hooks
// observe.
func (in *inbound) authorizeObserved(set *hookSet, topic string, sampled bool) error {
	start := in.startHookTimer(sampled)
	err := set.decideAccess(in.client, topic, true)
	in.server.observeHooks(hookACL, start)
	if err != nil {
		in.traffic.denied++
	}
	return err
}

func errSystemTopic(topic string) error {
	return protocolErrorf(packets.ErrNotAuthorized, "topics under %s are the server's own", topic[:strings.IndexByte(topic+"/", '/')])
}

// isSystemTopic reports whether only the server publishes to a topic.
func isSystemTopic(topic string) bool {
	return strings.HasPrefix(topic, "$SYS/") || strings.HasPrefix(topic, "$share/") || topic == "$SYS" || topic == "$share"
}

// decideAccess calls checkACL and tells the OnAccessDecided hooks the result.
func (set *hookSet) decideAccess(c *Client, topic string, write bool) error {
	err := set.checkACL(c, topic, write)
	for _, notify := range set.onAccessDecided {
		notify(c, topic, write, err)
	}
	return err
}

// checkACL asks the ACL checkers in order: the first Allow or Deny wins. An error
// refuses, with its Reason Code if it has one. If no checker decides, access is
// refused, unless HookFuncs have opened the topics.
func (set *hookSet) checkACL(c *Client, topic string, write bool) error {
	for _, hook := range set.aclCheckers {
		decision, err := hook(c, topic, write)
		switch {
		case err != nil:
			if _, ok := errors.AsType[packets.Code](err); ok {
				return err
			}
			c.server.log.Warn("access check", "client_id", c.clientID, "topic", topic, "err", err)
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

// errNotAuthorized is made once: refusing costs no allocation.
var errNotAuthorized = protocolErrorf(packets.ErrNotAuthorized, "no access rule allows it")

// deliveryCheck combines the hooks' delivery checks for a filter, given without
// $share; nil if there are none.
func (set *hookSet) deliveryCheck(c *Client, filter string) *deliveryCheck {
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

// delivers reports whether messages of a topic may go to the subscription.
func (sub *subscription) delivers(topic string) bool {
	check := sub.check.Load()
	return check == nil || (*check)(topic)
}

// RecheckAccess applies changed access rules to connected clients: those that an
// OnReadmit hook refuses are disconnected, and the OnDeliveryCheck hooks are
// asked again about all subscriptions of the others. It returns when that is
// done, which takes a while with very many clients. CONNECTs and SUBSCRIBEs in
// progress are rechecked as well. Sessions without a connection are checked when
// they get one.
func (s *Server) RecheckAccess() {
	s.accessEpoch.Add(1)
	for _, c := range s.connections() {
		if c.session.Load() != nil {
			s.guard(func() { s.recheck(c) })
		}
	}
}

// recheckSince rechecks a client if the rules changed since an epoch.
func (s *Server) recheckSince(c *Client, epoch uint64) {
	if !c.inline && s.accessEpoch.Load() != epoch {
		s.recheck(c)
	}
}

// recheck asks again whether a connected client may stay, and what may be
// delivered to it.
func (s *Server) recheck(c *Client) {
	set := c.hooks()
	for _, hook := range set.onReadmit {
		if err := hook(c); err != nil {
			s.log.Info("client no longer admitted", "client_id", c.clientID, "remote", c.RemoteAddr(), "err", err)
			c.stop(withCode(err))
			return
		}
	}
	s.recheckDeliveries(set, c)
}

// recheckDeliveries asks again what may be delivered to a client's session, and
// drops the queued messages that are now denied.
func (s *Server) recheckDeliveries(set *hookSet, c *Client) {
	sess := c.session.Load()
	if len(set.deliveryCheckers) == 0 || sess == nil {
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
	queued := queueCheck(subs)
	sess.setBacklogCheck(queued)
	if queued != nil {
		sess.dropDenied(*queued)
	}
	sess.requestShared() // it may be allowed more now
}

// queueCheck combines the checks of a session's subscriptions into one for its queue; nil if there are none. A check
// speaks only for the topics that its filter matches, and a message may stay if one of the subscriptions that
// match it would get it. A message that none matches, such as one that was queued before an UNSUBSCRIBE,
// has to pass them all.
func queueCheck(subs []*subscription) *deliveryCheck {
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
		return slices.DeleteFunc(slices.Clone(subs), func(sub *subscription) bool {
			_, filter, _ := topics.SplitShare(sub.plain())
			return !topics.Match(filter, topic)
		})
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
		if found := matching(topic); len(found) > 0 {
			return slices.ContainsFunc(found, func(sub *subscription) bool { return sub.delivers(topic) })
		}
		return !slices.ContainsFunc(checks, func(check deliveryCheck) bool { return !check(topic) })
	})
	return &combined
}

// invalidateRoutes makes publishers look up their routes again, which cache the result
// of the subscription's check.
func (s *session) invalidateRoutes(sub *subscription) {
	s.mu.Lock()
	defer s.unlock()
	if !s.ended && s.subscriptions.get(sub.filter) == sub {
		s.server.index.Put(sub.plain(), sub.indexKey(), sub)
	}
}

// dropDenied drops from the queue what may not be delivered any more; members
// of shared subscriptions leave it to others.
func (s *session) dropDenied(check deliveryCheck) {
	s.mu.Lock()
	defer s.unlock()
	denied := func(d *delivery) bool { return !check(d.msg.Topic) }
	s.queue.dropWhere(denied, func(d delivery) {
		if d.group != nil {
			s.discardLocked(d, DropSessionEnded)
			return
		}
		s.discardLocked(d, DropNotAuthorized)
	})
	if s.backlog != nil {
		s.backlog.loaded.dropWhere(denied, s.dropDeniedDurable)
	}
}

// setBacklogCheck sets the check of what comes from the store; nil removes it.
func (s *session) setBacklogCheck(check *deliveryCheck) {
	if s.backlog == nil {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	s.backlog.check = check
}

// dropDeniedDurable removes a delivery that the client may not have from the backlog's memory;
// one of a shared subscription goes to another member. s.mu is held.
func (s *session) dropDeniedDurable(d delivery) {
	switch {
	case d.group == nil || s.sentEarlier(&d):
		s.dropDurable(d, DropNotAuthorized)
	case s.isStored(&d): // the store must have it with another member before it is removed here
		s.countQueued(-1, d)
		s.reassign(d)
	default:
		s.dropDurable(d, DropSessionEnded)
	}
}
