package manage

import (
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
)

// archiveFlags are those of "linnet backup --output".
type archiveFlags struct {
	*apiFlags
	output, config string
	noConfig       bool
}

// addArchiveFlags makes cmd write an archive if it gets --output.
func addArchiveFlags(cmd *cobra.Command, std cli.Streams, api *apiFlags) {
	f, flags, backUpStore := &archiveFlags{apiFlags: api}, cmd.Flags(), cmd.RunE
	flags.StringVarP(&f.output, "output", "o", "", "`file` for an archive of the whole broker, compressed if it ends with .gz; - for standard output")
	flags.StringVarP(&f.config, "config", "c", "", "configuration `file` of a broker that is stopped (default: $LINNET_CONFIG)")
	flags.BoolVar(&f.noConfig, "no-config", false, "that broker has no configuration file")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case !flags.Changed("output") && f.config == "" && !f.noConfig:
			return backUpStore(cmd, args)
		case f.output == "":
			return cli.Usagef("an archive requires --output FILE")
		case len(args) > 0:
			return cli.Usagef("pass either a name or --output, not both")
		}
		cfg, err := f.stoppedBroker(flags.Changed("data"))
		if err != nil {
			return err
		}
		if cfg == nil {
			return saveArchive(std, f.output, func(w io.Writer) error { return f.export(cmd.Context(), w) })
		}
		cli.Eprintf(std.Err, "The broker is stopped, so the archive lacks its flags, and has the LINNET_* variables of this command.\n")
		return saveArchive(std, f.output, func(w io.Writer) error { return backups.WriteStopped(cmd.Context(), cfg, w) })
	}
}

// stoppedBroker returns the configuration of the broker, or nil if its API is to be used.
func (f *archiveFlags) stoppedBroker(hasDataFlag bool) (*config.Config, error) {
	if f.url != "" || os.Getenv("LINNET_API") != "" || f.config == "" && datadir.IsLocked(f.data) {
		return nil, nil
	}
	if f.config == "" && !f.noConfig && migrate.FileVariable(os.Environ()) == "" {
		if f.hasKey() {
			return nil, nil
		}
		return nil, fmt.Errorf("no broker is running with the data directory %s, or this user cannot read it; to back up a stopped broker, pass its --config FILE, or --no-config", f.data)
	}
	cfg, err := migrate.Load(f.config, config.ServiceEnvironment(f.config))
	if err != nil {
		return nil, err
	}
	if hasDataFlag || cfg.DataDir == config.DefaultData {
		cfg.DataDir = f.data
	}
	if f.data = cfg.DataDir; datadir.IsLocked(f.data) {
		return nil, nil
	}
	return cfg, nil
}

func (f *archiveFlags) export(ctx context.Context, w io.Writer) error {
	api, err := f.client()
	if err != nil {
		return err
	}
	body, err := api.open(ctx, http.MethodPost, "/backup/export", nil, http.NoBody, "")
	if err != nil {
		return err
	}
	_, err = io.Copy(w, body)
	return errors.Join(err, body.Close())
}

// saveArchive verifies an archive while it writes it to a file or to standard output, and reports on its contents.
func saveArchive(std cli.Streams, path string, write func(io.Writer) error) error {
	if out, ok := std.Out.(*os.File); ok && path == "-" && term.IsTerminal(int(out.Fd())) {
		return cli.Usagef("standard output is a terminal; redirect it, and run containers without a TTY")
	}
	var m *backups.Manifest
	err := createFile(std, path, "backing up", func(w io.Writer) (err error) {
		if ext := filepath.Ext(path); ext == ".gz" || ext == ".tgz" {
			compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
			defer func() { err = cmp.Or(err, compressed.Close()) }()
			w = compressed
		}
		m, err = writeVerified(w, write)
		return err
	})
	if err != nil {
		return err
	}
	for line := range strings.Lines(fmt.Sprintf("Archived %d records and the configuration.\n%s", m.Records, m.Summary())) {
		cli.Eprintf(std.Err, "%s", line)
	}
	if m.Damaged > 0 {
		return fmt.Errorf(`the archive was written, but the store has %d damaged records; stop the broker and run "linnet store check" to list them`, m.Damaged)
	}
	return nil
}

func writeVerified(w io.Writer, write func(io.Writer) error) (*backups.Manifest, error) {
	from, to := io.Pipe()
	var writing sync.WaitGroup
	var writeErr error
	writing.Go(func() {
		writeErr = write(io.MultiWriter(w, to))
		to.CloseWithError(writeErr)
	})
	m, err := backups.Verify(from)
	from.CloseWithError(err)
	writing.Wait()
	return m, cmp.Or(writeErr, err)
}
