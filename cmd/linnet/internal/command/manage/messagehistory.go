package manage

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

func newMessageHistory(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("history", "Record, export and delete message history",
		"List the message histories of a running broker. To replay past messages and then\n"+
			`receive live ones, use "linnet sub --since 1h".`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "NAME", "MESSAGES", "BYTES", "OLDEST", "FILTERS").ifEmpty(std.Err, "no message histories; see linnet history add --help")
			return printList(ctx, api, "/histories", t, func(h *apitypes.MessageHistory) []string {
				filters := strings.Join(h.Filters, " ")
				if filters == "" {
					filters = "(not configured)"
				}
				return []string{h.Name, digits(h.Messages), bytesize.Format(h.Bytes), ago(h.Oldest), filters}
			})
		})
	entries := entryCommands{std, "history"}
	cmd.AddCommand(entries.show(), entries.add(), entries.set(), newExportHistory(std), newDeleteHistory(entries))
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
			lines, err := printExport(std, body)
			if err == nil && (lines == 0 || csv && lines == 1) {
				explainEmptyPeriod(std, since, until)
				explainEmptyHistory(ctx, std, api, cmp.Or(query.Get("filter"), "#"))
			}
			return err
		})
	cmdline.PastVar(cmd.Flags(), &since, "since", "start `time`, such as 1h, 7d or \"2027-01-04 22:00\"")
	cmdline.PastVar(cmd.Flags(), &until, "until", "end `time` (exclusive), in the same formats as --since")
	cmd.Flags().IntVar(&last, "last", 0, "export only this `number` of the most recent messages per topic")
	cmd.Flags().BoolVar(&csv, "csv", false, "print CSV")
	return cmd
}

// explainEmptyHistory tells the user if an export is empty because no history records its topics.
func explainEmptyHistory(ctx context.Context, std cli.Streams, api *apiClient, filter string) {
	var list apitypes.MessageHistoryList
	if api.call(ctx, http.MethodGet, "/histories", nil, nil, &list) != nil {
		return // the export itself has succeeded
	}
	for _, h := range list.Histories {
		if slices.ContainsFunc(h.Filters, func(recorded string) bool { return topics.Overlaps(recorded, filter) }) {
			return
		}
	}
	cli.Eprintf(std.Err, "linnet: no message history records %q; see \"linnet history\" and \"linnet history add --help\"\n", filter)
}

// explainEmptyPeriod prints a hint if a period has no length, as with the same date for both ends.
func explainEmptyPeriod(std cli.Streams, since, until string) {
	now := time.Now()
	from, errFrom := timetext.Past(since, now)
	to, errTo := timetext.Past(until, now)
	if errFrom == nil && errTo == nil && !to.After(from) {
		cli.Eprintf(std.Err, "linnet: the period is empty, because --until is not after --since; for a whole day, give the next date as --until\n")
	}
}

// printExport copies a response of unknown length to standard output, and closes it. It returns the number of lines.
func printExport(std cli.Streams, body io.ReadCloser) (lines int64, err error) {
	body = newSpooler(body)
	defer func() { _ = body.Close() }() // read-only, so the error does not matter
	progress := std.StartProgress("exporting")
	defer progress.Stop()
	out := bufio.NewWriterSize(progress.Out, 64<<10)
	if _, err := io.Copy(out, io.TeeReader(progress.CountReads(body), (*lineCounter)(&lines))); err != nil {
		return lines, fmt.Errorf("the export is incomplete: %w", err)
	}
	return lines, out.Flush()
}

type lineCounter int64

// Write counts the lines that end in b.
func (c *lineCounter) Write(b []byte) (int, error) {
	*c += lineCounter(bytes.Count(b, []byte{'\n'}))
	return len(b), nil
}

func newDeleteHistory(entries entryCommands) *cobra.Command {
	std, byName := entries.std, false
	cmd := apiCommand("delete TOPIC|FILTER", "Delete the history of a topic, or of all topics that match a filter",
		"Delete the messages on these topics from all histories. The command asks for\n"+
			"confirmation. Retained messages are not affected; see \"linnet retained delete\".", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if byName {
				return entries.deleteNamed(ctx, api, args[0])
			}
			if _, err := entries.text(ctx, api, args[0]); err == nil {
				cli.Eprintf(std.Err, "linnet: %q is read as a topic; to delete the history with this name, add --name\n", args[0])
			}
			api.insistOn(apitypes.HistoryDeleted)
			var done apitypes.DeletedHistory
			if err := api.call(ctx, http.MethodDelete, "/history", filterQuery(args), nil, &done); err != nil {
				return err
			}
			return std.Print(plural(done.Deleted, "message") + " deleted\n")
		})
	cmd.Flags().BoolVar(&byName, "name", false, "the argument is the name of a history; remove it from the configuration")
	return asking(cmd)
}
