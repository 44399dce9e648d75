package rest

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// call is a request that an operation must answer with success.
type call struct {
	path, body string
	status     int
	stream     bool // endless: only its beginning is read
}

// validCalls has one for each operation of the document. c is connected, gone is
// not, "kept" has a retained message, {key} is the ID of an API key.
var validCalls = map[string]call{
	"listClients":             {path: "/clients?limit=1&connected=true&sort=queued&search=c"},
	"getClient":               {path: "/clients/a%2Fb"},
	"listClientQueue":         {path: "/clients/c/queue", status: 200},
	"purgeClientQueue":        {path: "/clients/c/purge", body: `{"filter":"cmd/#","ids":["2-0"]}`, status: 200},
	"purgeQueues":             {path: "/queues/purge", body: `{"filter":"cmd/#","sent":true}`, status: 200},
	"disconnectClient":        {path: "/clients/c/disconnect", body: `{"reason":"go"}`, status: 202},
	"deleteClient":            {path: "/clients/gone", status: 204},
	"planRetirement":          {path: "/clients/left/retirement", status: 200},
	"retireClient":            {path: "/clients/left/retirement", body: `{"user":"keep","username":"left","revoke":["1A"]}`, status: 204},
	"forgetClient":            {path: "/clients/left/forget", status: 204},
	"deleteClients":           {path: "/clients?search=nobody"},
	"disconnectListedClients": {path: "/sessions/disconnect", body: `{"client_ids":["c"]}`},
	"banListedClients":        {path: "/bans/bulk", body: `{"client_ids":["c"],"until":"2999-01-01T00:00:00Z"}`},
	"deleteListedClients":     {path: "/sessions/delete", body: `{"client_ids":["gone"]}`},
	"listHistoryMessages":     {path: "/history/messages?filter=t/%2B&from=1h"},
	"listSubscriptions":       {path: "/subscriptions?topic=t%2F1"},
	"subscribeClient":         {path: "/clients/c/subscribe", body: `{"subscriptions":[{"filter":"x/+","qos":1,"no_local":true}],"subscription_id":3}`},
	"unsubscribeClient":       {path: "/clients/c/unsubscribe", body: `{"filters":["x/+"]}`},
	"listTopics":              {path: "/topics?prefix=t%2F"},
	"listWatched":             {path: "/topics/watched"},
	"watchTopics":             {path: "/topics/watched", body: `{"filter":"a/+"}`, status: 204},
	"unwatchTopics":           {path: "/topics/watched?filter=t%2F%23", status: 204},
	"listBusiestTopics":       {path: "/topics/busiest?limit=5&sort=bytes"},
	"browseTopics":            {path: "/topics/tree?prefix=t%2F&limit=5"},
	"searchTopics":            {path: "/topics/search?search=t"},
	"listTopicValues":         {path: "/topics/values?prefix=t%2F&limit=5"},
	"listChanges":             {path: "/changes?limit=3"},
	"listRefusedLogins":       {path: "/logins/refused?limit=3"},
	"listDrops":               {path: "/drops?search=c"},
	"listEndedConnections":    {path: "/connections/ended?client_id=c&refused=false"},
	"listConnectionsByClient": {path: "/connections/clients?search=o&refused=false"},
	"decodePayloads":          {path: "/payloads/decode", body: `{"payloads":[{"payload_base64":"AQ==","format":"cbor"}]}`},
	"listHistories":           {path: "/histories"},
	"readHistory":             {path: "/history?filter=%23&from=1h&last=2&limit=1"},
	"deleteHistory":           {path: "/history?filter=t"},
	"getHistoryCurve":         {path: "/history/curve?topic=t&from=1h"},
	"listDelayed":             {path: "/delayed?filter=%23&limit=1"},
	"deleteDelayed":           {path: "/delayed/FIRST", status: 204},
	"clearDelayed":            {path: "/delayed?filter=%23"},
	"listRetained":            {path: "/retained?filter=%23&limit=1"},
	"getRetained":             {path: "/retained/message?topic=kept"},
	"deleteRetained":          {path: "/retained/message?topic=kept", status: 204},
	"clearRetained":           {path: "/retained?filter=many%2F%2B"},
	"exportRetained":          {path: "/retained/export"},
	"importRetained":          {path: "/retained/import", body: `{"topic":"i","payload":"x"}`},
	"publish":                 {path: "/publish", body: `{"topic":"t/1","payload_base64":"AAE=","qos":1,"user_properties":[{"key":"a","value":"b"}],"message_expiry_interval":9}`},
	"publishBulk":             {path: "/publish/bulk", body: `{"messages":[{"topic":"t/1","payload":"x","user_properties":[{"key":"a","value":"b"}]},{"topic":"t/+"}]}`},
	"getStats":                {path: "/stats"},
	"listBusiestClients":      {path: "/stats/clients?limit=5"},
	"getSeries":               {path: "/stats/series?resolution=1m&since=2026-01-01T00:00:00Z"},
	"getNode":                 {path: "/node"},
	"getHealth":               {path: "/health"},
	"getConfig":               {path: "/config"},
	"reload":                  {path: "/reload"},
	"restart":                 {path: "/restart"},
	"upgrade":                 {path: "/upgrade"},
	"backup":                  {path: "/backup", body: `{"name":"monday.1"}`},
	"listBackups":             {path: "/backups"},
	"downloadBackup":          {path: "/backups/monday"},
	"deleteBackup":            {path: "/backups/monday", status: 204},
	"getStore":                {path: "/store"},
	"getLogLevel":             {path: "/log-level"},
	"setLogLevel":             {path: "/log-level", body: `{"level":"debug"}`},
	"listKeys":                {path: "/keys"},
	"createKey":               {path: "/keys", body: `{"name":"n","scopes":["read"],"expires":"2999-01-01T00:00:00Z"}`, status: 201},
	"revokeKey":               {path: "/keys/{key}", status: 204},
	"listTenants":             {path: "/tenants?search=a"},
	"getTenant":               {path: "/tenants/acme"},
	"createTenant":            {path: "/tenants", body: `{"name":"new","quota":{"sessions":5}}`, status: 201},
	"changeTenant":            {path: "/tenants/acme", body: `{"suspended":true,"quota":{"sessions":5}}`},
	"deleteTenant":            {path: "/tenants/acme", status: 204},
	"listBans":                {path: "/bans"},
	"addBan":                  {path: "/bans", body: `{"client_id":"c","network":"10.0.0.0/8","until":"2999-01-01T00:00:00Z"}`, status: 204},
	"removeBan":               {path: "/bans?username=banned", status: 204},
	"listBridges":             {path: "/bridges"},
	"pauseBridge":             {path: "/bridges/factory/pause", status: 204},
	"resumeBridge":            {path: "/bridges/factory/resume", status: 204},
	"tryBridge":               {path: "/bridges/factory/try"},
	"countRefused":            {path: "/refused"},
	"listRefused":             {path: "/bridges/factory/refused?preview=true"},
	"getRefused":              {path: "/bridges/factory/refused/2"},
	"resendRefused":           {path: "/bridges/factory/refused/resend?id=1,2"},
	"deleteRefused":           {path: "/bridges/factory/refused?all=true"},
	"listRules":               {path: "/rules"},
	"listSources":             {path: "/sources"},
	"trialRules":              {path: "/rules/trial", body: `{"rule":{"filters":["a"]},"messages":[{"topic":"a","user_properties":[{"key":"a","value":"b"}]}]}`},
	"tryRules":                {path: "/rules/try", body: `{"topic":"a","payload":"1","qos":1,"user_properties":[{"key":"a","value":"b"}]}`},
	"listWrittenRules":        {path: "/config/rules"},
	"addRule":                 {path: "/config/rules", body: `{"text":"name: hot","enabled":false}`, status: 201},
	"changeRule":              {path: "/config/rules/hot", body: `{"enabled":false}`},
	"listWrittenBridges":      {path: "/config/bridges"},
	"addBridge":               {path: "/config/bridges", body: `{"text":"name: hot"}`, status: 201},
	"changeBridge":            {path: "/config/bridges/hot", body: `{"text":"name: hot"}`},
	"removeBridge":            {path: "/config/bridges/hot", status: 204},
	"testBridge":              {path: "/config/bridges/test", body: `{"text":"name: hot"}`},
	"listConsumerGroups":      {path: "/consumers"},
	"getConsumerGroup":        {path: "/consumers/ingest"},
	"getConsumerSeries":       {path: "/consumers/ingest/series"},
	"previewConsumerReplay":   {path: "/consumers/ingest/replay/preview?from=1h", status: 409},
	"replayIntoConsumerGroup": {path: "/consumers/ingest/replay?from=1h", status: 409},
	"skipFailingMessage":      {path: "/consumers/ingest/skip?id=1", status: 409},
	"listWrittenConsumers":    {path: "/config/consumers"},
	"addConsumer":             {path: "/config/consumers", body: `{"text":"name: hot"}`, status: 201},
	"changeConsumer":          {path: "/config/consumers/hot", body: `{"text":"name: hot"}`},
	"removeConsumer":          {path: "/config/consumers/hot", status: 204},
	"testConsumer":            {path: "/config/consumers/test", body: `{"text":"name: hot"}`},
	"listWrittenHistories":    {path: "/config/histories"},
	"addHistory":              {path: "/config/histories", body: `{"text":"name: hot"}`, status: 201},
	"changeHistory":           {path: "/config/histories/hot", body: `{"text":"name: hot"}`},
	"removeHistory":           {path: "/config/histories/hot", status: 204},
	"testHistory":             {path: "/config/histories/test", body: `{"text":"name: hot"}`},
	"deleteRule":              {path: "/config/rules/hot", status: 204},
	"listAlarms":              {path: "/alarms"},
	"getCluster":              {path: "/cluster"},
	"addMachine":              {path: "/cluster/machines", body: `{"address":"d:7401"}`, status: 204},
	"removeMachine":           {path: "/cluster/machines/b:7401", status: 204},
	"revokeEdgeCertificate":   {path: "/cluster/revoked/edge", status: 204},
	"restoreEdgeCertificate":  {path: "/cluster/revoked/edge", status: 204},
	"transferCluster":         {path: "/cluster/transfer?machine=b:7401"},
	"listUsers":               {path: "/users"},
	"getUser":                 {path: "/users/joe"},
	"addUser":                 {path: "/users", body: `{"username":"ann","password":"long enough"}`, status: 204},
	"setPassword":             {path: "/users/joe/password", body: `{"password":"long enough"}`, status: 204},
	"setUser":                 {path: "/users/a%2Fb", body: `{"password":"secret"}`, status: 204},
	"deleteUser":              {path: "/users/joe", status: 204},
	"explainAccess":           {path: "/access/explain?action=publish&topic=a&client_id=c&username=joe&remote=192.0.2.7&listener=mqtt"},
	"streamEvents":            {path: "/events?event=connected,disconnected", stream: true},
	"streamMessages":          {path: "/messages?filter=%23&retained=true", stream: true},
	"trace":                   {path: "/trace?client_id=c", stream: true},
	"why":                     {path: "/why?client_id=c&topic=t%2F1&publisher=c"},
}

