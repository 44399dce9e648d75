package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/internal/traffic"
)

type busiestInput struct {
	Limit int    `query:"limit" minimum:"1" maximum:"100" default:"10" doc:"How many to return at most."`
	Sort  string `query:"sort" enum:"received,routed,bytes" default:"received" doc:"The rate to sort by, among the 1024 topics with the most messages."`
}

func (api *trafficAPI) busiestOperations(a huma.API) {
	register(a, operation{
		id: "listBusiestTopics", method: http.MethodGet, path: "/topics/busiest", scope: ScopeInspect, tag: "topics",
		summary:     "List the topics with the most messages",
		description: "Messages are counted only while this list is being polled, so ask again after a second. Topics longer than 1 KiB are left out.",
		errors:      []int{http.StatusServiceUnavailable},
	}, func(_ context.Context, in *busiestInput) (*body[traffic.BusiestTopics], error) {
		result, err := api.traffic.BusiestTopics(in.Limit, in.Sort)
		if err != nil {
			return nil, problemOf(err)
		}
		return respond(result), nil
	})
}
