package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// restartOperations registers the operations that replace this server with a new one. The new server is up
// when /node?scope=node reports a different start time.
func (api *nodeAPI) restartOperations(a huma.API) {
	register(a, operation{
		id: "restart", method: http.MethodPost, path: "/restart", scope: apitypes.ScopeAdmin, tag: "node",
		summary:     "Restart with the current configuration",
		description: "Clients are disconnected, and new connections wait until the restart completes. If the configuration is invalid, nothing changes.",
		errors:      []int{http.StatusConflict, http.StatusNotImplemented},
	}, func(ctx context.Context, _ *struct{}) (*body[apitypes.Successor], error) {
		if api.options.Restart == nil {
			return nil, huma.Error501NotImplemented("this server cannot restart in place; restart the process instead")
		}
		if err := api.options.Restart(ctx); err != nil {
			return nil, reloadProblem(err)
		}
		return respond(apitypes.Successor{Version: api.options.Version}), nil
	})
	register(a, operation{
		id: "upgrade", method: http.MethodPost, path: "/upgrade", scope: apitypes.ScopeAdmin, tag: "node",
		summary:     "Replace the running broker with the newly installed binary",
		description: "Clients are disconnected, and new connections wait until the upgrade completes. If the new binary fails to start, the current process keeps running.",
		errors:      []int{http.StatusConflict, http.StatusNotImplemented},
	}, func(ctx context.Context, _ *struct{}) (*body[apitypes.Successor], error) {
		if api.options.Upgrade == nil {
			return nil, huma.Error501NotImplemented("this server cannot upgrade in place; restart the process instead")
		}
		version, err := api.options.Upgrade(ctx)
		if err != nil {
			return nil, reloadProblem(err)
		}
		return respond(apitypes.Successor{Version: version}), nil
	})
}
