package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func (f *apiFlags) isRemote() bool { return cmp.Or(f.url, os.Getenv("LINNET_API")) != "" }

// isStopped reports whether the flags refer to the data directory of a broker that is not running. An API key without
// --data is meant for the default address, as in client.
func (f *apiFlags) isStopped(cmd *cobra.Command) bool {
	if f.isRemote() || f.hasKey() && !cmd.Flags().Changed("data") {
		return false
	}
	return (datadir.Exists(f.data, datadir.LockFile) || datadir.Exists(f.data, datadir.ChangesFile)) && !datadir.IsLocked(f.data)
}

// withOffline makes an API command call offline instead if the condition holds.
func withOffline(cmd *cobra.Command, condition func(*cobra.Command) bool, offline func(args []string) error) *cobra.Command {
	online := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if condition(cmd) {
			return offline(args)
		}
		return online(cmd, args)
	}
	return cmd
}

// localChanges reads the stored changes from a single broker's data directory.
func localChanges(dir string) (config.StoredChanges, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("%w; pass the broker's data directory with --data", err)
	}
	if _, err := os.Stat(filepath.Join(dir, datadir.ClusterDir)); err == nil {
		return nil, fmt.Errorf("%s belongs to a cluster, whose stored changes are available only through the API of a running node, without secrets", dir)
	}
	return datadir.ChangesIn(dir).Load()
}

func storedCells(s *apitypes.StoredChange) []string {
	what := s.Text
	if s.Deleted {
		what = "deleted"
	} else if strings.Contains(s.ID, "/") { //arch:ok not a topic
		what = "saved"
	}
	return []string{s.ID, what, s.State, ago(&s.Time), s.Error}
}

func newStoredChanges(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	output := func() *table {
		return newTable(std.Out, f.json, "ID", "CHANGE", "STATE", "AGE", "ERROR").ifEmpty(std.Err, "no stored changes")
	}
	cmd := apiCommand("changes", "List the run-time changes that are stored with the broker's data",
		"List the run-time changes, followed by the list of \"linnet config diff\". While\n"+
			"the broker is stopped, that list and their state are unknown;\n"+
			`"linnet config check" shows both.`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			err := printList(ctx, api, "/config/changes", output(), storedCells)
			if err == nil && !f.json {
				_, _ = api.appendDifferences(ctx, std) // it warns of an error
			}
			return err
		})
	return withOffline(cmd, f.isStopped, func([]string) error {
		changes, err := localChanges(f.data)
		if err != nil {
			return err
		}
		if !f.json {
			cli.Eprintf(std.Err, "linnet: the broker is stopped; \"linnet config check FILE\" lists all differences from the deployed files\n")
		}
		t := output()
		for _, s := range changes {
			status := config.StoredStatus{StoredChange: s, State: "unknown"}
			if s.Superseded {
				status.State = config.StateSuperseded
			}
			view := status.View()
			if err := t.row(view, storedCells(&view)...); err != nil {
				return err
			}
		}
		return t.flush()
	})
}

func newExportChanges(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var secrets bool
	show := func(text string) error {
		if f.json {
			return printJSON(std.Out, map[string]string{"yaml": text})
		}
		return std.Print(text)
	}
	cmd := apiCommand("export", "Print the stored changes as YAML for the configuration file", "", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			var list apitypes.StoredChangeList
			if err := api.call(ctx, http.MethodGet, "/config/changes", nil, nil, &list); err != nil {
				return err
			}
			return show(list.YAML)
		})
	cmd.Flags().BoolVar(&secrets, "secrets", false, "include secrets and password hashes, by reading the data directory")
	return withOffline(cmd, func(cmd *cobra.Command) bool { return secrets || f.isStopped(cmd) }, func([]string) error {
		if f.isRemote() {
			return cli.Usagef("the API never returns secrets; use --secrets on the broker's host, without --api or LINNET_API")
		}
		changes, err := localChanges(f.data)
		if err != nil {
			return err
		}
		text, err := changes.Export(secrets)
		if err != nil {
			return err
		}
		return show(text)
	})
}

