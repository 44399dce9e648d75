package rest

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// tenantQuota has the fields of mqtt.TenantQuota.
type tenantQuota struct {
	Connections       int64 `json:"connections"`
	Sessions          int64 `json:"sessions"`
	Subscriptions     int64 `json:"subscriptions"`
	MessagesPerSecond int64 `json:"messages_per_second"`
	BytesPerSecond    int64 `json:"bytes_per_second"`
	QueuedBytes       int64 `json:"queued_bytes"`
	RetainedBytes     int64 `json:"retained_bytes"`
	HistoryBytes      int64 `json:"history_bytes"`
	DelayedBytes      int64 `json:"delayed_bytes"`
}

// quotaChange holds the quotas that a request sets.
type quotaChange struct {
	Connections       *int64 `json:"connections,omitempty" minimum:"-1" nullable:"false"`
	Sessions          *int64 `json:"sessions,omitempty" minimum:"-1" nullable:"false"`
	Subscriptions     *int64 `json:"subscriptions,omitempty" minimum:"-1" nullable:"false"`
	MessagesPerSecond *int64 `json:"messages_per_second,omitempty" minimum:"-1" nullable:"false"`
	BytesPerSecond    *int64 `json:"bytes_per_second,omitempty" minimum:"-1" nullable:"false"`
	QueuedBytes       *int64 `json:"queued_bytes,omitempty" minimum:"-1" nullable:"false"`
	RetainedBytes     *int64 `json:"retained_bytes,omitempty" minimum:"-1" nullable:"false"`
	HistoryBytes      *int64 `json:"history_bytes,omitempty" minimum:"-1" nullable:"false"`
	DelayedBytes      *int64 `json:"delayed_bytes,omitempty" minimum:"-1" nullable:"false"`
}

func (c *quotaChange) encode() []byte {
	text, _ := json.Marshal(c) // numbers always encode
	return text
}

func (c *quotaChange) apply(q *mqtt.TenantQuota) {
	_ = json.Unmarshal(c.encode(), (*tenantQuota)(q)) // both have the same fields
}

// tenantUsage has the fields of mqtt.TenantUsage.
type tenantUsage struct {
	Connections   int64 `json:"connections"`
	Sessions      int64 `json:"sessions"`
	Subscriptions int64 `json:"subscriptions"`
	QueuedBytes   int64 `json:"queued_bytes"`
	RetainedBytes int64 `json:"retained_bytes"`
	HistoryBytes  int64 `json:"history_bytes"`
	DelayedBytes  int64 `json:"delayed_bytes"`
	Messages      int64 `json:"messages" doc:"Messages that the tenant has published since the broker started."`
	Bytes         int64 `json:"bytes" doc:"The size of those messages."`
}

// tenantDetails describes a tenant.
type tenantDetails struct {
	Name      string           `json:"name"`
	ID        string           `json:"id" doc:"An identifier that no other tenant gets, even under the same name."`
	CreatedAt time.Time        `json:"created_at"`
	State     string           `json:"state" enum:"active,suspended,deleting" doc:"deleting means that a deletion is running, or has failed and must be repeated."`
	Quota     tenantQuota      `json:"quota" doc:"The tenant's own quotas. 0 selects the default, and -1 means unlimited."`
	Limits    tenantQuota      `json:"limits" doc:"The quotas in effect. 0 means unlimited."`
	Usage     tenantUsage      `json:"usage"`
	Refused   map[string]int64 `json:"refused" doc:"Refusals by quota since the broker started."`
	Resources map[string]int64 `json:"resources,omitempty" doc:"Everything that the broker holds for the tenant, such as memory_bytes, rule_keys and api_keys. Omitted in lists."`
}

func describeTenant(t *mqtt.Tenant) tenantDetails {
	info := t.Info()
	d := tenantDetails{
		Name: info.Name, ID: t.ID(), CreatedAt: info.CreatedAt.UTC(), State: "active",
		Quota: tenantQuota(info.Quota), Limits: tenantQuota(info.Limits), Usage: tenantUsage(info.Usage), Refused: map[string]int64{},
	}
	maps.Copy(d.Refused, info.Refused)
	if info.Deleting {
		d.State = "deleting"
	} else if info.Suspended {
		d.State = "suspended"
	}
	return d
}

// tenantPage is a page of tenants.
type tenantPage struct {
	Enabled      bool            `json:"enabled" doc:"Whether tenants are enabled."`
	Tenants      []tenantDetails `json:"tenants" nullable:"false" doc:"Sorted by name."`
	Next         string          `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page."`
	Total        int             `json:"total" doc:"The total number of matches."`
	DefaultQuota *tenantQuota    `json:"default_quota,omitempty" doc:"0 means unlimited. Omitted for a login that is confined to a tenant."`
}

