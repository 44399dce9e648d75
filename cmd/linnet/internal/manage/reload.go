package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/rest"
)

// newReload creates the command that has a broker read its configuration again.
func newReload(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var inPlace bool
	cmd := apiCommand("reload", "Have a running broker read its configuration again",
		`Have a running broker read its configuration and the files it names again, as SIGHUP
does, and print what has changed. After a mistake everything is as it was.

Some keys count after a restart only. With --restart the broker serves anew with
them: clients are disconnected, and wait when they connect again until it does.`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			if inPlace {
				return restart(ctx, std, f, api)
			}
			var raw json.RawMessage
			if err := api.call(ctx, http.MethodPost, "/reload", nil, nil, &raw); err != nil {
				return err
			}
			if f.json {
				return printJSON(std.Out, raw)
			}
			var done rest.Reloaded
			if err := json.Unmarshal(raw, &done); err != nil {
				return err
			}
			return showReloaded(std, &done)
		})
	cmd.Flags().BoolVar(&inPlace, "restart", false, "serve anew, so that every key counts")
	return cmd
}

func showReloaded(std cli.Streams, done *rest.Reloaded) error {
	if len(done.Changed)+len(done.WaitingForRestart) == 0 {
		_, err := fmt.Fprintln(std.Out, "nothing has changed")
		return err
	}
	t := newTable(std.Out, false, "KEY", "NEW VALUE")
	for _, key := range done.Changed {
		if err := t.row(nil, key, "in force"); err != nil {
			return err
		}
	}
	for _, key := range done.WaitingForRestart {
		if err := t.row(nil, key, "waits for a restart"); err != nil {
			return err
		}
	}
	return t.flush()
}
