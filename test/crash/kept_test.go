package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/steady"
)

// keptRun injects faults into a cluster whose edge nodes have clients that never reconnect.
type keptRun struct {
	*Cluster
	t             *testing.T
	connect       func() (net.Conn, error) // for the clients
	clean         bool
	rounds        int
	kept, clients int
}

// planKeptRun creates the nodes, which a test may change before recover starts them.
func planKeptRun(t *testing.T, c *Cluster, mode string) *keptRun {
	t.Helper()
	c.Edges, c.Env = true, append(c.Env, "LINNET_CAPABILITIES_INITIAL_INFLIGHT=65535")
	c.Env = append(c.Env, "LINNET_LISTENERS_0_KEEP_CONNECTIONS="+mode)
	t.Cleanup(func() {
		if err := c.End(); err != nil {
			t.Error(err)
		}
	})
	r := &keptRun{Cluster: c, t: t, clean: mode == "all"}
	r.connect = func() (net.Conn, error) { return c.dialNode(t.Context(), c.size()+int(c.turn.Add(1))%edgeCount) }
	r.must(c.prepare(t.Context()))
	return r
}

func (r *keptRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// recover ends a fault, and waits until every node serves and votes. Otherwise the next fault could leave no quorum.
func (r *keptRun) recover() error {
	if err := r.restore(); err != nil {
		return err
	}
	return cmp.Or(r.awaitEveryNode(r.t.Context()), await(r.t.Context(), func() error {
		if slices.ContainsFunc(r.nodes, func(m *node) bool { return m.blank.Load() }) {
			return fmt.Errorf("a node with a new disk has not caught up\n%s", r.Log())
		}
		return nil
	}))
}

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

// The edge node is suspended meanwhile, so it still has its client afterward.
func TestConnectionsAreNotKeptAfterABanOrARestore(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	c := cluster(t)
	c.Args = []string{"--admin", "127.0.0.1:0"}
	r := planKeptRun(t, c, "durable")
	operate := func(node int32, args ...string) error {
		if out, ok := c.nodes[node].operate(args...); !ok {
			return fmt.Errorf("%s: %s", args, out)
		}
		return nil
	}
	for _, step := range []struct {
		client string
		do     func(leader int32) error
	}{
		{"banned", func(leader int32) error {
			err := cmp.Or(c.kill(int(leader)), c.restore(), c.awaitNode(t.Context(), int(leader)))
			return cmp.Or(err, operate(c.leader.Load(), "bans", "add", "--client", "banned"))
		}},
		{"restored", func(leader int32) error {
			backup := filepath.Join(t.TempDir(), "backup")
			err := cmp.Or(operate(leader, "backup", "b"), c.kill(0, 1, 2), os.Rename(filepath.Join(c.nodes[leader].Dir, "backups", "b"), backup))
			err = cmp.Or(err, os.RemoveAll(c.nodes[0].Dir), os.RemoveAll(c.nodes[1].Dir), os.RemoveAll(c.nodes[2].Dir))
			return cmp.Or(err, operate(0, "store", "restore", backup), c.restore(), c.awaitNode(t.Context(), 0))
		}},
	} {
		if err := r.recover(); err != nil {
			t.Fatal(err)
		}
		conn, err := c.dialNode(t.Context(), nodeCount)
		if err != nil {
			t.Fatal(err)
		}
		client, err := steady.Dial(conn, &packets.Connect{Version: packets.V311, ClientID: step.client}, 0)
		if err != nil {
			t.Fatal(err)
		}
		edge := c.nodes[nodeCount].cmd.Process
		err = cmp.Or(stopProcess(edge), step.do(c.leader.Load()), wakeProcess(edge))
		err = cmp.Or(err, await(t.Context(), func() error { return map[bool]error{true: errors.New("it is still connected")}[client.IsOpen()] }))
		if client.Close(); err != nil {
			t.Fatalf("%s: %v\n%s", step.client, err, c.Log())
		}
	}
	t.Log(c.nodes[nodeCount].Log())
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
