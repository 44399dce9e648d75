package crash

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// clusterChangesRelease upgrades clusters of the previous release, and rolls them back.
func clusterChangesRelease(t *testing.T) {
	t.Run(program.PreviousRelease, func(t *testing.T) {
		earlier := program.Release(t, program.PreviousRelease)
		t.Run("upgrade", func(t *testing.T) { clusterIsUpgraded(t, earlier) })
		t.Run("rollback", func(t *testing.T) { clusterIsRolledBack(t, earlier) })
		t.Run("configuration", func(t *testing.T) { configurationIsUpgraded(t, earlier) })
	})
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
		for _, key := range []string{fmt.Sprint("bans/b", m.last), fmt.Sprint("keys/k", m.last), "users/a", fmt.Sprint("users/u", m.last)} {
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
