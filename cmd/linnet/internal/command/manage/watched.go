package manage

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newWatchTopics() *cobra.Command {
	return apiCommand("watch FILTER...", "Start counting messages for these filters",
		"Count the messages whose topics match the filters, until you unwatch them or the\n"+
			"broker stops. The counts appear in \"linnet topics watched\" and at /metrics. You\n"+
			"can watch up to 100 filters. Filters in the metrics.topics setting are watched\nfrom startup.", &apiFlags{}, 1, mqtt.MaximumWatches,
		func(ctx context.Context, api *apiClient, args []string) error {
			for _, filter := range args {
				if err := api.call(ctx, http.MethodPost, "/topics/watched", nil, map[string]string{"filter": filter}, nil); err != nil {
					return err
				}
			}
			return nil
		})
}

func newUnwatchTopics() *cobra.Command {
	return apiCommand("unwatch FILTER...", "Stop counting messages for these filters", "", &apiFlags{}, 1, mqtt.MaximumWatches,
		func(ctx context.Context, api *apiClient, args []string) error {
			for _, filter := range args {
				if err := api.call(ctx, http.MethodDelete, "/topics/watched", url.Values{"filter": {filter}}, nil, nil); err != nil {
					return err
				}
			}
			return nil
		})
}

func newWatchedTopics(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("watched", "Show the traffic of watched filters", "Show the traffic of watched filters. Rates cover the last second and the "+
		"last\nminute. Totals cover the time since the filter was added.", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "FILTER", "IN/S", "IN/S 1M", "OUT/S", "OUT/S 1M", "IN", "BYTES IN", "OUT", "BYTES OUT", "UNMATCHED", "REFUSED", "DROPPED", "QUEUE FULL", "LOST").ifEmpty(std.Err, "no watched filters")
			return printList(ctx, api, "/topics/watched", t, (*watchedEntry).cells)
		})
}

// watchedEntry is a watched filter as the API shows it.
type watchedEntry apitypes.Watched

func (w *watchedEntry) cells() []string {
	return []string{
		w.Filter, rateText(w.ReceivedRate), rateText(w.ReceivedMinRate), rateText(w.RoutedRate), rateText(w.RoutedMinRate),
		digits(allQoS(w.Received)), bytesize.Format(w.ReceivedBytes), digits(allQoS(w.Routed)), bytesize.Format(w.RoutedBytes),
		digits(w.Unmatched), digits(w.Refused), digits(w.Dropped), digits(w.QueueFull), digits(w.Lost),
	}
}

func allQoS(n [3]int64) int64 { return n[0] + n[1] + n[2] }

func rateText(perSecond float64) string { return strconv.FormatFloat(perSecond, 'f', -1, 64) }
