// Package footprint sizes the memory that the process spends on speed alone: the store's buffers, and the garbage
// that may accumulate between two collections. A server gets all that helps, and a small machine what it can afford.
package footprint

import (
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/linnetmq/linnet/mqtt"
)

// Allowance is the memory that the process can expect to have, in bytes. It is a guide for sizing, and not enforced.
type Allowance int64

const (
	// budgetFactor estimates the size of a machine from the memory budget that its operator has given to clients.
	budgetFactor = 4
	// From smallest to ample, the sizes are proportional to the allowance.
	smallest, ample Allowance = 64 << 20, 512 << 20
)

// Allowed returns the allowance under Go's memory limit, the machine's memory and limits.memory_budget, which is 0 if
// it is not set.
func Allowed(budget int64) Allowance { return allowed(debug.SetMemoryLimit(-1), Available(), budget) }

// Available returns the memory of the machine or, if that is less, the limit of the container or service. It returns 0 if
// both are unknown.
func Available() int64 {
	size, _ := memlimit.FromSystem() // 0 if it is unknown
	if limit, err := memlimit.FromCgroup(); err == nil && (size == 0 || limit < size) {
		size = limit
	}
	return int64(size)
}

// Budget returns the memory budget that is in effect for a value of limits.memory_budget.
func Budget(configured int64) int64 {
	o := mqtt.Options{MemoryBudget: configured, AvailableMemory: Available()}
	return o.EffectiveMemoryBudget()
}

func allowed(limit, installed, budget int64) Allowance {
	a := ample
	for _, bound := range []int64{limit, installed, min(budget, int64(ample)) * budgetFactor} {
		if bound > 0 {
			a = min(a, Allowance(bound))
		}
	}
	return max(a, smallest)
}

// StoreBuffers returns the sizes of a Pebble store's write buffer and block cache. They are zero where its defaults
// apply. maximumBytes is the limit of the store's files, or 0.
func (a Allowance) StoreBuffers(maximumBytes uint64) (memTable uint64, cache int64) {
	if a >= ample {
		return 0, 0
	}
	size := int64(a/smallest) << 20
	if maximumBytes > 0 && maximumBytes/16 < uint64(size) { // the default for a store with so little disk space is smaller
		return 0, size
	}
	return uint64(size), size
}

// extraHeadroom is how much garbage a busy process may accumulate beyond the size of its live heap.
func (a Allowance) extraHeadroom() float64 { return float64(a / 16) }
