package rest

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/compat"
	"github.com/linnetmq/linnet/test/need"
)

type confinedCall struct {
	path, body string
	status     int
	want       string
}

const otherClient = "/clients/@acme-hidden%2Fc"

// confinedCalls has requests for each operation in confinedRoutes, for the data of populateTenants. Packages userapi
// and sites test their own routes.
var confinedCalls = map[string][]confinedCall{
	"listTenants": {{"/tenants", "", 200, `"total":1}`}},
	"getTenant":   {{"/tenants/acme", "", 200, `"connections":1`}, {"/tenants/acme-hidden", "", 404, ""}},
	"listClients": {
		{"/clients?sort=client_id", "", 200, `"total":1`},
		{"/clients?search=hid&sort=queued", "", 200, `"total":0`},
		{"/clients?tenant=acme-hidden", "", 403, ""},
		{"/clients?recent=true", "", 200, `"total":2`},
		{"/clients?problem=true", "", 200, `"total":0`},
	},
	"getClient":           {{"/clients/c", "", 200, `"topic":"will"`}, {otherClient, "", 404, ""}, {"/clients/hidden", "", 404, ""}},
	"disconnectClient":    {{"/clients/c/disconnect", "{}", 202, ""}, {otherClient + "/disconnect", "{}", 404, ""}},
	"listClientQueue":     {{"/clients/c/queue", "", 200, `"messages"`}, {otherClient + "/queue", "", 404, ""}, {"/clients/hidden/queue", "", 404, ""}},
	"purgeClientQueue":    {{"/clients/c/purge", "{}", 200, `"removed":0`}, {otherClient + "/purge", "{}", 404, ""}, {"/clients/hidden/purge", "{}", 404, ""}},
	"purgeQueues":         {{"/queues/purge", `{"filter":"#"}`, 200, `"removed":0`}},
	"deleteClient":        {{"/clients/c", "", 204, ""}, {otherClient, "", 404, ""}},
	"forgetClient":        {{"/clients/c/forget", "", 409, ""}, {"/clients/@acme-hidden%2Fleft/forget", "", 404, ""}, {"/clients/left/forget", "", 204, ""}},
	"deleteClients":       {{"/clients?tenant=acme-hidden", "", 403, ""}, {"/clients?search=me/", "", 200, `"deleted":0`}, {"/clients?connected=true", "", 200, `"deleted":1`}},
	"deleteListedClients": {{"/sessions/delete", `{"client_ids":["c","hidden","@acme-hidden/c"]}`, 200, `"deleted":1`}},
	"disconnectListedClients": {
		{"/sessions/disconnect", `{"client_ids":["c","hidden","@acme-hidden/c"]}`, 200, `"disconnected":1`},
	},
	"listSubscriptions": {
		{"/subscriptions?sort=at", "", 200, `"total":1`},
		{"/subscriptions?sort=at&search=acme", "", 200, `"total":0`},
		{"/subscriptions?sort=at&search=g/s", "", 200, `"total":1`},
		{"/subscriptions?topic=s", "", 200, `"total":1`},
		{"/subscriptions?filter=$share/g/s", "", 200, `"client_id":"c","filter":"$share/g/s"`},
		{"/subscriptions?client_id=@acme-hidden/c", "", 200, "[]"},
	},
	"subscribeClient": {
		{"/clients/c/subscribe", `{"subscriptions":[{"filter":"x/#"}]}`, 200, `"ok":true`}, {otherClient + "/subscribe", `{"subscriptions":[{"filter":"#"}]}`, 404, ""},
	},
	"unsubscribeClient": {
		{"/clients/c/unsubscribe", `{"filters":["$share/g/s"]}`, 200, `"reason_code":0`}, {otherClient + "/unsubscribe", `{"filters":["$share/g/s"]}`, 404, ""},
	},
	"listConsumerGroups":  {{"/consumers", "", 200, `"name":"acme-jobs"`}},
	"getConsumerGroup":    {{"/consumers/acme-jobs", "", 200, `"tenant":"acme"`}, {"/consumers/acme-hidden-jobs", "", 404, ""}},
	"streamEvents":        {{"/events", "", 200, `"filters":["t"]`}},
	"streamMessages":      {{"/messages?filter=%23&retained=true", "", 200, `"topic":"last"`}},
	"trace":               {{"/trace?topic=%23&payload=true", "", 200, `"topic":"last"`}, {"/trace?client_id=late", "", 200, `"topic":"last"`}},
	"publish":             {{"/publish", `{"topic":"s","retain":true,"payload":"x"}`, 200, `"subscriptions":1`}, {"/publish", `{"topic":"acme-hidden/t","retain":true}`, 200, ""}},
	"publishBulk":         {{"/publish/bulk", `{"messages":[{"topic":"$delayed/3600/acme-hidden/t"},{"topic":"acme","retain":true}]}`, 200, `"failed":0`}},
	"decodePayloads":      {{"/payloads/decode", `{"payloads":[{"payload_base64":"AQ==","format":"cbor"}]}`, 200, `"json":"1"`}},
	"listTopics":          {{"/topics", "", 200, `"path":"t"`}, {"/topics?prefix=acme-hidden/", "", 200, "[]"}},
	"browseTopics":        {{"/topics/tree", "", 200, `"path":"t"`}},
	"searchTopics":        {{"/topics/search", "", 200, `"path":"t"`}, {"/topics/search?search=hid", "", 200, `"topics":[]`}},
	"listRetained":        {{"/retained", "", 200, `"publisher":"c"`}, {"/retained?filter=%2B/t", "", 200, "[]"}},
	"getRetained":         {{"/retained/message?topic=t", "", 200, `"topic":"t"`}, {"/retained/message?topic=acme", "", 404, ""}},
	"deleteRetained":      {{"/retained/message?topic=t", "", 204, ""}, {"/retained/message?topic=acme-hidden/t", "", 404, ""}},
	"clearRetained":       {{"/retained?filter=%23", "", 200, `"deleted":2`}},
	"exportRetained":      {{"/retained/export", "", 200, `"topic":"notice"`}},
	"importRetained":      {{"/retained/import", `{"topic":"acme-hidden/t","payload":"x"}`, 200, `"stored":1`}},
	"readHistory":         {{"/history", "", 200, `"topic":"t"`}, {"/history?format=csv&last=1", "", 200, ",t,1,true,c,"}},
	"listHistoryMessages": {{"/history/messages", "", 200, `"topic":"t"`}, {"/history/messages?order=oldest", "", 200, `"topic":"t"`}},
	"deleteHistory":       {{"/history?filter=%23", "", 200, `"deleted":3`}},
	"getHistoryCurve":     {{"/history/curve?topic=t", "", 200, `"field":"acme"`}, {"/history/curve?topic=acme", "", 200, `"messages":0`}},
	"listDelayed":         {{"/delayed", "", 200, `"total":2`}, {"/delayed?publisher=hidden", "", 200, "[]"}},
	"clearDelayed":        {{"/delayed?username=of-acme-hidden", "", 200, `"deleted":0`}, {"/delayed?filter=%23", "", 200, `"deleted":2`}},
	"deleteDelayed":       {{"/delayed/{acme-hidden/t}", "", 404, ""}, {"/delayed/{acme}", "", 404, ""}, {"/delayed/{acme/t}", "", 204, ""}},
}

