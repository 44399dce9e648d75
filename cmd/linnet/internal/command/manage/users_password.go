package manage

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

const promptHelp = "On a terminal, the command prompts for the password. In scripts, pass it on\nstandard input or with --password-file, or use --generate-password."

// passwordFlags specify where a user's new password comes from.
type passwordFlags struct {
	file           string
	generate, none bool
	generated      string
}

func (f *passwordFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.file, "password-file", "", "read the password from the first line of this `file`")
	cmd.Flags().BoolVar(&f.generate, "generate-password", false, "generate a random password, which is fast to verify, and print only that")
}

// read sets the password or the hash of a user.
func (f *passwordFlags) read(std cli.Streams, o *databaseObject) (err error) {
	switch {
	case f.generate && f.none || f.file != "" && (f.generate || f.none):
		return cli.Usagef("use only one of --password-file, --generate-password and --no-password")
	case f.none:
		return nil
	case f.generate:
		f.generated, o.PasswordHash, err = passwd.NewSecret()
		return err
	}
	password, err := cli.ReadPassword(std, f.file, true)
	if o.Password = string(password); err == nil && o.Password == "" {
		return cli.Usagef("the password is empty; nothing was changed")
	}
	return err
}

// print prints the generated password.
func (f *passwordFlags) print(std cli.Streams, username string, asJSON bool) error {
	if asJSON {
		return printJSON(std.Out, databaseObject{Username: username, Password: f.generated})
	}
	return std.Print(f.generated + "\n")
}

func (c objectCommands) passwd() *cobra.Command {
	f, password, keepOld, endOld := &apiFlags{}, &passwordFlags{}, time.Duration(0), false
	cmd := c.command("passwd NAME", "Set a user's password", "Set a user's password, and disconnect the clients that logged in with the old one.\n"+
		"With --keep-old, that happens after the given time, and both are valid until then.\n\n"+promptHelp, f,
		func(ctx context.Context, api *apiClient, args []string) error {
			switch {
			case endOld && (keepOld != 0 || password.generate || password.file != ""):
				return cli.Usagef("--end-old sets no password, and cannot be combined with the flags that do")
			case keepOld < 0 || keepOld > userdb.MaximumKeepOldPassword:
				return cli.Usagef("--keep-old must be between 0 and 90d")
			}
			err := editResource(ctx, api, c.path(args[0]), func(o *databaseObject) error {
				o.KeepOldSeconds = new(int64(keepOld / time.Second))
				if endOld {
					return nil
				}
				return password.read(c.std, o)
			})
			switch {
			case err != nil:
				return err
			case password.generate:
				return password.print(c.std, args[0], f.json)
			case endOld:
				return c.report(f, args[0], "accepts only its current password")
			}
			return c.report(f, args[0], "has a new password")
		})
	password.define(cmd)
	cmdline.DurationVar(cmd.Flags(), &keepOld, "keep-old", 0, "how long the old password stays valid, such as 7d; at most 90d")
	cmd.Flags().BoolVar(&endOld, "end-old", false, "revoke a password that --keep-old has kept, and leave the current one")
	return asking(cmd)
}
