package access

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/textfile"
)

// passwdFlags specify where a password comes from and how it is hashed.
type passwdFlags struct {
	from, hash string
	readOnly   bool
}

// NewPasswdCommand creates "linnet passwd".
func NewPasswdCommand(std cli.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "passwd",
		Short: "Add users to a password file, delete, verify and list them",
		Long: `Change a password file: a user name and the hash of a password on each line.
It may be one that mosquitto_passwd made. A broker that uses the file follows
the change within two seconds, and disconnects clients whose user is gone or has
another password. Members do not share users: make the change in the file of each.

A password is asked for on a terminal, without showing it. Scripts give it on
standard input or with --password-file; its first line counts.`,
		Args: cli.NoCommand,
		RunE: cli.NameCommand,
	}
	cmd.AddCommand(newPasswdAdd(std), newPasswdGenerate(std), newPasswdDelete(std), newPasswdVerify(std), newPasswdList(std))
	return cmd
}

func (f *passwdFlags) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.from, "password-file", "", "`file` whose first line is the password")
}

func newPasswdAdd(std cli.Streams) *cobra.Command {
	var f passwdFlags
	cmd := &cobra.Command{
		Use:   "add file user",
		Short: "Add a user, or give one another password",
		Long: `Add a user, or give one another password. Who is added with --read-only may subscribe
to everything that the access rules allow, and publish nothing, until the user is deleted.`,
		Args: cli.Exactly("a file", "a user name"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := passwd.ValidUsername(args[1]); err != nil {
				return cli.WrongUsage(err)
			}
			password, err := f.password(std, "Password: ", true)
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
				what += ", and may only read"
			}
			_, err = fmt.Fprintf(std.Out, "user %s %s\n", args[1], what)
			return err
		},
	}
	f.register(cmd)
	cmd.Flags().BoolVar(&f.readOnly, "read-only", false, "the user may publish nothing")
	cmd.Flags().StringVar(&f.hash, "hash", string(passwd.Argon2id), "`kind` of hash: argon2id, bcrypt or pbkdf2-sha512 (which Mosquitto reads too)")
	return cmd
}

func newPasswdDelete(std cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "delete file user",
		Short: "Delete a user",
		Args:  cli.Exactly("a file", "a user name"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := passwd.Delete(args[0], args[1]); err != nil {
				return err
			}
			cli.Eprintf(std.Err, "To end the user's sessions, too, at a running broker: linnet sessions delete --username %q\n", args[1])
			_, err := fmt.Fprintf(std.Out, "user %s deleted\n", args[1])
			return err
		},
	}
}

func newPasswdVerify(std cli.Streams) *cobra.Command {
	var f passwdFlags
	cmd := &cobra.Command{
		Use:   "verify file user",
		Short: "Check a user's password: exit code 0 if it is right, else 1",
		Args:  cli.Exactly("a file", "a user name"),
		RunE: func(_ *cobra.Command, args []string) error {
			file, err := passwd.Open(args[0], nil)
			if err != nil {
				return err
			}
			password, err := f.password(std, "Password: ", false)
			if err != nil {
				return err
			}
			switch ok, known, err := file.Verify(args[1], password); {
			case err != nil:
				return err
			case !known:
				return fmt.Errorf("%s: user %q: %w", args[0], args[1], passwd.ErrNoUser)
			case !ok:
				return fmt.Errorf("the password of %q is wrong", args[1])
			}
			_, err = fmt.Fprintln(std.Out, "the password is right")
			return err
		},
	}
	f.register(cmd)
	return cmd
}

func newPasswdList(std cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "list file",
		Short: "List the users and how their passwords are hashed",
		Args:  cli.Exactly("a file"),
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
					note += "\tweak: set the password again"
				}
				if _, err := fmt.Fprintf(out, "%s\t%s%s\n", cli.Plain(e.Username), e.Kind, note); err != nil {
					return err
				}
			}
			return out.Flush()
		},
	}
}

// password reads the password: from the file, from the terminal without
// showing it, twice if it is new, or from standard input.
func (f *passwdFlags) password(std cli.Streams, prompt string, isNew bool) ([]byte, error) {
	if f.from != "" {
		return ReadPasswordFile(f.from)
	}
	in, ok := std.Terminal()
	if !ok {
		return firstLine(std.In, "standard input")
	}
	if isNew {
		return PromptNewPassword(std, in, prompt)
	}
	return promptPassword(std, in, prompt)
}

// ReadPasswordFile returns the password in the first line of a file.
func ReadPasswordFile(file string) ([]byte, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("password file: %w", err)
	}
	return firstLine(bytes.NewReader(text), file)
}

// PromptNewPassword asks for a new password on a terminal, and for confirmation unless it is empty.
func PromptNewPassword(std cli.Streams, in *os.File, prompt string) ([]byte, error) {
	password, err := promptPassword(std, in, prompt)
	if err != nil || len(password) == 0 {
		return password, err
	}
	again, err := promptPassword(std, in, "The same again: ")
	if err == nil && !bytes.Equal(password, again) {
		err = errors.New("the two passwords differ; nothing was changed")
	}
	return password, err
}

func promptPassword(std cli.Streams, in *os.File, prompt string) ([]byte, error) {
	cli.Eprintf(std.Err, "%s", prompt)
	password, err := term.ReadPassword(int(in.Fd()))
	cli.Eprintf(std.Err, "\n")
	if err != nil {
		return nil, fmt.Errorf("read password: %w", err)
	}
	return password, nil
}

// firstLine reads a line without its line ending.
func firstLine(from io.Reader, name string) ([]byte, error) {
	line, err := bufio.NewReader(io.LimitReader(from, 1<<17)).ReadBytes('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read password from %s: %w", name, err)
	}
	line = bytes.TrimRight(textfile.StripBOM(line), "\r\n")
	if err := textfile.Check(line); err != nil {
		return nil, fmt.Errorf("read password from %s: %w", name, err)
	}
	if len(line) == 0 {
		return nil, fmt.Errorf("read password from %s: the first line is empty", name)
	}
	return line, nil
}
