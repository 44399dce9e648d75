package loadgen

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// process is the broker's process, as /proc shows it.
type process struct{ dir string }

// newProcess returns nil for pid 0.
func newProcess(pid int) (*process, error) {
	if pid == 0 {
		return nil, nil //nolint:nilnil // no process is not an error
	}
	p := &process{dir: "/proc/" + strconv.Itoa(pid)}
	if _, err := os.ReadFile(p.dir + "/stat"); err != nil {
		return nil, fmt.Errorf("broker process: %w", err)
	}
	return p, nil
}

// ticksPerSecond is USER_HZ, which is 100 on every system Go runs on.
const ticksPerSecond = 100

// time returns the CPU time spent, 0 once the process is gone.
func (p *process) time() time.Duration {
	b, err := os.ReadFile(p.dir + "/stat")
	if err != nil {
		return 0
	}
	fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:]) // the name may hold spaces
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.ParseInt(string(fields[11]), 10, 64)   // the kernel writes numbers
	system, _ := strconv.ParseInt(string(fields[12]), 10, 64) // likewise
	return time.Duration(user+system) * time.Second / ticksPerSecond
}

// peak returns the peak resident bytes since the process began.
func (p *process) peak() int64 {
	b, err := os.ReadFile(p.dir + "/status")
	if err != nil {
		return 0
	}
	_, line, _ := bytes.Cut(b, []byte("VmHWM:"))
	fields := bytes.Fields(line)
	if len(fields) == 0 {
		return 0
	}
	kilobytes, _ := strconv.ParseInt(string(fields[0]), 10, 64) // the kernel writes numbers
	return kilobytes << 10
}

// memory returns the resident bytes.
func (p *process) memory() int64 {
	b, err := os.ReadFile(p.dir + "/statm")
	if err != nil {
		return 0
	}
	fields := bytes.Fields(b)
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(string(fields[1]), 10, 64) // the kernel writes numbers
	return pages * int64(os.Getpagesize())
}

// machineTime returns the busy time of all CPUs, including steal time.
func machineTime() (sum time.Duration) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	line, _, _ := bytes.Cut(b, []byte("\n"))
	for i, field := range bytes.Fields(line) { // proc_stat(5): cpu user nice system idle iowait irq softirq steal
		if ticks, err := strconv.ParseInt(string(field), 10, 64); err == nil && i != 4 && i != 5 && i <= 8 {
			sum += time.Duration(ticks) * (time.Second / ticksPerSecond)
		}
	}
	return sum
}
