package manage

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newBridges(std cli.Streams) *cobra.Command {
	cmd := newListBridges(std, "bridges", "Manage and test bridges, and their dead-letter queues")
	entries := entryCommands{std, "bridges"}
	cmd.AddCommand(
		entries.show(), entries.add(), entries.set(), entries.remove(""), newSendTest(std),
		newListBridges(std, "list", "List bridges to other systems"),
		newChangeBridges("pause", "Pause forwarding until the bridges are resumed", "Messages are queued while a bridge is paused. A pause survives a restart."),
		newChangeBridges("resume", "Resume forwarding", ""),
		newTryBridge(std),
		newRefused(std),
	)
	return cmd
}

func newListBridges(std cli.Streams, use, short string) *cobra.Command {
	f := &apiFlags{}
	return apiCommand(use, short, "List bridges to other systems. For each bridge, show its connection state, the\n"+
		"number and age of queued messages, the forwarded, received and dropped counts,\n"+
		"whether retained messages are synchronized, and the last error.\nThe table also lists webhooks.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "BRIDGE", "TARGET", "STATE", "QUEUED", "OLDEST", "FORWARDED", "RECEIVED", "DROPPED", "SYNC", "LAST ERROR").ifEmpty(std.Err, "no bridges; see linnet bridges add --help")
			if f.json { // scripts expect only bridges
				return printList(ctx, api, "/bridges", t, bridgeCells)
			}
			list, err := api.bridges(ctx)
			all := slices.Concat(list.Bridges, list.Webhooks)
			for i := 0; i < len(all) && err == nil; i++ {
				err = t.row(&all[i], bridgeCells(&all[i])...)
			}
			if err != nil {
				return err
			}
			return t.flush()
		})
}

type bridgeList struct{ Bridges, Webhooks []apitypes.Bridge }

func (c *apiClient) bridges(ctx context.Context) (list bridgeList, err error) {
	err = c.call(ctx, http.MethodGet, "/bridges", nil, nil, &list)
	return list, err
}

func bridgeState(b *apitypes.Bridge) string {
	state := "not connected"
	if b.Connected {
		state = "connected"
	}
	if b.Degraded {
		state = "degraded"
	}
	if b.Connected && b.Refusing {
		state = "rejecting all messages"
	}
	if b.Paused {
		state = "paused, " + state
	}
	return state
}

func bridgeCells(b *apitypes.Bridge) []string {
	state, lastError, dropped := bridgeState(b), "", int64(0)
	if b.LastError != "" {
		lastError = ago(&b.LastErrorAt) + " ago: " + b.LastError
	}
	for _, n := range b.Dropped {
		dropped += n
	}
	drops := digits(max(dropped-b.Resent, int64(b.Refused)))
	forwarded, received := max(b.TotalForwarded, b.Forwarded), max(b.TotalReceived, b.Received) // an embedder's list may have no totals
	if b.Refused > 0 {
		drops += ", " + digits(b.Refused) + " dead-lettered"
	}
	queued := digits(b.Waiting)
	if b.Deferred > 0 {
		queued += ", " + digits(b.Deferred) + " for refused destinations"
	}
	return []string{
		b.Name, b.Target, state, queued + describeProgress(b.BacklogProgress), since(b.Oldest), digits(forwarded), digits(received), drops, cmp.Or(b.RetainedSync, "-"), lastError,
	}
}

// since is the time since t, "-" if there is none.
func since(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return ago(&t)
}

// bridgePath is the API path of an action on a bridge.
func bridgePath(name, action string) string { return "/bridges/" + url.PathEscape(name) + "/" + action }

func newChangeBridges(action, short, long string) *cobra.Command {
	cmd := apiCommand(action+" NAME...", short, long, &apiFlags{}, 1, 1000, func(ctx context.Context, api *apiClient, args []string) error {
		for _, name := range args {
			if err := api.call(ctx, http.MethodPost, bridgePath(name, action), nil, nil, nil); err != nil {
				return err
			}
			if action == "pause" {
				api.warnAboutRules(ctx, name)
			}
		}
		return nil
	})
	if action == "resume" {
		asking(cmd)
	}
	return cmd
}

func newTryBridge(std cli.Streams) *cobra.Command {
	return apiCommand("try NAME", "Test the connection to a bridge's target",
		"Connect to a bridge's target now. If the target is unreachable, print the reason\n"+
			"and exit with status 1.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var attempt apitypes.BridgeAttempt
			if err := api.call(ctx, http.MethodPost, bridgePath(args[0], "try"), nil, nil, &attempt); err != nil {
				return err
			}
			if attempt.Connected {
				return std.Print("connected\n")
			}
			return errors.New(attempt.Error)
		})
}

func newSendTest(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("send NAME TOPIC PAYLOAD", "Send a test message to a bridge's target",
		"Send one real message to a bridge's target, without publishing it on this broker.\n"+
			"If the target does not accept it, print the reason and exit with status 1.", f, 3, 3,
		func(ctx context.Context, api *apiClient, args []string) error {
			var result struct {
				OK     bool   `json:"ok"`
				Detail string `json:"detail"`
			}
			in := map[string]any{"replaces": args[0], "message": map[string]string{"topic": args[1], "payload": args[2]}}
			switch err := api.call(ctx, http.MethodPost, "/config/bridges/send", nil, in, &result); {
			case err != nil:
				return err
			case !result.OK:
				return errors.New(printable(result.Detail))
			case f.json:
				return printJSON(std.Out, result)
			}
			return std.Print(printable(result.Detail) + "\n")
		})
}
