package rest

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/scan"
)

// apiVersion is the version of the API, not of the broker.
const apiVersion = "1.0.0"

// operation describes an operation of /api/v1.
type operation struct {
	id          string
	method      string
	path        string // relative to /api/v1
	scope       apitypes.Scope
	tag         string
	summary     string
	description string
	status      int // on success; 0 means 200, or 204 without a body
	errors      []int
	// maxBody is in bytes; 0 means 1 MiB.
	maxBody int64
	// edits is the resource that the operation reads or changes, if it supports ETag and If-Match.
	edits *editable
	// readOnly marks a POST that changes nothing, so that it is not audited.
	readOnly bool
	// asks marks an operation that calls Confirm.
	asks bool
}

// registerV1 registers the operations of /api/v1 and their OpenAPI document.
func (h *Handler) registerV1() {
	c := huma.DefaultConfig("Linnet management API", apiVersion)
	c.Info.Description = "Monitor and manage a running Linnet broker. Authenticate with HTTP Basic authentication, or with an API key as a bearer token."
	c.Info.License = &huma.License{Name: "Apache-2.0", URL: "https://www.apache.org/licenses/LICENSE-2.0"}
	c.OpenAPIPath, c.DocsPath, c.SchemasPath, c.CreateHooks = "/api/v1/openapi", "", "", nil
	c.RejectUnknownQueryParameters = true
	c.Components.Schemas = huma.NewMapRegistry("#/components/schemas/", schemaName)
	c.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		"basic": {Type: "http", Scheme: "basic", Description: "A username and password, or any username with an API key as the password."},
		"key":   {Type: "http", Scheme: "bearer", Description: "An API key with one of the listed scopes, or a scope that includes it. With single sign-on, a JWT from the identity provider can be used instead."},
	}
	c.Transformers = append(c.Transformers, shortenProblems)
	c.Formats = maps.Clone(c.Formats)
	for name, f := range c.Formats {
		c.Formats[name] = huma.Format{Marshal: f.Marshal, Unmarshal: func(text []byte, v any) error {
			text, err := checkBody(text)
			if err != nil {
				return err
			}
			return f.Unmarshal(text, v)
		}}
	}
	h.api = humago.New(h.mux, c)
	for _, group := range h.operationGroups() {
		group.register(h.api)
	}
}

// operationGroup is a set of related operations, with the dependencies that they need.
type operationGroup interface{ register(huma.API) }

func (h *Handler) operationGroups() []operationGroup {
	o := &h.options
	users := &userAPI{server: o.Server, userFile: o.UserFile}
	clients := &clientAPI{server: o.Server, principal: o.Principal, scans: h.scans, recorder: h.recorder, bans: o.Bans}
	return []operationGroup{
		clients,
		&logAPI{recorder: h.recorder},
		&statsAPI{server: o.Server, recorder: h.recorder},
		&trafficAPI{server: o.Server, traffic: h.traffic},
		&payloadAPI{payloads: o.Payloads},
		&retainedAPI{server: o.Server, keys: o.Keys, log: h.log},
		&browseAPI{browser: h.browser, scans: h.scans},
		&historyAPI{server: o.Server, payloads: o.Payloads, browser: h.browser},
		&delayedAPI{server: o.Server},
		&publishAPI{server: o.Server},
		h.node,
		&keyAPI{keys: o.Keys, logins: h.tenantLogins, tenants: o.Server.Tenants()},
		&tenantAPI{tenants: o.Server.Tenants(), requests: &h.tenantRequests, logins: h.tenantLogins, log: h.log},
		&banAPI{server: o.Server, bans: o.Bans, hasTenants: o.Server.Tenants() != nil},
		&bridgeAPI{bridges: o.Bridges, refused: o.Refused, webhooks: o.Webhooks, sources: o.Sources},
		&ruleAPI{rules: o.Rules, ruleFile: o.RuleFile},
		&configListAPI{file: o.Lists, list: "bridges", one: "Bridge", many: "Bridges"},
		&configListAPI{file: o.Lists, list: "history", one: "History", many: "Histories"},
		&configListAPI{file: o.Lists, list: "consumers", one: "Consumer", many: "Consumers"},
		&consumerAPI{server: o.Server, recorder: h.recorder},
		&clusterAPI{cluster: o.Cluster},
		users,
		&diagnosisAPI{
			server: o.Server, explain: o.Explain, principal: o.Principal, recorder: h.recorder,
			alarms: o.Alarms, bridges: o.Bridges, rules: o.Rules,
		},
		h.streams,
		&extensionAPI{handler: h, users: users, clients: clients},
	}
}

// schemaName returns the name of a type in the OpenAPI document. It is the name of the Go type without
// the suffix View, so renaming a type renames it in generated clients.
func schemaName(t reflect.Type, hint string) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if strings.Contains(t.PkgPath(), "/cmd/linnet/internal/identity/user") { // the user database has its own User, Rule and so on
		return "Database" + huma.DefaultSchemaNamer(t, hint)
	}
	return strings.TrimSuffix(huma.DefaultSchemaNamer(t, hint), "View")
}

// largeBodyTimeout is the time allowed for receiving a body if the size limit is raised.
const largeBodyTimeout = 5 * time.Minute

// register registers an operation, with a check of its scope.
func register[I, O any](a huma.API, op operation, f func(context.Context, *I) (*O, error)) {
	if _, has := reflect.TypeFor[I]().FieldByName("Body"); has {
		op.errors = append(op.errors, http.StatusBadRequest, http.StatusUnsupportedMediaType)
	}
	huma.Register(a, op.describe(a), func(ctx context.Context, in *I) (*O, error) {
		if !viewOf(ctx).active() { // the body may have arrived long after the login was checked
			return nil, huma.Error403Forbidden(errTenantInactive.Error())
		}
		return f(ctx, in)
	})
}