// populateTenants gives both tenants the same client and topics, and adds an operator who uses acme's topics too.
func populateTenants(a *testAPI) (other *mqtttest.Client) {
	store := func(c *mqtttest.Client, topic, field string) {
		c.Publish(topic, `{"`+field+`":1}`, 1, true)
		c.Publish("$delayed/3600/"+topic, field, 1, false)
	}
	for _, tenant := range []string{"acme", otherTenant} {
		a.leave(mqtttest.Dial(a.t, a.server, mqtttest.Login("left", "of-"+tenant, "")), "@"+tenant+"/left")
		other = a.clientOf(tenant, "c")
		other.Subscribe("$share/g/s", 0)
		store(other, "t", tenant)
	}
	operator := mqtttest.Dial(a.t, a.server, mqtttest.Login("hidden", "hidden", ""))
	operator.Subscribe("+/s", 0)
	store(operator, "acme", "hidden")
	store(operator, "acme/notice", "public")
	return other
}

// foreignData returns what is outside the tenant acme.
func foreignData(a *testAPI) string {
	var all strings.Builder
	for _, filter := range []string{"%2B", otherTenant + "/%23"} {
		for _, path := range []string{"/retained", "/history", "/delayed"} {
			text, _, _ := strings.Cut(a.expect("GET "+path+"?filter="+filter, "", 200, "hidden"), `"total"`)
			all.WriteString(text)
		}
	}
	all.WriteString(a.expect("GET /subscriptions?search=hidden&sort=at", "", 200, `"total":2`))
	return regexp.MustCompile(`(at|due)":"[^"]*`).ReplaceAllString(all.String(), "") // times are derived from the clock at each request
}

