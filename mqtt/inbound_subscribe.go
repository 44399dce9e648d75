package mqtt

import (
	"errors"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// subscribe handles SUBSCRIBE. Each filter gets its own Reason Code, in order [MQTT-3.8.4-5] [MQTT-3.8.4-6],
// and retained messages follow the SUBACK.
func (in *inbound) subscribe(pk *packets.Subscribe) error {
	c := in.client
	if c.parkable && in.subscribesInMemory() {
		defer in.server.parker.Load().recordSubscribe(in.server.clock.Now())
	}
	defer in.releaseMemory()
	if err := in.reserveSubscriptions(len(pk.Subscriptions)); err != nil {
		return err
	}
	ack, err := in.applySubscribe(pk)
	if err != nil {
		return err
	}
	if c.version == packets.V31 {
		acceptAll(ack, pk)
	}
	if !in.checkLeaseOrStop() { // retained messages follow, and are stale if another server has taken over
		return nil
	}
	in.reportPendingRetained(&pk.Properties, &ack.Properties)
	if err := c.appendPacket(ack); err != nil {
		return err
	}
	in.session().pump(c)
	in.requestSharedIfJoined()
	return nil
}

// subscribesInMemory reports whether a SUBSCRIBE does not wait for the store.
func (in *inbound) subscribesInMemory() bool {
	return in.session().backlog == nil
}

// requestSharedIfJoined requests the messages queued for offline subscribers of the shared subscriptions just
// joined. They follow the SUBACK.
func (in *inbound) requestSharedIfJoined() {
	if in.joinedShare {
		in.joinedShare = false
		in.session().requestShared()
	}
}

// acceptAll reports rejected filters as granted, since MQTT 3.1 has no failure code in SUBACK.
func acceptAll(ack *packets.Suback, pk *packets.Subscribe) {
	for i, code := range ack.Codes {
		if code.Failed() {
			ack.Codes[i] = packets.Code(pk.Subscriptions[i].QoS)
		}
	}
}

// applySubscribe adds the subscriptions that are granted, and returns the SUBACK.
func (in *inbound) applySubscribe(pk *packets.Subscribe) (*packets.Suback, error) {
	c, s := in.client, in.server
	if err := c.checkSubscribe(pk); err != nil {
		return nil, err
	}
	epoch := s.accessEpoch.Load()
	set := c.hooks()
	if set.onSubscribe != nil {
		start := s.clock.Now()
		pk = set.changeSubscribe(c, pk)
		s.observeHooks(hookSubscribe, start)
	}
	ack := &packets.Suback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Subscriptions))}
	var granted []*subscription
	var reasons reasonList
	local, pk := pk, c.ns.fullSubscribe(pk)
	defer in.session().releaseUnused(pk.Subscriptions)
	defer in.session().releaseReserved()
	quota := in.session().subscriptionQuota(len(pk.Subscriptions))
	marksRetained := requestsRetainedMark(&pk.Properties)
	for i, wanted := range pk.Subscriptions {
		var qos byte
		request, err := c.parseFilterRequest(local.Subscriptions[i], &pk.Properties)
		if wanted.Filter != local.Subscriptions[i].Filter && topics.ValidFilter(wanted.Filter) != nil {
			err = errFilterPrefix
		}
		if err == nil {
			request.plain.Filter = c.ns.filterForACL(request.plain.Filter)
			qos, err = c.grant(set, request.plain, true)
		}
		_, _, shared := topics.SplitShare(wanted.Filter)
		if err == nil && shared {
			qos, err = in.session().grantShared(wanted.Filter, qos)
		}
		if err == nil {
			err = quota.take(wanted.Filter)
		}
		if err == nil && request.exclusive {
			err = c.subscribeExclusive(set, in.session(), wanted.Filter)
		}
		if err != nil {
			ack.Codes[i] = c.subackCode(err)
			reasons.add(local.Subscriptions[i].Filter, err)
			s.stats.refuse(ack.Codes[i])
			c.reportRefusedSubscription(wanted.Filter, err)
			continue
		}
		ack.Codes[i] = packets.Code(qos) // [MQTT-3.9.3-1]
		sub := newSubscription(c.asBridge(wanted), qos, pk.Properties.SubscriptionIDs)
		sub.prefix, sub.replay, sub.marksRetained = request.prefix, request.replay, marksRetained
		if (set.deliveryCheckers != nil || c.ns != nil) && !c.inline {
			_, filter, _ := topics.SplitShare(sub.plain())
			sub.check.Store(set.deliveryCheck(c, filter))
		}
		granted = append(granted, sub)
		in.joinedShare = in.joinedShare || shared
	}
	switch err := in.addSubscriptions(granted); {
	case unknownOutcome(err), err != nil && c.version == packets.V31: // no code can express this, so disconnect and let the client retry
		return nil, storeRefusal(err)
	case err != nil:
		err = storeRefusal(err)
		for i := range ack.Codes {
			if !ack.Codes[i].Failed() {
				ack.Codes[i] = codeFor(err)
				reasons.add(local.Subscriptions[i].Filter, err)
				c.reportRefusedSubscription(pk.Subscriptions[i].Filter, err)
			}
		}
	}
	if c.problemInformation {
		ack.Properties.ReasonString = truncateReason(reasons.text)
	}
	s.recheckSince(c, epoch)
	for _, notify := range set.onSubscribed {
		notify(c, pk, ack.Codes)
	}
	return ack, in.replaceHistorySubscriptions(granted)
}