func newResetChanges(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var all, toFiles, overridden, yes bool
	cmd := apiCommand("reset [ID...]", "Discard stored changes, so that the configuration file applies again",
		"Discard stored changes by their ID, list or section. A deleted entry or account\n"+
			"comes back if the file has it. This also works while a single broker is stopped.\n\n"+
			"With --to-files, show the list of \"linnet config diff\", and then make the deployed\n"+
			"files the whole configuration. That also deletes the users that the API has\n"+
			"added to those of the password file. The user\n"+
			"database and queues are kept, but the files' expiry and retention limits apply.\n"+
			"The exit code is 3 if a difference remains.", f, 0, math.MaxInt,
		func(ctx context.Context, api *apiClient, ids []string) error {
			if toFiles {
				return api.resetToFiles(ctx, std, f.json)
			}
			var done apitypes.ResetResult
			if overridden {
				if err := api.call(ctx, http.MethodPost, differencesPath+"/accept", nil, nil, &done); err != nil {
					return err
				}
				return showReset(std, f.json, done)
			}
			if err := api.callAsking(ctx, http.MethodPost, "/config/changes/reset", map[string]any{"ids": append([]string{}, ids...), "all": all}, &done); err != nil {
				return err
			}
			err := showReset(std, f.json, done)
			if all && !f.json {
				_, _ = api.appendDifferences(ctx, std) // it warns of an error
			}
			return err
		})
	cmd.Args = func(_ *cobra.Command, ids []string) error {
		if hasFlag := all || toFiles || overridden; hasFlag == (len(ids) > 0) {
			return cli.Usagef(`pass either --all or the IDs that "linnet config changes" lists, or else --to-files or --overridden`)
		}
		return nil
	}
	cmd.Flags().BoolVar(&all, "all", false, "discard all stored changes")
	cmd.Flags().BoolVar(&toFiles, "to-files", false, "discard everything that differs from the deployed files")
	cmd.Flags().BoolVar(&overridden, "overridden", false, "only forget the changes that the files have overridden")
	cmd.MarkFlagsMutuallyExclusive("all", "to-files", "overridden")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation, even if clients are disconnected or authentication is turned off")
	cmd.Example = "  linnet config reset rules/hot limits\n  linnet config reset --all --data /var/lib/linnet\n  linnet config reset --to-files"
	return withOffline(cmd, f.isStopped, func(ids []string) error {
		if toFiles || overridden {
			return errors.New("the broker is stopped; start it first, after resetting any change that prevents that by its ID")
		}
		if !yes {
			if err := confirmStoppedReset(std, f.data, ids); err != nil {
				return err
			}
		}
		removed, err := resetStopped(f.data, ids)
		if err != nil {
			return err
		}
		return showReset(std, f.json, apitypes.ResetResult{Reset: append([]string{}, removed...)})
	})
}

// refusesAnonymousClients reports whether a change sets the general or a listener's rule to less than everybody.
func refusesAnonymousClients(s config.StoredChange) bool {
	isRule := s.Key == anonymousSetting || config.List(s.Key) == config.ListenerList && s.Fields["anonymous"] != ""
	isOpen := s.Text == config.Everybody || strings.Contains(s.Text, "anonymous: "+config.Everybody)
	return isRule && !isOpen && !s.Superseded
}

// confirmStoppedReset asks if a reset may turn authentication off. On a terminal, it also shows the definitions of the entries that
// it discards, because a stopped broker writes no audit record.
func confirmStoppedReset(std cli.Streams, dir string, ids []string) error {
	changes, _ := localChanges(dir) // resetStopped reports both errors
	_, removed, _ := changes.Without(ids...)
	changes = slices.DeleteFunc(changes, func(s config.StoredChange) bool { return !slices.Contains(removed, s.ID()) })
	const question = "linnet: this turns authentication off if the configuration file allows anonymous clients. Continue?"
	if slices.ContainsFunc(changes, refusesAnonymousClients) && !std.Confirm(question) {
		return errors.New("nothing was changed; use --yes to reset without confirmation")
	}
	entries := slices.DeleteFunc(changes, func(s config.StoredChange) bool { return s.Name == "" || s.Deleted || s.Superseded })
	if _, isInteractive := std.Terminal(); !isInteractive || len(entries) == 0 {
		return nil
	}
	for _, s := range entries {
		cli.Eprintf(std.Err, "# %s\n%s\n", printable(s.ID()), printableText(s.Masked()))
	}
	return confirm(std, "linnet: this deletes these entries, unless the configuration file has them. Continue?")
}

func resetStopped(dir string, ids []string) (removed []string, err error) {
	lock, err := datadir.Open(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	changes, err := localChanges(dir)
	if errors.Is(err, datadir.ErrDamagedChanges) && len(ids) == 0 {
		return []string{datadir.ChangesFile}, datadir.ChangesIn(dir).Save(nil)
	}
	if err != nil {
		return nil, err
	}
	changes, removed, err = changes.Without(ids...)
	if len(removed) == 0 {
		return nil, err
	}
	return removed, datadir.ChangesIn(dir).Save(changes)
}

func showReset(std cli.Streams, asJSON bool, done apitypes.ResetResult) error {
	if asJSON {
		return printJSON(std.Out, done)
	}
	var b strings.Builder
	for _, id := range done.Reset {
		b.WriteString("reset " + printable(id) + "\n")
	}
	for _, key := range done.WaitingForRestart {
		b.WriteString(printable(key) + " requires a restart\n")
	}
	return std.Print(cmp.Or(b.String(), "no stored changes were reset\n"))
}
