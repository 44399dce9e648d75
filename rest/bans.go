package rest

import (
	"context"
	"log/slog"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/compat"
)

// Bans is the list of bans of a broker. It is safe for concurrent use.
type Bans interface {
	// List returns the active bans, newest first.
	List() []apitypes.Ban
	// Add applies bans, replacing any with the same criteria.
	Add(...apitypes.Ban) error
	// Remove deletes the ban with the given criteria; found is false if there is none.
	Remove(apitypes.Ban) (found bool, err error)
}

type banList struct {
	Bans []apitypes.Ban `json:"bans" nullable:"false" doc:"Newest first."`
	PageInfo
}

type addBanInput struct{ Body banRequest }

// banRequest tells "tenant": "", as from an unset variable, from an omitted field.
type banRequest struct {
	apitypes.Ban
	Tenant *string `json:"tenant"`
}

// Schema implements huma.SchemaProvider.
func (banRequest) Schema(r huma.Registry) *huma.Schema {
	return r.Schema(reflect.TypeFor[apitypes.Ban](), true, "")
}

type bulkBan struct {
	ListedClients
	Until  time.Time `json:"until,omitzero" doc:"When the bans end. Default: never."`
	Reason string    `json:"reason,omitempty" maxLength:"1000"`
}

type bannedClients struct {
	Banned int `json:"banned"`
}

type removeBanInput struct {
	ClientID string `query:"client_id" maxLength:"65535"`
	Username string `query:"username" maxLength:"65535"`
	Network  string `query:"network" maxLength:"100"`
	Tenant   string `query:"tenant" maxLength:"64"`
}

// banAPI implements the operations for bans.
type banAPI struct {
	server     *mqtt.Server
	bans       Bans
	hasTenants bool
}

func (api *banAPI) register(a huma.API) {
	bans := &editable{concurrent: true, version: func(ctx huma.Context) (string, error) {
		if api.bans == nil || ctx.Query("limit") != "" { // a page has no ETag
			return "", nil
		}
		// Automatic bans appear all the time and are not edits, so they do not change the ETag.
		return versionOf(slices.DeleteFunc(slices.Clone(api.bans.List()), func(b apitypes.Ban) bool { return b.Automatic }))
	}}
	register(a, operation{
		id: "listBans", method: http.MethodGet, path: "/bans", scope: apitypes.ScopeInspect, tag: "bans", summary: "List active bans", edits: bans,
	}, api.listBans)
	register(a, operation{
		id: "addBan", method: http.MethodPost, path: "/bans", scope: apitypes.ScopeAdmin, tag: "bans", edits: bans, asks: true,
		summary: "Ban clients and disconnect them", description: "Replaces a ban with the same criteria.",
		status: http.StatusNoContent, errors: []int{http.StatusNotImplemented},
	}, api.addBan)
	register(a, operation{
		id: "banListedClients", method: http.MethodPost, path: "/bans/bulk", scope: apitypes.ScopeAdmin, tag: "bans", asks: true,
		summary: "Ban several client IDs", errors: []int{http.StatusNotImplemented},
		description: "Works like addBan for each ID. After an error, some may have been banned; repeat the request.",
	}, api.banListedClients)
	register(a, operation{
		id: "removeBan", method: http.MethodDelete, path: "/bans", scope: apitypes.ScopeAdmin, tag: "bans", edits: bans,
		summary: "Remove the ban with exactly these criteria",
		errors:  []int{http.StatusNotFound, http.StatusNotImplemented},
	}, api.removeBan)
}

func (api *banAPI) listBans(_ context.Context, in *OptionalPageInput) (*body[banList], error) {
	var all []apitypes.Ban
	if search := newSearch(in.Search); api.bans != nil {
		all = slices.DeleteFunc(slices.Clone(api.bans.List()), func(b apitypes.Ban) bool { return !search.in(b.ClientID, b.Username, b.Network, b.Tenant, b.Reason) })
	}
	page, info, err := pageOf(in, all, func(b *apitypes.Ban) string {
		age := strconv.FormatInt(math.MaxInt64-max(0, b.Created.UnixMicro()), 10) // always 19 digits
		return age + strconv.Quote(b.ClientID) + strconv.Quote(b.Username) + b.Network + " " + b.Tenant
	})
	return respond(banList{page, info}), err
}

func (api *banAPI) addBan(ctx context.Context, in *addBanInput) (*apitypes.Warnings, error) {
	b, tenant := in.Body.Ban, in.Body.Tenant
	if tenant != nil {
		b.Tenant = *tenant
	}
	auditBan(ctx, &b)
	if err := api.checkUntil(b.Until); err != nil {
		return nil, err
	}
	owner, _ := mqtt.SplitClientID(b.ClientID)
	if api.hasTenants && owner == "" && tenant != nil && *tenant == "" {
		return nil, huma.Error422UnprocessableEntity("the field tenant is empty; give it a value, or omit it to ban in all tenants")
	}
	b.Created, b.Automatic = time.Time{}, false
	var warnings []string
	if api.hasTenants && owner == "" && b.Tenant == "" && b.ClientID+b.Username != "" {
		warnings = append(warnings, "the ban applies to this name in all tenants; to confine it to one, specify the tenant")
	}
	if err := confirmComputed(ctx, func() ([]apitypes.Effect, error) { return api.banEffects(b) }); err != nil {
		return nil, err
	}
	return Warn(warnings), problemOf(api.bans.Add(b))
}

