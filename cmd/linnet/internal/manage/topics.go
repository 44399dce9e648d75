package manage

import (
	"context"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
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
			t := newTable(std.Out, f.json, "PATH", "SUBSCRIPTIONS", "RETAINED", "MORE")
			yes := map[bool]string{true: "yes"}
			type level struct {
				Path           string
				Subscriptions  int
				Retained, More bool
			}
			return printPages(ctx, api, std, pages{"/topics", "levels", q, limit}, t, func(l *level) []string {
				return []string{l.Path, digits(l.Subscriptions), yes[l.Retained], yes[l.More]}
			})
		})
	limitFlag(cmd, &limit)
	cmd.AddCommand(newWatchTopics(), newUnwatchTopics(), newWatchedTopics(std), newBusiestTopics(std))
	return cmd
}
