package rest

import (
	"runtime"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestClientQueue(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	connect := mqtttest.Login("d", "of-acme", "")
	connect.Properties.ReceiveMaximum, connect.Properties.SessionExpiryInterval = 1, 3600
	mqtttest.Dial(t, a.server, connect).Subscribe("cmd/#", 1)
	operator := mqtttest.Dial(t, a.server, mqtttest.Login("hidden", "hidden", ""))
	for _, last := range []string{"a", "b", "c"} {
		operator.Publish("acme/cmd/"+last, "secret", 1, false)
	}
	const full = "/clients/@acme%2Fd"
	tenant, reader := a.keyOf("acme"), as(a.token(apitypes.ScopeRead))

	a.expect("GET "+full+"/queue?limit=2", "", 200, `"publisher":"hidden","sent":false,"queued_at":"20`, reader)
	a.expect("GET /clients/d/queue", "", 200, `"topic":"cmd/a","payload":"secret","qos":1,"payload_bytes":6,"sent":true,`, tenant)
	if text := a.expect("GET "+full+"/queue", "", 200, `"acme/cmd/c"`, as(a.token(apitypes.ScopeInspect))); strings.Contains(text, "secret") {
		t.Errorf("the inspect scope shows payloads: %s", text)
	}
	a.expect("GET "+full+"/queue?cursor=x", "", 422, "invalid cursor")

	a.expect("POST "+full+"/purge", `{}`, 403, "", reader)
	for _, invalid := range []string{`{"filter":""}`, `{"filter":"a/#/b"}`, `{"topic":"cmd/b"}`} {
		a.expect("POST /clients/d/purge", invalid, 422, "", tenant)
	}
	a.expect("POST /clients/d/purge", `{"filter":"cmd/b"}`, 200, `"removed":1,"sent":0`, tenant)
	a.expect("POST "+full+"/purge", `{}`, 200, `"removed":1,"sent":1`)
	a.expect("GET "+full, "", 200, `"purged":2`)
	a.expect("GET /changes", "", 200, `purgeClientQueue`)
}

// The operator's client has subscribed to the tenant's topics, and keeps its copy when the tenant withdraws a broadcast.
func TestPurgeOfAllSessions(t *testing.T) {
	t.Parallel()
	a := newTenantAPI(t)
	var clients []*mqtttest.Client
	for _, c := range [][3]string{{"d1", "of-acme", "cmd/#"}, {"d2", "of-acme", "cmd/#"}, {"hidden", "hidden", "acme/cmd/#"}} {
		connect := mqtttest.Login(c[0], c[1], "")
		connect.Properties.ReceiveMaximum, connect.Properties.SessionExpiryInterval = 1, 3600
		client := mqtttest.Dial(t, a.server, connect)
		client.Subscribe(c[2], 1)
		clients = append(clients, client)
	}
	operator := mqtttest.Dial(t, a.server, mqtttest.Login("backend", "hidden", ""))
	for _, last := range []string{"open", "open", "other"} {
		operator.Publish("acme/cmd/"+last, "x", 1, false)
	}
	mqtttest.Expect[*packets.Publish](clients[0])
	clients[0].Close()
	for strings.Contains(a.expect("GET /clients/@acme%2Fd1", "", 200, ""), `"connected":true`) {
		runtime.Gosched()
	}
	a.expect("POST /queues/purge", `{}`, 422, "")
	a.expect("POST /queues/purge", `{"filter":"cmd/open","sent":true}`, 200, `"removed":2,"sent":1,"shared":0,"retained":0,"may_have_arrived":1`, a.keyOf("acme"))
	a.expect("POST /queues/purge", `{"filter":"acme/cmd/open"}`, 200, `"removed":1,"sent":2,`)
}
