package manage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// replayPage is how many messages one request replays, and so the most that continuing after an interruption repeats.
const replayPage = 20_000

func newReplay(std cli.Streams) *cobra.Command {
	var since, until string
	var yes, dryRun bool
	f := &apiFlags{}
	cmd := apiCommand("replay NAME", "Deliver messages from a history to a group again",
		"Append messages from a history that covers the group's filter to its queue. They\n"+
			"keep their order among themselves, but are mixed with new messages. The command\n"+
			"shows their number and asks for confirmation. It stops when the queue is three\n"+
			"quarters full, and prints how to continue.", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if since == "" {
				return cli.Usagef("--since is required, for example --since 6h")
			}
			var found apitypes.ConsumerReplay
			query, asJSON := url.Values{"from": {since}}, dryRun && f.json
			set(query, "to", until)
			err := api.call(ctx, http.MethodPost, consumerPath(args[0])+"/replay/preview", query, nil, printedOrDecoded(std.Out, asJSON, &found))
			if err != nil || asJSON {
				return err
			}
			if found.Messages == 0 {
				return std.Print("the history has no messages for this group in that period\n")
			}
			summary := fmt.Sprintf("%s (%s), the oldest from %s", plural(found.Messages, "message"), bytesize.Format(found.Bytes), timetext.Format(found.Oldest))
			if dryRun {
				return std.Print(summary + "\n")
			}
			confirmed := yes || std.Confirm(fmt.Sprintf("Replay %s, into %q? They will be mixed with new messages.", summary, args[0]))
			if !confirmed {
				return errors.New("nothing was replayed; use --yes to replay without confirmation")
			}
			n, err := api.replay(ctx, args[0], found.Oldest, found.To)
			return errors.Join(std.Print(fmt.Sprintf("replayed %s of %s\n", digits(n), summary)), err)
		})
	cmdline.PastVar(cmd.Flags(), &since, "since", "start at this `time`: a duration before now, such as 6h, or a time such as \"2027-01-04 22:00\"")
	cmdline.PastVar(cmd.Flags(), &until, "until", "stop before this `time` (default now)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only count the messages")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// replay replays a period in pages, and returns the number of messages. An error says how to continue.
func (c *apiClient) replay(ctx context.Context, name string, from, to time.Time) (n int, err error) {
	until := to.Format(time.RFC3339Nano)
	for err == nil && !from.IsZero() {
		var done apitypes.ConsumerReplay
		query := url.Values{"from": {from.Format(time.RFC3339Nano)}, "to": {until}, "limit": {digits(replayPage)}}
		err = c.call(ctx, http.MethodPost, consumerPath(name)+"/replay", query, nil, &done)
		if err == nil {
			n, from = n+done.Messages, done.Next
		}
		if done.Full {
			err = errors.New("the queue is three quarters full; let the workers catch up, or give it more space")
		}
	}
	if err != nil {
		return n, fmt.Errorf("%w. To continue, run: linnet consumers replay %s --since %s --until %s", err, printable(name), from.Format(time.RFC3339Nano), until)
	}
	return n, nil
}