// selectors are the query parameters that narrow what a request applies to.
var selectors = []string{
	"address", "client_id", "connected", "filter", "group", "id", "ip", "listener", "machine", "network", "publisher", "remote", "role",
	"search", "serial", "subject", "tenant", "topic", "username",
}

// emptySelector returns the name of a selector that is present but empty, or "". Ignoring such a value, which usually comes
// from an unset variable, would select everything. Only a listing may have an empty search, as a search box sends it.
func emptySelector(ctx huma.Context) string {
	path := ctx.Operation().Path
	if path == "/api/v1/why" || path == "/api/v1/access/explain" { // their parameters describe a case
		return ""
	}
	address := ctx.URL()
	query := address.Query()
	for _, p := range ctx.Operation().Parameters {
		isSearchBox := p.Name == "search" && ctx.Method() == http.MethodGet
		if p.In == "query" && slices.Contains(selectors, p.Name) && slices.Contains(query[p.Name], "") && !isSearchBox {
			return p.Name
		}
	}
	return ""
}

func (op *operation) describe(a huma.API) huma.Operation {
	scope := op.scope
	var reading time.Duration // 0 selects huma's default of 5 s
	if op.maxBody > 0 {
		reading = largeBodyTimeout
	}
	described := huma.Operation{
		OperationID: op.id, Method: op.method, Path: "/api/v1" + op.path, Tags: []string{op.tag},
		Summary: op.summary, Description: op.description, DefaultStatus: op.status,
		MaxBodyBytes: op.maxBody, BodyReadTimeout: reading,
		Errors: append([]int{
			http.StatusUnauthorized, http.StatusForbidden, http.StatusUnprocessableEntity, http.StatusTooManyRequests,
		}, op.errors...),
		Security: []map[string][]string{{"basic": {}}, {"key": {string(scope)}}},
		Middlewares: huma.Middlewares{acceptTimes(a), func(ctx huma.Context, next func(huma.Context)) {
			if !identityOf(ctx.Context()).may(scope) {
				_ = huma.WriteErr(a, ctx, http.StatusForbidden, missingScope(scope)) // the client is gone, so there is nobody to report the error to
				return
			}
			addAudit(ctx.Context(), slog.String("operation", op.id))
			if name := emptySelector(ctx); name != "" {
				_ = huma.WriteErr(a, ctx, http.StatusUnprocessableEntity, "the parameter "+name+" is empty; give it a value, or omit it") // as above
				return
			}
			if op.readOnly {
				skipAudit(ctx.Context())
			}
			next(ctx)
		}},
	}
	if confinedRoutes[op.method+" "+described.Path] {
		described.Extensions = map[string]any{"x-tenant-access": true}
	}
	if op.edits != nil {
		op.edits.describe(a, &described)
	}
	if op.asks {
		describeAsking(a, &described)
	}
	return described
}

// writeProblem sends an error from a middleware, outside an operation's function.
func writeProblem(a huma.API, ctx huma.Context, err error) {
	p, ok := errors.AsType[huma.StatusError](err)
	if !ok {
		p, _ = errors.AsType[huma.StatusError](problemOf(err)) // problemOf always returns a StatusError
	}
	_ = huma.WriteErr(a, ctx, p.GetStatus(), p.Error()) // the client is gone, so there is nobody to report the error to
}

// problemOf converts a server error to a response. A request that is not JSON has
// already been answered with 400; here, a request that parses but has an invalid
// value gets 422, as it does when the schema forbids the value.
func problemOf(err error) error {
	if p, ok := errors.AsType[huma.StatusError](err); ok {
		return p
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, mqtt.ErrNoSession), errors.Is(err, errNoSuchKey), errors.Is(err, ErrNoBridge), errors.Is(err, ErrNotRefused), errors.Is(err, mqtt.ErrNoTenant):
		return huma.Error404NotFound(err.Error())
	case errors.Is(err, errTenantsOff):
		return huma.Error501NotImplemented(err.Error())
	case errors.Is(err, mqtt.ErrNotConnected), errors.Is(err, mqtt.ErrManyWatches), errors.Is(err, mqtt.ErrTenantExists):
		return huma.Error409Conflict(err.Error())
	case errors.Is(err, mqtt.ErrServerClosed), errors.Is(err, scan.ErrBusy), errors.Is(err, ErrNotReplicated),
		errors.Is(err, mqtt.ErrStoreFull), errors.Is(err, mqtt.ErrStoreDown):
		return huma.Error503ServiceUnavailable(err.Error())
	}
	if errors.Is(err, packets.ErrPacketTooLarge) {
		return huma.NewError(http.StatusRequestEntityTooLarge, err.Error())
	}
	if _, failed := errors.AsType[*fs.PathError](err); failed || errors.Is(err, errInternal) {
		return huma.Error500InternalServerError(err.Error())
	}
	return huma.Error422UnprocessableEntity(err.Error())
}

// PageInput holds the pagination parameters. It is exported because huma reads the
// fields of embedded structs only if those structs are exported.
type PageInput struct {
	Cursor string `query:"cursor" maxLength:"100000" doc:"The value of next from the previous page. Omit for the first page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"The maximum number of results."`
}

// body is a response with a JSON body.
type body[T any] struct{ Body T }

func respond[T any](v T) *body[T] { return &body[T]{Body: v} }
