//go:build unix

package brokerproc

import (
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func shell(t *testing.T, o Options, script string) *Process {
	t.Helper()
	o.Command = []string{"sh", "-c", script}
	p, err := Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { <-p.Done() })
	return p
}

const logReady = `echo '{"msg":"ready","urls":["ws://a:1","mqtt://b:2"]}' >&2; `

func TestReadyAndStop(t *testing.T) {
	t.Parallel()
	p := shell(t, Options{}, "trap '' TERM; "+logReady+"exec sleep 600")
	if address, err := p.AwaitReady(t.Context()); address != "b:2" || err != nil {
		t.Fatalf("%q, %v", address, err)
	}
	if err := p.Stop(syscall.SIGTERM, time.Millisecond); err == nil || !strings.Contains(err.Error(), "did not exit") {
		t.Errorf("a process that ignores the signal: %v", err)
	}
}

func TestEarlyExitShowsTheLog(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"", filepath.Join(t.TempDir(), "log")} {
		p := shell(t, Options{LogFile: file, Env: []string{"REASON=port in use"}}, `echo "$REASON" >&2; exit 3`)
		_, notReady := p.AwaitReady(t.Context())
		for _, err := range []error{notReady, p.Await(t.Context(), func() error { return errors.New("not yet") })} {
			if err == nil || !strings.Contains(err.Error(), "exit status 3\nport in use") {
				t.Errorf("log file %q: %v", file, err)
			}
		}
	}
}
