package mqtt

import (
	"maps"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
)

// tenancy is what one session contributes to its tenant's usage. session.unlock brings it up to date, so the code
// that changes a session need not know about tenants. session.mu guards it.
type tenancy struct {
	tenant                                  *Tenant
	connections, subscriptions, queuedBytes int64
	queued                                  int64
	reserved                                int64 // the subscriptions that it will have after the current SUBSCRIBE
}

func (s *session) tenant() *Tenant {
	if s.tenancy == nil {
		return nil
	}
	return s.tenancy.tenant
}

// scoped returns the key of a shared or exclusive subscription. An operator can use the same full filter as a tenant,
// and they must not compete.
func (s *session) scoped(filter string) string { return s.tenant().ID() + filter }

// isOfTenant reports whether a query for a tenant, or for all if name is "", selects the session; s may be nil.
func (s *session) isOfTenant(name string) bool {
	return name == "" || s != nil && s.tenancy != nil && s.tenancy.tenant.name == name && s.collector == nil
}

// updateTenancy applies the session's changes to its tenant's usage. s.mu is held.
func (s *session) updateTenancy() {
	own := s.tenancy
	var connections, subscriptions, queuedBytes int64
	if !s.ended {
		subscriptions, queuedBytes = max(own.reserved, int64(s.subscriptions.len())), s.queuedBytes()-s.bytesOutsideQuota()+s.inflightBytes
	}
	if s.client != nil {
		connections = 1
	}
	if connections != own.connections || subscriptions != own.subscriptions {
		own.tenant.connections.Add(connections - own.connections)
		own.tenant.subscriptions.Add(subscriptions - own.subscriptions)
		own.connections, own.subscriptions = connections, subscriptions
	}
	if queuedBytes != own.queuedBytes {
		own.tenant.queuedBytes.Add(queuedBytes - own.queuedBytes)
		own.queuedBytes = queuedBytes
		if queued := min(int64(s.queuedWithinQuota()), queuedBytes); queued != own.queued { // 0 once the session has ended
			own.tenant.queued.Add(queued - own.queued)
			own.queued = queued
		}
	}
}

// addSession lists a session that was just registered; t may be nil.
func (t *Tenant) addSession(s *session) {
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.sessions[s] = struct{}{}
	}
}

// removeSession is the inverse of addSession.
func (t *Tenant) removeSession(s *session) {
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.sessions, s)
	}
}

func (t *Tenant) sessionCount() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return int64(len(t.sessions))
}

// allSessions returns the tenant's sessions, including any that a CONNECT is attaching to.
func (t *Tenant) allSessions() []*session {
	t.attaching.Lock()
	defer t.attaching.Unlock()
	return t.listedSessions()
}

func (t *Tenant) listedSessions() []*session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.sessions))
}

// shardReader returns registry.appendShard for a listing, so that listing a small tenant does not scan the sessions
// of all. The caller must still check isOfTenant.
func (s *Server) shardReader(tenant string) func(list []*session, i int) []*session {
	if tenant == "" || s.tenants == nil {
		return s.registry.appendShard
	}
	byShard := make(map[*registryShard][]*session)
	if t := s.tenants.find(tenant); t != nil {
		if t.sessionCount() > maximumPage { // copying them for each page would cost more than the scan
			return s.registry.appendShard
		}
		for _, sess := range t.listedSessions() {
			shard := s.registry.shard(sess.clientID)
			byShard[shard] = append(byShard[shard], sess)
		}
	}
	return func(list []*session, i int) []*session { return append(list, byShard[&s.registry.shards[i]]...) }
}

// checkAttach returns an error if the tenant cannot have another client. existing is the session with its ClientID,
// or nil. Resuming or replacing that needs no additional room. t.attaching is held.
func (t *Tenant) checkAttach(existing *session) error {
	if err := t.checkActive(); err != nil {
		return err
	}
	switch limits := t.limits(); {
	case existing != nil && existing.tenant() != t:
		return protocolErrorf(packets.ErrNotAuthorized, "the session %.200q is older than the tenant; delete the session", existing.clientID)
	case limits.Connections > 0 && t.connections.Load() >= limits.Connections && (existing == nil || existing.current() == nil):
		return t.exceeded(quotaConnections)
	case limits.Sessions > 0 && existing == nil && t.sessionCount() >= limits.Sessions:
		return t.exceeded(quotaSessions)
	case t.exceedsConnectionShare() && (existing == nil || existing.current() == nil):
		return protocolErrorf(packets.ErrServerBusy, "the server is near its connection limit, and the rest is reserved for smaller tenants")
	}
	return nil
}

func (t *Tenant) exceedsConnectionShare() bool {
	s := t.ns.server
	return t.competes() && usage.ExceedsShare(t.connections.Load(), s.stats.connected.Load(), s.maximumClients.Load())
}

// reserveSubscription charges the tenant for a subscription that the current SUBSCRIBE will add.
func (s *session) reserveSubscription() error {
	s.mu.Lock()
	defer s.unlock()
	own, t := s.tenancy, s.tenancy.tenant
	if total, limit := t.subscriptions.Add(1), t.limits().Subscriptions; limit > 0 && total > limit {
		t.subscriptions.Add(-1)
		return t.exceeded(quotaSubscriptions)
	}
	own.subscriptions++
	own.reserved = own.subscriptions
	return nil
}

// releaseReserved ends the reservations of a SUBSCRIBE.
func (s *session) releaseReserved() {
	if s.tenancy != nil {
		s.mu.Lock()
		defer s.unlock()
		s.tenancy.reserved = 0
	}
}
