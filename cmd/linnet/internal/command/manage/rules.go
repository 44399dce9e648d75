package manage

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// TryRules says what the rules of a configuration file, or the one with a name, do with the messages
// that a function returns for their filters.
type TryRules func(file, name string, messages func(filters []string) ([]apitypes.RuleMessage, error)) ([]apitypes.RuleOutcome, error)

func newRules(std cli.Streams, local TryRules) *cobra.Command {
	cmd := newListRules(std, "rules", "Manage and test the rules of the rule engine")
	entries := entryCommands{std, "rules"}
	cmd.AddCommand(entries.show(), entries.add(), entries.set(), entries.remove("rule:"))
	cmd.AddCommand(newListRules(std, "list", "List rules and their statistics"), newTryRules(std, local))
	return cmd
}

func newListRules(std cli.Streams, use, short string) *cobra.Command {
	f := &apiFlags{}
	return apiCommand(use, short, "Show matched, passed, failed, forwarded and queued messages for each rule, the\n"+
		"number of keys it holds state for, the number of messages that hit one of its\n"+
		"limits, and the first error. Below the table are any target problems, dropped\n"+
		"messages by reason, and each kind of error and the last message that caused it.\n\n"+
		`Use "linnet bridges refused rule:NAME" to list a rule's dead-lettered messages.`+"\n"+
		"With several targets, each bridge has its own, rule:NAME:BRIDGE.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			list, err := api.rules(ctx)
			if err != nil {
				return err
			}
			t := newTable(std.Out, f.json, "RULE", "MATCHED", "PASSED", "FAILED", "FORWARDED", "QUEUED", "KEYS", "LIMITED", "FAILURE").ifEmpty(std.Err, "no running rules; see linnet rules add --help")
			for i := range list {
				r := &list[i]
				err := t.row(r, r.Name, digits(r.Matched), digits(r.Passed), digits(r.Failed), digits(max(r.TotalForwarded, r.Forwarded)), digits(r.Waiting),
					digits(r.Keys), digits(r.Limited), r.Failure)
				if err != nil {
					return err
				}
			}
			if err := t.flush(); err != nil || f.json {
				return err
			}
			return showFailures(std.Out, list)
		})
}

func showFailures(out io.Writer, list []apitypes.Rule) error {
	var text strings.Builder
	for i := range list {
		r := &list[i]
		if r.MissingTable != "" {
			fmt.Fprintf(&text, "\n%s: waits for lookup table %s; the log has the error\n", r.Name, r.MissingTable)
		}
		if r.Paused {
			fmt.Fprintf(&text, "\n%s: sends to a paused bridge (%d queued); see \"linnet bridges\"\n", r.Name, r.Waiting)
		}
		switch {
		case !r.Connected && r.LastError != "":
			fmt.Fprintf(&text, "\n%s: a target is not accepting messages: %s\n", r.Name, printable(r.LastError))
		case r.Refusing:
			fmt.Fprintf(&text, "\n%s: a target is rejecting all messages: %s\n", r.Name, printable(r.LastError))
		}
		if dropped := droppedByReason(r); dropped != "" {
			fmt.Fprintf(&text, "\n%s: dropped messages: %s\n", r.Name, dropped)
		}
		for _, f := range list[i].Failures {
			fmt.Fprintf(&text, "\n%s: %s failed: %s\n  most recently at %s: %s\n", list[i].Name, digits(f.Count), printable(f.Error),
				f.At.Local().Format(time.DateTime), printable(messageLine(&f.Message)))
		}
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// droppedByReason lists the counts of a rule's dropped messages, or returns "" if there are none.
func droppedByReason(r *apitypes.Rule) string {
	var counts []string
	for _, reason := range slices.Sorted(maps.Keys(r.Dropped)) {
		if n := r.Dropped[reason]; n > 0 {
			counts = append(counts, digits(n)+" "+printable(reason))
		}
	}
	return strings.Join(counts, ", ")
}

// messageLine is a message on one line, its payload in hexadecimal if that is not text.
func messageLine(m *apitypes.RuleMessage) string {
	if raw, err := base64.StdEncoding.DecodeString(m.Base64); err == nil && len(raw) > 0 {
		return m.Topic + " " + textfile.Excerpt(fmt.Sprintf("0x%x", raw), maxPayloadShown)
	}
	return m.Topic + " " + textfile.Excerpt(m.Payload, maxPayloadShown)
}

// maxPayloadShown is how much of a payload is shown without --json, in bytes.
const maxPayloadShown = 300

func (c *apiClient) rules(ctx context.Context) ([]apitypes.Rule, error) {
	var raw json.RawMessage
	if err := c.call(ctx, http.MethodGet, "/rules", nil, nil, &raw); err != nil {
		return nil, err
	}
	list, _, err := listOf[apitypes.Rule](raw, "rules")
	return list, err
}
