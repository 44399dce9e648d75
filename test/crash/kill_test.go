//go:build acceptance

//acceptance:part crash

package crash

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// TestKill kills the program 20 times with SIGKILL. A data race ends it before.
func TestKill(t *testing.T) {
	t.Parallel()
	p := linnet(t)
	p.Program, p.Env = program.Raced(t), []string{"GORACE=halt_on_error=1"}
	mustHold(t, p, Config{Seed: 1, Kills: need.Size(4, 20)})
}

// TestKillAtRest kills a broker whose clients have begun nothing for a while: what was
// acknowledged must not wait for others to write.
func TestKillAtRest(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for _, durability := range []string{"fsync", "os"} {
		t.Run(durability, func(t *testing.T) {
			t.Parallel()
			mustHold(t, linnet(t, "--durability", durability), Config{Seed: 6, Kills: 5, Events: 200, Rest: 200 * time.Millisecond})
		})
	}
}

// TestServeAnew restarts the broker within its process, while clients go on.
func TestServeAnew(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	p := linnet(t)
	p.Restart = true
	t.Cleanup(func() {
		if err := p.End(); err != nil {
			t.Error(err)
		}
	})
	mustHold(t, p, Config{Seed: 8, Kills: 5})
}

// TestKillWithOneProcessor: with one the log is synced in another way.
func TestKillWithOneProcessor(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	p := linnet(t)
	p.Env = append(p.Env, "GOMAXPROCS=1")
	mustHold(t, p, Config{Seed: 5, Kills: 5})
}

// TestKillEveryEngine: the other engines keep what TestKill has the default one keep.
func TestKillEveryEngine(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for engine, kills := range map[string]int{
		"bolt": 5, "badger": 5,
		"redis": 1, // a start waits until the lease of the killed broker ends
	} {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			mustHold(t, withEngine(t, engine), Config{Seed: 7, Kills: kills, Events: 500})
		})
	}
}

// TestKillWithoutDurability: the checks of TestKill can fail.
func TestKillWithoutDurability(t *testing.T) {
	t.Parallel()
	mustLose(t, linnet(t, "--durability", "none"), Config{Seed: 2})
}

// TestReport: what a report must have for whoever has to find the fault. Which
// loss it tells of, and so which packets, depends on the run; a broker that stores
// nothing surely has one.
func TestReport(t *testing.T) {
	t.Parallel()
	p := linnet(t)
	p.Env = append(p.Env, "LINNET_STORE_ENGINE=none")
	r, err := Run(testContext(t), p, Config{Seed: 4, Kills: 1, Patience: 300 * time.Millisecond, Rerun: "again -seed %d"})
	if err != nil {
		t.Fatal(err)
	}
	text := r.String()
	for _, want := range []string{
		"seed 4: 1 kills", "the story of: ", "BROKER KILLED", "BROKER STARTED, round 1", "   -> ", `"msg":"ready"`, "again -seed 4",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the report does not say %q:\n%s", want, text)
		}
	}
}

// TestCutConnectionsOverTCP is TestCutConnections in real time.
func TestCutConnectionsOverTCP(t *testing.T) {
	t.Parallel()
	for seed := range uint64(need.Size(1, 4)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			b := &InProcess{CutOnly: true}
			mustHold(t, b, Config{Seed: seed, Kills: 6})
			if err := b.End(); err != nil {
				t.Error(err)
			}
		})
	}
}
