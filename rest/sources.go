package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Sources gives access to a broker's sources. It is safe for concurrent use.
type Sources interface {
	// List returns all sources, in configuration order.
	List() []apitypes.Source
}

type sourceList struct {
	Sources []apitypes.Source `json:"sources" nullable:"false" doc:"In configuration order."`
}

func (api *bridgeAPI) sourceOperations(a huma.API) {
	register(a, operation{
		id: "listSources", method: http.MethodGet, path: "/sources", scope: apitypes.ScopeInspect, tag: "bridges", summary: "List sources, which ingest messages from other systems",
	}, func(ctx context.Context, _ *struct{}) (*body[sourceList], error) {
		list := sourceList{Sources: []apitypes.Source{}}
		if api.sources != nil {
			list.Sources = append(list.Sources, api.sources.List()...)
		}
		if !identityOf(ctx).may(apitypes.ScopeRead) {
			for i := range list.Sources {
				list.Sources[i].LastError = quote.Omit(list.Sources[i].LastError)
			}
		}
		return respond(list), nil
	})
}
