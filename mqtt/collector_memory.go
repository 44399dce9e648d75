package mqtt

import "github.com/linnetmq/linnet/mqtt/internal/usage"

// CountMemory charges bytes that a hook holds on behalf of clients, such as the state of a rule, against
// Options.MemoryBudget. A negative number releases them. Call HasMemoryFor first.
func (s *Server) CountMemory(bytes int64) {
	s.collectors.memory.Add(bytes)
	s.memory.wake()
}

// HasMemoryFor reports whether Options.MemoryBudget has room for a hook to charge more bytes with
// CountMemory. Hooks may use half of the budget, or three quarters together with retained messages, so that
// they never lock clients out.
func (s *Server) HasMemoryFor(bytes int64) bool { return s.hasMemoryFor(nil, bytes) }

// CountMemory is [Server.CountMemory] for bytes that a hook holds on behalf of the tenant. Call only one of the two.
func (t *Tenant) CountMemory(bytes int64) {
	t.hookMemory.Add(bytes)
	t.ns.server.CountMemory(bytes)
}

// HasMemoryFor is [Server.HasMemoryFor] for the tenant. The tenant that uses the most is refused first.
func (t *Tenant) HasMemoryFor(bytes int64) bool { return t.ns.server.hasMemoryFor(t, bytes) }

func (s *Server) hasMemoryFor(t *Tenant, bytes int64) bool {
	total, limit := s.collectors.memory.Load()+bytes, s.memory.limit()/2
	return total <= limit && s.memory.mayHold(t, bytes) && (!t.competes() || !usage.ExceedsShare(t.hookMemory.Load()+bytes, total, limit))
}

// ReserveMemory charges bytes that are needed briefly, such as those of a request body, against Options.MemoryBudget
// and to a tenant, which may be nil. It fails if the server would then have to reject clients, or if the tenant would have
// reserved more than half of the budget. After it has succeeded, call ReleaseMemory.
func (s *Server) ReserveMemory(t *Tenant, bytes int64) (ok bool) {
	budget := s.memory.limit()
	limit := s.memory.tightAt() - 1
	if s.tenants != nil && bytes <= budget/8 { // if this makes memory tight, a larger user is restricted
		limit = budget
	}
	if ok = s.memory.reserve(t, bytes, limit) && !s.memory.tightFor(t) && (t == nil || t.reservedMemory.Load() <= budget/2); !ok {
		s.memory.release(t, bytes)
	}
	return ok
}

// ReleaseMemory undoes ReserveMemory.
func (s *Server) ReleaseMemory(t *Tenant, bytes int64) {
	s.memory.release(t, bytes)
}
