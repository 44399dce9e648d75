package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/mqtt/internal/migration"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// migratingSession implements migration.Session. It holds the operations that only the source or the target of
// a merge needs.
type migratingSession struct{ *session }

func (s migratingSession) State() migration.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return migration.State{
		Number: s.number(), Owner: s.username, Expiry: s.expiry.Load(), Version: s.version, ConnectedAt: s.connectedAt,
		Stored: s.backlog != nil, Over: s.ending || s.ended, AwaitsMerge: s.dedup != nil && s.dedup.IsTarget && !s.dedup.quiescent,
	}
}

func (s migratingSession) number() uint64 {
	if s.backlog != nil {
		return s.backlog.sessionID
	}
	return s.key
}

func (s migratingSession) Subscriptions() (all []migration.Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscriptions.all(func(sub *subscription) {
		all = append(all, migration.Subscription{
			Filter: sub.filter, QoS: sub.qos, NoLocal: sub.noLocal, RetainAsPublished: sub.retainAsPublished, ID: sub.id,
		})
	})
	return all
}

func (s migratingSession) QueueingFilters() []string { return s.queueingFilters() }

// CompleteFilters returns nil if the queue is full, or was full and has not drained since. The session then
// lacks some messages that its filters match, so the merge must move everything.
func (s migratingSession) CompleteFilters(since int64) []string {
	full := s.full(1, false)
	s.mu.Lock()
	full = full || s.warnedFull
	s.mu.Unlock()
	if full {
		return nil
	}
	return s.queueingFiltersSince(s.server.clock.AtMicroseconds(since))
}

func (s migratingSession) BecomeTarget(source *migration.SessionInfo) {
	s.enableDedup(true) // first, while the session still has the time at which its client left
	s.renew(source)
	for filter, at := range source.Unsubscribed {
		if sub := s.subscriptionTo(filter); sub != nil && sub.at <= s.server.clock.AtMicroseconds(at) {
			s.server.unsubscribe(s.session, filter, nil)
		}
	}
}

// assignOwner makes a user the owner of a session that has none, as the user's CONNECT would. A client that
// is connected without a username gets no more messages and is disconnected. It reports whether the session
// may receive that user's subscriptions and messages. Those of an anonymous client may go to any session.
func (s migratingSession) assignOwner(user string) bool {
	if user == "" {
		return true
	}
	sh := s.server.registry.shard(s.clientID)
	sh.mu.Lock()
	s.mu.Lock()
	defer s.unlock()
	if s.username != "" {
		sh.mu.Unlock()
		return s.username == user || s.server.current.Load().SessionsOpenToAnyUser
	}
	s.username = user
	s.hookCache.Store(nil)
	sh.mu.Unlock()
	s.disconnectForPeer()
	s.save(nil)
	return true
}

// disconnectForPeer disconnects the session's client, if any, as if a connection at another member had taken
// over. s.mu is held.
func (s migratingSession) disconnectForPeer() {
	if c := s.client; c != nil {
		s.setOnline(nil)
		s.later(func() { s.server.spawn(func() { c.stop(errSessionElsewhere) }) })
	}
}

