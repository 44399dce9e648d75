package released

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// acmeQuota has a different value for each quota.
const acmeQuota = `"connections":20,"sessions":30,"subscriptions":-1,"messages_per_second":1000,"bytes_per_second":1000000,` +
	`"queued_bytes":2000000,"retained_bytes":3000000,"history_bytes":4000000,"delayed_bytes":5000000`

// fillTenants leaves the tenants acme and paused, which is suspended, with the same client IDs and topics.
// The sessions of fillUsers have those client IDs too. The tenant small has used up its quota.
func (m *managed) fillTenants() {
	m.t.Helper()
	for name, quota := range map[string]string{"acme": acmeQuota, "paused": "", "small": `"sessions":1,"subscriptions":1`} {
		m.call("admin", "POST /tenants", fmt.Sprintf(`{"name":%q,"quota":{%s}}`, name, quota))
		m.addUser("root@"+name, fmt.Sprintf(`"tenant":%q,"roles":[{"name":"everything"}]`, name))
		m.createKey(name, fmt.Sprintf(`"tenant":%q,"scopes":["admin"]`, name))
	}
	m.addUser("unassigned", `"operator":false`)
	m.subscribeOffline(login("root@small", "only"), "first")
	m.subscribeOffline(login("root", "overseer"), "+/commands/#")
	for _, name := range []string{"acme", "paused"} {
		m.addUser("sensor@"+name, fmt.Sprintf(`"tenant":%q,"roles":[{"name":"device"}],"groups":[{"name":"workers"}]`, name))
		m.subscribeOffline(login("sensor@"+name, "pump"), "commands/pump/#")
		m.subscribeOffline(login("sensor@"+name, "worker"), "$share/workers/jobs/#")
		m.subscribeOffline(login("root@"+name, "later"), "later")
		c := m.connect(transient("root@"+name, "publisher"), false)
		c.Send(&packets.Publish{Topic: "commands/pump/1", Payload: []byte(name), QoS: 1, PacketID: 50, Properties: full()})
		mqtttest.Expect[*packets.Puback](c)
		c.Publish("jobs/1", name, 1, false)
		c.Publish("state", name, 1, true)
		c.Publish("$delayed/60/later", name, 1, false)
		c.Disconnect(0)
	}
	m.call("admin", "POST /bans", `{"client_id":"@acme/lost"}`)
	m.call("admin", "PATCH /tenants/paused", `{"suspended":true}`)
}

func (m *managed) checkTenantMessages() {
	m.t.Helper()
	var fullNames []packets.Publish
	for _, name := range []string{"acme", "paused"} {
		pk := message(name+"/commands/pump/1", name)
		pk.Properties = full()
		pk.Properties.ResponseTopic = name + "/" + pk.Properties.ResponseTopic
		fullNames = append(fullNames, pk)
	}
	want(m.t, m.connect(login("root", "overseer"), true), fullNames)
	m.wantConnack(transient("unassigned", "unassigned"), packets.ErrNotAuthorized)
	m.wantConnack(transient("root@acme", "lost"), packets.ErrBanned)
	m.wantTenantData("acme")
}

// wantTenantData checks that a tenant's clients get its stored messages and new ones, and no others.
func (m *managed) wantTenantData(name string) {
	m.t.Helper()
	root, sensor := "root@"+name, "sensor@"+name
	want(m.t, m.connect(login(root, "later"), true), []packets.Publish{message("later", name)})
	c := m.connect(transient(root, "publisher"), false)
	c.Publish("commands/pump/2", "new", 1, false)
	c.Publish("jobs/2", "new", 1, false)
	c.Subscribe("#", 1)
	want(m.t, c, []packets.Publish{message("state", name)})

	queued := message("commands/pump/1", name)
	queued.Properties = full()
	m.wantConnack(login(root, "pump"), packets.ErrNotAuthorized)
	want(m.t, m.connect(login(sensor, "pump"), true), []packets.Publish{queued, message("commands/pump/2", "new")})
	want(m.t, m.connect(login(sensor, "worker"), true), []packets.Publish{message("jobs/1", name), message("jobs/2", "new")})
	m.wantACL(sensor, "s1", allowed{"sensors/" + sensor + "/1": true, "sensors/sensor/1": false},
		allowed{"commands/s1/#": true, "$share/workers/jobs/#": true, "$share/others/jobs/#": false})
}

// checkTenantQuota checks the quotas, and that stored sessions and subscriptions count against them.
func (m *managed) checkTenantQuota() {
	m.t.Helper()
	m.wantFields("admin", "/tenants/acme", strings.Split(acmeQuota, ",")...)
	m.wantConnack(login("root@small", "second"), packets.ErrQuotaExceeded)
	c := m.connect(login("root@small", "only"), true)
	if code := c.Subscribe("second", 1); code != packets.ErrQuotaExceeded {
		m.t.Errorf("a subscription above the quota: %v", code)
	}
	c.Disconnect(0)
}

func (m *managed) checkTenantKey() {
	m.t.Helper()
	m.wantFields("acme", "/clients/pump", `"username":"sensor@acme"`)
	m.wantFields("acme", "/user-database/users", `"username":"root@acme"`, `"username":"sensor@acme"`)
	m.wantStatus("acme", "/clients/overseer", http.StatusNotFound)
	m.wantStatus("acme", "/user-database/users/root@small", http.StatusNotFound)
	m.wantStatus("acme", "/keys", http.StatusForbidden)
	m.call("acme", "POST /publish", `{"topic":"later","payload":"by key","qos":1}`)
	want(m.t, m.connect(login("root@acme", "later"), true), []packets.Publish{message("later", "by key")})
}

func (m *managed) checkSuspendedTenant() {
	m.t.Helper()
	m.wantConnack(login("sensor@paused", "pump"), packets.ErrNotAuthorized)
	m.wantStatus("paused", "/clients", http.StatusForbidden)
	m.call("admin", "PATCH /tenants/paused", `{"suspended":false}`)
	m.wantStatus("paused", "/clients", http.StatusOK)
	m.wantConnack(transient("root@paused", "lost"), 0) // banned only in acme
	m.wantTenantData("paused")
}

// checkTenantDeletion checks that a tenant's stored users, keys and sessions are deleted with it.
func (m *managed) checkTenantDeletion() {
	m.t.Helper()
	m.wantStatus("admin", "/clients/@small%2Fonly", http.StatusOK)
	m.call("admin", "DELETE /tenants/small", "")
	m.wantStatus("admin", "/clients/@small%2Fonly", http.StatusNotFound)
	m.wantStatus("admin", "/user-database/users/root@small", http.StatusNotFound)
	m.wantStatus("small", "/clients", http.StatusUnauthorized)
}
