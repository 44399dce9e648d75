package serve

import (
	"log/slog"
	"os"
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
