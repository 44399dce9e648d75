package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func (api *nodeAPI) storeOperations(a huma.API) {
	register(a, operation{
		id: "getStore", method: http.MethodGet, path: "/store", scope: apitypes.ScopeInspect, tag: "node", summary: "Get the state of the store",
	}, func(context.Context, *struct{}) (*body[apitypes.StoreState], error) {
		if api.options.Store == nil {
			return respond(apitypes.StoreState{Engine: "none"}), nil
		}
		state := api.options.Store()
		for _, h := range api.server.MessageHistories() {
			state.HistoryBytes += h.Bytes
		}
		return respond(state), nil
	})
}
