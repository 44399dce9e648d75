package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// confinedRoutes lists the only routes that accept a login that is confined to a tenant. Add one only if it takes every
// name through viewOf, and has a row in the tests of confined keys.
var confinedRoutes = map[string]bool{
	"GET /api/v1/openapi.json":   true,
	"GET /api/v1/tenants":        true,
	"GET /api/v1/tenants/{name}": true,

	"GET /api/v1/clients":                          true,
	"DELETE /api/v1/clients":                       true,
	"GET /api/v1/clients/{client_id}":              true,
	"DELETE /api/v1/clients/{client_id}":           true,
	"POST /api/v1/clients/{client_id}/disconnect":  true,
	"POST /api/v1/clients/{client_id}/forget":      true,
	"GET /api/v1/clients/{client_id}/queue":        true,
	"POST /api/v1/clients/{client_id}/purge":       true,
	"POST /api/v1/clients/{client_id}/subscribe":   true,
	"POST /api/v1/clients/{client_id}/unsubscribe": true,
	"POST /api/v1/queues/purge":                    true,
	"POST /api/v1/sessions/disconnect":             true,
	"POST /api/v1/sessions/delete":                 true,
	"GET /api/v1/subscriptions":                    true,
	"GET /api/v1/events":                           true,
	"GET /api/v1/consumers":                        true,
	"GET /api/v1/consumers/{name}":                 true,
	"GET /api/v1/trace":                            true,

	"POST /api/v1/publish":            true,
	"POST /api/v1/publish/bulk":       true,
	"GET /api/v1/messages":            true,
	"POST /api/v1/payloads/decode":    true,
	"GET /api/v1/topics":              true,
	"GET /api/v1/topics/tree":         true,
	"GET /api/v1/topics/search":       true,
	"GET /api/v1/retained":            true,
	"DELETE /api/v1/retained":         true,
	"GET /api/v1/retained/message":    true,
	"DELETE /api/v1/retained/message": true,
	"GET /api/v1/retained/export":     true,
	"POST /api/v1/retained/import":    true,
	"GET /api/v1/history":             true,
	"DELETE /api/v1/history":          true,
	"GET /api/v1/history/messages":    true,
	"GET /api/v1/history/curve":       true,
	"GET /api/v1/delayed":             true,
	"DELETE /api/v1/delayed":          true,
	"DELETE /api/v1/delayed/{id}":     true,

	"GET /api/v1/user-database/users":           true,
	"POST /api/v1/user-database/users":          true,
	"GET /api/v1/user-database/users/{name}":    true,
	"PUT /api/v1/user-database/users/{name}":    true,
	"DELETE /api/v1/user-database/users/{name}": true,

	"GET /api/v1/sites":                true,
	"DELETE /api/v1/sites/{client_id}": true,

	"GET /api/v1/certificates":          true,
	"POST /api/v1/certificates":         true,
	"DELETE /api/v1/certificates":       true,
	"GET /api/v1/certificates/ca":       true,
	"GET /api/v1/certificates/refused":  true,
	"POST /api/v1/certificates/readmit": true,
}

// maximumTenantRequests limits the concurrent requests of one tenant, including its streams.
const maximumTenantRequests = 32

var errTenantsOff = errors.New("tenants are disabled; set tenants.enabled to true")

// activeTenant returns a tenant that is neither suspended nor being deleted. tenants may be nil.
func activeTenant(tenants *mqtt.Tenants, name string) (*mqtt.Tenant, error) {
	if tenants == nil {
		return nil, fmt.Errorf("this login is confined to tenant %q, but tenants are disabled", name)
	}
	if t := tenants.Get(name); t != nil {
		switch info := t.Info(); {
		case info.Deleting:
		case info.Suspended:
			return nil, fmt.Errorf("tenant %q is suspended; contact the broker's operator", name)
		default:
			return t, nil
		}
	}
	return nil, fmt.Errorf("tenant %q does not exist; contact the broker's operator", name)
}

// bindTenant ties a newly authenticated identity to its tenant, if it has one. A later tenant with the same name does
// not accept it.
func (h *Handler) bindTenant(who *identity) error {
	if who.tenant == "" || who.view.confined() {
		return nil
	}
	t, err := activeTenant(h.server.Tenants(), who.tenant)
	if err == nil {
		err = h.tenantLogins.check(who, t)
	}
	if err == nil {
		who.view = tenantView{h.server.Tenants(), t, h.options.Reserved}
		who.proof += "\x00" + who.tenant + "\x00" + t.CreatedAt().UTC().Format(time.RFC3339Nano)
	}
	return err
}

// serveConfined handles every request of a login that is confined to a tenant.
func (h *Handler) serveConfined(w *response, r *http.Request, who *identity, pattern string) {
	ctx, done, ok := h.tenantRequests.begin(r.Context(), who.tenant) // before the checks, so that no suspension is missed
	if !ok {
		w.Header().Set("Retry-After", "1")
		writeError(w, r, &httpError{http.StatusTooManyRequests, fmt.Sprintf("the tenant has reached its limit of %d concurrent requests", maximumTenantRequests)})
		return
	}
	defer done()
	switch err := h.bindTenant(who); {
	case err != nil:
		writeError(w, r, &httpError{http.StatusForbidden, err.Error()})
	case !h.options.Keys.stillValid(who):
		writeError(w, r, &httpError{http.StatusUnauthorized, errKeyInvalid.Error()})
	case !confinedRoutes[pattern]:
		writeError(w, r, &httpError{http.StatusForbidden, fmt.Sprintf("this request is available only to operators, and this login is confined to tenant %q", who.tenant)})
	default:
		h.serveRouted(w, r.WithContext(ctx), who)
	}
}

// tenantRequests tracks the running requests of confined logins. The zero value is ready to use.
type tenantRequests struct {
	mu      sync.Mutex
	running map[string]map[*context.CancelCauseFunc]struct{} // by tenant
}

// begin registers a request, unless the tenant has too many.
func (tr *tenantRequests) begin(ctx context.Context, tenant string) (_ context.Context, done func(), ok bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if len(tr.running[tenant]) >= maximumTenantRequests {
		return ctx, nil, false
	}
	if tr.running == nil {
		tr.running = map[string]map[*context.CancelCauseFunc]struct{}{}
	}
	if tr.running[tenant] == nil {
		tr.running[tenant] = map[*context.CancelCauseFunc]struct{}{}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	tr.running[tenant][&cancel] = struct{}{}
	return ctx, func() {
		cancel(nil)
		tr.mu.Lock()
		defer tr.mu.Unlock()
		if delete(tr.running[tenant], &cancel); len(tr.running[tenant]) == 0 {
			delete(tr.running, tenant)
		}
	}, true
}

var errTenantInactive = errors.New("the tenant was suspended or deleted")

// cancel cancels the requests of a tenant.
func (tr *tenantRequests) cancel(tenant string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for cancel := range tr.running[tenant] {
		(*cancel)(errTenantInactive)
	}
}
