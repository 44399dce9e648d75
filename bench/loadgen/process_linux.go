package loadgen

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"
	"unsafe"
)

// process is the broker's process, as /proc shows it.
type process struct {
	pid int
	dir string
}

// newProcess returns nil for pid 0.
func newProcess(pid int) (*process, error) {
	if pid == 0 {
		return nil, nil //nolint:nilnil // no process is not an error
	}
	p := &process{pid: pid, dir: "/proc/" + strconv.Itoa(pid)}
	if _, err := os.ReadFile(p.dir + "/stat"); err != nil {
		return nil, fmt.Errorf("broker process: %w", err)
	}
	return p, nil
}

// ticksPerSecond is USER_HZ, which is 100 on every system Go runs on.
const ticksPerSecond = 100

// time returns the CPU time spent, 0 once the process is gone. The ticks in /proc would be too coarse for low rates.
func (p *process) time() time.Duration {
	const scheduledTime = 2 // CPUCLOCK_SCHED; this is the clock that clock_getcpuclockid(3) returns
	var t syscall.Timespec
	_, _, _ = syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^p.pid<<3|scheduledTime), uintptr(unsafe.Pointer(&t)), 0) //nolint:gosec // the kernel uses it during the call only
	return time.Duration(t.Nano())
}

// peak returns the peak resident bytes since the process began.
func (p *process) peak() int64 { return p.number("status", "VmHWM:") << 10 }

// anonymous returns the resident bytes that no file backs. The kernel can drop the others when memory is short.
func (p *process) anonymous() int64 { return p.number("status", "RssAnon:") << 10 }

// written returns the bytes that the process has caused to be written to disk, in whole pages; see proc_pid_io(5).
func (p *process) written() int64 { return p.number("io", "\nwrite_bytes:") }

// number returns the number after a label in one of the process's files, or 0.
func (p *process) number(file, label string) int64 {
	b, err := os.ReadFile(p.dir + "/" + file)
	if err != nil {
		return 0
	}
	_, line, _ := bytes.Cut(b, []byte(label))
	fields := bytes.Fields(line)
	if len(fields) == 0 {
		return 0
	}
	n, _ := strconv.ParseInt(string(fields[0]), 10, 64) // the kernel writes numbers
	return n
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