// replaceHistorySubscriptions removes the session's earlier $history subscriptions for the filters of new ones. A client
// that asks for a new date at each visit would otherwise get every live message once for each visit.
func (in *inbound) replaceHistorySubscriptions(added []*subscription) error {
	var latest map[string]*subscription
	for _, sub := range added {
		if !in.server.hasHistoryPrefix(sub) {
			continue
		}
		if latest == nil {
			latest = make(map[string]*subscription)
		}
		latest[sub.plain()] = sub
	}
	if latest == nil {
		return nil
	}
	var replaced packets.Unsubscribe
	sess := in.session()
	sess.mu.Lock()
	sess.subscriptions.all(func(old *subscription) {
		if sub := latest[old.plain()]; sub != nil && sub != old && sess.subscriptions.has(sub) && in.server.hasHistoryPrefix(old) {
			local, _ := in.client.ns.Local(old.filter) //arch:ok not a time
			replaced.Filters = append(replaced.Filters, local)
		}
	})
	sess.unlock()
	if len(replaced.Filters) == 0 {
		return nil
	}
	_, err := in.applyUnsubscribe(&replaced, nil)
	return err
}

func (c *Client) reportRefusedSubscription(filter string, err error) {
	c.server.stats.reports.addRefusal(c.session.Load(), decideSubscribe, filter, err)
	c.logRefused("subscription refused", filter, err)
}

// reasonList builds the Reason String for rejected filters, up to its maximum length.
type reasonList struct{ text string }

func (r *reasonList) add(filter string, err error) {
	if len(r.text) > maximumReason {
		return
	}
	if r.text != "" {
		r.text += "; "
	}
	if filter != "" {
		r.text += filter + ": "
	}
	r.text += reasonString(err)
}

func newSubscription(wanted packets.Subscription, qos byte, ids []uint32) *subscription {
	sub := &subscription{
		filter: wanted.Filter, qos: qos, noLocal: wanted.NoLocal,
		retainAsPublished: wanted.RetainAsPublished, retainHandling: wanted.RetainHandling,
	}
	if len(ids) > 0 {
		sub.id = ids[0]
	}
	return sub
}

// subscriptionQuota tracks how many more subscriptions a session may add during one SUBSCRIBE.
type subscriptionQuota struct {
	session *session
	left    int
	ample   bool                // left covers all filters of the SUBSCRIBE
	taken   map[string]struct{} // filters of this SUBSCRIBE that were counted
}

func (s *session) subscriptionQuota(wanted int) *subscriptionQuota {
	s.mu.Lock()
	defer s.unlock()
	left := s.server.current.Load().Capabilities.MaximumSubscriptionsPerClient - s.subscriptions.len()
	return &subscriptionQuota{session: s, left: left, ample: left >= wanted && s.tenancy == nil || s.collector != nil}
}

