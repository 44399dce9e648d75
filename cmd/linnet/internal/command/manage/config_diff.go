package manage

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ExitCodeUsage describes the flag --exit-code.
const ExitCodeUsage = "exit with code 3 if anything differs from the files"

const (
	differencesPath = "/config/differences"
	briefList       = 50 // entries, where the list is not what the command is for
	wholeList       = 1 << 30
)

func (c *apiClient) differences(ctx context.Context) (d config.Drift, err error) {
	err = c.call(ctx, http.MethodGet, differencesPath, nil, nil, &d)
	return d, err
}

// appendDifferences follows the output of a command that has succeeded, so it only warns of an error. It prints to standard
// error, because scripts parse the rest.
func (c *apiClient) appendDifferences(ctx context.Context, std cli.Streams) (config.Drift, error) {
	d, err := c.differences(ctx)
	if err != nil && !isNotFound(err) { // an embedded broker has no configuration files
		cli.Eprintf(std.Err, "linnet: warning: cannot list the differences from the deployed files: %v\n", err)
	}
	_, _ = io.WriteString(std.Err, d.Text(briefList)) // like a warning
	return d, err
}

// exitCodeFor implements --exit-code.
func exitCodeFor(d config.Drift, err error) error {
	if err == nil && d.NeedsAttention() {
		return cli.ExitCode(cli.ExitIncomplete)
	}
	return err
}

// reloadResult is the JSON form of a reload or reset, with the list that remains afterward.
type reloadResult struct {
	apitypes.Reloaded
	*config.Drift // nil if it is unknown
}

// finishReload prints the result of a reload, and the list of differences.
func (c *apiClient) finishReload(ctx context.Context, std cli.Streams, done *apitypes.Reloaded, asJSON, exitCode bool) error {
	if asJSON {
		std.Err = io.Discard
	} else if err := showReloaded(std, done); err != nil {
		return err
	}
	d, unlisted := c.appendDifferences(ctx, std)
	if asJSON {
		result := reloadResult{Reloaded: *done}
		if unlisted == nil {
			result.Drift = &d
		}
		if err := printJSON(std.Out, result); err != nil {
			return err
		}
	}
	if exitCode {
		return exitCodeFor(d, unlisted)
	}
	return nil
}

func newConfigDiff(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	var exitCode bool
	cmd := apiCommand("diff", "Compare the configuration in effect with the deployed files",
		"List the settings, entries and users in effect that differ from the deployed\n"+
			"files, and the run-time changes that those files override. Secrets are hidden.\n"+
			"In a cluster, the files are those of the node that receives the command.\n\n"+
			`Before a deployment, or while the broker is stopped, use "linnet config check".`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			d, err := api.differences(ctx)
			if err != nil {
				return err
			}
			if f.json {
				err = printJSON(std.Out, d)
			} else {
				err = std.Print(cmp.Or(d.Text(wholeList), noDifferences))
			}
			if exitCode {
				return exitCodeFor(d, err)
			}
			return err
		})
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, ExitCodeUsage)
	return cmd
}

const noDifferences = "the configuration in effect matches the deployed files\n"

const anonymousSetting = "access.anonymous"

// resetToFiles exits with cli.ExitIncomplete if a difference remains.
func (c *apiClient) resetToFiles(ctx context.Context, std cli.Streams, asJSON bool) error {
	shown, err := c.differences(ctx)
	if err != nil {
		return err
	}
	_, _ = io.WriteString(std.Err, shown.Text(wholeList)) // it belongs to the question
	c.insistOn(apitypes.ChangesDiscarded)
	c.asker.alwaysShows = true
	var done apitypes.Reloaded
	if err := c.call(ctx, http.MethodPost, differencesPath+"/reset", nil, nil, &done); err != nil {
		return err
	}
	for _, text := range done.Warnings {
		cli.Eprintf(std.Err, "linnet: warning: %s\n", printableText(text))
	}
	cli.Eprintf(std.Err, "applied the deployed files\n")
	result, verdict := reloadResult{Reloaded: done}, ""
	left, err := c.appendDifferences(ctx, std) // the reset may have removed the caller's account
	if err == nil {
		result.Drift, verdict = &left, noDifferences
	}
	isIncomplete := left.NeedsAttention() || len(done.WaitingForRestart) > 0 // the list may be unknown
	if isIncomplete {
		verdict = "some differences remain\n"
	}
	if len(done.WaitingForRestart) > 0 {
		cli.Eprintf(std.Err, "linnet: run \"linnet reload --restart\" to apply %s\n", printableText(strings.Join(done.WaitingForRestart, ", ")))
	} else if isIncomplete && !slices.Contains(config.DifferenceIDs(left.Differences), config.DatabaseSetting) { // that has a warning
		cli.Eprintf(std.Err, "linnet: run \"linnet reload\" on the node that has those files\n")
	}
	if asJSON {
		err = printJSON(std.Out, result)
	} else {
		err = std.Print(verdict)
	}
	if err == nil && isIncomplete {
		return cli.ExitCode(cli.ExitIncomplete)
	}
	return err
}
