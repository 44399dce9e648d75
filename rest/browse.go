package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/browse"
	"github.com/linnetmq/linnet/rest/internal/scan"
)

type searchTopicsInput struct {
	Search string `query:"search" maxLength:"1000" doc:"A part of the topic or of the payload. Case is ignored." example:"door"`
	Filter string `query:"filter" maxLength:"65535" default:"#" doc:"Search only the topics that match this filter. To search $SYS topics, use $SYS/#."`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"The maximum number of results."`
}

// browseAPI implements the operations of the topic browser.
type browseAPI struct {
	browser *browse.Browser
	scans   *scan.Limiter
}

func (api *browseAPI) register(a huma.API) {
	register(a, operation{
		id: "browseTopics", method: http.MethodGet, path: "/topics/tree", scope: apitypes.ScopeRead, tag: "topics",
		summary: "List one level of topics with their last messages",
		description: "Merges subscriptions, retained messages, message histories and live traffic. Live messages are recorded only while this endpoint " +
			"is being polled. Histories are read at most every 10 seconds.",
		errors: []int{http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *listTopicsInput) (*body[browse.TopicBranch], error) {
		branch, err := api.browser.Branch(ctx, viewOf(ctx).root()+in.Prefix, in.Cursor, in.Limit)
		viewOf(ctx).localizeTopics(branch.Levels, &branch.Warnings)
		return respond(branch), problemOf(err)
	})
	register(a, operation{
		id: "searchTopics", method: http.MethodGet, path: "/topics/search", scope: apitypes.ScopeRead, tag: "topics",
		summary:     "Search topics by name or value",
		description: "Searches the topics that have a value in browseTopics: their names, the first 64 KiB of retained payloads, and the first 256 bytes of other payloads.",
		errors:      []int{http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *searchTopicsInput) (*body[browse.TopicMatches], error) {
		if err := validatePlainFilter(in.Filter); err != nil {
			return nil, problemOf(err)
		}
		found, err := scan.Run(ctx, api.scans, nil, false, func() (browse.TopicMatches, error) {
			return api.browser.Search(ctx, viewOf(ctx).root(), viewOf(ctx).selector(in.Filter), in.Search, in.Limit, viewOf(ctx).mayRead)
		})
		viewOf(ctx).localizeTopics(found.Topics, &found.Warnings)
		return respond(found), problemOf(err)
	})
}

// localizeTopics converts the paths of a result, and replaces its warnings, which describe the whole broker.
func (v tenantView) localizeTopics(nodes []browse.TopicNode, warnings *[]string) {
	for i := range nodes {
		if !v.mayRead(nodes[i].Path) {
			nodes[i].Value = nil
		}
		nodes[i].Path = v.localTopic(nodes[i].Path)
	}
	if v.confined() && len(*warnings) > 0 {
		*warnings = []string{"Some topics may be missing."}
	}
}
