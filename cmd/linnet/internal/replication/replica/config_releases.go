package replica

import (
	"cmp"
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
)

// CheckReleases refuses a change that a data node could not read. That node would lead without the whole entry, or not at all.
func (c *Configuration) CheckReleases(current, next *config.Config) error {
	return c.CheckFeatures(current.FeaturesAddedBy(next)...)
}

// CheckFeatures is the gate for mixed releases, for settings and for stored data. Its error names a node that lacks a feature.
func (c *Configuration) CheckFeatures(added ...config.Feature) error {
	return checkReleases(added, c.node.Status().Machines)
}

func checkReleases(added []config.Feature, nodes []cluster.Machine) error {
	for _, f := range added {
		for i := range nodes {
			if m := &nodes[i]; cli.IsBefore(m.Release, cmp.Or(f.Release, cli.Release())) {
				return fmt.Errorf("node %s runs release %s, which does not support %q; upgrade all data nodes first", m.Address, m.Release, f.Name)
			}
		}
	}
	return nil
}
