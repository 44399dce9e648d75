package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/timetext"
)

// recentFlags add the clients that are not connected to "linnet clients".
type recentFlags struct {
	all, offline, problems bool
	silent                 string
}

func (f *recentFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&f.all, "all", "a", false, "also list the clients that are offline, with the reason")
	cmd.Flags().BoolVar(&f.offline, "offline", false, "only clients that are offline")
	cmd.Flags().BoolVar(&f.problems, "problems", false, "only clients that keep failing, or have not returned")
	cmdline.PastVar(cmd.Flags(), &f.silent, "silent", "only clients that have published nothing since this `time`, such as 24h; implies --all")
}

// apply changes the query for connected clients, and reports whether any flag is set.
func (f *recentFlags) apply(query url.Values) bool {
	if *f == (recentFlags{}) {
		return false
	}
	query.Set("recent", "true")
	set(query, "silent", f.silent)
	query.Set("problem", strconv.FormatBool(f.problems))
	if query.Del("connected"); f.offline {
		query.Set("connected", "false")
	}
	return true
}

// recentColumns are the headings for clientEntry.recentCells.
var recentColumns = []string{"CLIENT", "USER", "STATE", "SINCE", "LAST MESSAGE", "QUEUED", "STATUS", "DETAILS"}

func (c *clientEntry) recentCells() []string {
	common, details := c.cells(), c.problemText()
	if !c.Connected {
		details = cmp.Or(details, timetext.Localize(c.DisconnectReason))
	}
	return append(common[:4:4], ago(c.LastMessageAt), digits(c.Queued), c.Status, details)
}

func (c *clientEntry) problemText() string {
	switch p := c.Problem; {
	case p == nil:
		return ""
	case p.Topic != "":
		return timetext.Localize(p.Text) + " (" + p.Topic + ")"
	default:
		return timetext.Localize(p.Text)
	}
}

// troubledClients are the first clients that have a problem.
type troubledClients struct {
	Clients []clientEntry `json:"clients"`
	Total   int           `json:"total"`
}

// maxStatusClients is how many clients fit on one screen with the alarms and statistics.
const maxStatusClients = 5

// clientsWithProblems returns none if the broker is older, or the caller may not list clients.
func clientsWithProblems(ctx context.Context, api *apiClient) troubledClients {
	found := troubledClients{Clients: []clientEntry{}}
	_ = api.call(ctx, http.MethodGet, "/clients", url.Values{"problem": {"true"}, "limit": {strconv.Itoa(maxStatusClients)}}, nil, &found)
	return found
}

func (t troubledClients) String() string {
	if t.Total == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s with problems; see \"linnet clients --problems\"\n", plural(t.Total, "client"))
	for i := range t.Clients {
		b.WriteString("  " + printable(t.Clients[i].ClientID+": "+t.Clients[i].problemText()) + "\n")
	}
	return b.String()
}

func newForgetClient() *cobra.Command {
	return apiCommand("forget CLIENT...", "Remove retired clients from the list",
		"Remove clients that have no session from the list of \"linnet clients --all\".\n"+
			"For a client with a session, or to remove its user too, use \"linnet clients retire\".", &apiFlags{}, 1, math.MaxInt,
		func(ctx context.Context, api *apiClient, ids []string) (failed error) {
			for _, id := range ids {
				if err := api.call(ctx, http.MethodPost, clientPath(id)+"/forget", nil, nil, nil); err != nil {
					failed = errors.Join(failed, fmt.Errorf("%s: %w", printable(id), err))
				}
			}
			return failed
		})
}
