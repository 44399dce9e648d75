package manage

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newConsumers(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("consumers", "Declare consumer groups, and show their lag",
		"List the consumer groups of a running broker. A consumer group is a shared\n"+
			"subscription with its own queue, which keeps each message until a worker has\n"+
			"acknowledged it.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			header := []string{"NAME", "SUBSCRIPTION", "ORDER", "WORKERS", "LAG", "SIZE", "OLDEST", "IN/S", "OUT/S", "DROPPED"}
			t := newTable(std.Out, f.json, header...).ifEmpty(std.Err, "no consumer groups; see linnet consumers add --help")
			return printList(ctx, api, "/consumers", t, func(g *apitypes.ConsumerGroup) []string {
				if g.Tenant != "" {
					t.rows[0] = slices.Concat(header, []string{"TENANT"}) // a cell without a heading is not printed
				}
				var dropped int64
				for _, n := range g.Dropped {
					dropped += n
				}
				return []string{
					g.Name, g.Subscription, g.Order, digits(len(g.Workers)), digits(g.Messages), bytesize.Format(g.Bytes), wholeSeconds(g.OldestSeconds),
					fmt.Sprintf("%.0f", g.ReceivedRate), fmt.Sprintf("%.0f", g.CompletedRate), digits(dropped), g.Tenant,
				}
			})
		})
	entries := entryCommands{std, config.ConsumerList}
	cmd.AddCommand(newConsumerStatus(std), entries.show(), entries.add(), entries.set(), newPurgeConsumer(std), newDeleteConsumer(entries))
	cmd.AddCommand(newDeadLetters(std), newSkipFailing(std), newReplay(std))
	return cmd
}

func wholeSeconds(seconds float64) string { return (time.Duration(seconds) * time.Second).String() }

func consumerPath(name string) string { return "/consumers/" + url.PathEscape(name) }

func newConsumerStatus(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("status NAME", "Show the lag and the workers of a consumer group", "", f, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var g apitypes.ConsumerGroup
			if err := api.call(ctx, http.MethodGet, consumerPath(args[0]), nil, nil, printedOrDecoded(std.Out, f.json, &g)); err != nil || f.json {
				return err
			}
			if err := std.Print(describeConsumerGroup(&g) + "\n"); err != nil {
				return err
			}
			t := newTable(std.Out, false, "WORKER", "QOS", "IN FLIGHT", "COMPLETED", "STALLED").ifEmpty(std.Err, "no workers are connected")
			for _, w := range g.Workers {
				if err := t.row(w, w.ClientID, digits(int(w.QoS)), digits(w.Inflight), digits(w.Completed), wholeSeconds(w.StalledSeconds)); err != nil {
					return err
				}
			}
			return t.flush()
		})
}

func describeConsumerGroup(g *apitypes.ConsumerGroup) string {
	var text strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&text, "%-14s%s\n", name, printable(fmt.Sprintf(format, args...)))
	}
	line("subscription", "%s", g.Subscription)
	if g.Tenant != "" {
		line("tenant", "%s", g.Tenant)
	}
	line("order", "%s", g.Order)
	line("lag", "%s, %s of %s, oldest %s", plural(g.Messages, "message"), bytesize.Format(g.Bytes), bytesize.Format(g.MaximumBytes), wholeSeconds(g.OldestSeconds))
	line("received", "%d, %.1f per second", g.Received, g.ReceivedRate)
	line("completed", "%d, %.1f per second", g.Completed, g.CompletedRate)
	line("redelivered", "%d; workers disconnected by ack_timeout: %d", g.Redelivered, g.Timeouts)
	line("dead-lettered", "%d", g.DeadLettered)
	for _, reason := range slices.Sorted(maps.Keys(g.Dropped)) {
		line("dropped", "%d (%s)", g.Dropped[reason], reason)
	}
	if g.Replayed > 0 {
		line("replayed", "%d", g.Replayed)
	}
	if m := g.MostFailed; m != nil {
		line("failing", "%s; one on %s has come back %d times", plural(g.Failing, "message"), m.Topic, m.Attempts)
		line("", "it is dead-lettered only while others succeed, with refused.blocking=dead_letter, or with: linnet consumers skip %s", g.Name)
	}
	if g.QoS0AtRisk {
		line("warning", "a worker that fails can lose all queued QoS 0 messages; run: linnet consumers set %s upgrade_qos=true", g.Name)
	}
	for _, other := range g.OtherSubscriptions {
		line("problem", "clients subscribe to %s, which is not this group; correct their filter or the group's", other)
	}
	if g.Denied > 0 {
		line("problem", "no worker is allowed to receive %s", plural(g.Denied, "message"))
	}
	if g.DeadLetterError != "" {
		line("problem", "%s", g.DeadLetterError)
	}
	return text.String()
}

func newPurgeConsumer(std cli.Streams) *cobra.Command {
	cmd := apiCommand("purge NAME", "Discard the queued messages of a consumer group",
		"Discard all messages that the workers of a consumer group have not acknowledged.\nThe command asks for confirmation.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var g apitypes.ConsumerGroup
			if err := api.call(ctx, http.MethodGet, consumerPath(args[0]), nil, nil, &g); err != nil {
				return err
			}
			api.insistOn(apitypes.SessionDeleted)
			if err := api.call(ctx, http.MethodDelete, clientPath(g.Session), nil, nil, nil); err != nil {
				return err
			}
			return std.Print(plural(g.Messages, "message") + " discarded\n")
		})
	return asking(cmd)
}

func newDeleteConsumer(entries entryCommands) *cobra.Command {
	std := entries.std
	cmd := apiCommand("delete NAME", "Delete a consumer group",
		"Make a consumer group an ordinary shared subscription again. If it has queued or\n"+
			"dead-lettered messages, the command asks for confirmation. They stay in the store.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			var g apitypes.ConsumerGroup
			_ = api.call(ctx, http.MethodGet, consumerPath(args[0]), nil, nil, &g) // an inactive group can be deleted too
			if g.Messages > 0 {
				cli.Eprintf(std.Err, "To discard the queue afterward, run: linnet sessions delete '%s'\n", printable(g.Session))
			}
			api.insistOn(apitypes.QueueStranded, apitypes.DeadLettersStranded)
			return entries.deleteNamed(ctx, api, args[0])
		})
	return asking(cmd)
}