type listTenantsInput struct {
	PageInput
	Search string `query:"search" maxLength:"256" doc:"A substring of the name. Case-insensitive."`
}

type tenantInput struct {
	Name string `path:"name" maxLength:"256"`
}

type createTenantInput struct {
	Body struct {
		Name      string      `json:"name" maxLength:"256"`
		Adopt     bool        `json:"adopt,omitempty" doc:"Confirms that existing topics under the name, and their messages, become the tenant's."`
		Suspended bool        `json:"suspended,omitempty"`
		Quota     quotaChange `json:"quota,omitzero" doc:"0 or an omitted field selects the default, and -1 means unlimited."`
	}
}

type changeTenantInput struct {
	Name string `path:"name" maxLength:"256"`
	Body struct {
		Suspended *bool       `json:"suspended,omitempty" nullable:"false" doc:"A suspended tenant keeps its data, but its clients and logins are refused."`
		Quota     quotaChange `json:"quota,omitzero" doc:"0 selects the default, and -1 means unlimited."`
	}
}

// tenantAPI implements the operations for tenants.
type tenantAPI struct {
	tenants  *mqtt.Tenants // nil if they are disabled
	requests *tenantRequests
	logins   *tenantLogins
	log      *slog.Logger
}

func (api *tenantAPI) register(a huma.API) {
	failures := []int{http.StatusNotFound, http.StatusNotImplemented, http.StatusServiceUnavailable}
	register(a, operation{
		id: "listTenants", method: http.MethodGet, path: "/tenants", scope: apitypes.ScopeInspect, tag: "tenants", summary: "List tenants with their quotas and usage",
	}, api.list)
	register(a, operation{
		id: "getTenant", method: http.MethodGet, path: "/tenants/{name}", scope: apitypes.ScopeInspect, tag: "tenants", summary: "Get a tenant", errors: failures,
	}, api.get)
	register(a, operation{
		id: "createTenant", method: http.MethodPost, path: "/tenants", scope: apitypes.ScopeAdmin, tag: "tenants", summary: "Create a tenant", asks: true,
		description: "Returns 409 if the tenant exists, and 428 if topics under its name are in use and adopt is not set.", status: http.StatusCreated,
		errors: []int{http.StatusConflict, http.StatusNotImplemented, http.StatusServiceUnavailable},
	}, api.create)
	register(a, operation{
		id: "changeTenant", method: http.MethodPatch, path: "/tenants/{name}", scope: apitypes.ScopeAdmin, tag: "tenants", asks: true,
		summary: "Change a tenant's quotas, or suspend or resume it", description: "Omitted fields are not changed.", errors: failures,
	}, api.change)
	register(a, operation{
		id: "deleteTenant", method: http.MethodDelete, path: "/tenants/{name}", scope: apitypes.ScopeAdmin, tag: "tenants", summary: "Delete a tenant and its data", asks: true,
		description: "Permanently deletes its sessions, messages, users and API keys. After an error, repeat the request.", errors: failures,
	}, func(ctx context.Context, in *tenantInput) (*struct{}, error) {
		addAudit(ctx, slog.String("tenant", in.Name))
		if api.tenants == nil {
			return nil, problemOf(errTenantsOff)
		}
		if err := confirmComputed(ctx, func() ([]apitypes.Effect, error) { return api.deletionEffects(ctx, in.Name) }); err != nil {
			return nil, err
		}
		return nil, problemOf(api.tenants.Delete(context.WithoutCancel(ctx), in.Name)) // it continues if the caller disconnects
	})
}

func (api *tenantAPI) list(ctx context.Context, in *listTenantsInput) (*body[tenantPage], error) {
	after, valid := strings.CutSuffix(in.Cursor, "/")
	if !valid && in.Cursor != "" {
		return nil, problemOf(mqtt.ErrBadCursor)
	}
	page, search := tenantPage{Enabled: api.tenants != nil, Tenants: []tenantDetails{}}, newSearch(in.Search)
	var all []*mqtt.Tenant
	if v := viewOf(ctx); v.confined() {
		all = append(all, v.tenant)
	} else if page.Enabled {
		all, page.DefaultQuota = api.tenants.All(), new(tenantQuota(api.tenants.DefaultQuota()))
	}
	for _, t := range all {
		if !search.in(t.Name()) {
			continue
		}
		switch page.Total++; {
		case t.Name() <= after:
		case len(page.Tenants) < in.Limit:
			page.Tenants = append(page.Tenants, describeTenant(t))
		default:
			page.Next = page.Tenants[in.Limit-1].Name + "/"
		}
	}
	return respond(page), nil
}

