//go:build acceptance

//acceptance:part cluster

package crash

import (
	"fmt"
	"os"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// network returns a private network for the nodes. It returns nil with -short, or if this process may not
// create one.
func network(t *testing.T) *Network {
	t.Helper()
	if testing.Short() {
		need.Partial(t)
		return nil
	}
	n, err := NewNetwork()
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Log("no link is cut: ", err)
		return nil
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// TestCluster injects each kind of fault into three data nodes and two edge nodes: once, or five times with
// LINNET_LONG=1.
func TestCluster(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	c := cluster(t)
	c.Network, c.Seed, c.Edges = network(t), 1, true
	conf := Config{Seed: 1, Kills: len(c.allFaults()), Events: 300, Crowd: 100}
	if os.Getenv("LINNET_LONG") == "1" {
		conf.Kills, conf.Events, conf.Crowd = 5*conf.Kills, 1500, 300
	}
	if r := clusterHolds(t, c, conf); r.Wills == 0 {
		t.Error("no Will Message was published")
	}
}

// TestClusterRollingRestart shuts down and restarts each of the five nodes in turn. With LINNET_LONG=1 it includes
// the crowd, whose Will Messages take long.
func TestClusterRollingRestart(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	c := cluster(t)
	c.Edges = true
	for i := range nodeCount + edgeCount {
		c.faults = append(c.faults, fault{fmt.Sprint("restart machine ", i), func(c *Cluster, _ int) error { return c.roll(t.Context(), i, c.Program) }})
	}
	conf := Config{Seed: 2, Kills: len(c.faults), Events: 300}
	if os.Getenv("LINNET_LONG") == "1" {
		conf.Crowd = 300
	}
	c.faults = append(c.faults, noFault)
	clusterHolds(t, c, conf)
}
