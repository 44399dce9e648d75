package mqtt

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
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
	return in.answerSubscribes(in.beginSubscribe(nil, pk))
}

// sharedCommitTime is how long SUBSCRIBE packets are added to one commit. It bounds the delay of the first SUBACK if
// each needs a request to an ACL backend.
const sharedCommitTime = 50 * time.Millisecond

// subscribeTogether handles the SUBSCRIBE packets at the start of b with one commit, for a durable session, and returns
// their size. It stops at a packet that needs any other treatment, which may be the first.
func (in *inbound) subscribeTogether(b []byte) (used int, err error) {
	c := in.client
	if set := c.hooks(); in.session() == nil || in.subscribesInMemory() || set.onPacketRead != nil || set.onPacketProcessed != nil {
		return 0, nil
	}
	in.handleAckBatch()
	in.queueAcks() // replies are sent in the order of the requests
	defer in.releaseMemory()
	var batch *subscribeBatch
	filters := make(map[string]bool)
	isRepeated := func(sub packets.Subscription) bool { return filters[sub.Filter] } // it gets its retained messages again
	for end := in.server.clock.After(sharedCommitTime); err == nil && in.server.clock.Now() < end && !c.Ending(); {
		pk, size := in.peekSubscribe(b[used:])
		if pk == nil || slices.ContainsFunc(pk.Subscriptions, isRepeated) {
			break
		}
		for _, sub := range pk.Subscriptions {
			filters[sub.Filter] = true
		}
		used += size
		in.traffic.in[packets.TypeSubscribe].add(size)
		if err = in.reserveSubscriptions(len(pk.Subscriptions)); err == nil {
			batch, err = in.beginSubscribe(batch, pk)
		}
	}
	return used, in.answerSubscribes(batch, err)
}

// peekSubscribe returns the SUBSCRIBE at the start of b and its size, or nil unless it is complete, valid and small.
func (in *inbound) peekSubscribe(b []byte) (_ *packets.Subscribe, size int) {
	first, n, size, err := packets.ScanHeader(b)
	if size += n; err != nil || n == 0 || packets.Type(first>>4) != packets.TypeSubscribe || packets.CheckFlags(first) != nil ||
		size > min(len(b), buffer.Large, in.maximumPacketSize) {
		return nil, 0
	}
	decoded, err := packets.Decode(first, b[n:size], in.client.version)
	if pk, ok := decoded.(*packets.Subscribe); ok && err == nil {
		return pk, size
	}
	return nil, 0
}

