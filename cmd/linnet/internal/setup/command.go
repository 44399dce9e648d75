// Package setup creates what a broker needs besides the program, from a few answers: a
// configuration, a user, certificates and a web page that connects. It changes nothing that
// already exists.
package setup

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate"
)

// The files that setup creates, besides the certificates.
const (
	configFile = "linnet.yaml"
	usersFile  = "users"
	certsDir   = "certs"
	pageFile   = "browser.html"
)

// setup is one run of the command.
type setup struct {
	std   cli.Streams
	check Check
	answers
}

// Check validates a configuration and the files it refers to. The error says why the broker would fail to
// start.
type Check func(std cli.Streams, file string, environ []string) error

// NewCommand creates "linnet setup".
func NewCommand(std cli.Streams, check Check) *cobra.Command {
	s := &setup{std: std, check: check}
	cmd := &cobra.Command{
		Use:   "setup",
		Short: "Make a configuration with a password, TLS and secure WebSocket",
		Long: `Make what a broker needs for other machines, telephones and web pages: linnet.yaml, a user in the file users, certificates, and browser.html, a page that
connects. It says what to type next.

On a terminal it asks what no flag has answered; elsewhere the defaults count. It overwrites
nothing: where linnet.yaml is there, it says how to use it, and what it lacks.`,
		Example: `  linnet setup
  linnet setup --user alice --cert fullchain.pem --key privkey.pem`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := s.resolvePaths(); err != nil {
				return err
			}
			if exists(s.path(configFile)) {
				return s.handleExisting()
			}
			s.mentionMosquitto()
			if err := s.ask(cmd.Flags().Changed); err != nil {
				return err
			}
			return s.createFiles()
		},
	}
	s.register(cmd.Flags())
	return cmd
}

// resolvePaths decides where the files go. Paths outside the current directory are absolute, because a
// service starts in another directory.
func (s *setup) resolvePaths() (err error) {
	if s.dir != "" {
		s.dir, err = filepath.Abs(s.dir)
	}
	return err
}

// path returns the path of a file in the output directory.
func (s *setup) path(name string) string { return filepath.ToSlash(filepath.Join(s.dir, name)) }

// mentionMosquitto points to a file that the user may want to keep using.
func (s *setup) mentionMosquitto() {
	for _, file := range []string{"mosquitto.conf", "/etc/mosquitto/mosquitto.conf"} {
		if _, err := os.Stat(file); err == nil {
			cli.Eprintf(s.std.Err, "There is %s, which \"linnet -c %s\" runs as it is. What follows is a new configuration beside it.\n\n", file, file)
			return
		}
	}
}

// handleExisting handles a configuration that already exists.
func (s *setup) handleExisting() error {
	cfg, err := s.load()
	if err != nil {
		return fmt.Errorf("%s is there, and stays as it is: %w", s.path(configFile), err)
	}
	d := s.endpoints(cfg)
	missing := d.missing()
	if err := s.std.Print(s.path(configFile) + " is there, and stays as it is.\n" + missing + d.nextSteps("NAME", "PASSWORD")); err != nil {
		return err
	}
	if missing != "" {
		return cli.ExitCode(cli.ExitIncomplete)
	}
	return nil
}

// load reads the configuration that is there now, and reports what would keep the broker
// from starting, such as another one at the same port.
func (s *setup) load() (*config.Config, error) {
	cfg, err := migrate.Load(s.path(configFile), os.Environ())
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		return nil, err
	}
	if err := s.check(cli.Streams{Out: io.Discard, Err: s.std.Err}, s.path(configFile), os.Environ()); err != nil {
		cli.Eprintf(s.std.Err, "\nThe broker would not start now:\n  %v\n", err)
	}
	return cfg, nil
}
