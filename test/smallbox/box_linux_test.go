//go:build acceptance

package smallbox

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	linnet = flag.String("linnet", "", "absolute path of the binary")
	limit  = flag.Int("limit", 64, "memory limit in MiB")
	cgroup = flag.String("cgroup", "", "empty cgroup v2 that enforces the limit; without one, only the broker's anonymous memory is checked")
)

// box is a container's memory limit. It covers the broker, commands beside it, their page cache and kernel memory.
type box struct {
	*testing.T

	mu   sync.Mutex
	peak int // the broker's anonymous memory during this step, in KiB
}

func newBox(t *testing.T) *box {
	b := &box{T: t}
	if *linnet == "" {
		t.Fatal("pass -linnet, or run scripts/acceptance-smallbox.sh")
	}
	if *cgroup != "" {
		b.check(os.WriteFile(*cgroup+"/memory.max", fmt.Append(nil, *limit<<20), 0))
		t.Cleanup(func() {
			if kills := field(*cgroup+"/memory.events", "oom_kill"); kills != 0 {
				t.Errorf("oom_kill is %d", kills)
			}
		})
	}
	return b
}

func (b *box) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// command returns a command line that runs the binary in the box.
func (b *box) command(args ...string) []string {
	if *cgroup == "" {
		return append([]string{"env", fmt.Sprint("GOMEMLIMIT=", *limit<<20/10*9), *linnet}, args...)
	}
	return append([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, *cgroup, *linnet}, args...)
}

// every calls f repeatedly until stop is called.
func every(interval time.Duration, f func()) (stop func()) {
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for {
			f()
			select {
			case <-done:
				return
			case <-time.After(interval):
			}
		}
	})
	return func() { close(done); wg.Wait() }
}

func (b *box) sample(pid int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.peak = max(b.peak, field(fmt.Sprintf("/proc/%d/status", pid), "RssAnon:"))
}

// step runs f and reports the memory that it needed.
func (b *box) step(name string, f func()) {
	began := time.Now()
	f()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Logf("%s: %.0f s, %d MiB anonymous", name, time.Since(began).Seconds(), b.peak>>10)
	if *cgroup != "" {
		b.Logf("  %d major faults so far", field(*cgroup+"/memory.stat", "pgmajfault"))
	}
	if b.peak>>10 >= *limit {
		b.Errorf("the limit is %d MiB", *limit)
	}
	b.peak = 0
}

// field returns the number after a name in a file of the kernel, or -1.
func field(file, name string) int {
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == name {
			n, _ := strconv.Atoi(words[1])
			return n
		}
	}
	return -1
}