// take charges one subscription, unless the session already has the filter.
func (p *subscriptionQuota) take(filter string) error {
	if p.ample {
		return nil
	}
	p.session.mu.Lock()
	has := p.session.subscriptions.get(filter) != nil
	p.session.unlock()
	if _, again := p.taken[filter]; has || again {
		return nil
	}
	if p.left > 0 {
		if p.session.tenancy != nil {
			if err := p.session.reserveSubscription(); err != nil {
				return err
			}
		}
		p.left--
		if p.taken == nil {
			p.taken = make(map[string]struct{})
		}
		p.taken[filter] = struct{}{}
		return nil
	}
	maximum := p.session.server.current.Load().Capabilities.MaximumSubscriptionsPerClient
	return protocolErrorf(packets.ErrQuotaExceeded, "this client has reached its limit of %d subscriptions", maximum)
}

// checkSubscribe returns the errors that close the connection instead of failing one filter.
func (c *Client) checkSubscribe(pk *packets.Subscribe) error {
	if c.inline {
		return nil
	}
	capabilities := &c.server.current.Load().Capabilities
	if len(pk.Properties.SubscriptionIDs) > 0 && capabilities.SubIDAvailable == Unavailable {
		return protocolErrorf(packets.ErrSubscriptionIDsNotSupported, "subscription identifiers are disabled")
	}
	for _, sub := range pk.Subscriptions {
		if _, _, shared := topics.SplitShare(sub.Filter); shared && sub.NoLocal { // [MQTT-3.8.3-4]
			return protocolErrorf(packets.ErrProtocolError, "No Local is not allowed on shared subscription %q", sub.Filter)
		}
	}
	return nil
}

// grant authorizes one filter and returns the maximum QoS granted. counted is false for a dry run.
func (c *Client) grant(set *hookSet, wanted packets.Subscription, counted bool) (byte, error) {
	capabilities := &c.server.current.Load().Capabilities
	if err := topics.ValidFilter(wanted.Filter); err != nil {
		return 0, protocolErrorf(packets.ErrTopicFilterInvalid, "%v", err)
	}
	_, filter, shared := topics.SplitShare(wanted.Filter)
	switch {
	case c.isCollector && shared: // messages for shared subscriptions lack the collector metadata
		return 0, packets.ErrSharedSubscriptionsNotSupported
	case c.isCollector:
		return wanted.QoS, nil
	case shared && capabilities.SharedSubAvailable == Unavailable:
		return 0, packets.ErrSharedSubscriptionsNotSupported
	case capabilities.WildcardSubAvailable == Unavailable && strings.ContainsAny(filter, "+#"):
		return 0, packets.ErrWildcardSubscriptionsNotSupported
	case !c.inline:
		start := c.server.clock.Now()
		err := set.decideSubscription(c, wanted.Filter, filter)
		if counted {
			c.server.observeHooks(hookACL, start)
			c.server.stats.decide(decideSubscribe, err)
		}
		if err != nil {
			return 0, err
		}
	}
	qos := min(wanted.QoS, c.server.current.Load().maximumQoS(c.listener))
	for _, hook := range set.grants {
		code := hook(c, wanted)
		if code.Failed() {
			return 0, code
		}
		qos = min(qos, byte(code))
	}
	return qos, nil
}

// subackCode returns the Reason Code that this client gets for a rejected filter.
func (c *Client) subackCode(err error) packets.Code {
	code := codeFor(err)
	if code == packets.ErrNotAuthorized && c.server.current.Load().Capabilities.Compatibilities.ObscureNotAuthorized {
		return packets.ErrUnspecified
	}
	return code
}

// unsubscribe handles UNSUBSCRIBE.
func (in *inbound) unsubscribe(pk *packets.Unsubscribe) error {
	ack, err := in.applyUnsubscribe(pk, in.client.hooks().filterChecker)
	if err != nil {
		return err
	}
	in.reportPendingRetained(&pk.Properties, &ack.Properties)
	return in.client.appendPacket(ack)
}

