package access

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

func newPasswdGenerate(std cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "generate file [user...]",
		Short: "Give devices random passwords, and print them",
		Long: `Give users random passwords of 130 bits, and print a line user:password for each.
Without names they are read from standard input, one on each line.

Nobody can guess such passwords, so the file holds a hash that is verified in a
tenth of a millisecond: thousands of devices can log in at once. Mosquitto reads
it too.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("%s: give a file, and user names here or on standard input", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			users, err := usersOf(std, args[1:])
			if err != nil {
				return err
			}
			return generate(std, args[0], users)
		},
	}
}

// usersOf returns the names given, or those on standard input.
func usersOf(std cli.Streams, names []string) ([]string, error) {
	if len(names) > 0 {
		return names, nil
	}
	if _, ok := std.Terminal(); ok {
		return nil, cli.Usagef("name the users, or give their names on standard input")
	}
	lines := bufio.NewScanner(std.In)
	for lines.Scan() {
		if name := strings.TrimSuffix(lines.Text(), "\r"); name != "" {
			names = append(names, name)
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read user names from standard input: %w", err)
	}
	if len(names) == 0 {
		return nil, cli.Usagef("standard input has no user name")
	}
	return names, nil
}

// generate changes the file atomically, and prints the passwords once they are
// in effect.
func generate(std cli.Streams, path string, users []string) error {
	hashes := make(map[string]string, len(users))
	var lines strings.Builder
	for _, user := range users {
		if err := passwd.ValidUsername(user); err != nil {
			return cli.WrongUsage(err)
		}
		if hashes[user] != "" {
			return cli.Usagef("the user %q is named twice", user)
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
		cli.Eprintf(std.Err, "%d of them had another password, which does not count any more\n", replaced)
	}
	return std.Print(lines.String())
}
