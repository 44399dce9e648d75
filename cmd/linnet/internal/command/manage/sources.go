package manage

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newSources(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("sources", "List message sources, such as Kafka consumers and incoming webhooks", "List the sources that import messages from Kafka or from HTTP requests. For "+
		"each\nsource, show its state, its lag, its record counts by outcome, and the last error.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "SOURCE", "KIND", "STATE", "BEHIND", "RECEIVED", "REPEATED", "REFUSED", "EXPIRED", "DENIED", "LAST ERROR").ifEmpty(std.Err, "no sources")
			return printList(ctx, api, "/sources", t, sourceCells)
		})
	cmd.AddCommand(newShowListed(std, "/sources", "a source"))
	return cmd
}

func sourceCells(s *apitypes.Source) []string {
	state := "not connected"
	if s.Connected {
		state = "connected"
	} else if s.Blocked {
		state = "blocked"
	}
	return []string{s.Name, s.Kind, state, digits(s.Behind), digits(s.Received), digits(s.Repeated), digits(s.Refused), digits(s.Expired), digits(s.Denied), s.LastError}
}