// answerSubscribes finishes a batch, which may be nil, and sends its SUBACK packets. It returns next, the error of the
// packet that follows the batch, unless it has one of its own.
func (in *inbound) answerSubscribes(batch *subscribeBatch, next error) error {
	if batch == nil {
		return next
	}
	if err := in.finishSubscribes(batch); err != nil {
		return err
	}
	if !in.checkLeaseOrStop() { // retained messages follow, and are stale if another server has taken over
		return next
	}
	c := in.client
	for i := range batch.requests {
		r := &batch.requests[i]
		if c.version == packets.V31 {
			acceptAll(r.ack, r.received)
		}
		in.reportPendingRetained(&r.received.Properties, &r.ack.Properties)
		if err := c.appendPacket(r.ack); err != nil {
			return cmp.Or(next, err)
		}
	}
	in.session().pump(c)
	in.requestSharedIfJoined()
	return next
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

// subscribeBatch holds the SUBSCRIBE packets that have taken effect in memory, and share a commit.
type subscribeBatch struct {
	requests []subscribeRequest
	changes  storeChanges
	epoch    uint64 // Server.accessEpoch before the first was authorized
}

// subscribeRequest is one packet of a subscribeBatch.
type subscribeRequest struct {
	received, local, full *packets.Subscribe // as it arrived, after the hooks, and with the tenant's prefix
	hooks                 *hookSet
	ack                   *packets.Suback
	reasons               reasonList
	granted               []*subscription
	replaced              []*subscription // for each of granted, or nil; only for a durable session
	failure               error           // why it was not stored, or nil
}

// applySubscribe adds the subscriptions that are granted, and returns the SUBACK.
func (in *inbound) applySubscribe(pk *packets.Subscribe) (*packets.Suback, error) {
	batch, err := in.beginSubscribe(nil, pk)
	if err != nil {
		return nil, err
	}
	return batch.requests[0].ack, in.finishSubscribes(batch)
}

// beginSubscribe adds the subscriptions that are granted in memory, and adds the packet to a batch, which it creates if
// that is nil. After an error the batch is unchanged. The caller must pass it to finishSubscribes.
func (in *inbound) beginSubscribe(batch *subscribeBatch, pk *packets.Subscribe) (*subscribeBatch, error) {
	c, s := in.client, in.server
	if err := c.checkSubscribe(pk); err != nil {
		return batch, err
	}
	if batch == nil {
		batch = &subscribeBatch{epoch: s.accessEpoch.Load()}
	}
	received, set := pk, c.hooks()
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
	var replaced []*subscription
	for _, sub := range granted {
		if !in.subscribesInMemory() {
			replaced = append(replaced, in.session().subscriptionTo(sub.filter))
		}
		s.subscribe(in.session(), sub, &batch.changes)
	}
	batch.requests = append(batch.requests, subscribeRequest{
		received: received, local: local, full: pk, hooks: set, ack: ack, reasons: reasons, granted: granted, replaced: replaced,
	})
	return batch, nil
}

// finishSubscribes waits until a batch is stored, and completes its SUBACK packets. After an error they must not be sent.
func (in *inbound) finishSubscribes(batch *subscribeBatch) error {
	c := in.client
	defer func() {
		for i := range batch.requests {
			in.session().releaseUnused(batch.requests[i].full.Subscriptions)
		}
	}()
	if err := in.storeSubscriptions(batch); unknownOutcome(err) || err != nil && c.version == packets.V31 {
		return storeRefusal(err) // no code can express this, so disconnect and let the client retry
	}
	in.server.recheckSince(c, batch.epoch)
	var granted []*subscription
	for i := range batch.requests {
		r := &batch.requests[i]
		if r.failure != nil {
			r.refuseGranted(c, storeRefusal(r.failure))
		}
		if c.problemInformation {
			r.ack.Properties.ReasonString = truncateReason(r.reasons.text)
		}
		for _, notify := range r.hooks.onSubscribed {
			notify(c, r.full, r.ack.Codes)
		}
		granted = append(granted, r.granted...)
	}
	return in.replaceHistorySubscriptions(granted)
}

// refuseGranted changes the SUBACK, so that it refuses all filters.
func (r *subscribeRequest) refuseGranted(c *Client, err error) {
	for i, code := range r.ack.Codes {
		if !code.Failed() {
			r.ack.Codes[i] = codeFor(err)
			r.reasons.add(r.local.Subscriptions[i].Filter, err)
			c.reportRefusedSubscription(r.full.Subscriptions[i].Filter, err)
		}
	}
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

// storeSubscriptions waits until the subscriptions of a durable session are stored. On error, it reverts the requests
// that have failed, and sets their failure. If the outcome of the commit is unknown, some may reappear after a crash.
func (in *inbound) storeSubscriptions(batch *subscribeBatch) error {
	if in.subscribesInMemory() || !slices.ContainsFunc(batch.requests, func(r subscribeRequest) bool { return len(r.granted) > 0 }) {
		return nil
	}
	err := in.awaitStore(&batch.changes)
	if err == nil {
		return nil
	}
	var failed, replaced []*subscription
	unstored := make(map[*subscription]bool)
	wasStored := func(sub, old *subscription) bool { return sub.repeats(old) && !unstored[old] }
	for i := range batch.requests {
		r := &batch.requests[i]
		if errors.Is(err, ErrStoreFull) && slices.EqualFunc(r.granted, r.replaced, wasStored) {
			continue
		}
		r.failure, failed, replaced = err, append(failed, r.granted...), append(replaced, r.replaced...)
		for _, sub := range r.granted {
			unstored[sub] = true
		}
	}
	if len(failed) == 0 {
		return nil
	}
	s, sess := in.server, in.session()
	var undone storeChanges
	for i, sub := range slices.Backward(failed) { // in reverse, since a filter may occur twice
		if replaced[i] != nil {
			s.subscribe(sess, replaced[i].clone(), &undone)
		} else {
			s.unsubscribe(sess, sub.filter, &undone)
		}
	}
	if batch.changes.stored {
		if failure := in.awaitStore(&undone); failure != nil {
			return errors.New("cannot roll back a subscription: " + failure.Error())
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
