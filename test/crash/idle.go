package crash

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Silence only proves that a message is lost if the broker had the chance to send it. On an overloaded
// machine, a broker can wait many seconds for a CPU or for the disk, and so can the test itself. The
// harness therefore measures silence in idle time instead of wall-clock time. It reads the state of the
// broker's threads from /proc, which does not disturb the broker: a request could restart a stalled
// queue and hide the fault.

// tick is the sampling interval. Ticks that the test process misses are not made up for.
const tick = 10 * time.Millisecond

// external is a Broker that runs in other processes.
type external interface {
	// pids returns the IDs of its running processes.
	pids() []int
}

func (p *Process) pids() []int {
	if p.cmd == nil {
		return nil
	}
	return []int{p.cmd.Process.Pid}
}

func (c *Cluster) pids() (pids []int) {
	for _, m := range c.nodes {
		pids = append(pids, m.pids()...)
	}
	return pids
}

// isIdle reports whether all threads of a broker are waiting for an event. It is always true on systems
// without /proc, and for a broker in this process, which shares its scheduler with the sampling goroutine.
func isIdle(b Broker) bool {
	e, ok := b.(external)
	return !ok || !slices.ContainsFunc(e.pids(), isBusy)
}

// isBusy reports whether a thread of a process is runnable (R), waiting for the disk (D) or stopped (T).
func isBusy(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is valid
	return slices.ContainsFunc(threads, func(path string) bool {
		stat, _ := os.ReadFile(path) // empty if the thread has exited
		state := bytes.LastIndexByte(stat, ')') + len(") ")
		return state < len(stat) && slices.Contains([]byte("RDT"), stat[state])
	})
}

// awaitIdle returns once a broker has been idle for a total of d.
func awaitIdle(ctx context.Context, b Broker, d time.Duration) error {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for d > 0 {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		if isIdle(b) {
			d -= tick
		}
	}
	return nil
}
