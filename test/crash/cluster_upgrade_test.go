package crash

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// lastWithoutLinks is the last release whose followers relay each client on a connection of its own.
const lastWithoutLinks = "9db36a3e"

// clusterChangesRelease upgrades clusters of the earlier releases, and rolls them back.
func clusterChangesRelease(t *testing.T) {
	t.Run("0.3.0/upgrade", func(t *testing.T) { clusterIsUpgraded(t, earlierProgram(t, lastWithoutLinks)) })
	for version := range program.Releases() {
		t.Run(version, func(t *testing.T) {
			earlier := program.Release(t, version)
			t.Run("upgrade", func(t *testing.T) { clusterIsUpgraded(t, earlier) })
			t.Run("rollback", func(t *testing.T) { clusterIsRolledBack(t, earlier) })
			if version == "0.5.0" {
				t.Run("connections", func(t *testing.T) { connectionsCloseBeside(t, earlier) })
			}
			if version == "0.6.0" {
				t.Run("commands", func(t *testing.T) { commandsBeside(t, earlier) })
			}
			t.Run("configuration", func(t *testing.T) { configurationIsUpgraded(t, earlier) })
		})
	}
}

// clusterIsUpgraded upgrades a cluster of an earlier release node by node, under the workload. Every node must
// serve clients at each step, behind a leader of either release.
func clusterIsUpgraded(t *testing.T, earlier string) {
	c := cluster(t)
	current := c.Program
	c.Args = []string{"--admin", "127.0.0.1:0"}
	c.Program = earlier
	upgradeFollower := fault{"upgrade a follower", func(c *Cluster, leader int) error {
		i := c.follower(leader, 1)
		if c.nodes[i].Program == current {
			i = c.follower(leader, 2)
		}
		return c.roll(t.Context(), i, current)
	}}
	// electNew kills the leader until an upgraded node leads, which is a matter of chance.
	electNew := fault{"elect an upgraded node", func(c *Cluster, _ int) error {
		for range 30 {
			if err := c.awaitEveryNode(t.Context()); err != nil {
				return err
			}
			leader := int(c.leader.Load())
			if c.nodes[leader].Program == current {
				return nil
			}
			if err := errors.Join(c.kill(leader), c.awaitEveryNode(t.Context()), c.restore()); err != nil {
				return err
			}
		}
		return errors.New("no upgraded node became the leader")
	}}
	killLeader := fault{"kill the leader", func(c *Cluster, leader int) error { return errors.Join(c.awaitEveryNode(t.Context()), c.kill(leader)) }}
	upgradeLast := fault{"upgrade the last node", func(c *Cluster, _ int) error {
		for i, m := range c.nodes {
			if m.Program != current {
				return c.roll(t.Context(), i, current)
			}
		}
		return errors.New("all nodes have been upgraded already")
	}}
	haveID := fault{"check the cluster ID", func(c *Cluster, _ int) error {
		return c.awaitStatus(t.Context(), "10s", func(out string, safe bool) bool { return safe && strings.Contains(out, "cluster ID: ") })
	}}
	c.faults = []fault{upgradeFollower, electNew, killLeader, upgradeFollower, upgradeLast, haveID, killLeader, noFault}
	clusterHolds(t, c, Config{Seed: 3, Kills: len(c.faults) - 1, Events: need.Size(200, 1000), Crowd: need.Size(0, 100)})
}

// clusterIsRolledBack upgrades all data nodes and edge nodes in turn, and then returns them to the earlier release,
// under the workload.
func clusterIsRolledBack(t *testing.T, earlier string) {
	c := cluster(t)
	rollAll := func(verb, to string) {
		for i := range nodeCount + edgeCount {
			c.faults = append(c.faults, fault{fmt.Sprint(verb, " node ", i), func(c *Cluster, _ int) error { return c.roll(t.Context(), i, to) }})
		}
	}
	rollAll("upgrade", c.Program)
	rollAll("roll back", earlier)
	c.Program, c.Edges, c.faults = earlier, true, append(c.faults, noFault)
	clusterHolds(t, c, Config{Seed: 4, Kills: len(c.faults) - 1, Events: need.Size(200, 1000), Crowd: need.Size(0, 100)})
}

// connectionsCloseBeside checks that a connection is closed if its node, its last leader or its next leader runs a release
// that keeps none. The first data node and the first edge node run that release.
func connectionsCloseBeside(t *testing.T, earlier string) {
	const oldNode, oldEdge, newEdge = 0, nodeCount, nodeCount + 1
	c := cluster(t)
	c.Args = []string{"--admin", "127.0.0.1:0"}
	r := planKeptRun(t, c, "durable")
	c.nodes[oldNode].Program, c.nodes[oldEdge].Program = earlier, earlier
	transfer := func(to int) fault {
		address := c.nodes[to].Args[slices.Index(c.nodes[to].Args, "--cluster")+1]
		return fault{fmt.Sprint("transfer to node ", to), func(c *Cluster, _ int) error {
			return cmp.Or(await(t.Context(), func() error {
				if int(c.leader.Load()) == to {
					return nil
				}
				out, _ := c.nodes[c.leader.Load()].operate("cluster", "transfer", address)
				return errors.New(out)
			}), c.awaitEveryNode(t.Context()))
		}}
	}
	r.must(cmp.Or(r.recover(), transfer(1).do(c, 0)))
	for _, step := range []struct {
		edge, next int
		keeps      bool
	}{{newEdge, oldNode, false}, {newEdge, 1, false}, {oldEdge, 2, false}, {newEdge, 1, true}} {
		r.connect = func() (net.Conn, error) { return c.dialNode(t.Context(), step.edge) }
		if kept, closed := r.under(transfer(step.next)); step.keeps && closed > 0 || !step.keeps && kept > 0 {
			t.Errorf("%+v: kept %d connections, and closed %d\n%s", step, kept, closed, c.Log())
		}
	}
	if log := c.nodes[newEdge].Log(); !strings.Contains(log, "old_leader") {
		t.Errorf("the edge node does not report the reason:\n%s", log)
	}
}

// configurationIsUpgraded makes changes under leaders of both releases while a cluster is upgraded.
func configurationIsUpgraded(t *testing.T, earlier string) {
	s := newConfigSite(t, 3, 0o600)
	for _, n := range s.nodes {
		n.Program = earlier
	}
	m := newConfigModel(s, 1)
	changeUnder := func(leader *configNode) {
		m.awaitReady()
		m.elect(leader)
		m.verify()
		m.change(fmt.Sprint("rules/r", m.next()), m.last)
		for _, key := range []string{"rules/a", "history/a", "bridges/a"} {
			m.change(key, m.next()*m.random.IntN(2))
		}
		for _, key := range []string{"users/a", fmt.Sprint("users/u", m.last), fmt.Sprint("bans/b", m.last), fmt.Sprint("keys/k", m.last)} {
			m.changeIdentity(key)
		}
		m.verify()
	}
	for i, n := range s.nodes {
		t.Log("upgrade node", i)
		changeUnder(s.nodes[2])
		m.must(n.Stop())
		n.Program = program.Linnet(t)
		m.deploy(n, nil)
		changeUnder(s.nodes[2])
		changeUnder(n)
	}
	m.killAll()
	changeUnder(s.nodes[0])
}
