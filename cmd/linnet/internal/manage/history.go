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

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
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
		return nil, cli.Usagef("--limit %d: give 1 to %d, and find others with --search", f.limit, pageSize)
	}
	set(query, "search", f.search)
	query.Set("limit", strconv.Itoa(f.limit))
	err = api.call(ctx, http.MethodGet, path, query, nil, &body)
	return body, err
}

func (f *historyFlags) add(cmd *cobra.Command, where string) {
	cmd.Flags().StringVar(&f.search, "search", "", "only those with this `text` in "+where)
	cmd.Flags().IntVarP(&f.limit, "limit", "n", 100, "print at most so many")
}

// connectionLogEntry is an entry of /connections/clients.
type connectionLogEntry struct {
	ClientID string `json:"client_id"`
	Reasons  []struct {
		Refused                  bool
		Reason, Username, Remote string
		Count                    int64
		Last                     time.Time
	}
}

func newConnections(std cli.Streams) *cobra.Command {
	f, refused := &historyFlags{}, false
	cmd := apiCommand("connections", "List how connections ended and who was refused, by client and reason",
		"List how connections ended and who was refused, by client and reason, the latest first,\nalso from before a restart. \"linnet clients\" lists those that are connected now.", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			query := url.Values{}
			if refused {
				query.Set("refused", "true")
			}
			body, err := f.fetch(ctx, api, "/connections/clients", query)
			if err != nil {
				return err
			}
			return printConnectionLog(newTable(std.Out, f.json, "CLIENT", "USER", "ADDRESS", "LAST", "COUNT", "REASON"), body, f.json)
		})
	f.add(cmd, "client, user, address or reason")
	cmd.Flags().BoolVar(&refused, "refused", false, "only refusals")
	return cmd
}

// printConnectionLog prints a row for each reason, or as JSON a line for each client.
func printConnectionLog(t *table, body json.RawMessage, asJSON bool) error {
	list, _, err := listOf[json.RawMessage](body, "clients")
	if err != nil {
		return err
	}
	for _, raw := range list {
		var v connectionLogEntry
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
			if err := t.row(raw, v.ClientID, r.Username, r.Remote, ago(&r.Last), strconv.FormatInt(r.Count, 10), r.Reason); err != nil {
				return err
			}
			if asJSON {
				break
			}
		}
	}
	return t.flush()
}

// change is an entry of /changes.
type change struct {
	At                      time.Time
	Who, From, Method, Path string
	Status                  int
	Details                 map[string]string
}

func newChanges(std cli.Streams) *cobra.Command {
	f, since, published := &historyFlags{}, time.Duration(0), false
	cmd := apiCommand("changes", "List who changed what by the management API or the dashboard",
		"List who changed what by the management API or the dashboard, the newest first, also from\nbefore a restart. A status of 400 or above means that nothing was changed.", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			query := url.Values{"published": {strconv.FormatBool(published)}}
			if since != 0 {
				query.Set("since", time.Now().Add(-since.Abs()).UTC().Format(time.RFC3339))
			}
			body, err := f.fetch(ctx, api, "/changes", query)
			if err != nil {
				return err
			}
			t := newTable(std.Out, f.json, "AT", "WHO", "FROM", "STATUS", "REQUEST", "DETAILS")
			if _, _, err := addRows(t, body, "changes", changeCells); err != nil {
				return err
			}
			return t.flush()
		})
	f.add(cmd, "name, address, request or details")
	cmd.Flags().DurationVar(&since, "since", 0, "only those of the last time, like 24h")
	cmd.Flags().BoolVar(&published, "published", false, "list the requests that published messages instead")
	return cmd
}

func changeCells(c *change) []string {
	var details []string
	for _, key := range slices.Sorted(maps.Keys(c.Details)) {
		details = append(details, key+"="+c.Details[key])
	}
	return []string{c.At.UTC().Format(time.RFC3339), c.Who, c.From, strconv.Itoa(c.Status), c.Method + " " + c.Path, strings.Join(details, " ")}
}
