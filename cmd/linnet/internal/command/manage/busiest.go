package manage

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// busiestTopics is what the API answers about the busiest topics.
type busiestTopics struct {
	Seconds   float64           `json:"seconds"`
	SampledOf int               `json:"sampled_of"`
	Topics    []json.RawMessage `json:"topics"`
}

func newBusiestTopics(std cli.Streams) *cobra.Command {
	f, limit, sort := &apiFlags{}, 0, ""
	cmd := apiCommand("busiest", "List the topics with the highest message rates",
		"List the busiest topics, with their recent rates of received and delivered\n"+
			"messages. The broker measures only on demand, so the first request takes a\n"+
			"second. Above 10,000 messages per second, the rates are based on a sample.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			list, err := api.busiestTopics(ctx, limit, sort)
			for err == nil && list.Seconds < 1 {
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(time.Second):
				}
				list, err = api.busiestTopics(ctx, limit, sort)
			}
			if err != nil {
				return err
			}
			return list.print(newTable(std.Out, f.json, busiestHeader...).ifEmpty(std.Err, "no messages were published during the measurement"))
		})
	cmd.Flags().IntVarP(&limit, "limit", "n", 10, "maximum `number` of entries to print")
	cmd.Flags().StringVar(&sort, "sort", "received", "sort `order`: received, routed (to subscribers) or bytes")
	return cmd
}

func (c *apiClient) busiestTopics(ctx context.Context, limit int, sort string) (list busiestTopics, err error) {
	q := url.Values{"limit": {strconv.Itoa(limit)}, "sort": {sort}}
	return list, c.call(ctx, http.MethodGet, "/topics/busiest", q, nil, &list)
}

var busiestHeader = []string{"TOPIC", "IN/S", "OUT/S", "BYTES IN/S"}

func (l *busiestTopics) print(t *table) error {
	for _, raw := range l.Topics {
		var b apitypes.BusyTopic
		if err := json.Unmarshal(raw, &b); err != nil {
			return err
		}
		if err := t.row(raw, b.Topic, rateText(b.ReceivedRate), rateText(b.RoutedRate), bytesize.Format(int64(b.ReceivedBytes))); err != nil {
			return err
		}
	}
	return t.flush()
}