func (api *tenantAPI) get(ctx context.Context, in *tenantInput) (*body[tenantDetails], error) {
	if api.tenants == nil {
		return nil, problemOf(errTenantsOff)
	}
	t, v := api.tenants.Get(in.Name), viewOf(ctx)
	if t == nil || v.confined() && t != v.tenant {
		return nil, problemOf(mqtt.ErrNoTenant)
	}
	resources, err := t.Resources(ctx) // first, since it completes the usage after a restart
	if err != nil {
		api.log.Warn("cannot count all resources of a tenant", "tenant", t.Name(), "err", err)
	}
	d := describeTenant(t)
	d.Resources = resources
	return respond(d), nil
}

func (api *tenantAPI) create(ctx context.Context, in *createTenantInput) (*body[tenantDetails], error) {
	b := &in.Body
	addAudit(ctx, slog.String("tenant", b.Name), slog.Bool("adopt", b.Adopt), slog.Bool("suspended", b.Suspended), slog.String("quota", string(b.Quota.encode())))
	if api.tenants == nil {
		return nil, problemOf(errTenantsOff)
	}
	settings := mqtt.TenantSettings{Suspended: b.Suspended}
	b.Quota.apply(&settings.Quota)
	t, err := api.tenants.Create(ctx, b.Name, settings, b.Adopt)
	if errors.Is(err, mqtt.ErrTopicsInUse) {
		if question, ok := errors.AsType[*Unconfirmed](RequireConfirmation(ctx, apitypes.TopicsAdopted.Of(b.Name+"/"))); ok {
			question.Detail = err.Error() + "; choose another name, or set adopt to give them to the tenant"
			return nil, question
		}
		t, err = api.tenants.Create(ctx, b.Name, settings, true)
	}
	if err != nil {
		return nil, problemOf(err)
	}
	api.logins.reconcile(t.Name())
	return respond(describeTenant(t)), nil
}

func (api *tenantAPI) change(ctx context.Context, in *changeTenantInput) (*body[tenantDetails], error) {
	b := &in.Body
	addAudit(ctx, slog.String("tenant", in.Name))
	if b.Quota != (quotaChange{}) {
		addAudit(ctx, slog.String("quota", string(b.Quota.encode())))
	}
	if b.Suspended != nil {
		addAudit(ctx, slog.Bool("suspended", *b.Suspended))
	}
	if api.tenants == nil {
		return nil, problemOf(errTenantsOff)
	}
	if t := api.tenants.Get(in.Name); t != nil && b.Suspended != nil && *b.Suspended && !t.Info().Suspended {
		if err := Confirm(ctx, apitypes.TenantSuspended.Of(in.Name), apitypes.ClientsDisconnected.Counting(t.Info().Usage.Connections, "")); err != nil {
			return nil, err
		}
	}
	if err := api.tenants.Update(ctx, in.Name, func(s *mqtt.TenantSettings) {
		if b.Quota.apply(&s.Quota); b.Suspended != nil {
			s.Suspended = *b.Suspended
		}
	}); err != nil {
		return nil, problemOf(err)
	}
	if b.Suspended != nil && *b.Suspended {
		api.requests.cancel(in.Name)
	}
	return api.get(ctx, &tenantInput{in.Name})
}

func (api *tenantAPI) deletionEffects(ctx context.Context, name string) ([]apitypes.Effect, error) {
	d, err := api.get(ctx, &tenantInput{name})
	if err != nil {
		return nil, err
	}
	usage, resources := d.Body.Usage, d.Body.Resources
	data := []string{apitypes.Quantity(usage.Sessions, "session"), apitypes.Quantity(resources["users"], "user"), apitypes.Quantity(resources["api_keys"], "API key")}
	for _, stored := range []struct {
		what  string
		bytes int64
	}{{"queued messages", usage.QueuedBytes}, {"retained messages", usage.RetainedBytes}, {"message history", usage.HistoryBytes}, {"delayed messages", usage.DelayedBytes}} {
		if stored.bytes > 0 {
			data = append(data, bytesize.Format(stored.bytes)+" of "+stored.what)
		}
	}
	return []apitypes.Effect{
		apitypes.TenantDeleted.Of(name), apitypes.TenantDataDeleted.Of(strings.Join(data, ", ")), apitypes.ClientsDisconnected.Counting(usage.Connections, ""),
	}, nil
}

func (h *Handler) registerTenantResources() {
	tenants := h.server.Tenants()
	tenants.Register(mqtt.TenantResource{Delete: h.forgetTenant})
	tenants.Register(h.tenantLogins.resource())
	tenants.Register(h.auditor.tenants.resource())
}

// forgetTenant removes what the API holds for a tenant that is being deleted. The audit log is not changed.
func (h *Handler) forgetTenant(_ context.Context, t *mqtt.Tenant) error {
	name := t.Name()
	h.tenantRequests.cancel(name)
	h.recorder.ForgetClients(func(clientID string) bool {
		tenant, _ := mqtt.SplitClientID(clientID)
		return tenant == name
	})
	h.traffic.ForgetValues(name + "/")
	h.browser.ForgetHistory()
	return nil
}
