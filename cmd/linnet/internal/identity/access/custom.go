package access

import (
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// customHooks returns new hooks of a custom build between their markers, or nil in the standard build.
func customHooks() []any {
	if cli.Custom.Hooks == nil {
		return nil
	}
	return slices.Concat([]any{mqtt.CustomHooks(true)}, cli.Custom.Hooks(), []any{mqtt.CustomHooks(false)})
}

// addCustomHooks adds the hooks of a custom build. They follow those of the policy, and a reload leaves them in place.
func (a *Access) addCustomHooks() error {
	hooks := customHooks()
	if hooks != nil {
		hooks = append([]any{&a.hookMeters}, hooks...)
	}
	for _, hook := range hooks {
		if err := a.server.AddHook(hook, nil); err != nil {
			return fmt.Errorf("custom build %s: %w", cli.Custom.Name, err)
		}
	}
	return nil
}

// checkCustomHooks validates the methods of a custom build's hooks, without initializing them.
func checkCustomHooks() error {
	if err := mqtt.ValidateHooks(customHooks()...); err != nil {
		return fmt.Errorf("custom build %s: %w", cli.Custom.Name, err)
	}
	return nil
}

// hookAlarms reports the hooks of a custom build that are slow or blocked.
func (a *Access) hookAlarms() (all []apitypes.Alarm) {
	for _, name := range a.hookMeters.Slow() {
		all = append(all, apitypes.Alarm{
			Name: "hook_slow", Subject: name, Text: "hook " + name + " is slow or blocked, which delays the clients that it is called for",
			Help: "check what the hook waits for, and give that a timeout",
		})
	}
	return all
}
