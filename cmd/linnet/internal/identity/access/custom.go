package access

import (
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/accessext"
)

// addCustomHooks adds the hooks of a custom build. They follow those of the policy, and a reload leaves them in place.
func (a *Access) addCustomHooks() error {
	if cli.Custom.Hooks == nil {
		return nil
	}
	for _, hook := range slices.Concat([]any{accessext.CustomHooks(true)}, cli.Custom.Hooks(), []any{accessext.CustomHooks(false)}) {
		if err := a.server.AddHook(hook, nil); err != nil {
			return fmt.Errorf("custom build %s: %w", cli.Custom.Name, err)
		}
	}
	return nil
}
