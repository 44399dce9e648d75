package manage

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
)

// historyEntry is an entry of /histories.
type historyEntry struct {
	Name            string
	Filters         []string
	Messages, Bytes int64
	Oldest          *time.Time
}

func newMessageHistory(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("history", "List, export and delete message history",
		"List the message histories of a running broker. To replay past messages and then\n"+
			`receive live ones, use "linnet sub --since 1h".`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "NAME", "MESSAGES", "BYTES", "OLDEST", "FILTERS")
			return printList(ctx, api, "/histories", t, func(h *historyEntry) []string {
				filters := strings.Join(h.Filters, " ")
				if filters == "" {
					filters = "(not configured)"
				}
				return []string{h.Name, digits(h.Messages), bytesText(h.Bytes), ago(h.Oldest), filters}
			})
		})
	cmd.AddCommand(newExportHistory(std), newDeleteHistory(std))
	return cmd
}

func newExportHistory(std cli.Streams) *cobra.Command {
	since, until, last, csv := "", "", 0, false
	cmd := apiCommand("export [FILTER]", "Export message history as JSON Lines or CSV", "", &apiFlags{}, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			query := filterQuery(args)
			set(query, "from", since)
			set(query, "to", until)
			query.Set("last", strconv.Itoa(last))
			if csv {
				query.Set("format", "csv")
			}
			body, err := api.open(ctx, http.MethodGet, "/history", query, http.NoBody, "")
			if err != nil {
				return err
			}
			return printExport(std.Out, body)
		})
	cmd.Flags().StringVar(&since, "since", "", "start `time`, such as 1h, 7d or 2026-12-21T10:00:00Z")
	cmd.Flags().StringVar(&until, "until", "", "end `time` (exclusive), in the same formats as --since")
	cmd.Flags().IntVar(&last, "last", 0, "export only this `number` of the most recent messages per topic")
	cmd.Flags().BoolVar(&csv, "csv", false, "print CSV")
	return cmd
}

// printExport copies an answer of unknown length, and closes it.
func printExport(to io.Writer, body io.ReadCloser) error {
	defer func() { _ = body.Close() }() // read-only, so the error does not matter
	out := bufio.NewWriterSize(to, 64<<10)
	if _, err := io.Copy(out, body); err != nil {
		return fmt.Errorf("the export is incomplete: %w", err)
	}
	return out.Flush()
}

func newDeleteHistory(std cli.Streams) *cobra.Command {
	yes := false
	cmd := apiCommand("delete TOPIC|FILTER", "Delete the history of a topic, or of all topics that match a filter",
		"Delete the messages on these topics from all histories, on all members. The\n"+
			"command asks for confirmation. Retained messages are not affected; see\n\"linnet retained delete\".", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if !yes {
				if err := confirm(std, fmt.Sprintf("Delete the message history of all topics matching %q?", args[0])); err != nil {
					return err
				}
			}
			var done struct{ Deleted int64 }
			if err := api.call(ctx, http.MethodDelete, "/history", filterQuery(args), nil, &done); err != nil {
				return err
			}
			return std.Print(fmt.Sprintf("%d messages deleted\n", done.Deleted))
		})
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}
