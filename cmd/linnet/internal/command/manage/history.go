package manage

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// historyFlags are the flags of the commands that list past events.
type historyFlags struct {
	apiFlags
	search string
	limit  int
}

// fetch gets the latest entries of a listing.
func (f *historyFlags) fetch(ctx context.Context, api *apiClient, path string, query url.Values) (body json.RawMessage, err error) {
	if f.limit < 1 || f.limit > pageSize {
		return nil, cli.Usagef("invalid --limit %d; use 1 to %d, and narrow the results with --search", f.limit, pageSize)
	}
	set(query, "search", f.search)
	query.Set("limit", strconv.Itoa(f.limit))
	err = api.call(ctx, http.MethodGet, path, query, nil, &body)
	return body, err
}

func (f *historyFlags) add(cmd *cobra.Command, where string) {
	cmd.Flags().StringVar(&f.search, "search", "", "only entries with this `text` in the "+where)
	cmd.Flags().IntVarP(&f.limit, "limit", "n", 100, "maximum `number` of entries to print")
}

func newConnections(std cli.Streams) *cobra.Command {
	f, refused := &historyFlags{}, false
	cmd := apiCommand("connections", "Show the connection log: disconnects and refused connections",
		"List disconnects and refused connections by client and reason, newest first. The\n"+
			`log persists across restarts. Use "linnet clients" to list connected clients.`, &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			query := url.Values{}
			if refused {
				query.Set("refused", "true")
			}
			body, err := f.fetch(ctx, api, "/connections/clients", query)
			if err != nil {
				return err
			}
			return printConnectionLog(newTable(std.Out, f.json, "CLIENT", "USER", "ADDRESS", "LAST", "COUNT", "REASON").ifEmpty(std.Err, "no disconnects or refused connections found"), body, f.json)
		})
	f.add(cmd, "client, user, address or reason")
	cmd.Flags().BoolVar(&refused, "refused", false, "only refused connections")
	return cmd
}

// printConnectionLog prints a row for each reason, or as JSON a line for each client.
func printConnectionLog(t *table, body json.RawMessage, asJSON bool) error {
	list, _, err := listOf[json.RawMessage](body, "clients")
	if err != nil {
		return err
	}
	for _, raw := range list {
		var v apitypes.ClientSummary
		if err := json.Unmarshal(raw, &v); err != nil {
			return err
		}
		for _, r := range v.Reasons {
			switch {
			case r.Refused:
				r.Reason = "refused: " + r.Reason
			case r.Reason == "":
				r.Reason = "the client disconnected"
			}
			if err := t.row(raw, v.ClientID, r.Username, r.Remote, ago(&r.Last), strconv.FormatInt(r.Count, 10), timetext.Localize(r.Reason)); err != nil {
				return err
			}
			if asJSON {
				break
			}
		}
	}
	return t.flush()
}

func newChanges(std cli.Streams) *cobra.Command {
	f, since, published := &historyFlags{}, "", false
	cmd := apiCommand("changes", "Show the audit log of the management API and the dashboard",
		"List the changes made through the management API or the dashboard, and who made\n"+
			"them, newest first. The log persists across restarts. A status of 400 or above\n"+
			"means that the request changed nothing.", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			query := url.Values{"published": {strconv.FormatBool(published)}}
			if from, err := timetext.Past(since, time.Now()); err == nil && since != "0" {
				query.Set("since", from.UTC().Format(time.RFC3339))
			}
			body, err := f.fetch(ctx, api, "/changes", query)
			if err != nil {
				return err
			}
			t := newTable(std.Out, f.json, "AT", "WHO", "FROM", "STATUS", "REQUEST", "DETAILS").ifEmpty(std.Err, "no changes found")
			if _, _, err := addRows(t, body, "changes", changeCells); err != nil {
				return err
			}
			return t.flush()
		})
	f.add(cmd, "name, address, request or details")
	cmdline.PastVar(cmd.Flags(), &since, "since", "only changes after this `time`, such as 24h, 7d or \"2027-01-04 22:00\"")
	cmd.Flags().BoolVar(&published, "published", false, "list the requests that published messages instead")
	return cmd
}

func changeCells(c *apitypes.Change) []string {
	var details []string
	if c.Method == "PUBLISH" { // all dynamic security commands have the same topic
		details = append(details, "command="+c.Operation)
	}
	for _, key := range slices.Sorted(maps.Keys(c.Details)) {
		details = append(details, key+"="+timetext.Localize(textfile.Excerpt(c.Details[key], 200)))
	}
	return []string{timetext.Format(c.At), c.Who, c.From, strconv.Itoa(c.Status), c.Method + " " + c.Path, strings.Join(details, " ")}
}
