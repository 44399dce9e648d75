package mqtt

import (
	"sync"

	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
)

// reserve divides the last tenth of an operator's queue or history among tenants. A tenant's messages may use it only while
// they have used less of it than is left, so the busiest tenant is refused first, and none can fill the queue. The count
// begins again whenever the reserve is free, so it needs neither the stored messages nor their removals.
//
// A limit that is the store's space shrinks with every other write, and can fall below what the queue holds. So there is
// also an overdraft, of a twentieth of the limit when it was first needed, for those who have used little of the reserve.
type reserve struct {
	mu   sync.Mutex       // a leaf lock
	used map[string]int64 // by tenant ID; "" is the operator, who is counted only in the overdraft

	overdraft, overdrawn int64
}

// exceeds reports whether adding size to total would exceed the tenant's share of a limit.
func (r *reserve) exceeds(id string, size, total, limit int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !usage.IsShort(total, limit) {
		r.used, r.overdraft, r.overdrawn = nil, 0, 0
	}
	return total > 0 && usage.ExceedsShare(r.used[id]+size, total+size, limit)
}

// charge counts size against the tenant's share, if adding it to total needs the reserve.
func (r *reserve) charge(id string, size, total, limit int64) {
	if !usage.IsShort(total+size, limit) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(id, size)
}

// add counts size for id. r.mu is held.
func (r *reserve) add(id string, size int64) {
	if r.used == nil {
		r.used = make(map[string]int64)
	}
	r.used[id] += size
}

// overdraw reports whether a message that the limit refuses fits into the overdraft, and counts it there.
func (r *reserve) overdraw(id string, size, limit int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.overdraft == 0 {
		r.overdraft = limit / 20
	}
	if r.used[id]+size > r.overdraft-r.overdrawn-size {
		return false
	}
	r.overdrawn += size
	r.add(id, size)
	return true
}

// haveSeveral reports whether tenants compete for room; ts may be nil.
func (ts *Tenants) haveSeveral() bool { return ts != nil && ts.several.Load() }

// competitor returns the ID of a message's tenant if there are others to leave room for, or ""; ts may be nil.
func (ts *Tenants) competitor(m *Message) string {
	if !ts.haveSeveral() {
		return ""
	}
	return ts.chargedID(m.Topic, m.Origin, func() []packets.UserProperty {
		properties, _ := m.Properties()
		return properties.User
	})
}

// competitor is Tenants.competitor for a queue. A tenant's own queue has no reserve.
func (s *session) competitor(m *Message) string {
	if s.tenant() != nil {
		return ""
	}
	return s.server.tenants.competitor(m)
}

// isExempt reports whether the operator publishes on a reserved topic, which its tenant must not be able to block. The
// caller must hold no session lock.
func (pub *publication) isExempt() bool {
	t := pub.router.server.tenants.ofTopic(pub.topic)
	return t != nil && t.exempts(pub.from, pub.topic)
}

// exceedsReserve implements refusesTenant. s.mu is held.
func (s *session) exceedsReserve(o *CollectorOptions, id string, size int64) bool {
	c, limits := s.collector, s.ownLimits()
	byCount := c.messageReserve.exceeds(id, 1, int64(s.queued()), int64(limits.messages))
	return c.byteReserve.exceeds(id, size, s.usedBytes(o), limits.bytes) || byCount
}

// chargeReserve counts an arriving message against its tenant's share of a collector's queue. It returns false if the
// message exceeds that share and has not been admitted. s.mu is held.
func (s *session) chargeReserve(o *CollectorOptions, id string, size int64, admitted bool) bool {
	if s.exceedsReserve(o, id, size) && !admitted {
		return false
	}
	c, limits := s.collector, s.ownLimits()
	c.messageReserve.charge(id, 1, int64(s.queued()), int64(limits.messages))
	c.byteReserve.charge(id, size, s.usedBytes(o), limits.bytes)
	return true
}

// mayOverdraw reports whether a full lossless queue takes a message all the same, because tenants share the queue.
func (s *session) mayOverdraw(id string, size int64) bool {
	isShared := s.backlog != nil && s.tenant() == nil && s.server.tenants.haveSeveral()
	return isShared && s.collector.byteReserve.overdraw(id, size, s.server.queueSpace().limit())
}
