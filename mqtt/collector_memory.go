package mqtt

// CountMemory adds bytes that a hook holds on behalf of clients, such as the state of a rule, to
// what Options.MemoryBudget bounds. A negative number releases them. A hook asks HasMemoryFor first.
func (s *Server) CountMemory(bytes int64) { s.collectors.memory.Add(bytes) }

// HasMemoryFor reports whether Options.MemoryBudget has room for more of what CountMemory counts.
// That may take half of the budget, and three quarters together with retained messages, so that
// it never shuts clients out. Without a budget there is always room.
func (s *Server) HasMemoryFor(bytes int64) bool {
	budget := s.options.MemoryBudget
	return budget == 0 ||
		!s.memoryTight.Load() && s.collectors.memory.Load()+bytes <= budget/2 && s.longLivedMemory()+bytes <= budget/4*3
}

// longLivedMemory is the memory that does not drain as clients read their messages.
func (s *Server) longLivedMemory() int64 { return s.retained.bytes.Load() + s.collectors.memory.Load() }
