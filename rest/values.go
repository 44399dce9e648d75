package rest

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/internal/traffic"
)

type valuesInput struct {
	Prefix string `query:"prefix" maxLength:"65535" doc:"The prefix of the levels, with its trailing slash; missing for the top level." example:"home/"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"200" doc:"How many to return at most; those with the most messages are chosen."`
}

func (api *trafficAPI) valueOperations(a huma.API) {
	register(a, operation{
		id: "listTopicValues", method: http.MethodGet, path: "/topics/values", scope: ScopeRead, tag: "topics",
		summary:     "List the last messages of topics, one level at a time",
		description: "Messages are recorded only while this list is being polled, so ask again after a second. listTopics has the levels of subscriptions and retained messages; getRetained returns a retained message.",
		errors:      []int{http.StatusServiceUnavailable},
	}, func(_ context.Context, in *valuesInput) (*body[traffic.BusyLevels], error) {
		if in.Prefix != "" && !strings.HasSuffix(in.Prefix, "/") {
			return nil, huma.Error422UnprocessableEntity("the prefix must end with a slash")
		}
		result, err := api.traffic.Values(in.Prefix, in.Limit)
		if err != nil {
			return nil, problemOf(err)
		}
		return respond(result), nil
	})
}
