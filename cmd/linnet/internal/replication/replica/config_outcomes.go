package replica

import (
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// CheckEvents refuses the first rule with events while a node could not read that setting, and so could not lead.
func (c *Configuration) CheckEvents(current, next *config.Config) error {
	hasEvents := func(r config.Rule) bool { return len(r.Events) > 0 }
	i := slices.IndexFunc(next.Rules, hasEvents)
	if i < 0 || slices.ContainsFunc(current.Rules, hasEvents) {
		return nil
	}
	for _, m := range c.node.Status().Machines {
		if cli.IsBefore07(m.Release) {
			return fmt.Errorf("rule %s has events, which node %s with release %s does not support; upgrade all data nodes first", next.Rules[i].Name, m.Address, m.Release)
		}
	}
	return nil
}
