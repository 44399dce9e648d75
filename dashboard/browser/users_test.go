package browser

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// openUsers starts a broker with a user database, and opens the Users page.
func openUsers(t *testing.T, args ...string) (*broker, *tab) {
	t.Helper()
	b := startBroker(t, append(args, "--config", configured(t, "access: {user_database: true}\n"))...)
	p := logIn(t, b)
	p.click("MQTT users")
	p.see("main", "No users.")
	return b, p
}

// expectStored checks a field of an object in the database, as fmt prints it.
func (b *broker) expectStored(path, field, want string) {
	b.t.Helper()
	var object map[string]any
	b.api("GET", "user-database/"+path, "", &object)
	if got := fmt.Sprint(object[field]); got != want {
		b.t.Errorf("%s has %s %q, want %q", path, field, got, want)
	}
}

func (p *tab) save() {
	p.t.Helper()
	p.see("main", "Unsaved changes")
	p.click("Save")
	p.gone("main", "Unsaved changes")
}

func (p *tab) testAccess(topic, want string) {
	p.t.Helper()
	p.fill("Topic or filter", topic)
	p.click("Test")
	p.see(".state", want)
}

// selectFirst clicks a button that asks for a role or group, and selects the first one.
func (p *tab) selectFirst(button string) {
	p.t.Helper()
	p.click(button)
	p.until("a name", `field('Name').value`)
	p.click("Select")
	p.until("no dialog", `!document.querySelector('dialog')`)
}

func (p *tab) importFile(name, text string) (file string) {
	p.t.Helper()
	file = filepath.Join(p.t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
	p.click("Import and export")
	p.run(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), []string{file}))
	p.click("Import")
	return file
}

func TestUsersReadOnly(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	received := make(chan string, 1)
	connect := func(password string, want bool) *client.Client {
		t.Helper()
		c, err := client.Dial(t.Context(), client.Options{
			URL: b.urls[0], ClientID: "a", Username: "ann", Password: []byte(password), OnMessage: func(m *packets.Publish) { received <- m.Topic },
		})
		if (err == nil) != want {
			t.Fatalf("connect: %v, want success: %t", err, want)
		}
		if want {
			t.Cleanup(func() { _ = c.Close() }) // it may be disconnected already
		}
		return c
	}
	p.click("Add user")
	p.fill("Username", "ann")
	p.fill("New password", "first password")
	p.fill("Permissions", "subscribe")
	p.fill("Topic filter", "a/#/b")
	p.click("Add")
	p.see("dialog [role=alert]", "a/#/b")
	p.accessible("the dialog")
	p.fill("Topic filter", "#")
	p.click("Add")
	p.see("h1", "Edit user ann")

	b.api("POST", "publish", `{"topic":"news","payload":"x","retain":true}`, nil)
	c := connect("first password", true)
	if _, err := c.Subscribe(t.Context(), packets.Properties{}, packets.Subscription{Filter: "#"}); err != nil {
		t.Fatal(err)
	}
	select {
	case <-received:
	case <-time.After(patience):
		t.Fatal("the user received no message")
	}
	p.fill("Action", "publish")
	p.testAccess("news", "read-only")

	p.fill("New password", "second password")
	p.until("no stored password", `!JSON.stringify([sessionStorage, localStorage]).includes('second')`)
	p.click("Save")
	p.confirm("clients_disconnected", "1 client")
	p.gone("main", "Unsaved changes")
	connect("first password", false)
	p.click("Users")
	p.click("Disable ann")
	p.confirm("user_disabled", "ann")
	p.see("tbody", "disabled, read-only")
	connect("second password", false)
	p.click("Enable ann")
	p.see("tbody", "enabled, read-only")
	connect("second password", true)

	p.call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Kolkata"})
	p.click("ann")
	p.fill("Expires (local time)", "2020-01-02 05:30")
	p.click("Save")
	p.confirm("logins_restricted", "1 user")
	p.gone("main", "Unsaved changes")
	b.expectStored("users/ann", "expires", "2020-01-02T00:00:00Z")
	p.until("the same local time", `field('Expires (local time)').value === '2020-01-02 05:30:00'`)
	p.testAccess("news", "expired")
	connect("second password", false)
	p.fill("Expires (local time)", "")
	p.save()
	connect("second password", true)

	p.until("no request for all users", `!performance.getEntriesByType('resource').some((e) => e.name.endsWith('/v1/users'))`)
}

