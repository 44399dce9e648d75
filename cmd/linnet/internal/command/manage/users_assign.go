package manage

import (
	"context"
	"math"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

func newAssignRole(std cli.Streams) *cobra.Command {
	f, remove := &apiFlags{}, false
	cmd := apiCommand("assign ROLE USER...", "Give a role to several users", "", f, 2, math.MaxInt,
		needsDatabase(func(ctx context.Context, api *apiClient, args []string) error {
			var done struct{ Changed int }
			in := map[string]any{"role": args[0], "usernames": args[1:], "remove": remove}
			if err := api.call(ctx, http.MethodPost, userDatabasePath+"role-assignments", nil, in, printedOrDecoded(std.Out, f.json, &done)); err != nil || f.json {
				return err
			}
			return std.Print(plural(done.Changed, "user") + " changed\n")
		}))
	cmd.Flags().BoolVar(&remove, "remove", false, "take the role away instead")
	return asking(cmd)
}
