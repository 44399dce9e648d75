//go:build unix

package crash

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// stopTimeout is how long a process may take to stop after SIGSTOP.
const stopTimeout = 30 * time.Second

// stopProcess suspends a process and waits until all its threads have stopped. Linux delivers SIGSTOP to one thread,
// which stops the others only when it is next scheduled. On a busy machine, they can serve whole requests until then.
// On systems without Linux's /proc, stopProcess only sends the signal.
func stopProcess(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	poll := time.NewTicker(time.Millisecond) // only a parent is notified of a stop, and p may not be a child
	defer poll.Stop()
	for deadline := time.Now().Add(stopTimeout); ; <-poll.C {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.Pid))
		if err != nil || !slices.ContainsFunc(threads, threadCanRun) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d has not stopped %s after SIGSTOP", p.Pid, stopTimeout)
		}
	}
}

// threadCanRun reports whether the thread with the given stat file has neither stopped nor exited.
func threadCanRun(statFile string) bool {
	stat, err := os.ReadFile(statFile)
	if err != nil {
		return false // the thread has exited
	}
	// The state follows the command name, which is in parentheses and may contain any character.
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	return len(fields) > 0 && !bytes.ContainsAny(fields[0], "TtZX")
}

func wakeProcess(p *os.Process) error { return p.Signal(syscall.SIGCONT) }
