package serve

import (
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
)

// limitMemory sets Go's memory limit from the cgroup limit of a container, or of a service with MemoryMax. Go
// does not read that limit, and would let the heap double until the process is killed. A tenth is left for
// memory that Go does not count. GOMEMLIMIT takes precedence.
func limitMemory(log *slog.Logger, allowed func() (bytes uint64, err error)) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	bytes, err := allowed()
	if err != nil { // most often there is no limit
		log.Debug("no memory limit detected", "err", err)
		return
	}
	limit := int64(bytes / 10 * 9)
	if debug.SetMemoryLimit(limit) != limit {
		log.Info("system memory limit detected", "limit_bytes", bytes, "gomemlimit_bytes", limit)
	}
}

// ballastSize is how many bytes the broker may allocate between two garbage
// collections however small its heap is.
const ballastSize = 32 << 20

// allocateBallast makes collections of a small heap rare. Go collects when the heap has doubled, and a broker
// with few clients has a heap of a few MiB, which QoS 1 traffic doubles hundreds of times a second. A block
// that is never touched adds to the heap size but uses no physical memory. An explicit GOGC takes precedence.
// Call release when the instance ends.
func allocateBallast() (release func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	block := make([]byte, ballastSize)
	return func() { runtime.KeepAlive(block) }
}

// loadingGOGC is the percentage by which the heap may grow between two collections
// while a store is loaded. Nearly all that is allocated then stays live, so
// collections free little.
const loadingGOGC = 400

// relaxGC makes collections rare until restore is called. An explicit GOGC takes precedence.
func relaxGC() (restore func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	debug.SetGCPercent(loadingGOGC)
	return func() { debug.SetGCPercent(100) }
}
