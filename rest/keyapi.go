package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// keyList lists all API keys.
type keyList struct {
	Keys []apitypes.Key `json:"keys" nullable:"false"`
}

// newKey is a newly created key with its token.
type newKey struct {
	apitypes.Key
	Token string `json:"token" doc:"The secret to authenticate with. It is returned only once and is not stored."`
}

type createKeyInput struct {
	Body struct {
		Name    string           `json:"name" minLength:"1" maxLength:"100"`
		Scopes  []apitypes.Scope `json:"scopes" minItems:"1" maxItems:"6" enum:"metrics,inspect,read,publish,admin,certificates" nullable:"false"`
		Tenant  *string          `json:"tenant,omitempty" minLength:"1" maxLength:"256" nullable:"false" doc:"Confines the API key to this tenant, which must exist."`
		Expires time.Time        `json:"expires,omitzero"`
	}
}

type keyInput struct {
	ID string `path:"id" maxLength:"64"`
}

// keyAPI implements the operations for API keys.
type keyAPI struct {
	keys    *Keys
	logins  *tenantLogins
	tenants *mqtt.Tenants // nil if they are disabled
}

func (api *keyAPI) register(a huma.API) {
	register(a, operation{
		id: "listKeys", method: http.MethodGet, path: "/keys", scope: apitypes.ScopeAdmin, tag: "keys", summary: "List API keys",
	}, func(context.Context, *struct{}) (*body[keyList], error) {
		list := keyList{Keys: []apitypes.Key{}}
		if api.keys != nil {
			list.Keys = api.keys.List()
		}
		return respond(list), nil
	})
	register(a, operation{
		id: "createKey", method: http.MethodPost, path: "/keys", scope: apitypes.ScopeAdmin, tag: "keys", summary: "Create an API key",
		status: http.StatusCreated, errors: []int{http.StatusNotFound, http.StatusNotImplemented},
	}, api.createKey)
	register(a, operation{
		id: "revokeKey", method: http.MethodDelete, path: "/keys/{id}", scope: apitypes.ScopeAdmin, tag: "keys", asks: true,
		summary: "Revoke an API key immediately", errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *keyInput) (*struct{}, error) {
		addAudit(ctx, slog.String("key", in.ID))
		keys := slices.DeleteFunc(api.logins.keys.List(), func(k apitypes.Key) bool { return k.ID != in.ID })
		if err := Confirm(ctx, KeyRevocations(keys)); err != nil {
			return nil, err
		}
		return nil, problemOf(api.logins.keys.Revoke(in.ID))
	})
}

// KeyRevocations returns the effect of revoking API keys.
func KeyRevocations(keys []apitypes.Key) apitypes.Effect {
	var names []string
	for i := range keys {
		names = append(names, keys[i].ID+" ("+keys[i].Name+")")
	}
	return apitypes.KeysRevoked.Counting(int64(len(keys)), strings.Join(names, ", "))
}

func (api *keyAPI) createKey(ctx context.Context, in *createKeyInput) (*body[newKey], error) {
	if api.keys == nil {
		return nil, huma.Error501NotImplemented("API keys are disabled because no file is configured to store them")
	}
	tenant := ""
	if in.Body.Tenant != nil {
		tenant = *in.Body.Tenant
		addAudit(ctx, slog.String("tenant", tenant))
	}
	t, err := api.findTenant(tenant)
	if err != nil {
		return nil, problemOf(err)
	}
	who := identityOf(ctx)
	key, token, err := api.keys.create(who, tenant, api.logins.newKeyBinding(t), in.Body.Name, in.Body.Scopes, in.Body.Expires)
	if err != nil {
		return nil, problemOf(err)
	}
	if t.Deleted() { // afterward, so that a concurrent deletion cannot miss the key
		return nil, problemOf(errors.Join(mqtt.ErrNoTenant, api.keys.Revoke(key.ID)))
	}
	if !api.keys.stillValid(who) { // the same for the caller's account
		_ = api.keys.Revoke(key.ID) // it may be gone already, and nobody has its token
		return nil, huma.Error401Unauthorized("this login has ended")
	}
	addAudit(ctx, slog.String("key", key.ID), slog.String("name", key.Name), slog.Any("scopes", key.Scopes))
	return respond(newKey{key, token}), nil
}

// findTenant returns nil for an empty name.
func (api *keyAPI) findTenant(name string) (*mqtt.Tenant, error) {
	switch {
	case name == "":
		return nil, nil
	case api.tenants == nil:
		return nil, errTenantsOff
	}
	if t := api.tenants.Get(name); t != nil {
		return t, nil
	}
	return nil, mqtt.ErrNoTenant
}
