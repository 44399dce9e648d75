package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newRefused(std cli.Streams) *cobra.Command {
	f, limit, waiting := &apiFlags{}, 0, false
	cmd := apiCommand("refused [NAME]", "List, inspect, resend and delete dead-lettered messages",
		"Manage dead-letter queues, which hold the messages that a target has rejected.\n"+
			"Without a name, count the dead-lettered messages of all bridges, rules and\n"+
			"webhooks. With a name from that list, list its messages, oldest first.\n"+
			"The list ends with the messages that wait for a refused destination. Those\n"+
			"are retried automatically, and have no ID.\n"+
			"For a rule, use rule:NAME, here and in the subcommands.", f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if len(args) == 0 {
				return countRefused(ctx, api, newTable(std.Out, f.json, "NAME", "MESSAGES", "SIZE", "WAITING", "DISCARDED").ifEmpty(std.Err, "no dead-lettered messages"))
			}
			t := newTable(std.Out, f.json, "ID", "AGO", "CLIENT", "TOPIC", "BYTES", "PAYLOAD", "REASON").ifEmpty(std.Err, "no dead-lettered messages")
			defer api.nameRelatedQueues(ctx, std.Err, args[0])
			query := url.Values{"preview": {strconv.FormatBool(!f.json)}, "deferred": {strconv.FormatBool(waiting || !f.json)}}
			return printPages(ctx, api, std, pages{bridgePath(args[0], "refused"), "messages", query, limit}, t, refusedCells)
		})
	limitFlag(cmd, &limit)
	cmd.Flags().BoolVar(&waiting, "waiting", false, "with --json, also list the messages that wait for their destination")
	cmd.AddCommand(newGetRefused(std), newResendRefused(std), newDeleteRefused(std))
	return cmd
}

func countRefused(ctx context.Context, api *apiClient, t *table) error {
	var body json.RawMessage
	if err := api.call(ctx, http.MethodGet, "/refused", nil, nil, &body); err != nil {
		return err
	}
	_, _, err := addRows(t, body, "bridges", func(c *apitypes.RefusedCount) []string {
		discarded := digits(c.Discarded)
		if c.Removed {
			discarded = "- (no longer configured)"
		}
		return []string{c.Name, digits(c.Messages), bytesize.Format(c.Bytes), digits(c.Deferred), discarded}
	})
	if err != nil {
		return err
	}
	return t.flush()
}

// refusedEntry is a refused message as the API shows it.
type refusedEntry apitypes.Refused

// message returns an empty message for an event that has none.
func (r *refusedEntry) message() *retainedEntry {
	if r.Message == nil {
		return &retainedEntry{}
	}
	return &retainedEntry{MessageView: *r.Message}
}

func refusedCells(r *refusedEntry) []string {
	m := r.message()
	topic := m.Topic
	if topic == "" {
		topic = "(" + r.Event + ")"
	}
	const width = 60 // a topic may be refused for its length
	if text := []rune(topic); len(text) > width {
		topic = string(text[:width]) + "…"
	}
	id, age := strconv.FormatUint(r.ID, 10), ago(&r.RefusedAt)
	if r.Deferred {
		id, age = "waiting", since(r.At)
	}
	return []string{id, age, r.ClientID, topic, digits(r.Size), m.preview(), r.Reason}
}

func newGetRefused(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("get NAME ID", "Print a dead-lettered message", "Print the raw payload, or the whole message with --json.", f, 2, 2,
		func(ctx context.Context, api *apiClient, args []string) error {
			if _, err := chosenRefused(args[1:]); err != nil {
				return err
			}
			var r refusedEntry
			if err := api.call(ctx, http.MethodGet, bridgePath(args[0], "refused/"+args[1]), nil, nil, printedOrDecoded(std.Out, f.json, &r)); err != nil || f.json {
				return err
			}
			_, err := std.Out.Write(r.message().bytes())
			return err
		})
}

func newResendRefused(std cli.Streams) *cobra.Command {
	return apiCommand("resend NAME [ID...]", "Resend dead-lettered messages",
		"Move dead-lettered messages to the end of the target's queue: the messages with\n"+
			"the given IDs, or all of them. For a rule, use rule:NAME; targets that have\n"+
			"already accepted a message are skipped.", &apiFlags{}, 1, 1001,
		func(ctx context.Context, api *apiClient, args []string) error {
			n, err := api.changeRefused(ctx, http.MethodPost, bridgePath(args[0], "refused/resend"), args[1:])
			if err != nil {
				return err
			}
			return std.Print(fmt.Sprintf("requeued: %d\n", n))
		})
}

func newDeleteRefused(std cli.Streams) *cobra.Command {
	cmd := apiCommand("delete NAME [ID...]", "Delete dead-lettered messages",
		"Delete the dead-lettered messages with the given IDs. Without an ID, delete all\n"+
			"of them after asking for confirmation.", &apiFlags{}, 1, 1001,
		func(ctx context.Context, api *apiClient, args []string) error {
			if len(args) == 1 {
				api.insistOn(apitypes.DeadLettersDeleted)
			}
			n, err := api.changeRefused(ctx, http.MethodDelete, bridgePath(args[0], "refused"), args[1:])
			if err != nil {
				return err
			}
			return std.Print(fmt.Sprintf("deleted: %d\n", n))
		})
	return asking(cmd)
}

// changeRefused sends a request about refused messages, and returns how many it has dealt with.
func (c *apiClient) changeRefused(ctx context.Context, method, path string, ids []string) (int, error) {
	query, err := chosenRefused(ids)
	if err != nil {
		return 0, err
	}
	var done apitypes.RefusedDone
	err = c.call(ctx, method, path, query, nil, &done)
	return done.Messages, err
}

// chosenRefused is the query for messages with IDs; for all if there is none.
func chosenRefused(ids []string) (url.Values, error) {
	if len(ids) == 0 {
		return url.Values{"all": {"true"}}, nil
	}
	for _, id := range ids {
		if _, err := strconv.ParseUint(id, 10, 64); err != nil {
			return nil, cli.Usagef("%q is not a valid ID; linnet bridges refused NAME lists the IDs", id)
		}
	}
	return url.Values{"id": {strings.Join(ids, ",")}}, nil
}
