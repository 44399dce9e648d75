//go:build acceptance

//acceptance:part cluster

package crash

import (
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/test/need"
)

// TestBatching forces commits to be held, for which the workload has too few clients and too few pauses. With LINNET_LONG=1, each mode runs with
// both numbers of threads.
func TestBatching(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	settings := []struct {
		mode    socket.BatchingMode
		threads int
	}{
		{socket.BatchingAlways, 16},
		{socket.BatchingAlternating, 1},
		{socket.BatchingNever, 16},
		{socket.BatchingAlways, 1},
		{socket.BatchingAlternating, 16},
		{socket.BatchingNever, 1},
	}
	for i, tt := range settings[:need.Size(3, 6)] {
		name, seed := fmt.Sprint(tt.mode, "/", tt.threads, "/"), uint64(400+i)
		env := []string{socket.BatchingVariable + "=" + string(tt.mode), fmt.Sprint("GOMAXPROCS=", tt.threads)}
		t.Run(name+"power cut", func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.timeout=20m", "-test.run=^(TestPowerCut|TestPowerCutFindsLoss|TestCommandsThroughPowerCuts)$")
			cmd.Env = append(os.Environ(), env...)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
		t.Run(name+"kill", func(t *testing.T) {
			t.Parallel()
			p := linnet(t)
			var batched atomic.Int32
			p.Env, p.onLog = env, func(message string) {
				if message == batchingMessage {
					batched.Add(1)
				}
			}
			mustHold(t, p, Config{Seed: seed, Kills: need.Size(3, 20), Quiet: true})
			mustHaveBatched(t, tt.mode, batched.Load())
		})
		t.Run(name+"failover", func(t *testing.T) {
			t.Parallel()
			need.Unix(t, "signals")
			c := cluster(t)
			c.Env, c.Seed, c.Edges, c.Only = env, seed, true, []string{"the leader"}
			clusterHolds(t, c, Config{Seed: seed, Kills: need.Size(2, 8), Events: 600, Quiet: true})
			mustHaveBatched(t, tt.mode, c.batched.Load())
		})
	}
}

func mustHaveBatched(t *testing.T, mode socket.BatchingMode, brokers int32) {
	t.Helper()
	if t.Logf("%d brokers have batched writes", brokers); (brokers == 0) != (mode == socket.BatchingNever) {
		t.Errorf("that does not fit the mode %q", mode)
	}
}
