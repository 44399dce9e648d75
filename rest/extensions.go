package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/restext"
)

// extensionHolder lets Options embed a restext.Holder as an unexported field.
type extensionHolder = restext.Holder //nolint:unused // package restext calls its method

// extensionAPI registers the operations that were added with restext.AddRoutes.
type extensionAPI struct {
	handler *Handler
	users   *userAPI
	clients *clientAPI
}

func (api *extensionAPI) register(a huma.API) {
	h := api.handler
	for _, routes := range restext.Of(&h.options).Routes {
		routes.Register(restext.Host{
			API: a, Audit: requireAudit, SkipAudit: skipAudit, RecordChange: h.auditor.recordChange, Problem: problemOf, Matches: etagMatches,
			Tenant:          func(ctx context.Context) string { return identityOf(ctx).tenant },
			CheckNewAccount: h.tenantLogins.checkNewAccount,
			CheckPassword:   h.tenantLogins.checkPassword,
			ReviewUsers:     func(review func(string) []string) { api.users.review = review },
			SetDeviceUsers:  func(users restext.DeviceUsers) { api.clients.users = users },
			SetUserRemoved:  h.recorder.SetUserRemoved,
			Handle: func(pattern string, handler http.HandlerFunc) {
				h.mux.HandleFunc(pattern, h.requireScope(ScopeAdmin, handler))
			},
			IsAdmin: func(ctx context.Context) bool { return identityOf(ctx).may(ScopeAdmin) },
			DescribeFor: func(scope, id, method, path, summary string) huma.Operation {
				return (&operation{id: id, method: method, path: path, summary: summary, scope: Scope(scope), tag: routes.Tag}).describe(a)
			},
			Describe: func(id, method, path, summary string) huma.Operation {
				return (&operation{id: id, method: method, path: path, summary: summary, scope: ScopeAdmin, tag: routes.Tag}).describe(a)
			},
		})
	}
}
