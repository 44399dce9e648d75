package rest

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Routes is a group of additional operations with one OpenAPI tag.
type Routes struct {
	Tag      string
	Register func(Host)
}

// AddRoutes makes New call register. Its operations get the given OpenAPI tag.
func (o *Options) AddRoutes(tag string, register func(Host)) {
	o.Routes = append(slices.Clip(o.Routes), Routes{tag, register}) // copies of o share the array
}

// extensionAPI registers Options.Routes.
type extensionAPI struct {
	handler *Handler
	users   *userAPI
	clients *clientAPI
}

func (api *extensionAPI) register(a huma.API) {
	for _, routes := range api.handler.options.Routes {
		routes.Register(Host{API: a, tag: routes.Tag, handler: api.handler, users: api.users, clients: api.clients})
	}
}

// Host is the management API, as additional operations see it.
type Host struct {
	API huma.API

	tag     string
	handler *Handler
	users   *userAPI
	clients *clientAPI

	enabled  func() bool // nil for always
	disabled string
}

// While returns a host whose routes respond with 404 and the given message while enabled returns false.
func (h Host) While(enabled func() bool, disabled string) Host {
	h.enabled = enabled
	h.disabled = disabled
	return h
}

func (h Host) isDisabled() bool { return h.enabled != nil && !h.enabled() }

// Describe returns an operation that requires the admin scope. path is relative to /api/v1.
func (h Host) Describe(id, method, path, summary string) huma.Operation {
	return h.DescribeFor(apitypes.ScopeAdmin, id, method, path, summary)
}

// DescribeFor is like Describe for another scope.
func (h Host) DescribeFor(scope apitypes.Scope, id, method, path, summary string) huma.Operation {
	op := (&operation{id: id, method: method, path: path, summary: summary, scope: scope, tag: h.tag}).describe(h.API)
	op.Middlewares = append(op.Middlewares, func(ctx huma.Context, next func(huma.Context)) {
		if h.isDisabled() {
			ctx.SetHeader(apitypes.CodeHeader, apitypes.CodeUnknownPath)
			_ = huma.WriteErr(h.API, ctx, http.StatusNotFound, h.disabled) // fails only if the client is gone
			return
		}
		next(ctx)
	})
	return op
}

// Handle adds a route that requires the admin scope and is not in the OpenAPI document. pattern is as for http.ServeMux.
func (h Host) Handle(pattern string, handler http.HandlerFunc) {
	h.handler.mux.HandleFunc(pattern, h.handler.requireScope(apitypes.ScopeAdmin, func(w http.ResponseWriter, r *http.Request) {
		if h.isDisabled() {
			w.Header().Set(apitypes.CodeHeader, apitypes.CodeUnknownPath)
			http.Error(w, h.disabled, http.StatusNotFound)
			return
		}
		handler(w, r)
	}))
}

// IsAdmin reports whether a request's login has the admin scope.
func (Host) IsAdmin(ctx context.Context) bool { return identityOf(ctx).may(apitypes.ScopeAdmin) }

// Tenant returns the tenant that a request's login is confined to, or "". This package lists the routes that accept such logins.
func (Host) Tenant(ctx context.Context) string { return identityOf(ctx).tenant }

// Audit adds attributes to the audit log line of a request, which is then written even for a GET.
func (Host) Audit(ctx context.Context, attrs ...slog.Attr) { requireAudit(ctx, attrs...) }

// SkipAudit omits the audit log line of a request.
func (Host) SkipAudit(ctx context.Context) { skipAudit(ctx) }

// RecordChange writes an audit log line for a change that was not requested over HTTP.
func (h Host) RecordChange(ctx context.Context, status int, attrs ...slog.Attr) {
	h.handler.auditor.recordChange(ctx, status, attrs...)
}

// CheckNewAccount returns an error if an account with this name could not log in to a tenant, which may be "", or
// could get the API keys of a deleted account.
func (h Host) CheckNewAccount(name, tenant string) error {
	if err := h.handler.revokeOrphanedKeys(); err != nil {
		return err
	}
	return h.handler.tenantLogins.checkNewAccount(name, tenant)
}

// AccountWarnings says why an account cannot log in to its tenant, which may be "", whatever its password.
func (h Host) AccountWarnings(name, tenant string) []string {
	if h.handler.tenantLogins.checkNewAccount(name, tenant) == nil {
		return nil
	}
	return []string{fmt.Sprintf(`the account is blocked, because it belongs to an earlier tenant named %q; to let it into the new one, `+
		`give it a new password, and run "linnet keys revoke %s"`, tenant, accountEntryID(name, tenant))}
}

// CheckPassword returns an error if an account's current password belongs to an earlier tenant with that name.
func (h Host) CheckPassword(name, tenant string) error {
	return h.handler.tenantLogins.checkPassword(name, tenant)
}

// ReviewUsers sets the function that returns the warnings after the routes under /users have changed a user.
func (h Host) ReviewUsers(review func(username string) []string) { h.users.review = review }

// SetDeviceUsers lets retiring a device include its user.
func (h Host) SetDeviceUsers(users DeviceUsers) { h.clients.users = users }

// OnClientRetired adds a step to retiring a device, after its session has been deleted. Call it while registering routes.
func (h Host) OnClientRetired(forget func(ctx context.Context, clientID string) error) {
	h.clients.onRetired = append(h.clients.onRetired, forget)
}

// SetUserRemoved tells the list of clients that a user was deleted, or can log in again.
func (h Host) SetUserRemoved(username string, removed bool) {
	h.handler.recorder.SetUserRemoved(username, removed)
}

// Problem converts an error to a response.
func (Host) Problem(err error) error { return problemOf(err) }

// Matches reports whether an If-Match header contains a version.
func (Host) Matches(header, version string) bool { return etagMatches(header, version) }