// renew applies the effects of a connection at another member to the session: it gets an owner, and its
// expiry interval restarts.
func (s migratingSession) renew(by *migration.SessionInfo) {
	if !s.assignOwner(by.Owner) {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	s.connectedAt = max(s.connectedAt, by.ConnectedAt)
	s.saveConnectTime()
	if c := s.client; c != nil && c.username == "" && by.Owner != "" { // the client is being disconnected
		s.expiry.Store(max(s.expiry.Load(), by.Expiry))
	}
	if s.client == nil && !s.ended && !s.ending {
		s.expiry.Store(max(s.expiry.Load(), by.Expiry))
		s.disconnectedAt = s.server.clock.Now()
		s.expiresAt = s.expiryFrom(s.disconnectedAt)
		s.scheduleLocked()
		if s.backlog != nil {
			s.backlog.disconnectedAt = s.server.lastSeen()
			_ = s.openQueueLocked() // otherwise the record would mark all future messages as possibly sent
		}
	}
	s.save(nil)
}

func (s migratingSession) Store() { _ = s.store(new(storeChanges)) } // the store repair retries a failed write

// store writes the session's record, and waits for that and for the given changes.
func (s migratingSession) store(changes *storeChanges) error {
	if s.backlog == nil {
		return nil
	}
	s.mu.Lock()
	s.save(changes)
	s.unlock()
	return s.server.await(changes, DurabilityFsync)
}

func (s migratingSession) Disconnect() {
	if c := s.current(); c != nil {
		s.server.spawn(func() { c.stop(errMerging) })
	}
}

func (s migratingSession) Evict() (end func()) {
	s.server.registry.remove(s.session)
	return func() { s.server.guard(s.Delete) }
}

func (s migratingSession) Delete() { s.server.deleteSession(s.session, errSessionElsewhere) }

func (s migratingSession) Oldest(until *uint64) (records []*migration.TransferRecord, remove func(), more bool) {
	list, more := s.oldestBefore(until)
	for _, d := range list {
		msg := d.msg
		r := &migration.TransferRecord{
			Topic: msg.Topic, Origin: msg.Origin, Properties: msg.properties, Payload: msg.Payload, Expires: msg.expires,
			QoS: d.qos, Retain: d.retain, IDs: d.subscriptionIDs, MessageID: d.messageID(), Shared: d.group != nil,
			Size: messageSize(msg.Topic, msg.Payload, msg.properties) + messageOverhead,
		}
		if member, forwarded := strings.CutPrefix(msg.Origin, MemberPrefix); forwarded {
			r.Via = member
		}
		records = append(records, r)
	}
	return records, func() { s.removeMoved(list) }, more
}

// oldestBefore returns the oldest QoS 1 and 2 deliveries that the client may not have, and whether there may
// be more before the sequence number until. It lowers until to the end of the backlog.
func (s migratingSession) oldestBefore(until *uint64) (list []delivery, more bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.ended || s.client != nil || s.openQueueLocked() != nil {
		return nil, !s.ended
	}
	q := &s.queue
	if b := s.backlog; b != nil {
		*until = min(*until, b.next)
		s.loadOldest()
		q, more = &b.loaded, b.spilled > 0 && b.from < *until
	}
	for _, d := range s.window.ordered() {
		if d.state == awaitAck || d.state == unsent {
			list = append(list, *d)
		}
	}
	for p := q.first; p < q.next && q.len > 0; p++ {
		if d := q.at(p); d.msg != nil && d.qos > 0 {
			list = append(list, *d)
		}
	}
	return list, more
}

// removeMoved removes deliveries that oldestBefore returned.
func (s migratingSession) removeMoved(list []delivery) {
	gone := make(map[*Message]struct{}, len(list))
	for _, d := range list {
		gone[d.msg] = struct{}{}
	}
	isGone := func(d *delivery) bool {
		_, is := gone[d.msg]
		return is
	}
	s.mu.Lock()
	defer s.unlock()
	if s.client != nil || s.ended {
		return
	}
	left := func(d delivery) {
		s.deleteStored(&d)
		s.tally.completed++
	}
	for _, d := range s.window.ordered() {
		if isGone(d) {
			s.countInflight(-1, d.msg)
			left(*d)
			s.window.remove(d)
		}
	}
	q := &s.queue
	if s.backlog != nil {
		q = &s.backlog.loaded
	}
	q.dropWhere(isGone, func(d delivery) {
		s.countQueued(-1, d)
		left(d)
	})
}

// importSubscriptions adds the subscriptions that another member granted to the session's client, except
// those that the client has ended since or that exceed its limit.
func (s migratingSession) importSubscriptions(all []migration.Subscription, ended migration.Unsubscribed, changes *storeChanges) {
	server, c, quota := s.server, s.current(), s.subscriptionQuota(len(all))
	for _, x := range all {
		old := s.subscriptionTo(x.Filter)
		if _, is := ended[x.Filter]; is || x.QoS > 2 || topics.ValidFilter(x.Filter) != nil || old != nil && old.qos >= x.QoS {
			continue
		}
		err := quota.take(x.Filter)
		if err == nil {
			err = s.restoreExclusive(x.Filter)
		}
		if err != nil {
			if server.limitedWarnings.allows() {
				server.log.Warn("dropped a subscription that the client created on another member", "client_id", s.clientID, "filter", x.Filter, "err", err)
			}
			continue
		}
		wanted := packets.Subscription{Filter: x.Filter, NoLocal: x.NoLocal, RetainAsPublished: x.RetainAsPublished, RetainHandling: 2}
		sub := newSubscription(wanted, x.QoS, []uint32{x.ID})
		sub.prefix = server.prefixOf(x.Filter)
		if c != nil {
			_, filter, _ := topics.SplitShare(sub.plain())
			sub.check.Store(c.hooks().deliveryCheck(c, filter))
		}
		server.subscribe(s.session, sub, changes)
	}
	if now := s.current(); now != nil && now != c {
		server.recheckDeliveries(now.hooks(), now)
	}
	s.requestShared()
}
