package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// newDeadLetters is "linnet bridges refused" for the names of consumer groups.
func newDeadLetters(std cli.Streams) *cobra.Command {
	cmd := newRefused(std)
	cmd.Use, cmd.Short = "dead-letters [NAME]", "List, inspect, resend and delete a group's dead letters"
	cmd.Long = "List the dead letters of a consumer group with their reasons, oldest first.\nWithout a name, count the messages in all dead-letter queues."
	for _, c := range slices.Concat(cmd.Commands(), []*cobra.Command{cmd}) {
		if c.Name() == "resend" {
			c.Long = "Move dead letters to the end of the group's queue: those with the given IDs, or\nall of them."
		}
		run := c.RunE
		c.RunE = func(c *cobra.Command, args []string) error {
			if len(args) > 0 {
				args[0] = "consumers:" + strings.TrimPrefix(args[0], "consumers:")
			}
			return run(c, args)
		}
	}
	return cmd
}

func newSkipFailing(std cli.Streams) *cobra.Command {
	cmd := apiCommand("skip NAME", "Dead-letter the message that workers keep failing at",
		"A group dead-letters a failing message only while other messages succeed. If\n"+
			"there are no others, use this command to dead-letter the message with the most\n"+
			"attempts. It asks for confirmation.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var g apitypes.ConsumerGroup
			if err := api.call(ctx, http.MethodGet, consumerPath(args[0]), nil, nil, &g); err != nil {
				return err
			}
			m := g.MostFailed
			if m == nil {
				return fmt.Errorf("consumer group %s has no message that has come back twice", printable(g.Name))
			}
			api.insistOn(apitypes.MessageSkipped)
			query := url.Values{"id": {strconv.FormatUint(m.ID, 10)}}
			if err := api.call(ctx, http.MethodPost, consumerPath(g.Name)+"/skip", query, nil, nil); err != nil {
				return err
			}
			return std.Print(fmt.Sprintf("the message on %q is dead-lettered as soon as no worker has it\n", m.Topic))
		})
	return asking(cmd)
}
