package rest

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

type valuesInput struct {
	Prefix string `query:"prefix" maxLength:"65535" doc:"The parent path, including the trailing slash. Omit for the top level." example:"home/"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"200" doc:"The maximum number of results. The levels with the most messages are returned."`
}

func (api *trafficAPI) valueOperations(a huma.API) {
	register(a, operation{
		id: "listTopicValues", method: http.MethodGet, path: "/topics/values", scope: apitypes.ScopeRead, tag: "topics",
		summary: "List the last messages of topics, one level at a time",
		description: "Messages are recorded only while this endpoint is being polled, so repeat the request after a second. Use listTopics for the levels " +
			"of subscriptions and retained messages, and getRetained for a retained message.",
		errors: []int{http.StatusServiceUnavailable},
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
