package manage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newConvertUsers(std cli.Streams) *cobra.Command {
	f, dryRun := &apiFlags{}, false
	cmd := apiCommand("convert", "Replace the broker's password file and ACL file with the user database",
		"Import the running broker's password file and ACL file into the user database, and\n"+
			"remove them from its configuration. The broker first compares the decisions on\n"+
			"requests derived from the rules. If any differs, nothing changes.\n\n"+
			"Passwords stay valid, and the files are not deleted. Clients that logged in with a\n"+
			"password from the file are disconnected once.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			progress := std.StartProgress("comparing")
			defer progress.Stop()
			body, err := api.open(ctx, http.MethodPost, userDatabasePath+"convert", url.Values{"dry_run": {strconv.FormatBool(dryRun)}}, http.NoBody, "")
			if err != nil {
				return err
			}
			var done apitypes.UserConversion
			if err := errors.Join(json.NewDecoder(body).Decode(&done), body.Close()); err != nil {
				return fmt.Errorf("invalid response from %s: %w", api.base, err)
			}
			if f.json {
				return printJSON(progress.Out, done)
			}
			for _, note := range done.Notes {
				cli.Eprintf(progress.Err, "linnet: note: %s\n", printableText(note))
			}
			outcome := "the broker now uses the user database, and no longer reads the files"
			if done.DryRun {
				outcome = "dry run: nothing was changed"
			}
			return progress.Print(fmt.Sprintf("compared %s for %s, and all are the same\n%s\n", plural(done.Decisions, "decision"), plural(done.Users, "user"), outcome))
		})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "compare the decisions, without changing anything")
	return cmd
}
