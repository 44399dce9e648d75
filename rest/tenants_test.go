package rest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// tenantByUsername takes a client's tenant from a username such as of-acme.
type tenantByUsername struct{}

func (tenantByUsername) ResolveTenant(cl *mqtt.Client) (string, error) {
	_, tenant, _ := strings.Cut(cl.Username(), "of-")
	return tenant, nil
}

// MountPoint gives two clients a mount point, which the ACL sees for one of them.
func (tenantByUsername) MountPoint(cl *mqtt.Client) (prefix string, inACL bool, err error) {
	if strings.HasPrefix(cl.LocalID(), "mounted") {
		prefix = "m/"
	}
	return prefix, cl.LocalID() == "mounted-acl", nil
}

// otherTenant begins with the name of the tenant acme. Everything that acme must not see contains "hidden".
const otherTenant = "acme-hidden"

// newTenantAPI has the empty tenants acme and otherTenant, and the account "customer" of acme.
func newTenantAPI(t *testing.T) *testAPI {
	t.Helper()
	return newReservingAPI(t, false)
}

// newReservingAPI is newTenantAPI with the option to reserve billing/#.
func newReservingAPI(t *testing.T, reserves bool) *testAPI {
	t.Helper()
	store, err := memory.NewStore(storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	server := mqtttest.NewServerWith(t, &mqtt.Options{
		Tenants: true, SysTopicResendInterval: -1, Store: store, MessageHistories: []mqtt.MessageHistory{{Name: "hidden", Filters: []string{"#"}}},
	}, tenantByUsername{})
	a := newTestAPIWith(t, server, func(o *Options) {
		o.Payloads, o.Metrics, o.Profiles = new(payload.Decoder), http.NotFoundHandler(), http.NotFoundHandler()
		o.Accounts = []Account{{Name: "customer", Password: "password", Scopes: []apitypes.Scope{apitypes.ScopeAdmin}, Tenant: "acme"}}
		o.Reserved = func(filter string, _ bool) bool { return reserves && topics.Overlaps("billing/#", filter) }
		o.Explain = func(_ context.Context, q AccessQuestion) (apitypes.AccessAnswer, error) {
			return apitypes.AccessAnswer{Decision: "deny", Rule: "hidden rule for " + q.ClientID + " on " + q.Topic}, nil
		}
	})
	for _, name := range []string{"acme", otherTenant} {
		a.expect("POST /tenants", `{"name":"`+name+`"}`, 201, `"state":"active"`)
	}
	return a
}

// expect sends a request such as "GET /tenants", and checks its status and a part of its response, which it returns.
func (a *testAPI) expect(request, body string, status int, part string, change ...func(*http.Request)) string {
	a.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	got, text := a.text(method, "/api/v1"+path, body, change...)
	if got != status || !strings.Contains(text, part) {
		a.t.Errorf("%s %s: got %d %.1000s, want %d %s", request, body, got, text, status, part)
	}
	return text
}

func (a *testAPI) keyOf(tenant string) func(*http.Request) {
	a.t.Helper()
	return as(want[newKey](a, 201, "POST", "/api/v1/keys", `{"name":"k","scopes":["admin"],"tenant":"`+tenant+`"}`).Token)
}

func (a *testAPI) clientOf(tenant, clientID string) *mqtttest.Client {
	a.t.Helper()
	pk := mqtttest.Login(clientID, "of-"+tenant, "")
	pk.Properties.SessionExpiryInterval, pk.KeepAlive, pk.WillFlag, pk.Will = 3600, 0, true, packets.Will{Topic: "will"}
	return mqtttest.Dial(a.t, a.server, pk)
}

func TestManageTenants(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	a.clientOf("acme", "c")
	a.clientOf("", "operator").Publish("used/t", "x", 1, true)
	for _, step := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"POST /tenants", `{"name":"acme"}`, 409, "already exists"},
		{"POST /tenants", `{"name":"a/b"}`, 422, "not a valid tenant name"},
		{"POST /tenants", `{"name":"used"}`, 428, "adopt"},
		{"POST /tenants", `{"name":"used","adopt":true,"quota":{"connections":3}}`, 201, `"limits":{"connections":3,`},
		{"PATCH /tenants/used", `{"quota":{"sessions":-1}}`, 200, `"quota":{"connections":3,"sessions":-1,`},
		{"PATCH /tenants/used", `{"suspended":true,"quota":{"connections":0}}`, 200, `"suspended","quota":{"connections":0,"sessions":-1,`},
		{"PATCH /tenants/used", `{}`, 200, `"suspended"`},
		{"PATCH /tenants/used", `{"quota":{"sessions":-2}}`, 422, "sessions"},
		{"PATCH /tenants/none", `{}`, 404, "no such tenant"},
		{"GET /tenants?limit=2", "", 200, `"next":"acme-hidden/","total":3`},
		{"GET /tenants?cursor=acme-hidden/", "", 200, `"tenants":[{"name":"used"`},
		{"GET /tenants?search=ACME", "", 200, `"total":2`},
		{"GET /tenants/acme", "", 200, `"usage":{"connections":1,`},
		{"GET /clients?tenant=acme&sort=client_id", "", 200, `"total":1`},
		{"POST /keys", `{"name":"k","scopes":["read"],"tenant":"none"}`, 404, "no such tenant"},
		{"POST /keys", `{"name":"k","scopes":["read"],"tenant":""}`, 422, "tenant"},
		{"GET /keys", "", 200, `"keys":[]`},
		{"DELETE /tenants/used", "", 204, ""},
		{"DELETE /tenants/used", "", 404, ""},
		{"GET /changes", "", 200, "deleteTenant"},
	} {
		a.expect(step.request, step.body, step.status, step.want)
	}
}

