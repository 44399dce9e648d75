package serve

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
)

// prepareClusterNode is the component of a node's settings and certificates. The node itself outlives an instance, so
// process.join starts it.
func prepareClusterNode(p *plan) startFunc {
	cfg := p.config
	switch {
	case p.replica != nil && p.replica.Is(cfg), p.edge != nil && p.edge.Is(cfg): // it keeps its last valid certificates
	case cfg.Cluster.IsEdge():
		_, err := replica.EdgeOptions(cfg)
		p.fail("cluster", err)
	case cfg.Cluster.Address != "":
		p.inspect(func() {
			if !p.inUse {
				p.inspectPeerPort(cmp.Or(cfg.Cluster.Listen, cfg.Cluster.Address))
			}
			if datadir.Exists(cfg.DataDir, datadir.ClusterDir) {
				p.fail("listeners", replica.CheckListenerIDs(cfg))
			}
		})
		if changes, err := datadir.ChangesIn(cfg.DataDir).Load(); err == nil && !datadir.Exists(cfg.DataDir, datadir.ClusterDir) {
			p.fail("cluster", changes.CheckNoListeners())
		}
		_, err := replica.Options(cfg)
		p.fail("cluster", err)
	}
	return nil
}

// prepareLeader is the component of what only the leader of a cluster does.
func prepareLeader(p *plan) startFunc {
	node := p.replica
	if node == nil {
		return nil
	}
	return func() (running, error) {
		node.Committed.Use(p.config)
		users := node.Committed.SharedUsers(p.env.files, p.broker.access)
		p.broker.access.SaveUsersWith(users.Save)
		users.Move()
		return running{
			serve: func() func() {
				node.Committed.OnProposal(p.reload.applyProposal)
				stopWatch, stopShed := node.Watch(p.log.Logger), node.Shed(p.reload.config, p.broker.Server, p.log.Logger)
				stopMoving := users.KeepMoving()
				return func() { stopMoving(); stopShed(); stopWatch() }
			},
			quiesce: node.Committed.StopLeading,
			reload:  committing(func(next *config.Config) (func(), error) { return func() { node.Committed.Use(next) }, nil }),
			stop:    neverFails(p.env.files.Lead(p.reload.config, CheckFiles)),
			alarms:  []alarms.Source{node.Alarms}, metrics: []prometheus.Collector{node},
			manage: p.env.files.Manage,
		}, nil
	}
}
