package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/apitypes"
)

// queuedEntry is a session's message as the API shows it.
type queuedEntry struct {
	retainedEntry
	PayloadBytes int `json:"payload_bytes"`
	Sent         bool
}

func (m *queuedEntry) cells() []string {
	state, expires, payload := "queued", "never", m.preview()
	if m.Sent {
		state = "sent"
	}
	switch seconds := m.MessageExpiryInterval; {
	case seconds == nil:
	case *seconds == 0:
		expires = "expired"
	default:
		expires = (time.Duration(*seconds) * time.Second).String()
	}
	if payload == "" && m.PayloadBytes > 0 {
		payload = "(requires the read scope)"
	}
	return []string{m.Topic, digits(m.QoS), state, expires, payload}
}

func newSessionQueue(std cli.Streams) *cobra.Command {
	f, limit := &apiFlags{}, 0
	cmd := apiCommand("queue CLIENT", "List the queued and unacknowledged messages of a session",
		"List the messages that a client has not acknowledged, oldest first.\n"+
			`The state is "sent" if the client has been sent the message, or may have been.`, f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			t := newTable(std.Out, f.json, "TOPIC", "QOS", "STATE", "EXPIRES", "PAYLOAD").ifEmpty(std.Err, "no messages are queued")
			return printPages(ctx, api, std, pages{clientPath(args[0]) + "/queue", "messages", url.Values{}, limit}, t, (*queuedEntry).cells)
		})
	limitFlag(cmd, &limit)
	return cmd
}

func newPurgeSession(std cli.Streams) *cobra.Command {
	f, filter := &apiFlags{}, ""
	var cmd *cobra.Command
	cmd = apiCommand("purge CLIENT", "Remove the unsent messages of a session",
		"Permanently remove the messages that have not been sent to a client.\n"+
			"The session keeps its subscriptions and its connection.", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			request := map[string]string{}
			if filter != "" {
				request["filter"] = filter
			} else if cmd.Flags().Changed("topic") {
				return cli.Usagef("--topic is empty; pass a filter, or omit the flag to remove all unsent messages")
			}
			var result apitypes.PurgeResult
			err := api.call(ctx, http.MethodPost, clientPath(args[0])+"/purge", nil, request, printedOrDecoded(std.Out, f.json, &result))
			if err != nil || f.json {
				return err
			}
			return std.Print(describePurge(result))
		})
	cmd.Flags().StringVarP(&filter, "topic", "t", "", "only messages whose topic matches this `filter`")
	return cmd
}

func describePurge(r apitypes.PurgeResult) string {
	text := fmt.Sprintf("%s removed, %d already sent\n", plural(r.Removed, "message"), r.Sent)
	if r.Sent > 0 {
		text += "sent messages may have arrived, and are repeated until they are acknowledged or the session is deleted\n"
	}
	if r.Shared > 0 {
		text += plural(r.Shared, "message") + " of shared subscriptions not removed\n"
	}
	if r.Retained > 0 {
		text += plural(r.Retained, "retained message") + " not removed; run linnet retained delete TOPIC, and purge again\n"
	}
	return text
}
