package crash

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/test/need"
)

// diskTrouble is how long clients work with a bad disk before their round may end: longer than members
// wait for each other.
const diskTrouble = 4 * time.Second

// membersWithFullDisks gives each member a small file system, and fills one to the last byte in each round.
func membersWithFullDisks(t *testing.T) {
	m := planMembers(t, new(Members))
	var refusals atomic.Int64
	for _, p := range m.nodes() {
		mountSmall(t, p.Dir)
		p.onLog = func(message string) {
			if strings.HasPrefix(message, "store full") {
				refusals.Add(1)
			}
		}
	}
	rounds := 0
	refill := func(filler string) error { // takes the reserve that the store has released, so that nothing can be written
		if rounds++; rounds%4 == 0 {
			return nil
		}
		return fill(filler)
	}
	m.kinds = []memberFault{{"has a full disk", func(m *Members, i int) (func() error, error) {
		filler := filepath.Join(m.serving(i).Dir, "filler")
		return func() error { return os.Remove(filler) }, errors.Join(fill(filler), wait(t.Context(), diskTrouble/2), refill(filler), wait(t.Context(), diskTrouble/2))
	}}}
	membersHold(t, m, Config{Kills: 4})
	if refusals.Load() == 0 {
		t.Error("no store was full")
	}
}

func mountSmall(t *testing.T, dir string) {
	t.Helper()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	need.Root(t, "mount a small disk")
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=256m,mode=700", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("only root on Linux may mount the small disk that this test fills: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "--lazy", dir).CombinedOutput(); err != nil {
			t.Errorf("unmount %s: %v: %s", dir, err, out)
		}
	})
}

// fill extends a file until its disk is full.
func fill(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	if errors.Is(err, syserr.ENOSPC) {
		return nil
	}
	return err
}

// membersWithSlowDisks has strace delay each sync of one member in each round: a little, or for longer
// than the others wait for its answers.
func membersWithSlowDisks(t *testing.T) {
	need.Program(t, "strace")
	m := planMembers(t, new(Members))
	var delayed atomic.Int64
	for _, delay := range []time.Duration{200 * time.Millisecond, diskTrouble} {
		m.kinds = append(m.kinds, memberFault{fmt.Sprint("syncs in ", delay), func(m *Members, i int) (func() error, error) {
			// strace(1), "Tampering": the time is in microseconds.
			cmd := exec.Command("strace", "-f", "-p", strconv.Itoa(m.serving(i).cmd.Process.Pid),
				"-e", "trace=fsync,fdatasync", "-e", fmt.Sprint("inject=fsync,fdatasync:delay_exit=", delay.Microseconds()))
			var calls bytes.Buffer
			cmd.Stderr = &calls
			if err := cmd.Start(); err != nil {
				return func() error { return nil }, err
			}
			return func() error {
				err := cmd.Process.Signal(os.Interrupt)
				cmd.Wait() // it ends by that signal
				delayed.Add(int64(strings.Count(calls.String(), "(DELAYED)")))
				return err
			}, wait(t.Context(), diskTrouble)
		}})
	}
	membersHold(t, m, Config{Kills: 4})
	if delayed.Load() == 0 {
		t.Error("no sync was delayed: may strace attach to other processes?")
	}
	t.Logf("%d syncs were delayed", delayed.Load())
}