func TestOperatorDiagnosesTenant(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	for _, tt := range []struct{ clientID, full, inACL string }{{"c", "acme/t", "t"}, {"mounted", "acme/m/t", "t"}, {"mounted-acl", "acme/m/t", "m/t"}} {
		query, rule := "?client_id=@acme/"+tt.clientID+"&topic="+tt.full, "hidden rule for "+tt.clientID+" on "+tt.inACL
		steps := a.stream(t, "/api/v1/trace"+query)
		c := a.clientOf("acme", tt.clientID)
		c.Publish("t", "x", 1, false)
		for _, name := range []string{"received", "authorized", "routed"} {
			if s := nextAs[traceStep](steps, "step"); s.Step != name || s.Topic != tt.full || name == "authorized" && s.Reason != rule {
				t.Fatalf("%s: got %+v", name, s)
			}
		}
		a.expect("GET /access/explain"+query+"&action=publish", "", 200, rule)
		a.expect("GET /why"+query, "", 200, rule)
		c.Subscribe("t", 1)
		a.expect("GET /why"+query+"&publisher=@acme/c", "", 200, `"verdict":"delivered"`)
	}
	a.expect("GET /why?client_id=@acme/c&topic=t", "", 200, "which begin with acme/")
	a.expect("GET /access/explain?action=subscribe&client_id=@acme/new&topic=$share/g/acme/t", "", 200, "rule for new on $share/g/t")
}

func TestNewTenantInheritsNothing(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	key, otherKey := a.keyOf("acme"), a.keyOf(otherTenant)
	login, err := a.handler.LogIn(&http.Request{Header: http.Header{}}, "customer", "password")
	if err != nil || a.handler.Unseal("token", login.Seal("token")).Tenant() != "acme" {
		t.Fatal(err)
	}
	a.expect("GET /topics/tree", "", 200, "", key) // starts recording live messages
	stream := a.stream(t, "/api/v1/events?event=disconnected", key)
	old := a.clientOf("acme", "old")
	old.Publish("old", "old", 1, true)
	old.Disconnect(packets.CodeSuccess)
	nextAs[clientEvent](stream, "disconnected")
	a.expect("GET /connections/ended", "", 200, "@acme/old")

	a.expect("DELETE /tenants/acme", "", 204, "")
	if name, _ := stream.next(); name != "cut" {
		t.Errorf("the stream continues with %q", name)
	}
	a.expect("POST /tenants", `{"name":"acme"}`, 201, "")
	a.expect("GET /clients", "", 401, "", key)
	a.expect("GET /clients", "", 200, "", otherKey)
	if login.Valid() || a.handler.Unseal("token", login.Seal("token")) != nil {
		t.Error("the login of the deleted tenant is valid")
	}
	a.expect("GET /connections/ended", "", 200, `"connections":[]`)
	a.expect("GET /connections/clients", "", 200, `"clients":[]`)
	a.expect("GET /topics/tree", "", 200, `"levels":[]`, a.keyOf("acme"))
}