// operations lists what the document describes.
func operations(h *Handler) map[string]*huma.Operation {
	all := map[string]*huma.Operation{}
	for _, item := range h.api.OpenAPI().Paths {
		for _, op := range []*huma.Operation{item.Get, item.Put, item.Post, item.Delete, item.Patch} {
			if op != nil {
				all[op.OperationID] = op
			}
		}
	}
	return all
}

// populated is an API with something of everything.
func populated(t *testing.T) *testAPI {
	server := mqtttest.NewServerWith(t, &mqtt.Options{
		Tenants: true, SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{MaximumPacketSize: 1 << 20},
	}, tenantByUsername{})
	if _, err := server.Tenants().Create(t.Context(), "acme", mqtt.TenantSettings{}, false); err != nil {
		t.Fatal(err)
	}
	if _, err := server.AddConsumerGroup("ingest", mqtt.ConsumerGroupOptions{Filter: "t/#"}); err != nil {
		t.Fatal(err)
	}
	a := newTestAPIWith(t, server, func(o *Options) {
		o.Restart = func(context.Context) error { return nil }
		o.Upgrade = func(context.Context) (string, error) { return "0.3.0", nil }
		o.Reload = func(context.Context) (apitypes.Reloaded, error) {
			return apitypes.Reloaded{Changed: []string{"log.level"}, WaitingForRestart: []string{}}, nil
		}
		o.Backups = oneBackup{}
		o.AddRoutes("clients", func(h Host) { h.SetDeviceUsers(oneCertificate{}) })
		o.Backup = func(_ context.Context, name string) (apitypes.Backup, error) {
			return apitypes.Backup{Directory: "/data/backups/" + name, Records: 7}, nil
		}
		o.Explain = func(context.Context, AccessQuestion) (apitypes.AccessAnswer, error) {
			return apitypes.AccessAnswer{Decision: "allow", Rule: "acl:1", Steps: []apitypes.AccessStep{{Rule: "acl:1", Decision: "allow"}}}, nil
		}
		o.Store = func() apitypes.StoreState {
			return apitypes.StoreState{Engine: "pebble", Up: true, Synced: true, Commits: 7}
		}
		o.Payloads = new(payload.Decoder)
		file := &hotFile{text: "name: hot"}
		o.RuleFile, o.Lists = file, file
		o.UserFile = &memoryUsers{names: []string{"joe"}}
		o.Bridges = &memoryBridges{list: []apitypes.Bridge{{Name: "factory", Target: "mqtt", Dropped: map[string]int64{}}}}
		o.Refused = newMemoryRefused("x")
		o.Cluster = newMemoryCluster("a:7401", "b:7401")
		o.Bans = &memoryBans{list: []apitypes.Ban{{Username: "banned"}}}
	})
	gone := a.lasting("gone")
	gone.Subscribe("t/1", 1)
	gone.Close()
	a.lasting("a/b")
	c := a.lasting("c")
	c.Subscribe("t/+", 1)
	if err := a.server.Publish("kept", []byte{0xff, 0}, true, 1); err != nil {
		t.Fatal(err)
	}
	if err := a.server.Publish("$delayed/3600/t", nil, false, 1); err != nil {
		t.Fatal(err)
	}
	if err := a.server.Watch("t/#"); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestEveryOperationAsDescribed(t *testing.T) {
	t.Parallel()
	all := operations(newTestAPI(t).handler)
	if len(all) != len(validCalls) {
		t.Errorf("%d operations, %d calls", len(all), len(validCalls))
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			c, ok := validCalls[id]
			if !ok {
				t.Fatal("no valid call: add one to validCalls")
			}
			a := populated(t)
			if id == "deleteDelayed" {
				first := want[delayedPage](a, 200, "GET", "/api/v1/delayed", "").Messages[0]
				c.path = strings.Replace(c.path, "FIRST", fmt.Sprint(first.ID), 1)
			}
			if id == "forgetClient" || id == "planRetirement" || id == "retireClient" {
				a.leave(mqtttest.Dial(t, a.server, mqtttest.Login("left", "left", "")), "left")
			}
			op := operations(a.handler)[id]
			succeeds(t, a, op, c)
			refuses(t, a, op, c)
		})
	}
}