// streamedText causes events outside the tenant and then inside it, and reads a stream until it contains want.
func streamedText(t *testing.T, a *testAPI, c confinedCall, key func(*http.Request)) (text string) {
	stream := a.stream(t, "/api/v1"+c.path, key)
	for _, tenant := range []string{"", otherTenant, "acme"} {
		late := a.clientOf(tenant, "late")
		if tenant != "acme" {
			late.Subscribe("hidden", 0)
			late.Publish("acme", "hidden", 1, false)
			continue
		}
		late.Subscribe("t", 0)
		late.Publish("last", "", 1, false)
	}
	for !strings.Contains(text, c.want) {
		name, data := stream.next()
		if text += data; name == "" {
			t.Fatalf("the stream has ended: %s", text)
		}
	}
	return text
}

func TestConfinedOperations(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for id, op := range operations(newTestAPI(t).handler) {
		calls := confinedCalls[id]
		if confinedRoutes[op.Method+" "+op.Path] != (calls != nil) {
			t.Errorf("%s must be in both confinedRoutes and confinedCalls, or in neither", id)
		}
		if calls == nil {
			continue
		}
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			a := newTenantAPI(t)
			other := populateTenants(a)
			for _, tenant := range []string{"acme", otherTenant} {
				if !strings.Contains(id, "Consumer") {
					break
				}
				if _, err := a.server.AddConsumerGroup(tenant+"-jobs", mqtt.ConsumerGroupOptions{Tenant: tenant, Filter: "jobs"}); err != nil {
					t.Fatal(err)
				}
			}
			key, before := a.keyOf("acme"), foreignData(a)
			for _, c := range calls {
				a.server.DelayedMessages(time.Time{}, 0, func(m *mqtt.DelayedMessage) bool {
					c.path = strings.Replace(c.path, "{"+m.Publish.Topic+"}", fmt.Sprint(m.ID), 1)
					return true
				})
				var text string
				if validCalls[id].stream {
					text = streamedText(t, a, c, key)
				} else {
					text = a.expect(op.Method+" "+c.path, c.body, c.status, c.want, key)
				}
				if echoes := c.status == 404 || strings.Contains(c.body, "hidden"); !echoes && (strings.Contains(text, "hidden") || strings.Contains(text, "acme/")) {
					t.Errorf("%s reveals foreign data or full names: %s", c.path, text)
				}
			}
			if validCalls[id].stream {
				return
			}
			other.Ping()
			if after := foreignData(a); after != before {
				t.Errorf("foreign data has changed from\n%s\nto\n%s", before, after)
			}
		})
	}
}

func TestConfinedPaging(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	for _, tenant := range []string{otherTenant, "acme"} {
		for i := range 7 {
			name := fmt.Sprint("item", i)
			c := a.clientOf(tenant, name)
			c.Subscribe("s", 0)
			c.Publish(name, tenant, 1, true)
			c.Publish(fmt.Sprint("$delayed/", 3600-60*i, "/", name), tenant, 1, false)
		}
	}
	key, next := a.keyOf("acme"), regexp.MustCompile(`"next":"([^"]+)"`)
	for path, field := range map[string]string{"/clients": "client_id", "/subscriptions": "client_id", "/retained": "topic", "/delayed": "topic"} {
		var all strings.Builder
		for cursor := []string{"", ""}; cursor != nil; {
			page := a.expect("GET "+path+"?limit=2&cursor="+url.QueryEscape(cursor[1]), "", 200, "", key)
			all.WriteString(page)
			cursor = next.FindStringSubmatch(page)
		}
		for i := range 7 {
			if n := strings.Count(all.String(), fmt.Sprintf(`%q:"item%d"`, field, i)); n != 1 || strings.Contains(all.String(), "hidden") {
				t.Errorf("%s lists item%d %d times, or another tenant's: %s", path, i, n, &all)
			}
		}
	}
	foreign := next.FindStringSubmatch(a.expect("GET /retained?limit=1", "", 200, "next", a.keyOf(otherTenant)))
	a.expect("GET /retained?cursor="+url.QueryEscape(foreign[1]), "", 200, `"messages":[]`, key)
}

