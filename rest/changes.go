package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// changeList lists changes made through the management API.
type changeList struct {
	Changes []recorder.Change `json:"changes" nullable:"false" doc:"The newest first."`
}

type changesInput struct {
	Search    string    `query:"search" maxLength:"1000" doc:"Only those with this text in who, from, operation, path or details, in upper or lower case."`
	Since     time.Time `query:"since" doc:"Only those after this time."`
	Published string    `query:"published" enum:"true,false" doc:"Only requests to publish messages, or only others."`
	Limit     int       `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many to return at most."`
}

func (api *logAPI) changeOperations(a huma.API) {
	register(a, operation{
		id: "listChanges", method: http.MethodGet, path: "/changes", scope: ScopeAdmin, tag: "node",
		summary:     "List recent changes made through this API, and who made them",
		description: "The last 1000, including those from before a restart, and separately the last 1000 that published messages or lacked the scope. The audit log has all of them.",
	}, func(_ context.Context, in *changesInput) (*body[changeList], error) {
		search := newSearch(in.Search)
		list := api.recorder.Changes(func(c *recorder.Change) bool {
			found := search.in(c.Who, c.From, c.Operation, c.Path)
			for _, detail := range c.Details {
				found = found || search.in(detail)
			}
			return found && c.At.After(in.Since) && matchesBool(in.Published, c.Publishes())
		})
		return respond(changeList{list[:min(in.Limit, len(list))]}), nil
	})
}
