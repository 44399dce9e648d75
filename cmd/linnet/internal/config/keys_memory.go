package config

import (
	"math"

	"github.com/linnetmq/linnet/mqtt"
)

// memoryBudget returns the value of limits.memory_budget.
func (l *Limits) memoryBudget() *Scalar {
	p := &l.MemoryBudget
	size := or(Size(p, 0, 1<<20, math.MaxInt64), p, "auto")
	return size.orZero("none", func() bool { return *p == mqtt.UnlimitedMemory }, func() { *p = mqtt.UnlimitedMemory }).defaulting("auto")
}