// succeeds makes the valid call and compares the answer with its description.
func succeeds(t *testing.T, a *testAPI, op *huma.Operation, c call) {
	t.Helper()
	if c.status == 0 {
		c.status = 200
	}
	key, _, err := a.keys.Create("k", []apitypes.Scope{apitypes.ScopeRead}, time.Time{})
	if err != nil {
		t.Fatal(err)
	}
	kind := header("Content-Type", "application/json")
	if strings.Contains(op.Path, "import") {
		kind = header("Content-Type", ndjson)
	}
	if c.body == "" {
		kind = func(*http.Request) {}
	}
	resp := a.do(op.Method, "/api/v1"+strings.ReplaceAll(c.path, "{key}", key.ID), c.body, kind)
	described := op.Responses[strconv.Itoa(resp.StatusCode)]
	if resp.StatusCode != c.status || described == nil {
		text, _ := io.ReadAll(resp.Body)
		t.Fatalf("status %d, want %d, described: %t; %s", resp.StatusCode, c.status, described != nil, text)
	}
	if c.stream {
		begin := make([]byte, len("event: ready\n"))
		if _, err := io.ReadFull(resp.Body, begin); err != nil || string(begin) != "event: ready\n" {
			t.Errorf("the stream begins with %q, %v", begin, err)
		}
		return
	}
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	got := resp.Header.Get("Content-Type")
	media := described.Content[got]
	switch {
	case len(described.Content) == 0 && len(text) > 0:
		t.Errorf("a body that is not described: %s", text)
	case len(described.Content) > 0 && media == nil:
		t.Errorf("Content-Type %q is not described", got)
	case media != nil && got == "application/json":
		conforms(t, a, media.Schema, text)
	}
}

