package manage

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
)

func (c objectCommands) remove() *cobra.Command {
	f := &apiFlags{}
	cmd := c.command("delete NAME", "Delete a KIND", "Delete a KIND, and remove it from everyone who has it.", f,
		func(ctx context.Context, api *apiClient, args []string) error {
			path := c.path(args[0])
			err := api.call(ctx, http.MethodDelete, path, nil, nil, nil)
			if c.kind == userdb.KindUser && isUnknownPath(err) { // no user database, so use the password file
				err = api.call(ctx, http.MethodDelete, "/users"+strings.TrimPrefix(path, c.listPath()), nil, nil, nil)
			}
			if err != nil {
				return err
			}
			return c.report(f, args[0], "deleted")
		})
	if c.kind == userdb.KindUser {
		cmd.Long = "Delete a user and its sessions, with their queued messages. To keep them, use\n\"linnet users disable\".\n" +
			"If the broker has no user database, the user is deleted from access.password_file.\n" +
			"To remove a device with its user, session and list entry, use \"linnet clients retire\"."
	}
	return asking(cmd)
}