func TestAllOtherRoutesRefuseConfinedKeys(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	key := a.keyOf("acme")
	a.handler.mux.HandleFunc("GET /api/v1/clients/future", func(http.ResponseWriter, *http.Request) {})
	routes := []string{"GET /api/v1/clients/future", "GET /metrics", "HEAD /metrics", "GET /debug/pprof/heap", "GET /api/v1/try"}
	compat.Register(compat.Options{Handle: func(pattern, _ string, _ http.HandlerFunc) { routes = append(routes, pattern) }})
	for id, op := range operations(a.handler) {
		if confinedCalls[id] == nil {
			routes = append(routes, op.Method+" "+op.Path)
		}
	}
	parameter := regexp.MustCompile(`{.*?}`)
	for _, route := range routes {
		method, path, _ := strings.Cut(parameter.ReplaceAllString(route, "acme"), " ")
		if status, text := a.text(method, path, "", key); status != 403 || method != "HEAD" && !strings.Contains(text, "only to operators") {
			t.Errorf("%s: %d %s", route, status, text)
		}
	}
	a.expect("GET /changes", "", 200, `"confined_to":"acme"`)
}

func TestConfinedKeyNeedsActiveTenant(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	key := a.keyOf("acme")
	stream := a.stream(t, "/api/v1/events", key)
	a.expect("PATCH /tenants/acme", `{"suspended":true}`, 200, "")
	if name, _ := stream.next(); name != "cut" {
		t.Errorf("the stream continues with %q", name)
	}
	a.expect("GET /clients", "", 403, "is suspended", key)
	a.expect("PATCH /tenants/acme", `{"suspended":false}`, 200, "")
	a.expect("GET /clients", "", 200, "", key)

	off := newTestAPI(t, func(o *Options) { o.Keys = a.keys })
	off.expect("GET /clients", "", 403, "tenants are disabled", key)
	off.expect("GET /tenants", "", 200, `"enabled":false`)
	off.expect("POST /tenants", `{"name":"a"}`, 501, "tenants.enabled")
	newTestAPI(t, func(o *Options) { o.Keys, o.Away = a.keys, "no leader" }).expect("GET /cluster", "", 503, "temporarily unavailable", key)

	// An older release ignores the tenant, and drops it when it rewrites the file.
	stored, _ := os.ReadFile(a.keys.path)
	os.WriteFile(a.keys.path, []byte(strings.ReplaceAll(string(stored), `"tenant`, `"ignored`)), 0o600)
	older, err := OpenKeys(a.keys.path)
	if err != nil || older.List()[0].Tenant != "" {
		t.Fatal(err)
	}
	newTestAPI(t, func(o *Options) { o.Keys = older }).expect("GET /clients", "", 401, "", key)
}

func TestLimitsOfConfinedKeys(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	key := a.keyOf("acme")
	_, reader, _ := a.keys.CreateForTenant("acme", "reader", []apitypes.Scope{apitypes.ScopeRead}, time.Time{})
	a.expect("POST /publish", `{"topic":"t"}`, 403, "scope publish", as(reader))
	a.expect("PATCH /tenants/acme", `{"quota":{"retained_bytes":1}}`, 200, "")
	a.expect("POST /publish", `{"topic":"t","payload":"too much","qos":1,"retain":true}`, 429, "quota", key)
	for range streamLimits.perTenant {
		a.stream(t, "/api/v1/events", key)
	}
	a.expect("GET /events", "", 503, "limit of 8", key)
	a.stream(t, "/api/v1/events", a.keyOf(otherTenant))
	for range maximumTenantRequests {
		a.handler.tenantRequests.begin(t.Context(), "acme")
	}
	a.expect("GET /clients", "", 429, "concurrent requests", key)
	a.stream(t, "/api/v1/events")
}