// conforms validates a body against its schema.
func conforms(t *testing.T, a *testAPI, schema *huma.Schema, text []byte) {
	t.Helper()
	var v any
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	res := &huma.ValidateResult{}
	huma.Validate(a.handler.api.OpenAPI().Components.Schemas, schema, huma.NewPathBuffer(nil, 0), huma.ModeReadFromServer, v, res)
	for _, err := range res.Errors {
		t.Errorf("the answer differs from its schema: %v\n%s", err, text)
	}
}

// refuses makes calls that are wrong in every way an operation can be called.
func refuses(t *testing.T, a *testAPI, op *huma.Operation, c call) {
	t.Helper()
	path := "/api/v1" + strings.ReplaceAll(c.path, "{key}", "none")
	sep := "?"
	if strings.Contains(path, "?") {
		sep = "&"
	}
	weak := a.token(apitypes.ScopeRead)
	if apitypes.ScopeRead.Includes(scopeOf(op)) {
		weak = a.token(apitypes.ScopePublish)
	}
	kind := header("Content-Type", "application/json")
	tests := []struct {
		name, path, body string
		status           int
		change           []func(*http.Request)
	}{
		{"no login", path, c.body, 401, []func(*http.Request){nobody}},
		{"a wrong password", path, c.body, 401, []func(*http.Request){func(r *http.Request) { r.SetBasicAuth(AdminUser, "x") }}},
		{"a wrong key", path, c.body, 401, []func(*http.Request){as("linnet_abc_def")}},
		{"a key without the scope", path, c.body, 403, []func(*http.Request){as(weak)}},
		{"an unknown parameter", path + sep + "nonsense=1", c.body, 422, []func(*http.Request){kind}},
	}
	if op.RequestBody != nil && !strings.Contains(op.Path, "import") {
		tests = append(tests, []struct {
			name, path, body string
			status           int
			change           []func(*http.Request)
		}{
			{"no JSON", path, "{", 400, nil},
			{"no body", path, "", 400, nil},
			{"another type", path, `[1]`, 422, nil},
			{"an unknown field", path, strings.Replace(c.body, "{", `{"nonsense":1,`, 1), 422, nil},
			{"a form", path, "a=b", 415, []func(*http.Request){header("Content-Type", "application/x-www-form-urlencoded")}},
			{"text", path, c.body, 415, []func(*http.Request){header("Content-Type", "text/plain")}},
		}...)
	}
	if op.Method != http.MethodGet {
		tests = append(tests, struct {
			name, path, body string
			status           int
			change           []func(*http.Request)
		}{"from another site", path, c.body, 403, []func(*http.Request){header("Sec-Fetch-Site", "cross-site")}})
	}
	for _, tt := range tests {
		if strings.Contains(op.Path, "import") && tt.status == 422 {
			continue // it has no parameters and is a stream
		}
		resp := a.do(op.Method, tt.path, tt.body, tt.change...)
		text, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != tt.status || resp.Header.Get("Content-Type") != "application/problem+json" {
			t.Errorf("%s: %d %s %s, want %d and a problem", tt.name, resp.StatusCode, resp.Header.Get("Content-Type"), text, tt.status)
			continue
		}
		var p problem
		if err := json.Unmarshal(text, &p); err != nil || p.Status != tt.status || p.Title == "" {
			t.Errorf("%s: %v in %s", tt.name, err, text)
		}
	}
}

