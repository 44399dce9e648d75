package browser

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestRetireDevice(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	b.api("POST", "publish", `{"topic":"trucks/12/fuel","payload":"9","retain":true}`, nil)
	p := logIn(t, b)
	p.open("#/client/truck-12")
	p.click("Retire")
	p.see("dialog", "can reconnect")
	p.until("a ban", `field('Ban its client ID').checked = true`)
	p.fill("Retained messages to delete", "trucks/12/#")
	p.click("Retire device")
	p.confirm("retained_deleted", "1 retained message")
	p.see(".notices", "Device retired")
	p.see(".selectors", "26 clients")
	p.gone("tbody", "truck-12")
	p.click("Bans")
	p.see("tbody", "truck-12")
}

func TestTablesFitALaptop(t *testing.T) {
	t.Parallel()
	b, long := startBroker(t), strings.Repeat("long_name_", 6)
	b.greenhouse()
	b.api("POST", "config/listeners", `{"id":"`+long+`","settings":{"address":"127.0.0.1:0"}}`, nil)
	b.api("POST", "user-database/first-user", `{"username":"`+long+`","password":"long enough"}`, nil) // this disconnects all devices
	p := logIn(t, b)
	p.run(chromedp.EmulateViewport(1366, 768))
	for page, text := range map[string]string{"clients": "Login required", "users": long, "settings/listeners": "Users", "settings/all": "access.anonymous"} {
		p.open("#/" + page)
		p.see("tbody", text)
		p.until("no hidden columns in "+page, `all('.table').every((e) => e.scrollWidth <= e.clientWidth)`)
		if page == "clients" {
			p.until("rows of at most three lines", `all('tbody tr').every((e) => e.offsetHeight < 80)`)
		}
	}
}

func TestListenerForDeviceWithoutPassword(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.api("POST", "user-database/first-user", `{"username":"hub","password":"long enough"}`, nil)
	p := logIn(t, b)
	p.open("#/settings/listeners")
	p.see("main", "--admin")
	p.click("Add listener")
	p.fill("Protocol", "tcp")
	p.fill("Address", "127.0.0.1:0")
	p.fill("Clients without a username", "everybody")
	p.click("Save")
	p.confirm("open_listener_added", "plain")
	p.fill("Publish and subscribe to", "legacy/#")
	b.api("POST", "user-database/groups", `{"name":"taken"}`, nil)
	expectNoRole := func() {
		t.Helper()
		var roles struct{ Items []any }
		if b.api("GET", "user-database/roles", "", &roles); len(roles.Items) > 0 {
			t.Errorf("roles were left behind: %v", roles.Items)
		}
	}
	p.click("Save")
	p.see("dialog [data-effect]", "anonymous")
	p.click("Cancel")
	p.see("dialog", "Nothing was changed")
	expectNoRole()
	p.fill("Name of the new role and group", "taken")
	p.click("Save")
	p.confirm("anonymous_group_changed", "taken")
	p.see("dialog", "exists")
	expectNoRole()
	p.fill("Name of the new role and group", "anonymous")
	p.click("Save")
	p.confirm("anonymous_group_changed", "anonymous")
	p.see(".notices", "can use legacy/#")
	p.see("tbody", "Anyone")
	for topic, want := range map[string]bool{"legacy/a": true, "other": false} {
		var result struct{ Decision string }
		b.api("POST", "user-database/test", `{"action":"publish","topic":"`+topic+`"}`, &result)
		if (result.Decision == "allow") != want {
			t.Errorf("%s: %s", topic, result.Decision)
		}
	}
}

func TestClientsPageNamesProblemsFirst(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.api("POST", "user-database/first-user", `{"username":"hub","password":"long enough"}`, nil)
	for _, id := range []string{"ESP-1", "ESP-2", "ESP-3"} {
		if exec.CommandContext(t.Context(), program, "pub", "-L", b.urls[0], "-i", id, "-t", "t", "-m", "1").Run() == nil {
			t.Fatal("a client without a login was accepted")
		}
	}
	p := logIn(t, b)
	p.open("#/clients")
	p.see(".problems", "(Login required)")
	p.click("1 client with problems")
	p.see(".selectors", "1 client")
}
