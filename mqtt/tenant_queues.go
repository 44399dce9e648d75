package mqtt

import (
	"context"
	"math"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
)

// queueRoom returns how many more bytes the tenant's sessions may hold. It is negative above the quota.
func (t *Tenant) queueRoom() int64 {
	if limit := t.limits().QueuedBytes; limit > 0 {
		return limit - t.queuedBytes.Load()
	}
	return math.MaxInt64 / 2
}

// tenantExpiryInterval is the shortest time between two searches for expired messages.
const tenantExpiryInterval = 10 * time.Second

// maintainQueues keeps the tenants' queue usage accurate until the server stops. A queue drops expired messages only
// when it needs room itself, but they also take room from the tenant's other queues.
func (ts *Tenants) maintainQueues() {
	s := ts.server
	for pause := tenantExpiryInterval; clock.Sleep(s.stopping, pause); {
		began := s.clock.Now()
		for _, t := range ts.withHalfFullQueues() {
			for _, sess := range t.listedSessions() {
				for more := true; more && !ts.isStopping(); {
					more = sess.dropExpired()
				}
			}
		}
		pause = pauseAfter(tenantExpiryInterval, time.Duration(s.clock.Now()-began))
	}
}

func (ts *Tenants) isStopping() bool { return wakeup.IsClosed(ts.server.stopping) }

func (ts *Tenants) withHalfFullQueues() (list []*Tenant) {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	for _, t := range ts.byName {
		if t.queueRoom() < t.queuedBytes.Load() {
			list = append(list, t)
		}
	}
	return list
}

// dropExpired drops expired messages from the front of an offline session's queue, and reports whether there were any.
func (s *session) dropExpired() bool {
	s.mu.Lock()
	defer s.unlock()
	before := s.queued()
	if before == 0 || s.client != nil || s.ended {
		return false
	}
	s.expireQueued(func() bool { return false })
	if s.client == nil && s.backlog != nil && s.backlog.loaded.len > 0 {
		s.spill()
	}
	return s.queued() < before
}

// prepareQuotas makes sure that the quotas count what was stored before the restart.
func (t *Tenant) prepareQuotas() {
	if limits := t.limits(); limits.QueuedBytes > 0 || limits.HistoryBytes > 0 {
		t.countStored()
	}
}

// countStored counts the tenant's stored queues and history, as far as the background tasks have not done so yet.
func (t *Tenant) countStored() {
	t.counting.Do(func() {
		for _, sess := range t.listedSessions() {
			_ = sess.openQueue() // a failure is logged
		}
		if s := t.ns.server; s.histories.enabled.Load() {
			_ = s.histories.CountLevel(context.Background(), t.name) // the background task logs a failure
		}
	})
}

// exceedsQueueShare reports whether the rest of Capabilities.MaximumQueuedMessages is reserved for smaller tenants;
// t may be nil.
func (t *Tenant) exceedsQueueShare() bool {
	if !t.competes() {
		return false
	}
	s := t.ns.server
	return usage.ExceedsShare(t.queued.Load(), s.memory.allQueued(), s.current.Load().Capabilities.MaximumQueuedMessages)
}

// refusesTenant reports whether a message exceeds its tenant's share of a collector's queue.
func (s *session) refusesTenant(o *CollectorOptions, id string, size int64) bool {
	s.mu.Lock()
	defer s.unlock()
	exceeds := s.exceedsReserve(o, id, size)
	if exceeds {
		s.warnFull()
	}
	return exceeds
}
