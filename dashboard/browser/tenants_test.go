package browser

import (
	"testing"

	"github.com/linnetmq/linnet/internal/client"
)

const tenantSettings = `access: {user_database: true}
tenants: {enabled: true, quota: {connections: 100}}
history: [{name: all, filters: ["#"]}]
admin: {users: [{name: customer, password: a long enough password, tenant: acme}]}
`

func TestManageTenants(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, tenantSettings))
	b.api("POST", "publish", `{"topic":"acme/t","payload":"x","retain":true}`, nil)
	p := logIn(t, b)
	p.click("Tenants")
	p.click("Create tenant")
	p.fill("Name", "a/b")
	p.click("Create")
	p.see("dialog", "not a valid tenant name")
	p.fill("Name", "acme")
	p.click("Create")
	p.confirm("topics_adopted", "acme")
	p.click("Edit quotas")
	p.fill("Retained messages (size)", "1.5 KiB")
	p.click("Save")
	p.see("td", "1.5 KiB")
	p.click("Suspend")
	p.confirm("tenant_suspended", "acme")
	p.see("main", "This tenant is suspended")
	p.readable("a tenant")
	p.click("Resume")
	p.gone("main", "This tenant is suspended")

	p.click("View users")
	p.click("Add user")
	p.fill("Username", "ann")
	p.fill("Tenant", "acme")
	p.fill("Permissions", "subscribe")
	p.click("Generate")
	p.click("Add")
	p.see("h1", "Edit user")
	b.expectStored("users/ann", "tenant", "acme")

	p.click("Tenants")
	p.click("acme")
	p.click("Delete tenant")
	p.confirm("tenant_deleted", "acme")
	p.see("main", "No tenants yet")
	p.click("Audit log")
	p.see("tbody", "admin suspended the tenant acme")
	p.gone("tbody", "quota: {}")
}

func TestConfinedDashboard(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, tenantSettings))
	b.api("POST", "tenants", `{"name":"acme"}`, nil)
	b.api("POST", "publish", `{"topic":"$delayed/3600/acme/later"}`, nil)
	p := openTab(t, b.page)
	p.until("a larger buffer", `{ performance.setResourceTimingBufferSize(1e6); return true; }`)
	p.logInAs("customer", "a long enough password")
	p.see("main", "Usage and quotas")
	p.gone("nav", "Server")

	p.click("MQTT users")
	p.click("Add user")
	p.fill("Username", "ann")
	p.fill("Permissions", "subscribe")
	p.fill("New password", "long enough")
	p.click("Add")
	p.see("h1", "ann@acme")
	p.fill("Description", "a sensor")
	p.save()
	c, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: "sensor", Username: "ann@acme", Password: []byte("long enough")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	p.click("Test client")
	p.fill("Topic", "door")
	p.fill("Message", "21")
	p.fill("Retain", "")
	p.click("Publish")
	p.see("main", "No subscriptions match")
	p.click("Clients")
	p.click("sensor")
	p.fill("Topic filter", "commands/#")
	p.click("Add subscription")
	p.see(".notice", "Subscribed")
	for _, page := range [][2]string{
		{"subscriptions", "commands/#"}, {"retained", "door"}, {"delayed", "later"}, {"topics?topic=door", "1 message in this period"}, {"server", "Usage and quotas"},
	} {
		p.open("#/" + page[0])
		p.see("main", page[1])
		p.gone("main", "acme/")
	}
	if failed := p.until("the requests", `JSON.stringify(performance.getEntries().filter((e) => e.name.includes('/api/') && e.responseStatus >= 400).map((e) => e.name))`); failed != "[]" {
		t.Errorf("failed requests: %s", failed)
	}
	p.until("a refusal to log out everybody", `(await fetch('login?everybody=true', {method: 'DELETE'})).status === 403`)

	b.api("PATCH", "tenants/acme", `{"suspended":true}`, nil)
	p.fill("Password or API key", "a long enough password")
	p.fill("Username", "customer")
	p.click("Log in")
	p.see("body", "is suspended")
}
