package mqtt

import (
	"cmp"
	"runtime/debug"
)

// UnlimitedMemory is an Options.MemoryBudget that is never reached.
const UnlimitedMemory = 1 << 56

const (
	defaultBudgetShare = 4       // the default budget is one part in this many of the available memory
	assumedMemory      = 4 << 30 // of a host that does not report it
)

// EffectiveMemoryBudget returns MemoryBudget, or its default if that is 0.
func (o *Options) EffectiveMemoryBudget() int64 {
	if o.MemoryBudget > 0 {
		return o.MemoryBudget
	}
	goLimit := debug.SetMemoryLimit(-1) // only reads the limit
	return max(1<<20, min(goLimit, cmp.Or(o.AvailableMemory, hostMemory(), assumedMemory))/defaultBudgetShare)
}

// MemoryBudget returns the budget that is in effect; see Options.MemoryBudget.
func (s *Server) MemoryBudget() int64 { return s.memory.limit() }
