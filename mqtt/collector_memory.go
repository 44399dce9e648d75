package mqtt

// CountMemory charges bytes that a hook holds on behalf of clients, such as the state of a rule, against
// Options.MemoryBudget. A negative number releases them. Call HasMemoryFor first.
func (s *Server) CountMemory(bytes int64) { s.collectors.memory.Add(bytes) }

// HasMemoryFor reports whether Options.MemoryBudget has room for a hook to charge more bytes with
// CountMemory. Hooks may use half of the budget, or three quarters together with retained messages, so that
// they never lock clients out. Without a budget it always returns true.
func (s *Server) HasMemoryFor(bytes int64) bool {
	budget := s.options.MemoryBudget
	return budget == 0 ||
		!s.memory.tight.Load() && s.collectors.memory.Load()+bytes <= budget/2 && s.memory.longLived()+bytes <= budget/4*3
}
