package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newSubscriptions(std cli.Streams) *cobra.Command {
	f, limit := &apiFlags{}, 0
	var client, filter, topic string
	cmd := apiCommand("subscriptions", "List, add and remove subscriptions",
		"List the subscriptions of a running broker. Use the flags to select them by client,\n"+
			"by exact filter, or by a topic that they match.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			q := url.Values{}
			set(q, "client_id", client)
			set(q, "filter", filter)
			set(q, "topic", topic)
			columns, cells := []string{"CLIENT", "FILTER", "QOS", "STATE", "SINCE"}, (*subscriptionEntry).cells
			return printPages(ctx, api, std, pages{"/subscriptions", "subscriptions", q, limit}, newTable(std.Out, f.json, columns...).ifEmpty(std.Err, "no subscriptions found"), cells)
		})
	cmd.Flags().StringVar(&client, "client", "", "only subscriptions of this `client`")
	cmd.Flags().StringVar(&filter, "filter", "", "only subscriptions with exactly this `filter`")
	cmd.Flags().StringVar(&topic, "topic", "", "only subscriptions that match this `topic`")
	limitFlag(cmd, &limit)
	cmd.AddCommand(newSubscribeFor(std), newUnsubscribeFor(std))
	completeClientIDs(cmd, f, 0, "client")
	return cmd
}

// subscriptionEntry is a subscription as the API shows it.
type subscriptionEntry apitypes.Subscription

func (s *subscriptionEntry) cells() []string {
	state := map[bool]string{true: "connected", false: "offline"}[s.Connected || s.Inline]
	return []string{s.ClientID, s.Filter, digits(s.QoS), state, ago(&s.At)}
}

func newSubscribeFor(std cli.Streams) *cobra.Command {
	f, qos := &apiFlags{}, 0
	cmd := apiCommand("add CLIENT FILTER...", "Subscribe on behalf of a client", "", f, 2, 1000,
		func(ctx context.Context, api *apiClient, args []string) error {
			var subs []map[string]any
			for _, filter := range args[1:] {
				subs = append(subs, map[string]any{"filter": filter, "qos": qos})
			}
			return changeFilters(ctx, api, std, f.json, clientPath(args[0])+"/subscribe", map[string]any{"subscriptions": subs})
		})
	cmd.Flags().IntVarP(&qos, "qos", "q", 0, "`QoS`")
	return cmd
}

func newUnsubscribeFor(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("remove CLIENT FILTER...", "Unsubscribe on behalf of a client", "", f, 2, 1000,
		func(ctx context.Context, api *apiClient, args []string) error {
			return changeFilters(ctx, api, std, f.json, clientPath(args[0])+"/unsubscribe", map[string]any{"filters": args[1:]})
		})
}

// changeFilters reports what became of each filter, and fails if one was refused.
func changeFilters(ctx context.Context, api *apiClient, std cli.Streams, asJSON bool, path string, in any) error {
	var out struct {
		Results []struct {
			Filter string `json:"filter"`
			Reason string `json:"reason"`
			OK     bool   `json:"ok"`
		} `json:"results"`
	}
	if err := api.call(ctx, http.MethodPost, path, nil, in, &out); err != nil {
		return err
	}
	t, failed := newTable(std.Out, asJSON, "FILTER", "RESULT"), 0
	for _, r := range out.Results {
		if !r.OK {
			failed++
		}
		if err := t.row(r, r.Filter, r.Reason); err != nil {
			return err
		}
	}
	if err := t.flush(); err != nil {
		return err
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d filters were refused", failed, len(out.Results))
	}
	return nil
}
