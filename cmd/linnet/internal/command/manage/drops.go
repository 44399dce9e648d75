package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// dropCount is a reason in /drops.
type dropCount apitypes.DropCount

// clientDrops is a client in /drops.
type clientDrops apitypes.ClientDrops

func newDrops(std cli.Streams) *cobra.Command {
	f, totals := &historyFlags{}, false
	cmd := apiCommand("drops", "Show which clients have lost messages, and why",
		"List the clients that have lost messages or had a publish or subscription refused,\n"+
			"most recent first. The counts persist across reconnects and restarts. QoS 1 and\n"+
			"2 messages that the ACL did not allow a subscriber to receive are listed as\n"+
			"withheld, with a recent topic.", &f.apiFlags, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			body, err := f.fetch(ctx, api, "/drops", url.Values{})
			if err != nil {
				return err
			}
			var t *table
			if totals {
				t = newTable(std.Out, f.json, "REASON", "DROPPED", "FIRST", "LAST")
				err = addDropTotals(t, body)
			} else {
				t = newTable(std.Out, f.json, "CLIENT", "LAST", "DROPPED", "LAST REFUSAL")
				_, _, err = addRows(t, body, "clients", (*clientDrops).cells)
			}
			if err != nil {
				return err
			}
			return t.ifEmpty(std.Err, "no dropped messages found").flush()
		})
	f.add(cmd, "client, reason or topic")
	cmd.Flags().BoolVar(&totals, "by-reason", false, "list the totals of the broker by reason instead")
	return cmd
}

// addDropTotals adds a row for each reason, and one for the withheld messages.
func addDropTotals(t *table, body json.RawMessage) error {
	if _, _, err := addRows(t, body, "reasons", (*dropCount).cells); err != nil {
		return err
	}
	var totals struct {
		Withheld *dropCount `json:"withheld"`
	}
	if err := json.Unmarshal(body, &totals); err != nil || totals.Withheld == nil {
		return err
	}
	return t.row(totals.Withheld, totals.Withheld.cells()...)
}

func (c *dropCount) cells() []string {
	return []string{c.Reason, digits(c.Count), ago(&c.First), ago(&c.Last)}
}

func (c *clientDrops) cells() []string {
	lost, refusal := counts{}, ""
	for _, l := range c.Lost {
		lost[l.Reason] = l.Count
	}
	if c.Withheld != nil && len(c.WithheldTopics) > 0 {
		lost["withheld by the ACL ("+c.WithheldTopics[0]+")"] = c.Withheld.Count
	}
	if len(c.Refused) > 0 {
		r := c.Refused[0]
		refusal = fmt.Sprintf("%s to %s: %s", r.Action, r.Topic, r.Reason)
	}
	return []string{c.ClientID, ago(&c.Last), lost.String(), refusal}
}