func TestReservedTopics(t *testing.T) {
	t.Parallel()
	a := newReservingAPI(t, true)
	key, operator, device := a.keyOf("acme"), a.clientOf("", "operator"), a.clientOf("acme", "c")
	device.Subscribe("billing/#", 1)
	stream := a.stream(t, "/api/v1/trace?topic=%23&payload=true", key)
	operator.Publish("acme/billing/plan", "secret", 1, true)
	operator.Publish("$delayed/3600/acme/billing/plan", "secret", 1, false)
	device.Message()
	device.Publish("last", "open", 1, true)
	for data := ""; !strings.Contains(data, `"topic":"last"`); {
		if _, data = stream.next(); data == "" || strings.Contains(data, "c2VjcmV0") || strings.Contains(data, "secret") {
			t.Fatalf("the trace has %q", data)
		}
	}
	for request, status := range map[string]int{
		"GET /history": 200, "GET /clients/c/queue": 200, "GET /history/curve?topic=billing/plan": 403, "GET /topics/search?search=secret": 200,
		"DELETE /history?filter=%23": 403, "DELETE /history?filter=last": 200, "DELETE /retained?filter=%23": 200, "POST /retained/import": 403,
		fmt.Sprint("DELETE /delayed/", a.server.Tenants().Get("acme").DelayedIDs()[0]): 403,
	} {
		body := ""
		if strings.HasPrefix(request, "POST") {
			body = `{"topic":"billing/plan","payload":"gold"}`
		}
		if text := a.expect(request, body, status, "", key); strings.Contains(text, "secret") {
			t.Errorf("%s returns %s", request, text)
		}
	}
	for _, request := range []string{"POST /clients/c/purge", "POST /queues/purge"} {
		a.expect(request, `{"filter":"billing/+"}`, 403, "reserved", key)
		a.expect(request, `{"filter":"last"}`, 200, "", key)
	}
	a.expect("POST /clients/c/purge", `{}`, 403, "reserved", key)
	a.expect("POST /publish", `{"topic":"$delayed/1/billing/plan"}`, 403, "reserved", key)
	for _, path := range []string{"/history", "/retained", "/delayed"} {
		a.expect("GET "+path, "", 200, "secret")
	}
}

func TestTenantCannotDeleteQueuedReservedMessages(t *testing.T) {
	t.Parallel()
	a := newReservingAPI(t, true)
	key, operator := a.keyOf("acme"), a.clientOf("", "operator")
	a.clientOf("acme", "billed").Subscribe("#", 1)
	a.clientOf("acme", "other").Subscribe("open", 1)
	operator.Publish("acme/open", "x", 1, false)
	operator.Publish("acme/billing/plan", "x", 1, false)
	a.expect("DELETE /clients/billed", "", 403, "reserved", key)
	a.expect("DELETE /clients?connected=true", "", 200, `"deleted":1`, key)
	a.expect("DELETE /clients/@acme%2Fbilled", "", 204, "")
}

func TestEmptySelectorIsRefused(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	a.clientOf("acme", "c")
	for _, request := range []string{"DELETE /clients?connected=true&tenant=", "DELETE /clients?connected=true&search=", "DELETE /delayed?filter=a&username", "GET /retained?filter="} {
		a.expect(request, "", 422, "is empty")
	}
	a.expect("GET /clients?sort=client_id&search=&cursor=", "", 200, `"total":1`)
}

func TestTopicsTenantLimitsOperators(t *testing.T) {
	t.Parallel()
	for quota, topic := range map[string]string{"retained_bytes": "acme/t", "history_bytes": "acme/t", "delayed_bytes": "$delayed/60/acme/t"} {
		a := newTenantAPI(t)
		a.expect("PATCH /tenants/acme", `{"quota":{"`+quota+`":1}}`, 200, "")
		if err := a.server.Publish(topic, []byte("x"), true, 1); err == nil || !strings.Contains(err.Error(), quota) {
			t.Errorf("%s: got %v", quota, err)
		}
		a.expect("POST /publish", `{"topic":"`+strings.Replace(topic, "acme/", "", 1)+`","payload":"x","retain":true}`, 429, quota, a.keyOf("acme"))
		a.expect("GET /tenants/acme", "", 200, `"messages":0,"bytes":0`)
	}
}

func TestImportWaitsForTheRate(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	a.expect("PATCH /tenants/acme", `{"quota":{"messages_per_second":50}}`, 200, "")
	var lines strings.Builder
	for i := range 60 {
		fmt.Fprintf(&lines, `{"topic":"t/%d","payload":"x"}`+"\n", i)
	}
	a.expect("POST /retained/import", lines.String(), 200, `"stored":60`, a.keyOf("acme"))
}

func TestTenantsWildcardOmitsDollarTopics(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	a.clientOf("acme", "c").Subscribe("#", 0)
	a.expect("GET /why?client_id=@acme/c&topic=acme/$x/y", "", 200, "none of the client's subscriptions")
	a.expect("GET /subscriptions?topic=acme/$x/y", "", 200, `"subscriptions":[]`)
}

func TestGroupNoticesWorkersInATenant(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	if _, err := a.server.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Filter: "jobs"}); err != nil {
		t.Fatal(err)
	}
	a.clientOf("acme", "c").Subscribe("$share/g/jobs", 1)
	a.expect("GET /consumers/g", "", 200, `"other_subscriptions":["$share/g/acme/jobs"]`)
}
