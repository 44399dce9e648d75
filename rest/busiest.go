package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

type busiestInput struct {
	Limit int    `query:"limit" minimum:"1" maximum:"100" default:"10" doc:"The maximum number of results."`
	Sort  string `query:"sort" enum:"received,routed,bytes" default:"received" doc:"The rate to sort by. Only the 1024 topics with the most messages are considered."`
}

func (api *trafficAPI) busiestOperations(a huma.API) {
	register(a, operation{
		id: "listBusiestTopics", method: http.MethodGet, path: "/topics/busiest", scope: apitypes.ScopeInspect, tag: "topics",
		summary:     "List the topics with the most messages",
		description: "Messages are counted only while this endpoint is being polled, so repeat the request after a second. Topics longer than 1 KiB are excluded.",
		errors:      []int{http.StatusServiceUnavailable},
	}, func(_ context.Context, in *busiestInput) (*body[traffic.BusiestTopics], error) {
		result, err := api.traffic.BusiestTopics(in.Limit, in.Sort)
		if err != nil {
			return nil, problemOf(err)
		}
		return respond(result), nil
	})
}