// checkUntil returns a response unless a ban with that end can be added.
func (api *banAPI) checkUntil(until time.Time) error {
	if api.bans == nil {
		return huma.Error501NotImplemented(compat.ErrNoBans.Error())
	}
	if !until.IsZero() && !until.After(time.Now()) {
		return huma.Error422UnprocessableEntity("the ban has already expired: set until to a future time, or omit it")
	}
	return nil
}

func (api *banAPI) banListedClients(ctx context.Context, in *struct{ Body bulkBan }) (*body[bannedClients], error) {
	ids, b := in.Body.distinct(ctx), apitypes.Ban{Until: in.Body.Until, Reason: in.Body.Reason}
	addAudit(ctx, slog.Time("until", b.Until), slog.String("ban_reason", b.Reason))
	if err := api.checkUntil(b.Until); err != nil {
		return nil, err
	}
	if ids[0] == "" {
		return nil, huma.Error422UnprocessableEntity("client_ids has an empty ID")
	}
	if err := confirmComputed(ctx, func() ([]apitypes.Effect, error) {
		effects, err := api.effectsOn(mqtt.SessionQuery{}, func(id string) bool { _, found := slices.BinarySearch(ids, id); return found })
		return append(effects, apitypes.ClientsBanned.Counting(int64(len(ids)), "")), err
	}); err != nil {
		return nil, err
	}
	all := slices.Repeat([]apitypes.Ban{b}, len(ids))
	for i, id := range ids {
		all[i].ClientID = id
	}
	if err := api.bans.Add(all...); err != nil {
		return nil, problemOf(err)
	}
	return respond(bannedClients{len(ids)}), nil
}

// banEffects describes what a ban does to the connected clients.
func (api *banAPI) banEffects(b apitypes.Ban) ([]apitypes.Effect, error) {
	q, err := (&ClientSelection{Username: b.Username, Address: b.Network, Connected: "true"}).query(tenantView{}, PageInput{})
	if err != nil || b.ClientID+b.Username+b.Network == "" {
		return nil, nil //nolint:nilerr // adding the ban reports it
	}
	q.Tenant = b.Tenant
	return api.effectsOn(q, func(id string) bool { return b.ClientID == "" || b.ClientID == id })
}

// effectsOn describes a ban of the sessions that a query and isBanned select. An ID without a tenant means that ID in all tenants.
func (api *banAPI) effectsOn(q mqtt.SessionQuery, isBanned func(clientID string) bool) ([]apitypes.Effect, error) {
	sessions, err := allSessions(api.server, q)
	sessions = slices.DeleteFunc(sessions, func(s mqtt.SessionInfo) bool {
		_, local := mqtt.SplitClientID(s.ClientID)
		return !isBanned(s.ClientID) && !isBanned(local)
	})
	return []apitypes.Effect{discardedQueues(sessions...), disconnections(sessions)}, err
}

func (api *banAPI) removeBan(ctx context.Context, in *removeBanInput) (*struct{}, error) {
	b := apitypes.Ban{ClientID: in.ClientID, Username: in.Username, Network: in.Network, Tenant: in.Tenant}
	auditBan(ctx, &b)
	if api.bans == nil {
		return nil, huma.Error501NotImplemented(compat.ErrNoBans.Error())
	}
	found, err := api.bans.Remove(b)
	if err == nil && !found {
		return nil, huma.Error404NotFound("no ban has exactly these criteria")
	}
	return nil, problemOf(err)
}

func auditBan(ctx context.Context, b *apitypes.Ban) {
	addAudit(ctx, slog.String("client_id", b.ClientID), slog.String("username", b.Username), slog.String("network", b.Network),
		slog.Time("until", b.Until), slog.String("ban_reason", b.Reason))
	if b.Tenant != "" {
		addAudit(ctx, slog.String("tenant", b.Tenant))
	}
}

// blacklist adapts Options.Bans, which may be nil, to comqtt's blacklist routes.
type blacklist struct{ bans Bans }

// List returns the client identifiers of the bans that have no other criterion.
func (l blacklist) List() (clientIDs []string) {
	if l.bans == nil {
		return nil
	}
	for _, b := range l.bans.List() {
		if b.ClientID != "" && b.Username == "" && b.Network == "" && b.Tenant == "" {
			clientIDs = append(clientIDs, b.ClientID)
		}
	}
	return clientIDs
}

// Add bans a client identifier permanently.
func (l blacklist) Add(ctx context.Context, clientID string) error {
	b := apitypes.Ban{ClientID: clientID}
	auditBan(ctx, &b)
	if l.bans == nil {
		return compat.ErrNoBans
	}
	return l.bans.Add(b)
}

// Remove deletes the ban of a client identifier.
func (l blacklist) Remove(ctx context.Context, clientID string) (found bool, err error) {
	b := apitypes.Ban{ClientID: clientID}
	auditBan(ctx, &b)
	if l.bans == nil {
		return false, compat.ErrNoBans
	}
	return l.bans.Remove(b)
}
