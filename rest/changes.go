package rest

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// changeList lists changes made through the management API.
type changeList struct {
	Changes []apitypes.Change `json:"changes" nullable:"false" doc:"Newest first."`
}

type changesInput struct {
	Search    string    `query:"search" maxLength:"1000" doc:"Return only changes that contain this string in who, from, operation, path or details. Case-insensitive."`
	Since     time.Time `query:"since" doc:"Return only changes after this time."`
	Published string    `query:"published" enum:"true,false" doc:"true returns only publish requests; false excludes them."`
	Limit     int       `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"The maximum number of results."`
}

func (api *logAPI) changeOperations(a huma.API) {
	register(a, operation{
		id: "listChanges", method: http.MethodGet, path: "/changes", scope: apitypes.ScopeAdmin, tag: "node",
		summary: "List recent changes made through this API, and who made them",
		description: "Returns the last 1000 changes, including those from before a restart. The last 1000 requests that published messages or lacked the " +
			"required scope are stored separately. The audit log has the complete record.",
	}, func(_ context.Context, in *changesInput) (*body[changeList], error) {
		search := newSearch(in.Search)
		verb := newSearch(verbStem(in.Search))
		list := api.recorder.Changes(func(c *apitypes.Change) bool {
			found := search.in(c.Who, c.From, c.Path) || verb.in(c.Operation)
			for _, detail := range c.Details {
				found = found || search.in(detail)
			}
			return found && c.At.After(in.Since) && matchesBool(in.Published, c.Publishes())
		})
		return respond(changeList{list[:min(in.Limit, len(list))]}), nil
	})
}

// verbStem lets a search for "revoked" find the operation revokeKey.
func verbStem(word string) string {
	if stem, ok := strings.CutSuffix(strings.ToLower(word), "ed"); ok && len(stem) >= len("add") {
		return stem
	}
	return word
}
