package commands

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

func newPasswdGenerate(std cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "generate file [user...]",
		Short: "Generate random passwords for devices and print them",
		Long: "Generate a random 130-bit password for each user and print one user:password line\n" +
			"per user. If no usernames are given, they are read from standard input, one per line.\n\n" +
			"Because these passwords cannot be guessed, the file stores a fast hash that takes about\n" +
			"0.1 ms to verify, so thousands of devices can log in at once. The hash is compatible\nwith Mosquitto.",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("%s: a file is required, followed by usernames as arguments or on standard input", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			users, err := usersOf(std, args[1:])
			if err != nil {
				return err
			}
			return generatePasswords(std, args[0], users)
		},
	}
}

// usersOf returns the names given, or those on standard input.
func usersOf(std cli.Streams, names []string) ([]string, error) {
	if len(names) > 0 {
		return names, nil
	}
	if _, ok := std.Terminal(); ok {
		return nil, cli.Usagef("usernames are required, as arguments or on standard input")
	}
	lines := bufio.NewScanner(std.In)
	for lines.Scan() {
		if name := strings.TrimSuffix(lines.Text(), "\r"); strings.TrimSpace(name) != "" {
			names = append(names, name)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read usernames from standard input: %w", err)
	}
	if len(names) == 0 {
		return nil, cli.Usagef("no usernames on standard input")
	}
	return names, nil
}

// generatePasswords changes the file atomically, and prints the passwords once they are
// in effect.
func generatePasswords(std cli.Streams, path string, users []string) error {
	hashes := make(map[string]string, len(users))
	var lines strings.Builder
	for _, user := range users {
		if err := passwd.ValidUsername(user); err != nil {
			return cli.WrongUsage(err)
		}
		if hashes[user] != "" {
			return cli.Usagef("duplicate user %q", user)
		}
		secret, encoded, err := passwd.NewSecret()
		if err != nil {
			return err
		}
		hashes[user] = encoded
		fmt.Fprintf(&lines, "%s:%s\n", user, secret)
	}
	replaced, err := passwd.SetAll(path, hashes)
	if err != nil {
		return err
	}
	if replaced > 0 {
		cli.Eprintf(std.Err, "existing passwords replaced: %d; the old ones are no longer valid\n", replaced)
	}
	return std.Print(lines.String())
}
