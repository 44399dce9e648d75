package passwd

import (
	"runtime/debug"
	"sync"
)

// hashMemory is shared by all backends and servers, because the memory limit is that of the process. Their workers are
// sized by CPU threads, of which a small container may see very many.
var hashMemory = newMemoryBudget(func() int64 { return debug.SetMemoryLimit(-1) }) // -1 only reads the limit

// memoryShare gives running hashes a quarter of the limit. As much again may be waiting for garbage collection.
const memoryShare = 4

// memoryBudget bounds the memory of the hashes that run at once. A hash that exceeds the budget runs alone.
type memoryBudget struct {
	limit func() int64

	changed      *sync.Cond // its lock guards the fields below
	used         int64
	issued, next uint64 // tickets, so that small hashes cannot starve a large one
}

func newMemoryBudget(limit func() int64) *memoryBudget {
	return &memoryBudget{limit: limit, changed: sync.NewCond(new(sync.Mutex))}
}

// isExceededBy reports whether a hash is larger than the whole budget.
func (b *memoryBudget) isExceededBy(bytes int64) bool { return bytes > b.limit()/memoryShare }

// reserve waits until there is room, in order of arrival.
func (b *memoryBudget) reserve(bytes int64) (release func()) {
	budget := b.limit() / memoryShare
	fits := func() bool { return b.used == 0 || b.used+bytes <= budget }
	b.changed.L.Lock()
	defer b.changed.L.Unlock()
	ticket := b.issued
	b.issued++
	for ticket != b.next || !fits() {
		b.changed.Wait()
	}
	b.next++
	b.used += bytes
	b.changed.Broadcast()
	return func() {
		b.changed.L.Lock()
		defer b.changed.L.Unlock()
		b.used -= bytes
		b.changed.Broadcast()
	}
}
