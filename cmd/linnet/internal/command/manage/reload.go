package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// newReload creates the command that has a broker read its configuration again.
func newReload(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var inPlace, override, exitCode bool
	cmd := apiCommand("reload", "Reload the configuration of a running broker",
		"Reload the configuration and the files it refers to, as SIGHUP does, and print\n"+
			"the settings that changed. If the configuration is invalid, nothing changes.\n"+
			"On a terminal, it asks first if the files delete or strand data, or change who can connect.\n"+
			"It then lists what still differs from the files, as \"linnet config diff\" does.\n\n"+
			"Some settings take effect only after a restart. With --restart, the broker\n"+
			"restarts in place to apply them. Clients are disconnected, and when they\n"+
			"reconnect, their connections wait until the broker is ready.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			if inPlace {
				return restart(ctx, std, f, api)
			}
			var query url.Values
			if override {
				query = url.Values{"override": {"true"}}
			}
			var done apitypes.Reloaded
			if err := api.call(ctx, http.MethodPost, "/reload", query, nil, &done); err != nil {
				return err
			}
			return api.finishReload(ctx, std, &done, f.json, exitCode)
		})
	cmd.Flags().BoolVar(&inPlace, "restart", false, "restart in place to apply all settings")
	cmd.Flags().BoolVar(&override, "override", false, "use the files that a reload refuses as they are, or else those that it reports as outdated")
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, ExitCodeUsage)
	cmd.MarkFlagsMutuallyExclusive("restart", "exit-code")
	cmd.MarkFlagsMutuallyExclusive("restart", "override")
	return asking(cmd)
}

func warnOutdated(std cli.Streams, done *apitypes.Reloaded) {
	for _, name := range done.Outdated {
		_, _ = fmt.Fprintf(std.Err, "warning: %q is older than the cluster's version, which stays in effect; deploy the current file, or commit this one with linnet reload --override\n", name)
	}
}

func showReloaded(std cli.Streams, done *apitypes.Reloaded) error {
	warnOutdated(std, done)
	for _, text := range done.Warnings {
		cli.Eprintf(std.Err, "linnet: warning: %s\n", printableText(text))
	}
	if len(done.Changed)+len(done.WaitingForRestart) == 0 {
		_, err := fmt.Fprintln(std.Out, "no settings changed")
		return err
	}
	t := newTable(std.Out, false, "SETTING", "STATUS")
	for _, key := range done.Changed {
		if err := t.row(nil, key, "applied"); err != nil {
			return err
		}
	}
	for _, key := range done.WaitingForRestart {
		if err := t.row(nil, key, "requires a restart"); err != nil {
			return err
		}
	}
	return t.flush()
}
