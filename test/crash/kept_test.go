package crash

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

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
