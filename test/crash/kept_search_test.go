//go:build acceptance

//acceptance:part cluster

package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/steady"
)

// under runs the workload during a fault, checks the promise, and returns how many connections were kept and closed.
// Devices that had to reconnect to repair their retained state count as neither.
func (r *keptRun) under(f fault) (kept, closed int) {
	t := r.t
	t.Helper()
	r.rounds++
	o := steady.Options{Name: fmt.Sprint("round", r.rounds), Dial: r.connect, Random: rand.New(rand.NewPCG(r.Seed, uint64(r.rounds))), Clean: r.clean}
	if err := r.recover(); err != nil {
		t.Fatal(err)
	}
	fleet, err := steady.Start(o)
	if err != nil {
		fleet.Close()
		t.Fatalf("%v\n%s", err, r.Log())
	}
	defer fleet.Close()
	running, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	busy := make(chan struct{})
	wg.Go(func() {
		for step := 0; running.Err() == nil; step++ {
			if fleet.Step(); step == 30 {
				close(busy)
			}
			<-time.After(5 * time.Millisecond)
		}
	})
	<-busy
	if err = f.do(r.Cluster, int(r.leader.Load())); err == nil && strings.Contains(f.name, "kill all") {
		err = r.restore()
	}
	err = cmp.Or(err, r.awaitNode(t.Context(), r.size()))
	stop()
	wg.Wait()
	if err = cmp.Or(err, fleet.Check()); err != nil {
		t.Fatalf("round %d, %s: %v\n%s", r.rounds, f.name, err, r.Log())
	}
	for _, c := range fleet.Clients() {
		if c.IsOpen() {
			kept++
		} else if !fleet.IsExposed(c) {
			closed++
		}
	}
	fleet.Leave()
	r.kept, r.clients = r.kept+kept, r.clients+kept+closed
	t.Logf("%d. %s: kept %d of %d", r.rounds, f.name, kept, kept+closed)
	return kept, closed
}

// mustKeep repeats a fault until it closes no connection. An overloaded machine can cause a link to time out, which does.
func (r *keptRun) mustKeep(f fault) {
	r.t.Helper()
	for range 4 {
		if _, closed := r.under(f); closed == 0 {
			return
		}
	}
	r.t.Errorf("%s always closes connections\n%s", f.name, r.Log())
}

var (
	killTheLeader    = fault{"kill the leader", func(c *Cluster, leader int) error { return c.kill(leader) }}
	restartDataNodes = fault{"restart the data nodes in turn", func(c *Cluster, leader int) error {
		ctx := context.Background()
		return cmp.Or(c.roll(ctx, leader, c.Program), c.roll(ctx, c.follower(leader, 1), c.Program), c.roll(ctx, c.follower(leader, 2), c.Program))
	}}
	killTwoLeaders = fault{"kill the leader, and the next one as it starts", func(c *Cluster, leader int) error {
		if err := errors.Join(c.kill(leader), c.nodes[leader].launch()); err != nil {
			return err
		}
		for began := time.Now(); int(c.leader.Load()) == leader && time.Since(began) < transientFault; {
			<-time.After(time.Millisecond)
		}
		<-time.After(time.Duration(c.random.IntN(100)) * time.Millisecond)
		return c.kill(int(c.leader.Load()))
	}}
)

func TestConnectionsAreKept(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	r := planKeptRun(t, cluster(t), "durable")
	for _, f := range []fault{killTheLeader, killTwoLeaders} {
		r.mustKeep(f)
	}
}

// TestClusterKeepsConnections checks the promise under the faults of data nodes, with clean sessions too. Some of them may close
// connections. LINNET_TEST_FAULTS sets their number, and LINNET_TEST_SEED their order.
func TestClusterKeepsConnections(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	c := cluster(t)
	seed, _ := strconv.ParseUint(os.Getenv("LINNET_TEST_SEED"), 10, 64)
	c.Network, c.Seed = network(t), cmp.Or(seed, 5)
	r := planKeptRun(t, c, "all")
	faults := slices.DeleteFunc(c.allFaults(), func(f fault) bool {
		return strings.Contains(f.name, "edge") || strings.Contains(f.name, " and another")
	})
	faults = append(faults, restartDataNodes, killTwoLeaders)
	count, _ := strconv.Atoi(os.Getenv("LINNET_TEST_FAULTS"))
	r.mustKeep(killTheLeader)
	for range cmp.Or(count, need.Size(2, 500)) - 1 {
		r.under(faults[c.random.IntN(len(faults))])
	}
	t.Logf("%d faults: kept %d of %d connections", r.rounds, r.kept, r.clients)
}
