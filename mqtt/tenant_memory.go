package mqtt

import (
	"cmp"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// When the memory budget is nearly exhausted, only its largest users are restricted. Each tenant is one user, and the
// operators with their rules and bridges are another, represented by nil. Memory is attributed to them only while it is
// short, so a PUBLISH pays nothing for this.

// memoryRestrictions is the result of one check. It is immutable.
type memoryRestrictions struct {
	// users are the restricted users. The value reports whether the budget is exhausted for the user, or only tight.
	users map[*Tenant]bool
	// ceiling is the total up to which the other users can reserve memory.
	ceiling int64
}

// overloadedForAll reports whether a client can be refused before its tenant is known.
func (mb *memoryBudget) overloadedForAll() bool {
	return mb.overloaded.Load() && mb.restrictions.Load() == nil
}

// overloadedFor reports whether a user's new connections are refused.
func (mb *memoryBudget) overloadedFor(t *Tenant) bool {
	return mb.overloaded.Load() && mb.restrictions.Load().includes(t)
}

// shortFor reports whether publishers that add to a user's backlogs are throttled.
func (mb *memoryBudget) shortFor(t *Tenant) bool {
	return mb.short.Load() && mb.restrictions.Load().includes(t)
}

// tightFor reports whether a user's large packets and new long-lived memory are refused.
func (mb *memoryBudget) tightFor(t *Tenant) bool {
	return mb.tight.Load() && mb.restrictions.Load().includes(t)
}

func (r *memoryRestrictions) includes(t *Tenant) bool {
	if r == nil {
		return true
	}
	_, restricted := r.users[t]
	return restricted
}

func (r *memoryRestrictions) exhaustedFor(t *Tenant) bool { return r == nil || r.users[t] }

// outOfMemory reports whether the budget is exhausted for the session.
func (s *session) outOfMemory() bool { return s.server.memory.exhausted.Load() && s.isRestricted() }

// isRestricted is separate so that outOfMemory is inlined.
//
//go:noinline
func (s *session) isRestricted() bool {
	return s.server.memory.restrictions.Load().exhaustedFor(s.tenant())
}

// isExempt reports whether a write buffer above pendingLimit may grow, because that limit was lowered for other users.
func (c *Client) isExempt(pending int) bool {
	mb := &c.server.memory
	return pending <= mb.maximumPending() && !mb.restrictions.Load().exhaustedFor(c.tenant())
}

// reserve charges bytes to a user, and reports whether the total is within limit, or the user may exceed it. The caller
// must call release in either case.
func (mb *memoryBudget) reserve(t *Tenant, bytes, limit int64) bool {
	if t != nil {
		t.reservedMemory.Add(bytes)
	}
	defer mb.wake()
	stats := &mb.server.stats
	total, r := stats.held.Load()-mb.discount.Load()+stats.reading.Add(bytes), mb.restrictions.Load()
	return total <= limit || !r.includes(t) && total <= r.ceiling
}

func (mb *memoryBudget) release(t *Tenant, bytes int64) {
	if t != nil {
		t.reservedMemory.Add(-bytes)
	}
	mb.server.stats.reading.Add(-bytes)
}

// restrictLargest updates the restrictions, and reports whether they include a tenant.
func (mb *memoryBudget) restrictLargest(held int64, connections []*Client) bool {
	s, before := mb.server, mb.restrictions.Load()
	if held < mb.tightAt() {
		mb.restrictions.Store(new(memoryRestrictions)) // not nil, since the flags are cleared only afterward
		mb.crowdedChecks = 0
		return false
	}
	usage := s.tenants.memoryByUser(held, connections)
	users := slices.SortedFunc(maps.Keys(usage), func(a, b *Tenant) int { return cmp.Compare(usage[b], usage[a]) })
	r, largest := restrictionsFor(users, usage, held, mb.limit()), users[0]
	mb.restrictions.Store(r)
	if largest != nil && (before == nil || !before.includes(largest)) && r != nil && s.limitedWarnings.allows() {
		s.log.Warn("memory is short; restricting the tenant that uses the most", "tenant", largest.name, "held_bytes", usage[largest])
	}
	if largest == nil || held < mb.limit() || r != nil && len(r.users) == 1 {
		mb.crowdedChecks = 0
	} else if mb.crowdedChecks++; mb.crowdedChecks == checksBeforeDisconnect {
		mb.crowdedChecks = 0
		largest.disconnectStalled(held-mb.tightAt(), connections)
	}
	return r == nil || largest != nil || len(r.users) > 1
}

// restrictionsFor restricts users, which are sorted by descending usage, until the others together hold no more than an
// allowance. That is 7/8 of the budget when memory becomes tight, 1/8 at the budget, and nothing at 9/8 of it. A user can
// exceed the whole budget between two checks, and that excess does not count against the others.
func restrictionsFor(users []*Tenant, usage map[*Tenant]int64, held, budget int64) *memoryRestrictions {
	r := &memoryRestrictions{users: make(map[*Tenant]bool), ceiling: max(budget, usage[users[0]]) + budget/8}
	allowance := r.ceiling - held + 5*max(0, budget-held)
	if allowance < 0 {
		return nil
	}
	for i, others := 0, held; i < len(users) && (i == 0 || others > allowance); i++ {
		t := users[i]
		r.users[t] = t.competes() || held >= budget // a tenant stops growing early, to leave the rest to the others
		others -= usage[t]
	}
	return r
}

// memoryByUser divides the memory in use among the users that have any, and the operators.
func (ts *Tenants) memoryByUser(held int64, connections []*Client) map[*Tenant]int64 {
	usage := make(map[*Tenant]int64)
	for _, t := range ts.sorted() {
		if n := t.heldMemory(); n > 0 {
			usage[t], held = n, held-n
		}
	}
	for _, c := range connections {
		if t, n := c.acceptedTenant(), c.out.pendingHint.Load(); t != nil && n > 0 {
			usage[t], held = usage[t]+n, held-n
		}
	}
	usage[nil] = max(0, held)
	return usage
}

// acceptedTenant is like tenant, but is safe to call while the client is connecting.
func (c *Client) acceptedTenant() *Tenant {
	if sess := c.session.Load(); sess != nil {
		return sess.tenant()
	}
	return nil
}

// heldMemory returns the tenant's part of the memory budget, except for its write buffers.
func (t *Tenant) heldMemory() int64 {
	held := t.longLivedMemory() + t.reservedMemory.Load() + t.ns.server.delayed.MemoryOf(t.name)
	if t.queuedBytes.Load() == 0 {
		return held
	}
	for _, sess := range t.listedSessions() {
		sess.mu.Lock()
		if held += sess.ownedBytes() + sess.inflightBytes; sess.backlog != nil {
			held += sess.backlog.loaded.bytes
		}
		sess.mu.Unlock()
	}
	return held
}

func (t *Tenant) longLivedMemory() int64 {
	if !t.ns.server.hasChosenBudget() {
		return t.hookMemory.Load()
	}
	return t.ns.server.retained.usageOf(t.name) + t.hookMemory.Load()
}

// writeBuffers returns the bytes that wait to be written to the tenant's connected clients.
func (t *Tenant) writeBuffers() (pending int64) {
	for _, sess := range t.listedSessions() {
		if c := sess.online.Load(); c != nil {
			pending += c.out.pendingHint.Load()
		}
	}
	return pending
}

// checksBeforeDisconnect gives the clients of a restricted tenant at least two seconds to read what is buffered.
const checksBeforeDisconnect = 20

var errStalled = protocolErrorf(packets.ErrQuotaExceeded, "the client is not reading its messages, and its tenant uses memory that others need")

// disconnectStalled frees write buffers that the tenant filled before it was restricted.
func (t *Tenant) disconnectStalled(excess int64, connections []*Client) {
	closed := 0
	for _, c := range connections {
		if pending := c.out.pendingHint.Load(); excess >= 0 && pending > 2*buffer.Large && c.acceptedTenant() == t {
			c.kill(errStalled)
			closed, excess = closed+1, excess-pending
		}
	}
	if closed > 0 {
		t.ns.server.log.Warn("memory budget exhausted; disconnected slow clients of the tenant that uses the most", "tenant", t.name, "clients", closed)
	}
}