func TestUsersRulesAndDefaults(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	b.api("POST", "user-database/roles", `{"name":"sensors","rules":[{"allow":true,"action":"all","topic":"s/%u/#","priority":5}]}`, nil)
	p.click("Roles")
	p.click("sensors")
	p.click("Add rule")
	p.fill("Effect, rule 2", "false")
	p.fill("Topic filter, rule 2", "s/+/key")
	p.testAccess("s/test-user/key", `Allowed: role "sensors", rule 1`)
	p.click("Move up, rule 2")
	p.gone(".state", "Allowed")
	p.testAccess("s/test-user/key", `Denied: role "sensors", rule 1`)
	if *pictures != "" {
		p.run(chromedp.EmulateViewport(1280, 750))
		p.photograph(*pictures, "users")
	}
	p.testAccess("s/test-user/#", "will not be delivered")
	p.accessible("the role editor")
	p.readable("the role editor")
	const allow = "map[action:all allow:true priority:5 topic:s/%u/#]"
	b.expectStored("roles/sensors", "rules", "["+allow+"]")
	p.click("Roles") // the draft survives
	p.click("sensors")
	p.save()
	b.expectStored("roles/sensors", "rules", "[map[action:subscribe allow:false priority:5 topic:s/+/key] "+allow+"]")
	p.fill("Priority, rule 1", "1")
	p.until("the order of evaluation", `field('Topic filter, rule 2').value === 's/+/key'`)
	p.click("Remove, rule 2")
	p.save()
	b.expectStored("roles/sensors", "rules", "["+allow+"]")

	p.click("Groups")
	p.click("Add group")
	p.fill("Name", "site")
	p.click("Add")
	p.selectFirst("Add role")
	p.testAccess("s/test-user/a", "Allowed")
	p.save()
	p.click("Defaults")
	p.selectFirst("Select common group")
	p.fill("Username", "bob")
	p.testAccess("s/bob/a", `role "sensors"`)
	p.fill("Allow publish", "")
	p.save()
	b.expectStored("settings", "common_group", "site")
	b.expectStored("settings", "defaults", "map[publish:true receive:false subscribe:false unsubscribe:true]")
}

func TestUsersConflicts(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	theirs := func(text string) {
		b.api("PUT", "user-database/users/ann", `{"username":"ann","description":"`+text+`"}`, nil)
	}
	theirs("original")
	p.open("#/users/users/ann")
	for _, tt := range []struct{ theirs, button, want string }{{"first", "Load their version", "first"}, {"second", "Save anyway", "mine"}} {
		p.fill("Description", "mine")
		theirs(tt.theirs)
		p.click("Save")
		p.see("[role=alert]", `description: "`+tt.theirs+`"`)
		b.expectStored("users/ann", "description", tt.theirs)
		p.click(tt.button)
		p.gone("main", "Unsaved changes")
		p.until("the saved version", `field('Description').value === `+quote(tt.want))
	}
	theirs("third")
	p.click("Delete user")
	p.see("[role=alert]", "third")
	b.api("DELETE", "user-database/users/ann", "", nil)
	p.click("Save") // must not create the user again
	p.see("[role=alert]", "not found")
}

func TestUsersNames(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	for _, name := range []string{`<img src=x onerror=window.hacked=1>`, " a/../b?c#d%2F+&é😀\n\u202e\\ ", "/", ".."} {
		b.api("POST", "user-database/roles", `{"name":`+quote(name)+`}`, nil)
		b.api("POST", "user-database/users", fmt.Sprintf(`{"username":%s,"display_name":%[1]s}`, quote(name)), nil)
		segment := strings.ReplaceAll(url.PathEscape(name), ".", "%2E")
		p.open("#/users/users/" + segment)
		p.selectFirst("Add role")
		p.save()
		b.expectStored("users/"+segment, "roles", "[map[name:"+name+"]]")
		b.expectStored("users/"+segment, "display_name", name)
		p.until("the role", `{ all('.links a')[0].click(); return true; }`)
		p.click("Users with this role")
		p.until("the user, as text", `{ all('tbody a')[0].click(); return !window.hacked && !document.querySelector('main img'); }`)
		p.click("Delete user")
		p.confirm("user_deleted", "")
		p.see("main", "No users.")
		b.api("DELETE", "user-database/roles/"+segment, "", nil)
	}
}

