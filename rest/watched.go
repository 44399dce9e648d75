package rest

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// watchedList lists the watched filters.
type watchedList struct {
	Watched []apitypes.Watched `json:"watched" nullable:"false" doc:"Sorted by filter."`
}

type watchInput struct {
	Body struct {
		Filter string `json:"filter" minLength:"1" maxLength:"65535" doc:"Topic filter, without $share."`
	}
}

type unwatchInput struct {
	Filter string `query:"filter" required:"true" minLength:"1" maxLength:"65535"`
}

func (api *trafficAPI) watchOperations(a huma.API) {
	register(a, operation{
		id: "listWatched", method: http.MethodGet, path: "/topics/watched", scope: apitypes.ScopeInspect, tag: "topics",
		summary: "List the traffic of watched filters",
	}, func(context.Context, *struct{}) (*body[watchedList], error) {
		out := watchedList{Watched: []apitypes.Watched{}}
		for _, t := range api.server.Watched() {
			v := apitypes.Watched{
				Filter: t.Filter, Since: t.Since, Received: t.Received, ReceivedBytes: t.ReceivedBytes,
				Routed: t.Routed, RoutedBytes: t.RoutedBytes, Unmatched: t.Unmatched, Refused: t.Refused, Dropped: t.Dropped,
				QueueFull: t.QueueFull, Lost: t.Lost,
			}
			r, _ := api.traffic.Rates(t.Filter) // zero in the first second
			v.ReceivedRate, v.RoutedRate, v.ReceivedMinRate, v.RoutedMinRate = r.Received, r.Routed, r.ReceivedMinute, r.RoutedMinute
			out.Watched = append(out.Watched, v)
		}
		return respond(out), nil
	})
	register(a, operation{
		id: "watchTopics", method: http.MethodPost, path: "/topics/watched", scope: apitypes.ScopeAdmin, tag: "topics",
		summary: "Watch a filter",
		description: "Counts messages on matching topics until the watch is removed or the broker stops. Up to 100 filters can be watched. Watching a " +
			"filter again does not reset its counters.",
		status: http.StatusNoContent, errors: []int{http.StatusConflict},
	}, func(ctx context.Context, in *watchInput) (*struct{}, error) {
		addAudit(ctx, slog.String("filter", in.Body.Filter))
		return nil, problemOf(api.server.Watch(in.Body.Filter))
	})
	register(a, operation{
		id: "unwatchTopics", method: http.MethodDelete, path: "/topics/watched", scope: apitypes.ScopeAdmin, tag: "topics",
		summary: "Stop watching a filter", errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *unwatchInput) (*struct{}, error) {
		addAudit(ctx, slog.String("filter", in.Filter))
		if err := mqtt.ValidWatch(in.Filter); err != nil {
			return nil, problemOf(err)
		}
		if !api.server.Unwatch(in.Filter) {
			return nil, huma.Error404NotFound("this filter is not watched")
		}
		return nil, nil
	})
}
