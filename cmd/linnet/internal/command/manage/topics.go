package manage

import (
	"context"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newTopics(std cli.Streams) *cobra.Command {
	f, limit := &apiFlags{}, 0
	cmd := apiCommand("topics [PREFIX]", "Browse the topic tree, one level at a time",
		"List the topic levels under a prefix such as home/, based on subscriptions and\n"+
			"retained messages. Without a prefix, list the top level.", f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			q := url.Values{}
			if len(args) == 1 && args[0] != "" {
				q.Set("prefix", strings.TrimSuffix(args[0], "/")+"/")
			}
			t := newTable(std.Out, f.json, "PATH", "SUBSCRIPTIONS", "RETAINED", "MORE").ifEmpty(std.Err, "no topics found")
			yes := map[bool]string{true: "yes"}
			err := printPages(ctx, api, std, pages{"/topics", "levels", q, limit}, t, func(l *apitypes.Level) []string {
				return []string{l.Path, digits(l.Subscriptions), yes[l.Retained], yes[l.More]}
			})
			if err == nil && !f.json {
				cli.Eprintf(std.Err, "This lists subscriptions and retained messages. For live topics and values, use \"linnet topics show\".\n")
			}
			return err
		})
	limitFlag(cmd, &limit)
	cmd.AddCommand(newShowTopics(std), newWatchTopics(), newUnwatchTopics(), newWatchedTopics(std), newBusiestTopics(std))
	return cmd
}
