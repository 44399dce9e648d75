package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newSites(std cli.Streams) *cobra.Command {
	f, offline, limit := &apiFlags{}, false, 0
	cmd := apiCommand("sites", "List the brokers whose bridges connect to this one",
		"List the other brokers whose bridges connect to this one, and how long each has been\n"+
			"connected or offline. For a Linnet, also show the backlog and alarms that it last reported.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "SITE", "USER", "STATE", "FOR", "QUEUED", "ALARMS", "REPORTED").ifEmpty(std.Err, "no sites found")
			query := url.Values{}
			if offline {
				query.Set("offline", "true")
			}
			return printPages(ctx, api, std, pages{"/sites", "sites", query, limit}, t, siteCells)
		})
	cmd.Flags().BoolVar(&offline, "offline", false, "list only the sites that are not connected")
	limitFlag(cmd, &limit)
	cmd.AddCommand(newRetireSite(std))
	return cmd
}

func siteCells(s *apitypes.Site) []string {
	state := "offline"
	if s.Connected {
		state = "connected"
	}
	cells, r := []string{s.ClientID, cmp.Or(s.Username, "-"), state, since(s.Since)}, s.Report
	if r == nil {
		return append(cells, "-", "-", "-")
	}
	queued := digits(r.Queued)
	if s.Connected {
		queued += describeProgress(r.BacklogProgress)
	}
	return append(cells, queued, cmp.Or(strings.Join(r.Alarms, ", "), "none"), since(r.At)+" ago")
}

// describeProgress returns what follows the length of a backlog, or "".
func describeProgress(p apitypes.BacklogProgress) string {
	switch {
	case p.BacklogRate == 0:
		return ""
	case p.RemainingSeconds == 0:
		return fmt.Sprintf(" (%g/s, not shrinking)", p.BacklogRate)
	}
	return fmt.Sprintf(" (%g/s, %s left)", p.BacklogRate, time.Duration(p.RemainingSeconds)*time.Second)
}

func newRetireSite(std cli.Streams) *cobra.Command {
	return apiCommand("retire SITE", "Remove an offline site from the list, and end its alarm",
		"Remove an offline site from the list, and end its alarm. It is listed again if it returns.\n"+
			"To delete its session and user too, use \"linnet clients retire\".", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := api.call(ctx, http.MethodDelete, "/sites/"+url.PathEscape(args[0]), nil, nil, nil); err != nil {
				return err
			}
			return std.Print("site " + printable(args[0]) + " retired; if it has a session or a user, remove them with linnet clients retire\n")
		})
}
