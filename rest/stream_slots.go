package rest

import "sync"

// streamSlots counts open streams of one kind. Tenants have their own pool, so that they cannot lock out the operators.
type streamSlots struct {
	mu       sync.Mutex
	open     map[string]int // by tenant; "" for operators
	confined int            // the sum of all tenants
}

// slotLimits are the numbers of streams for all operators, for all tenants, and for each tenant.
type slotLimits struct{ operators, tenants, perTenant int }

// acquire takes a slot and returns 0, or returns the limit that has been reached.
func (s *streamSlots) acquire(tenant string, limits slotLimits) (reached int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case tenant == "" && s.open[""] >= limits.operators:
		return limits.operators
	case tenant == "":
	case s.open[tenant] >= limits.perTenant:
		return limits.perTenant
	case s.confined >= limits.tenants:
		return limits.tenants
	default:
		s.confined++
	}
	if s.open == nil {
		s.open = map[string]int{}
	}
	s.open[tenant]++
	return 0
}

func (s *streamSlots) release(tenant string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if tenant != "" {
		s.confined--
	}
	if s.open[tenant]--; s.open[tenant] == 0 {
		delete(s.open, tenant)
	}
}
