package rest

import (
	"net/http"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func asCustomer(r *http.Request) { r.SetBasicAuth("customer", "password") }

// withKeyFileOf returns an API for a server, with the key file and the accounts of another one.
func withKeyFileOf(a *testAPI, server *mqtttest.Server) *testAPI {
	keys, err := OpenKeys(a.keys.path)
	if err != nil {
		a.t.Fatal(err)
	}
	return newTestAPIWith(a.t, server, func(o *Options) { o.Keys, o.Accounts = keys, a.handler.options.Accounts })
}

func TestLoginsDoNotOpenALaterTenant(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	key := a.keyOf("acme")
	store, _ := memory.NewStore(storage.Options{}) // as restored from a backup without the tenant
	restored := withKeyFileOf(a, mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true, Store: store}))
	restored.expect("POST /tenants", `{"name":"acme"}`, 201, "")
	restored.expect("GET /clients", "", 403, "earlier tenant", key)
	restored.expect("GET /clients", "", 403, "earlier tenant", asCustomer)
	restored.expect("GET /tenants/acme", "", 200, `"api_keys":0`)

	a.expect("GET /tenants/acme", "", 200, `"api_keys":1`, asCustomer)
	a.expect("DELETE /tenants/acme", "", 204, "")
	a.expect("POST /tenants", `{"name":"acme"}`, 201, "")
	a.expect("GET /keys", "", 200, `"keys":[]`)
	refusal := a.expect("GET /clients", "", 403, "earlier tenant", asCustomer)
	a.expect("DELETE /keys/"+regexp.MustCompile(`account-\w+`).FindString(refusal), "", 204, "")
	a.expect("GET /clients", "", 200, "", setCustomerPassword(a, "new customer"))
}

func TestKeysWithoutTenantID(t *testing.T) {
	t.Parallel()
	for created, status := range map[time.Duration]int{0: 200, -time.Hour: 403} {
		a := newTenantAPI(t)
		key := a.keyOf("acme")
		text, _ := os.ReadFile(a.keys.path)
		text = regexp.MustCompile(`"tenant_id"`).ReplaceAll(text, []byte(`"ignored"`))
		text = regexp.MustCompile(`"created": ".*"`).ReplaceAll(text, []byte(time.Now().Add(created).Format(`"created": "`+time.RFC3339+`"`)))
		os.WriteFile(a.keys.path, text, 0o600)
		a.handler.Close()
		withKeyFileOf(a, a.server).expect("GET /clients", "", status, "", key)
	}
}

func TestLoginsSurviveARestartWithoutStore(t *testing.T) {
	t.Parallel()
	first := newTestAPI(t, func(o *Options) {
		o.Accounts = []Account{{Name: "customer", Password: "password", Scopes: []apitypes.Scope{apitypes.ScopeAdmin}, Tenant: "acme"}}
	})
	var key func(*http.Request)
	for range 2 {
		a := withKeyFileOf(first, mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true}))
		if a.expect("POST /tenants", `{"name":"acme"}`, 201, ""); key == nil {
			key = a.keyOf("acme")
		}
		a.expect("GET /clients", "", 200, "", key)
		a.expect("GET /clients", "", 200, "", asCustomer)
	}
}

func TestAccountsThatAreNewerThanARestoredKeyFile(t *testing.T) {
	t.Parallel()
	for restoredAt, status := range map[*time.Time]int{nil: 200, new(time.Now()): 403} {
		store, _ := memory.NewStore(storage.Options{})
		first := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true, Store: store}), func(o *Options) {
			o.Accounts = []Account{{Name: "customer", Password: "password", Scopes: []apitypes.Scope{apitypes.ScopeAdmin}, Tenant: "acme"}}
			o.RestoredAt = func() *time.Time { return restoredAt }
		})
		first.handler.Close()
		a := withKeyFileOf(first, first.server)
		a.expect("POST /tenants", `{"name":"acme"}`, 201, "")
		a.expect("GET /clients", "", status, "", asCustomer)
		a.expect("DELETE /keys/"+accountEntryID("customer", "acme"), "", 204, "")
		a.expect("GET /clients", "", status, "", asCustomer)
		a.expect("GET /clients", "", 200, "", setCustomerPassword(a, "new customer"))
	}
}

func TestNewAccountWithTheNameOfAFormerCustomer(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	expect := func(name, tenant string, accepted bool) {
		t.Helper()
		if err := a.handler.tenantLogins.checkNewAccount(name, tenant); (err == nil) != accepted {
			t.Errorf("%s of %q: %v", name, tenant, err)
		}
	}
	expect("customer", "acme", true)
	a.expect("DELETE /tenants/acme", "", 204, "")
	a.expect("POST /tenants", `{"name":"acme"}`, 201, "")
	expect("customer", "acme", false)
	expect("another", "acme", true)
	expect("customer", otherTenant, true)
	expect("customer", "", true)
	a.expect("DELETE /keys/"+accountEntryID("customer", "acme"), "", 204, "")
	expect("customer", "acme", true)
}

func setCustomerPassword(a *testAPI, password string) (login func(*http.Request)) {
	a.t.Helper()
	if err := a.handler.SetAccounts([]Account{{Name: "customer", Password: password, Scopes: []apitypes.Scope{apitypes.ScopeAdmin}, Tenant: "acme"}}); err != nil {
		a.t.Fatal(err)
	}
	return func(r *http.Request) { r.SetBasicAuth("customer", password) }
}

func TestPasswordsOfAFormerCustomerStayRefused(t *testing.T) {
	t.Parallel()
	store, _ := memory.NewStore(storage.Options{})
	for name, options := range map[string]*mqtt.Options{"with a store": {Tenants: true, Store: store}, "without a store": {Tenants: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newTestAPIWith(t, mqtttest.NewServerWith(t, options), func(o *Options) {
				o.Accounts = []Account{{Name: "customer", Password: "password", Scopes: []apitypes.Scope{apitypes.ScopeAdmin}, Tenant: "acme"}}
			})
			a.expect("POST /tenants", `{"name":"acme"}`, 201, "")
			a.expect("GET /clients", "", 200, "", setCustomerPassword(a, "rotated"))
			a.expect("DELETE /tenants/acme", "", 204, "")
			a.expect("POST /tenants", `{"name":"acme"}`, 201, "")
			asNewCustomer := setCustomerPassword(a, "new customer")
			a.expect("DELETE /keys/"+accountEntryID("customer", "acme"), "", 204, "")
			a.expect("GET /clients", "", 200, "", asNewCustomer)
			for _, old := range []string{"password", "rotated"} {
				a.expect("GET /clients", "", 403, "earlier tenant", setCustomerPassword(a, old))
			}
			a.handler.Close()
			a = withKeyFileOf(a, a.server)
			a.expect("GET /clients", "", 403, "earlier tenant", asCustomer)
			a.expect("GET /clients", "", 200, "", setCustomerPassword(a, "new customer"))
		})
	}
}
