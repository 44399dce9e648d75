package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

// levelPage is a page of the levels under a prefix.
type levelPage struct {
	Levels []apitypes.Level `json:"levels" nullable:"false"`
	Next   string           `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page."`
}

type listTopicsInput struct {
	PageInput
	Prefix string `query:"prefix" maxLength:"65535" doc:"The parent path, including the trailing slash. Omit for the top level." example:"home/"`
}

// trafficAPI implements the operations for the topic tree and live traffic.
type trafficAPI struct {
	server  *mqtt.Server
	traffic *traffic.Monitor
}

func (api *trafficAPI) register(a huma.API) {
	api.topicOperations(a)
	api.watchOperations(a)
	api.busiestOperations(a)
	api.valueOperations(a)
	api.busiestClientOperations(a)
}

func (api *trafficAPI) topicOperations(a huma.API) {
	register(a, operation{
		id: "listTopics", method: http.MethodGet, path: "/topics", scope: apitypes.ScopeInspect, tag: "topics",
		summary:     "List one level of topics",
		description: "Returns one level of the topic tree, which is built from subscription filters and the topics of retained messages.",
	}, func(ctx context.Context, in *listTopicsInput) (*body[levelPage], error) {
		page, err := api.server.TopicLevels(mqtt.TopicQuery{Prefix: viewOf(ctx).root() + in.Prefix, After: in.Cursor, Limit: in.Limit})
		if err != nil {
			return nil, problemOf(err)
		}
		out := levelPage{Levels: make([]apitypes.Level, len(page.Levels)), Next: page.Next}
		for i, l := range page.Levels {
			out.Levels[i] = api.viewLevel(&l)
			out.Levels[i].Path = viewOf(ctx).localTopic(l.Path)
		}
		return respond(out), nil
	})
}

func (api *trafficAPI) viewLevel(l *mqtt.TopicLevel) apitypes.Level {
	v := apitypes.Level{Name: l.Name, Path: l.Path, Subscriptions: l.Subscriptions, Retained: l.Retained, More: l.More}
	for _, filter := range []string{l.Path + "/#", l.Path} {
		if r, watched := api.traffic.Rates(filter); watched {
			v.ReceivedRate, v.RoutedRate = &r.Received, &r.Routed
			break
		}
	}
	return v
}