func scopeOf(op *huma.Operation) apitypes.Scope { return apitypes.Scope(op.Security[1]["key"][0]) }

// What a key may look at grows with its scope: one for Prometheus sees no client, and one for a
// dashboard on the wall no payload.
func TestReadScopes(t *testing.T) {
	t.Parallel()
	a := populated(t)
	const payload = "what nobody else should read"
	if err := a.server.Publish("kept", []byte(payload), true, 1); err != nil {
		t.Fatal(err)
	}
	a.do("GET", "/api/v1/topics/values", "") // begins to note them
	if err := a.server.Publish("t/1", []byte(payload), true, 1); err != nil {
		t.Fatal(err)
	}
	with := map[apitypes.Scope][]string{}
	key := a.token(apitypes.ScopeInspect)
	for id, op := range operations(a.handler) {
		with[scopeOf(op)] = append(with[scopeOf(op)], id)
		if c := validCalls[id]; scopeOf(op) == apitypes.ScopeInspect && !c.stream {
			status, text := a.text(op.Method, "/api/v1"+c.path, c.body, as(key))
			if status != 200 || strings.Contains(text, payload) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(payload))) {
				t.Errorf("%s with the scope inspect: %d %s", id, status, text)
			}
		}
	}
	for scope, want := range map[apitypes.Scope]string{
		apitypes.ScopeMetrics: "getHealth",
		apitypes.ScopeRead:    "browseTopics decodePayloads exportRetained getHistoryCurve getRefused getRetained listDelayed listHistoryMessages listRefused listRetained listTopicValues readHistory searchTopics streamMessages",
	} {
		if have := strings.Join(slices.Sorted(slices.Values(with[scope])), " "); have != want {
			t.Errorf("%s is needed for %s, want %s", scope, have, want)
		}
	}
	for path, want := range map[string]int{"/api/v1/health": 200, "/api/v1/clients": 403, "/clients": 403, "/api/v1/mqtt/retained": 403} {
		if status, text := a.text("GET", path, "", as(a.token(apitypes.ScopeMetrics))); status != want {
			t.Errorf("%s with the scope metrics: %d %s", path, status, text)
		}
	}
}

