package replica

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

var releaseWithoutEvents = regexp.MustCompile(`^v?0\.[0-6]\.`)

// CheckEvents refuses the first rule with events while a node could not read that setting, and so could not lead.
func (c *Configuration) CheckEvents(current, next *config.Config) error {
	hasEvents := func(r config.Rule) bool { return len(r.Events) > 0 }
	i := slices.IndexFunc(next.Rules, hasEvents)
	if i < 0 || slices.ContainsFunc(current.Rules, hasEvents) {
		return nil
	}
	for _, m := range c.node.Status().Machines {
		if releaseWithoutEvents.MatchString(m.Release) && m.Release != cli.Release() { // this build can lead, whatever its number
			return fmt.Errorf("rule %s has events, which node %s with release %s does not support; upgrade all data nodes first", next.Rules[i].Name, m.Address, m.Release)
		}
	}
	return nil
}
