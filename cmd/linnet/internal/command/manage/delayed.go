package manage

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// delayedEntry is a delayed message as the API shows it.
type delayedEntry struct {
	retainedEntry
	ID        int64
	Due       time.Time
	Publisher string
}

// publisherFlags select delayed messages by their publisher.
type publisherFlags struct{ client, username string }

func (f *publisherFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.client, "client", "", "only messages from this `client`")
	cmd.Flags().StringVarP(&f.username, "username", "u", "", "only messages from this `user`")
}

func (f *publisherFlags) query(q url.Values) url.Values {
	set(q, "publisher", f.client)
	set(q, "username", f.username)
	return q
}

func newDelayed(std cli.Streams) *cobra.Command {
	f, from, limit := &apiFlags{}, &publisherFlags{}, 0
	cmd := apiCommand("delayed [FILTER]", "List and delete delayed messages",
		"List the pending messages that were published to $delayed/, earliest due first.\n"+
			"A filter selects them by their destination topic.", f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			t := newTable(std.Out, f.json, "ID", "DUE", "TOPIC", "PUBLISHER", "PAYLOAD").ifEmpty(std.Err, "no delayed messages found")
			return printPages(ctx, api, std, pages{"/delayed", "messages", from.query(filterQuery(args)), limit}, t, func(m *delayedEntry) []string {
				return []string{digits(m.ID), m.Due.Local().Format(time.DateTime), m.Topic, m.Publisher, m.preview()}
			})
		})
	limitFlag(cmd, &limit)
	from.add(cmd)
	cmd.AddCommand(newDeleteDelayed(std))
	return cmd
}

func newDeleteDelayed(std cli.Streams) *cobra.Command {
	filter, from := "", &publisherFlags{}
	cmd := apiCommand("delete ID | [--filter FILTER] [--client ID] [--username NAME]", "Delete delayed messages by ID, topic or publisher",
		"Delete a delayed message by its ID, or all messages that match the given flags.\n"+
			"With flags, the command asks for confirmation.", &apiFlags{}, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if (len(args) == 1) == (filter != "" || *from != publisherFlags{}) {
				return cli.Usagef(`pass either a message ID from "linnet delayed", or --filter, --client or --username`)
			}
			if len(args) == 1 {
				if _, err := strconv.ParseInt(args[0], 10, 64); err != nil {
					return cli.Usagef("%q is not a valid ID; use --filter to select messages by topic", args[0])
				}
				return api.call(ctx, http.MethodDelete, "/delayed/"+args[0], nil, nil, nil)
			}
			api.insistOn(apitypes.DelayedDeleted)
			q := from.query(url.Values{})
			set(q, "filter", filter)
			return api.deleteAndReport(ctx, std, "/delayed", q, "delayed message")
		})
	cmd.Flags().StringVar(&filter, "filter", "", "delete all messages whose destination topic matches this `filter`")
	from.add(cmd)
	return asking(cmd)
}