func TestOpenAPIDocumentIsComplete(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	doc := want[map[string]any](a, 200, "GET", "/api/v1/openapi.json", "")
	if v, _ := doc["openapi"].(string); !strings.HasPrefix(v, "3.1") {
		t.Errorf("openapi %q", v)
	}
	refs := 0
	walk(doc, func(key string, v any) {
		ref, ok := v.(string)
		if key != "$ref" || !ok {
			return
		}
		refs++
		var at any = doc
		for part := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
			m, _ := at.(map[string]any)
			at = m[part]
		}
		if at == nil {
			t.Errorf("%s leads nowhere", ref)
		}
	})
	if refs < 20 {
		t.Errorf("only %d references", refs)
	}
	for id, op := range operations(a.handler) {
		if op.Summary == "" || len(op.Tags) != 1 || len(op.Security) != 2 {
			t.Errorf("%s lacks summary, tag or security", id)
		}
	}
}

func walk(v any, f func(key string, v any)) {
	switch v := v.(type) {
	case map[string]any:
		for key, below := range v {
			f(key, below)
			walk(below, f)
		}
	case []any:
		for _, below := range v {
			walk(below, f)
		}
	}
}

func TestWrongPathsAndMethods(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	tests := []struct {
		method, path string
		status       int
	}{
		{"GET", "/api/v1/nothing", 404},
		{"GET", "/api/v2/clients", 404},
		{"GET", "/", 404},
		{"GET", "/nothing", 404},
		{"PATCH", "/api/v1/clients", 405},
		{"POST", "/api/v1/clients", 405},
		{"TRACE", "/api/v1/clients", 405},
		{"DELETE", "/publish", 405},
		{"GET", "/publish", 405},
		{"GET", "/api/v1/clients/..%2F..%2Fetc", 404},
		{"GET", "/api/v1/clients/%00", 404},
		{"GET", "/api/v1/clients?limit=0", 422},
		{"GET", "/api/v1/clients?limit=1001", 422},
		{"GET", "/api/v1/clients?limit=x", 422},
		{"GET", "/api/v1/clients?cursor=%25", 422},
		{"GET", "/api/v1/topics?prefix=a", 422},
		{"DELETE", "/api/v1/topics/watched?filter=no", 404},
		{"GET", "/api/v1/subscriptions?topic=%23", 422},
		{"GET", "/api/v1/subscriptions?client_id=a&filter=b", 422},
		{"GET", "/api/v1/retained?filter=a%2F%23%2Fb", 422},
		{"GET", "/api/v1/messages?filter=a%2F%23%2Fb", 422},
		{"GET", "/api/v1/messages", 422},
		{"GET", "/api/v1/clients/nobody", 404},
		{"DELETE", "/api/v1/clients/nobody", 404},
		{"POST", "/api/v1/clients/nobody/disconnect", 400}, // without a body
		{"DELETE", "/api/v1/keys/nothing", 404},
		{"GET", "/api/v1/retained/message?topic=none", 404},
		{"DELETE", "/api/v1/retained/message?topic=none", 404},
		{"POST", "/api/v1/reload", 501},
	}
	for _, tt := range tests {
		resp := a.do(tt.method, tt.path, "")
		text, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != tt.status {
			t.Errorf("%s %s: %d %s, want %d", tt.method, tt.path, resp.StatusCode, text, tt.status)
		}
		if kind := resp.Header.Get("Content-Type"); strings.HasPrefix(tt.path, "/api/") && kind != "application/problem+json" {
			t.Errorf("%s %s: Content-Type %q", tt.method, tt.path, kind)
		}
		if tt.status == 405 && resp.Header.Get("Allow") == "" {
			t.Errorf("%s %s: no Allow", tt.method, tt.path)
		}
		if strings.Contains(string(text), ".go:") {
			t.Errorf("%s %s tells about the source: %s", tt.method, tt.path, text)
		}
	}
}