func TestUsersImportAndSearch(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	// The broker finds the error before the browser has sent the whole file.
	p.importFile("bad.jsonl", `{"user":{"username":"ann"}}`+"\n"+strings.Repeat("not JSON\n", 1<<20))
	p.see("main", "nothing was imported: line 2")
	var rows strings.Builder
	for i := range 120 {
		fmt.Fprintf(&rows, "device-%03d;true\r\n", i)
	}
	p.importFile("users.CSV", "\ufeffusername;read_only\r\n"+rows.String())
	p.see("main", "Created 120 users")
	p.accessible("import and export")
	p.importFile("export.jsonl", p.until("the export", `(await fetch(named('a', 'Download JSON Lines').href)).text()`))
	p.see("main", "Replaced 120 users")
	p.importFile("one.csv", "username,disabled\ndevice-007,true\n")
	p.confirm("users_disabled", "1 user")
	p.see("main", "Replaced 1 user,")
	b.expectStored("users/device-007", "read_only", "true")
	p.until("the CSV export", `(await (await fetch(named('a', 'Download CSV (users only)').href)).text()).includes('\ndevice-119,')`)

	expect := func(n int, first string) {
		t.Helper()
		p.until(fmt.Sprint(n, " rows from ", first), fmt.Sprintf(`all('tbody a').length === %d && all('tbody a')[0].innerText === %q`, n, first))
	}
	p.click("Users")
	expect(50, "device-000")
	p.click("Next")
	expect(50, "device-050")
	p.click("Next")
	expect(20, "device-100")
	p.click("Previous")
	expect(50, "device-050")
	p.fill("Search users", "CE-01")
	expect(10, "device-010")
	p.accessible("the list")
	p.fill("Search mode", "prefix")
	p.see("main", "No matching users")
}

// mosquittoHash is the hash of "her password".
const mosquittoHash = "$7$101$bGlubmV0LXNhbHQh$oaBHix4R7ii99DJNKeoS0N5agQ0TDR0ZXeXzd6uIq4rPOv1mNJBUOrrznQji0/QwZpC4uyCkECL6rtAa5jasCQ=="

func TestUsersImportPasswordFile(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	b.api("POST", "user-database/users", `{"username":"ann","description":"stays"}`, nil)
	p.importFile("passwd", "ann:"+mosquittoHash+"\nbob:not hashed\n")
	p.see("main", "nothing was imported: line 2")
	p.importFile("passwd", "# from Mosquitto\r\nann:"+mosquittoHash+"\r\n<img src=x>:"+mosquittoHash+":read-only\r\n")
	p.confirm("passwords_changed", "1 user")
	p.see("main", "1 user, added: <img src=x>")
	p.until("a merge", `field('Keep fields that the file omits').checked`)
	b.expectStored("users/ann", "description", "stays")
	b.expectStored("users/"+url.PathEscape("<img src=x>"), "read_only", "true")
	c, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], Username: "ann", Password: []byte("her password")})
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close() // the login was the test
}

// With both backends, a tab manages the password file.
func TestUsersWithPasswordFile(t *testing.T) {
	t.Parallel()
	file := configured(t, "")
	_, p := openUsers(t, "--password-file", file)
	p.click("Password file")
	p.see("main", "The password file is empty")
	p.click("Add user")
	p.fill("Username", "ann")
	p.click("Generate")
	p.fill("Read-only (cannot publish)", "")
	p.click("Add")
	p.see("table[aria-label=Users]", "ann\targon2id\tthe API\tyes")
}

func TestFirstUser(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.click("MQTT users")
	p.see("main", "Mosquitto password file")
	p.click("Add the first user")
	p.see("dialog", "even on localhost")
	p.fill("Username", "alice")
	p.fill("New password", "correct horse")
	p.click("Add")
	p.see("main", "alice")
	b.expectStored("users/alice", "rules", "[map[action:all allow:true topic:#]]")
}
