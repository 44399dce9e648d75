package replica

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
)

// CheckReleases refuses a change that a data node could not read. That node would lead without the whole entry, or not at all.
func (c *Configuration) CheckReleases(current, next *config.Config) error {
	return checkReleases(current.FeaturesAddedBy(next), c.node.Status().Machines, c.committedFeatures)
}

// checkEntryLocked is CheckReleases for a change from one configuration and entry to another.
func (c *Configuration) checkEntryLocked(current *config.Config, old *entry, next *config.Config, e *entry) error {
	before, errBefore := old.settingsFor(current)
	after, err := e.settingsFor(next)
	if err = cmp.Or(errBefore, err); err != nil {
		return err
	}
	return c.CheckReleases(old.withUncheckedChanges(before), e.withUncheckedChanges(after))
}

// committedFeatures returns the features that have passed the gate. It ignores this node's own file, which has not.
func (c *Configuration) committedFeatures() []config.Feature {
	e := cmp.Or(c.published.Load(), new(entry))
	settings, err := config.Parse(revisions.Settings, e.Parts[revisions.Settings].Content)
	if err != nil {
		return nil
	}
	return config.Default().FeaturesAddedBy(e.withUncheckedChanges(settings))
}

// withUncheckedChanges adds the run-time changes, even those that this node cannot use. It returns base if they cannot be merged.
func (e *entry) withUncheckedChanges(base *config.Config) *config.Config {
	changes, err := config.DecodeStored(e.Changes)
	if err != nil {
		return base
	}
	next, err := base.WithStored(changes, func(*config.Config) error { return nil })
	if err != nil {
		return base
	}
	return next
}

// checkReleases takes a voter that has not reported since this node started to support the previous release, and
// beyond that only what the committed features prove.
func checkReleases(added []config.Feature, nodes []cluster.Machine, committed func() []config.Feature) error {
	for _, f := range added {
		needed := cmp.Or(f.Release, cli.Release())
		proves := func(used config.Feature) bool { return used.Release == "" || !cli.IsBefore(used.Release, needed) }
		for i := range nodes {
			switch m := &nodes[i]; {
			case cli.IsBefore(m.Release, needed):
				return fmt.Errorf("node %s runs release %s, which does not support %q; upgrade all data nodes first", m.Address, m.Release, f.Name)
			case m.Vote && m.Release == "" && m.Heard.IsZero() && cli.IsBefore(cluster.PreviousRelease, needed) && !slices.ContainsFunc(committed(), proves):
				return fmt.Errorf(`node %s is unreachable, and its release may not support %q; start it with this release, or run "linnet cluster remove %[1]s" if it is lost`,
					m.Address, f.Name)
			}
		}
	}
	return nil
}
