package mqtt

import (
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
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

// maintainQueues keeps the tenants' queue usage accurate until the server stops. A stored queue counts only once it
// is open. A queue drops expired messages only when it needs room itself, but they also take room from the tenant's
// other queues.
func (ts *Tenants) maintainQueues() {
	s := ts.server
	s.registry.each(func(sess *session) bool {
		if sess.tenancy != nil {
			_ = sess.openQueue() // a failure is logged
		}
		return !ts.isStopping()
	})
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

func (ts *Tenants) isStopping() bool {
	select {
	case <-ts.server.stopping:
		return true
	default:
		return false
	}
}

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

// firstStoredSize returns the size of the first delivery of a queue that is being opened, which the stored totals
// do not reveal. Only a tenant's usage is worth the read. s.mu is held.
func (s *session) firstStoredSize(seq uint64) (size uint64) {
	if s.tenancy != nil {
		_ = s.server.options.Store.Queue(s.backlog.sessionID, seq, seq+1, func(d *StoredDelivery) bool { // a refill reports any error
			size = uint64(s.server.storedMessage(&d.Body).size())
			return false
		})
	}
	return size
}
