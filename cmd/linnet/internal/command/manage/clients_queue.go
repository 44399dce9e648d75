package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// queuedEntry is a session's message as the API shows it.
type queuedEntry struct {
	retainedEntry
	ID           string
	PayloadBytes int `json:"payload_bytes"`
	Sent         bool
	QueuedAt     time.Time `json:"queued_at"`
}

func (m *queuedEntry) cells() []string {
	state, age, expires, payload := "queued", "-", "never", m.preview()
	if m.Sent {
		state = "sent"
	}
	if !m.QueuedAt.IsZero() {
		age = max(0, time.Since(m.QueuedAt)).Truncate(time.Second).String()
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
	return []string{m.Topic, digits(m.QoS), state, age, expires, payload}
}

const internalQueueHelp = "\nFor the queue of a bridge, CLIENT is linnet:bridge:NAME, and for a rule linnet:bridge:rule:NAME.\n" +
	"A rule with several targets also has linnet:bridge:rule:NAME:BRIDGE for each bridge.\n" +
	"The messages of an MQTT bridge with priority: high are in linnet:bridge:NAME~high."

func newSessionQueue(std cli.Streams) *cobra.Command {
	f, limit, withIDs := &apiFlags{}, 0, false
	cmd := apiCommand("queue CLIENT", "List the queued and unacknowledged messages of a session",
		"List the messages that a client has not acknowledged, oldest first.\n"+
			`The state is "sent" if the client has been sent the message, or may have been.`+internalQueueHelp, f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			columns, cells := []string{"TOPIC", "QOS", "STATE", "AGE", "EXPIRES", "PAYLOAD"}, (*queuedEntry).cells
			if withIDs {
				columns = append([]string{"ID"}, columns...)
				cells = func(m *queuedEntry) []string { return append([]string{m.ID}, m.cells()...) }
			}
			defer api.nameRelatedSessions(ctx, std.Err, args[0])
			t := newTable(std.Out, f.json, columns...).ifEmpty(std.Err, "no messages are queued")
			return printPages(ctx, api, std, pages{clientPath(args[0]) + "/queue", "messages", url.Values{}, limit}, t, cells)
		})
	cmd.Flags().BoolVar(&withIDs, "ids", false, "also show the IDs, for linnet sessions purge --id")
	limitFlag(cmd, &limit)
	return cmd
}

func newPurgeSession(std cli.Streams) *cobra.Command {
	f, all := &apiFlags{}, false
	var request struct {
		Filter string   `json:"filter,omitempty"`
		IDs    []string `json:"ids,omitempty"`
		Sent   bool     `json:"sent,omitempty"`
	}
	cmd := apiCommand("purge [CLIENT]", "Remove queued messages from a session, or from all",
		"Permanently remove the messages that have not been sent to a client, or with --all to any client.\n"+
			"A session keeps its subscriptions and its connection."+internalQueueHelp, f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			path := "/queues/purge"
			switch {
			case all == (len(args) == 1):
				return cli.Usagef("pass either a client ID or --all")
			case all && request.IDs != nil:
				return cli.Usagef("--id requires a client ID instead of --all")
			case all && request.Filter == "":
				return cli.Usagef("--all requires --topic with a filter")
			case !all:
				path = clientPath(args[0]) + "/purge"
				defer api.nameRelatedSessions(ctx, std.Err, args[0])
			}
			var result apitypes.PurgeResult
			err := api.call(ctx, http.MethodPost, path, nil, request, printedOrDecoded(std.Out, f.json, &result))
			if err != nil || f.json {
				return err
			}
			var bridges []apitypes.Bridge
			if result.InBridges > 0 {
				list, _ := api.bridges(ctx) // a tenant may not list them
				bridges = list.Bridges
			}
			var rules []apitypes.Rule
			if all {
				rules, _ = api.rules(ctx) // a tenant may not list them
			}
			return std.Print(describePurge(result, request.Sent, bridges) + describeRuleBacklogs(rules))
		})
	cmd.Flags().StringVarP(&request.Filter, "topic", "t", "", "only messages whose topic matches this `filter`")
	cmd.Flags().BoolVar(&request.Sent, "sent", false, "also remove QoS 1 messages that may have been sent, if their session is offline or a bridge's")
	cmd.Flags().BoolVar(&all, "all", false, "purge the sessions of all clients; requires --topic")
	cmd.Flags().StringSliceVar(&request.IDs, "id", nil, "only the message with this `ID` from linnet sessions queue --ids; repeatable")
	return asking(cmd)
}

// describeRuleBacklogs names the rules that may still publish a message that a purge has withdrawn.
func describeRuleBacklogs(rules []apitypes.Rule) (text string) {
	for i := range rules {
		if r := &rules[i]; r.Waiting > 0 {
			text += fmt.Sprintf("rule %s has %s queued, not counted here; if it sends to these topics, purge its queue too; see linnet rules\n",
				printable(r.Name), plural(r.Waiting, "message"))
		}
	}
	return text
}

func describePurge(r apitypes.PurgeResult, withSent bool, bridges []apitypes.Bridge) string {
	text := fmt.Sprintf("%s removed, %d already sent\n", plural(r.Removed, "message"), r.Sent)
	if withSent {
		text = fmt.Sprintf("%s removed, of which %d may have arrived\n", plural(r.Removed+r.MayHaveArrived, "message"), r.MayHaveArrived)
	}
	switch {
	case r.Sent == 0:
	case withSent:
		text += plural(r.Sent, "sent message") + " not removed: the client is connected, the QoS is 2, or a rule, bridge or delay may publish another copy\n"
	default:
		text += "sent messages may have arrived, and are repeated until they are acknowledged; --sent removes those with QoS 1 from an offline session or a bridge\n"
	}
	if r.Shared > 0 {
		text += plural(r.Shared, "message") + " of shared subscriptions not removed\n"
	}
	if r.Retained > 0 {
		text += plural(r.Retained, "retained message") + " not removed; run linnet retained delete TOPIC, and purge again\n"
	}
	if r.InBridges > 0 {
		text += plural(r.InBridges, "message") + " in the queues of MQTT bridges not removed, and still to be forwarded; see linnet bridges\n"
	}
	for i := range bridges {
		if b := &bridges[i]; b.Target == "mqtt" && b.Waiting > 0 {
			text += fmt.Sprintf("  bridge %s has %s queued in all\n", printable(b.Name), plural(b.Waiting, "message"))
		}
	}
	if r.Delayed > 0 {
		text += plural(r.Delayed, "delayed message") + " not removed; run linnet delayed delete --filter FILTER, and purge again\n"
	}
	return text
}
