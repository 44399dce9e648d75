package crash

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// linnet is the program in a data directory of its own.
func linnet(t *testing.T, args ...string) *Process {
	t.Helper()
	return &Process{Program: program.Linnet(t), Dir: t.TempDir(), Args: args}
}

func testContext(t *testing.T) context.Context {
	t.Helper()
	return runContext(t, 0)
}

// runContext is testContext for a run with many kills.
func runContext(t *testing.T, kills int) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute+time.Duration(kills)*10*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// TestCutConnections runs against a broker that only loses its connections: it
// forgets nothing, so whatever is found would be a fault of the clients, of the
// Checker, or of the broker's sessions.
func TestCutConnections(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 1, 1, 40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			b := &InProcess{CutOnly: true}
			inFakeTime(t, b, func(t *testing.T) { mustHold(t, b, Config{Seed: seed, Kills: 6}) })
		})
	}
}

// inFakeTime runs a test of a broker in this process. Its disk must not fail, because a failed store blocks Pebble's
// goroutines forever.
func inFakeTime(t *testing.T, b *InProcess, test func(*testing.T)) {
	t.Helper()
	b.InMemory = true
	synctest.Test(t, func(t *testing.T) {
		defer func() {
			if err := b.End(); err != nil {
				t.Error(err)
			}
		}()
		test(t)
	})
}

// mustHold runs and fails the test at any violation.
func mustHold(t *testing.T, b Broker, cfg Config) {
	t.Helper()
	r, err := Run(runContext(t, cfg.Kills), b, cfg)
	if err != nil || len(r.Violations) > 0 {
		t.Errorf("%v\n%s\nbroken: %v", err, r, r.Rules())
		for i := range r.Violations[:min(5, len(r.Violations))] { // again, since logs are often cut to their end
			t.Log(&r.Violations[i])
		}
		return
	}
	if r.Kills != cfg.Kills || r.Stored == 0 || r.Received == 0 {
		t.Errorf("nothing was shown: %s", r)
	}
	t.Log(r)
}

// mustLose runs and fails the test unless the loss of acknowledged messages is
// found, among others.
func mustLose(t *testing.T, b Broker, cfg Config) {
	t.Helper()
	cfg.Patience, cfg.Seek = 300*time.Millisecond, MessageLost
	cfg.Kills = 40 // a few are enough, but some lose whole sessions, which hides lost messages
	r, err := Run(testContext(t), b, cfg)
	if err != nil {
		t.Fatalf("%v\n%s", err, r)
	}
	rules := r.Rules()
	if rules[MessageLost] == 0 {
		t.Errorf("the loss was not found, only %v\n%s", rules, r)
	}
	t.Logf("found %v after %d kills", rules, r.Kills)
}

// TestPowerCutWithoutStore: a broker in this process that has no store loses all.
func TestPowerCutWithoutStore(t *testing.T) {
	t.Parallel()
	b := &InProcess{Unsynced: 50}
	inFakeTime(t, b, func(t *testing.T) { mustLose(t, b, Config{Seed: 3}) })
}

func TestProgramThatDoesNotStart(t *testing.T) {
	t.Parallel()
	p := linnet(t, "--no-such-flag")
	r, err := Run(testContext(t), p, Config{})
	if err == nil || !strings.Contains(err.Error(), "no-such-flag") || r.Kills != 0 {
		t.Errorf("%v\n%s", err, r)
	}
	p = &Process{Program: "/nonexistent/linnet", Dir: t.TempDir()}
	if _, err := Run(testContext(t), p, Config{}); err == nil || !strings.Contains(err.Error(), "/nonexistent/linnet") {
		t.Errorf("error %v", err)
	}
}
