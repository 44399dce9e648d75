package bridges

import (
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
)

// runningQueues returns the running bridges, each followed by its priority bridge if it has one.
func (set *Set) runningQueues() (all []*namedHook[config.Bridge, *bridge.Bridge]) {
	for _, b := range set.running() {
		all = append(all, b)
		if high := b.hook.Priority(); high != nil {
			all = append(all, &namedHook[config.Bridge, *bridge.Bridge]{hook: high, name: high.Name(), config: b.config})
		}
	}
	return all
}

// mainName returns the name of the configured bridge that a queue belongs to.
func mainName(queue string) string { return strings.TrimSuffix(queue, bridge.PrioritySuffix) }