// addSubscriptions adds the granted subscriptions and, for a durable session, waits until they are stored. On
// error all of them are reverted. If the outcome of the commit is unknown, some may reappear after a crash.
func (in *inbound) addSubscriptions(granted []*subscription) error {
	s, sess := in.server, in.session()
	if sess.backlog == nil || len(granted) == 0 {
		for _, sub := range granted {
			s.subscribe(sess, sub, nil)
		}
		return nil
	}
	var changes storeChanges
	before := make([]*subscription, len(granted))
	for i, sub := range granted {
		before[i] = sess.subscriptionTo(sub.filter)
		s.subscribe(sess, sub, &changes)
	}
	err := in.awaitStore(&changes)
	if err == nil || errors.Is(err, ErrStoreFull) && slices.EqualFunc(granted, before, (*subscription).repeats) { // then they are already stored
		return nil
	}
	var undone storeChanges
	for i, sub := range slices.Backward(granted) { // in reverse, since a filter may occur twice
		if before[i] != nil {
			s.subscribe(sess, before[i].clone(), &undone)
		} else {
			s.unsubscribe(sess, sub.filter, &undone)
		}
	}
	if changes.stored {
		if failed := in.awaitStore(&undone); failed != nil {
			return errors.New("cannot roll back a subscription: " + failed.Error())
		}
	}
	return err
}

func (s *session) subscriptionTo(filter string) *subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.subscriptions.get(filter)
}

// awaitStore flushes pending output and blocks the reader until the session's changes are stored.
func (in *inbound) awaitStore(changes *storeChanges) error {
	in.endSubscriptionChange()
	in.flush()
	in.client.flush()
	_, err := in.server.awaitSession(in.session(), changes, in.client.durability())
	return err
}

// applyUnsubscribe removes subscriptions and returns the UNSUBACK. An error means that no UNSUBACK can be
// sent. checker is nil unless the request is the client's own.
func (in *inbound) applyUnsubscribe(pk *packets.Unsubscribe, checker FilterChecker) (ack *packets.Unsuback, err error) {
	c, s := in.client, in.server
	set := c.hooks()
	pk = set.changeUnsubscribe(c, pk)
	ack = &packets.Unsuback{PacketID: pk.PacketID, Codes: make([]packets.Code, len(pk.Filters))}
	var changes storeChanges
	allowed := *pk // without the filters that the checker denies
	allowed.Filters = make([]string, 0, len(pk.Filters))
	for i, local := range pk.Filters {
		filter := c.ns.FullFilter(local)
		switch err := topics.ValidFilter(filter); {
		case err != nil:
			ack.Codes[i] = packets.ErrTopicFilterInvalid
			c.logRefused("unsubscribe refused", filter, err)
		case checker != nil && !c.inline && !checker.MayUnsubscribe(c, c.ns.filterForACL(local)):
			ack.Codes[i] = packets.ErrNotAuthorized
			c.logRefused("unsubscribe refused", filter, errNotAuthorized)
			continue
		case !s.unsubscribe(in.session(), filter, &changes):
			ack.Codes[i] = packets.CodeNoSubscriptionExisted
		}
		allowed.Filters = append(allowed.Filters, filter)
	}
	if in.session().backlog != nil {
		err = in.finishUnsubscribe(pk, ack, in.awaitStore(&changes))
	}
	for _, notify := range set.onUnsubscribed {
		notify(c, &allowed)
	}
	return ack, err
}

// finishUnsubscribe handles a failure to store an UNSUBSCRIBE. The subscriptions are removed for now, but may
// return after a restart. MQTT 3.x has no code for that, and no version has one for an unknown outcome, so in
// those cases the connection is closed without an UNSUBACK.
func (in *inbound) finishUnsubscribe(pk *packets.Unsubscribe, ack *packets.Unsuback, err error) error {
	if err == nil {
		return nil
	}
	refusal := storeRefusal(err)
	if in.client.version != packets.V5 || unknownOutcome(err) || in.server.options.storeLost() != nil {
		return refusal
	}
	for i := range ack.Codes {
		if !ack.Codes[i].Failed() {
			ack.Codes[i] = codeFor(refusal)
			in.client.logRefused("unsubscribe refused", pk.Filters[i], err)
		}
	}
	return nil
}
