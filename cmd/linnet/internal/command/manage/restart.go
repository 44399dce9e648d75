package manage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// newUpgrade creates the command that replaces the running broker with a newly installed binary.
func newUpgrade(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("upgrade", "Replace the running broker with the newly installed binary",
		"Replace the running broker with the binary that is now installed at the same path.\n"+
			"New connections wait during the switch and are not refused. If the new binary\n"+
			"fails to start, rejects the configuration or is not ready within a minute, the\n"+
			"old one keeps running. In a cluster, only the node that you ask is upgraded.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			before, next, err := requestRestart(ctx, api, "/upgrade")
			if err != nil {
				return err
			}
			after, pause, err := awaitRestart(ctx, f.refresh, api, ownNode, before)
			if err == nil && after.PID == before.PID {
				err = fmt.Errorf("version %s failed to start, and the previous version is still running; see the broker's log", next.Version)
			}
			if err != nil {
				return explainFailure(next, err)
			}
			return std.Print(fmt.Sprintf("version %s is running, after a pause of %v\n", after.Version, pause))
		})
}

const unknownVersion = "(unknown)"

// ownNode selects the cluster node that the command is connected to, instead of the leader.
var ownNode = url.Values{"scope": {"node"}}

var errRestartFailed = errors.New("the broker failed to start with the new configuration and is using the previous one; see its log")

// restart restarts a broker within the same process.
func restart(ctx context.Context, std cli.Streams, f *apiFlags, api *apiClient) error {
	before, next, err := requestRestart(ctx, api, "/restart")
	if err != nil {
		return err
	}
	after, pause, err := awaitRestart(ctx, f.refresh, api, ownNode, before)
	if err != nil {
		return explainFailure(next, err)
	}
	if after.RestartFailed {
		return errRestartFailed
	}
	var left apitypes.Reloaded
	if err := f.refresh(api).call(ctx, http.MethodPost, "/reload", nil, nil, &left); err != nil {
		return err
	}
	warnOutdated(std, &left)
	_, _ = f.refresh(api).appendDifferences(ctx, std) // it warns of an error
	if len(left.WaitingForRestart) > 0 {
		return errRestartFailed
	}
	return std.Print(fmt.Sprintf("the broker restarted with the new configuration, after a pause of %v\n", pause))
}

// requestRestart requests a restart or an upgrade, and returns the instance that was running before.
func requestRestart(ctx context.Context, api *apiClient, path string) (before apitypes.Node, next apitypes.Successor, err error) {
	if err = api.call(ctx, http.MethodGet, "/node", ownNode, nil, &before); err == nil {
		err = api.call(ctx, http.MethodPost, path, nil, nil, &next)
		if errors.Is(err, io.EOF) { // the restart has closed the connection first; the caller checks the outcome
			next.Version, err = unknownVersion, nil
		}
	}
	return before, next, err
}

var errUnconfirmed = errors.New("the connection closed before the broker confirmed the request; check its log, and try again")

// explainFailure does not blame the broker for a request that it may not have received.
func explainFailure(next apitypes.Successor, err error) error {
	if next.Version == unknownVersion {
		return errUnconfirmed
	}
	return err
}

const (
	restartPollInterval = 20 * time.Millisecond
	restartTimeout      = 3 * time.Minute // covers a shutdown plus an upgrade that fails at the last moment
)

// awaitRestart waits until a server other than the previous one answers.
func awaitRestart(ctx context.Context, again func(*apiClient) *apiClient, api *apiClient, query url.Values, before apitypes.Node) (after apitypes.Node, pause time.Duration, err error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	tick := time.NewTicker(restartPollInterval)
	defer tick.Stop()
	for {
		after = apitypes.Node{}
		err = again(api).call(ctx, http.MethodGet, "/node", query, nil, &after)
		if err == nil && !after.Started.Equal(before.Started) {
			return after, time.Since(began).Round(time.Millisecond), nil
		}
		select {
		case <-ctx.Done():
			return after, 0, errors.Join(errors.New("the broker is not ready yet; see its log"), err)
		case <-tick.C:
		}
	}
}