func TestHugeBodiesAreRefused(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	big := strings.Repeat("x", 2<<20)
	status, _ := a.text("POST", "/api/v1/keys", `{"name":"`+big+`","scopes":["read"]}`)
	if status != http.StatusRequestEntityTooLarge {
		t.Errorf("keys: %d", status)
	}
	status, _ = a.text("POST", "/api/v1/publish", fmt.Sprintf(`{"topic":"t","payload":%q}`, big))
	if status != http.StatusRequestEntityTooLarge {
		t.Errorf("a message of 2 MiB, where clients may send 1 MiB: %d", status)
	}
	status, _ = a.text("POST", "/api/v1/publish", fmt.Sprintf(`{"topic":"t","payload":%q}`, big[:1<<20-100]))
	if status != http.StatusOK {
		t.Errorf("a message as large as clients may send: %d", status)
	}
}

func TestPublishedAsWritten(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	c := a.lasting("c")
	c.Subscribe("t", 2)
	got := want[publishResult](a, 200, "POST", "/api/v1/publish", `{"topic":"t","payload_base64":"AAH/","qos":2,"content_type":"x/y",
		"response_topic":"r","correlation_data":"Ag==","payload_format_indicator":0,"message_expiry_interval":60,
		"user_properties":[{"key":"k","value":"v"}]}`)
	if !got.OK || got.Subscriptions != 1 {
		t.Errorf("%+v", got)
	}
	pk := c.Message()
	p := &pk.Properties
	if string(pk.Payload) != "\x00\x01\xff" || pk.QoS != 2 || pk.Retain || p.ContentType != "x/y" || p.ResponseTopic != "r" ||
		string(p.CorrelationData) != "\x02" || p.MessageExpiryInterval != 60 || len(p.User) != 1 || p.User[0].Value != "v" {
		t.Errorf("%+v", pk)
	}
	for name, body := range map[string]string{
		"two payloads":     `{"topic":"t","payload":"a","payload_base64":"AA=="}`,
		"a wildcard":       `{"topic":"t/+","payload":"a"}`,
		"a wrong response": `{"topic":"t","response_topic":"#"}`,
	} {
		if status, text := a.text("POST", "/api/v1/publish", body); status != 422 {
			t.Errorf("%s: %d %s", name, status, text)
		}
	}
	c.Ping()
	bulk := want[bulkResult](a, 200, "POST", "/api/v1/publish/bulk", `{"messages":[{"topic":"+"},{"topic":"t","payload":"2"}]}`)
	if bulk.Failed != 1 || bulk.Results[0].OK || bulk.Results[0].Error == "" || !bulk.Results[1].OK {
		t.Errorf("%+v", bulk)
	}
	if pk := c.Message(); string(pk.Payload) != "2" {
		t.Errorf("%+v", pk)
	}
}

// oneCertificate gives every user the certificate 1A.
type oneCertificate struct{}

func (oneCertificate) Plan(plan *apitypes.RetirementPlan, _ string) error {
	plan.Certificates = []string{"1A"}
	return nil
}

func (oneCertificate) Retire(context.Context, *apitypes.Retirement) ([]string, error) {
	return nil, nil
}
