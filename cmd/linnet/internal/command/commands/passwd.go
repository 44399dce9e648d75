package commands

import (
	"bufio"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

// passwdFlags specify where a password comes from and how it is hashed.
type passwdFlags struct {
	from, hash string
	readOnly   bool
}

// newPasswd creates "linnet passwd".
func newPasswd(std cli.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "passwd",
		Short: "Manage the users in a password file",
		Long: "Manage a password file, which has one username and password hash per line. Files\n" +
			"created by mosquitto_passwd are supported. A running broker picks up changes within\n" +
			"two seconds and disconnects clients whose user was deleted or whose password changed.\n" +
			"In a cluster, change the file on the leader, or run \"linnet reload\" on the node\n" +
			"afterward.\n\n" +
			"On a terminal, the command prompts for the password without echoing it. In scripts,\n" +
			"pass the password on standard input or with --password-file; only the first line is read.",
		Args: cmdline.NoCommand,
		RunE: cmdline.NameCommand,
	}
	cmd.AddCommand(newPasswdAdd(std), newPasswdGenerate(std), newPasswdDelete(std), newPasswdVerify(std), newPasswdList(std), newPasswdHash(std))
	return cmd
}

func (f *passwdFlags) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.from, "password-file", "", "read the password from the first line of this `file`")
}

func newPasswdAdd(std cli.Streams) *cobra.Command {
	var f passwdFlags
	cmd := &cobra.Command{
		Use:   "add file user",
		Short: "Add a user or change a password",
		Long: "Add a user, or change the password of an existing user. A user added with --read-only\n" +
			"can subscribe to any topic that the ACL allows but cannot publish. The restriction\n" +
			"applies until the user is deleted.",
		Args: cmdline.Exactly("a file", "a username"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := passwd.ValidUsername(args[1]); err != nil {
				return cli.WrongUsage(err)
			}
			password, err := cli.ReadPassword(std, f.from, true)
			if err != nil {
				return err
			}
			encoded, err := passwd.Hash(passwd.Kind(f.hash), password)
			if err != nil {
				return cli.WrongUsage(err)
			}
			if f.readOnly {
				encoded = passwd.ReadOnly(encoded)
			}
			replaced, err := passwd.Set(args[0], args[1], encoded)
			if err != nil {
				return err
			}
			what := "added"
			if replaced {
				what = "has a new password"
			}
			if f.readOnly {
				what += " (read-only)"
			}
			_, err = fmt.Fprintf(std.Out, "user %s %s\n", args[1], what)
			return err
		},
	}
	f.register(cmd)
	cmd.Flags().BoolVar(&f.readOnly, "read-only", false, "do not allow the user to publish")
	cmd.Flags().StringVar(&f.hash, "hash", string(passwd.Argon2id), "hash `algorithm`: argon2id, bcrypt or pbkdf2-sha512 (compatible with Mosquitto)")
	return cmd
}

func newPasswdDelete(std cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "delete file user",
		Short: "Delete a user",
		Args:  cmdline.Exactly("a file", "a username"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := passwd.Delete(args[0], args[1]); err != nil {
				return err
			}
			cli.Eprintf(std.Err, "To also delete the user's sessions from a running broker, run: linnet sessions delete --username %q\n", args[1])
			_, err := fmt.Fprintf(std.Out, "user %s deleted\n", args[1])
			return err
		},
	}
}

func newPasswdVerify(std cli.Streams) *cobra.Command {
	var f passwdFlags
	cmd := &cobra.Command{
		Use:   "verify file user",
		Short: "Verify a password (exit code 0 if correct, otherwise 1)",
		Args:  cmdline.Exactly("a file", "a username"),
		RunE: func(_ *cobra.Command, args []string) error {
			file, err := passwd.Open(args[0], nil)
			if err != nil {
				return err
			}
			password, err := cli.ReadPassword(std, f.from, false)
			if err != nil {
				return err
			}
			switch ok, known, err := file.Verify(args[1], password); {
			case err != nil:
				return err
			case !known:
				return fmt.Errorf("%s: user %q: %w", args[0], args[1], passwd.ErrNoUser)
			case !ok:
				return fmt.Errorf("incorrect password for user %q", args[1])
			}
			_, err = fmt.Fprintln(std.Out, "the password is correct")
			return err
		},
	}
	f.register(cmd)
	return cmd
}

func newPasswdList(std cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "list file",
		Short: "List users and their hash algorithms",
		Args:  cmdline.Exactly("a file"),
		RunE: func(_ *cobra.Command, args []string) error {
			entries, err := passwd.List(args[0])
			if err != nil {
				return err
			}
			out := bufio.NewWriter(std.Out)
			for _, e := range entries {
				note := ""
				if e.ReadOnly {
					note = "\tread-only"
				}
				if e.Kind == passwd.SHA512 {
					note += "\tweak hash: reset the password"
				}
				if _, err := fmt.Fprintf(out, "%s\t%s%s\n", cli.Plain(e.Username), e.Kind, note); err != nil {
					return err
				}
			}
			return out.Flush()
		},
	}
}
