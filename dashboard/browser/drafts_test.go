package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/internal/client"
)

// Every editor marks its draft, lists it on other pages, restores it, and loses it with the login.
func TestDraftsSurviveNavigationAndEndWithTheLogin(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	b.api("POST", "user-database/users", `{"username":"ann"}`, nil)
	editors := []struct{ page, title, field, value string }{
		{"#/users/users/ann", "the user ann", "New password", "half typed"},
		{"#/bridge", "a new bridge", "Name", "half-filled"},
		{"#/rule", "a new rule", "Rule YAML", "name: half"},
		{"#/settings", "the common settings", "Maximum clients", "12"},
	}
	for _, e := range editors {
		p.open(e.page)
		p.until("the field "+e.field, `field(`+quote(e.field)+`)`)
		p.gone("main", "Unsaved changes")
		p.fill(e.field, e.value)
		p.see("main", "Unsaved changes")
		p.click("Bans")
		p.see(".drafts", e.title)
	}
	p.readable("the list of drafts")
	for _, e := range editors {
		p.click(e.title)
		p.has(e.field, e.value)
		p.see("main", "Unsaved changes")
	}
	p.until("a question before a reload", `!dispatchEvent(new Event('beforeunload', { cancelable: true }))`)
	p.click("Discard the changes to a new rule")
	p.gone(".drafts", "a new rule")
	p.click("Log out")
	p.see("dialog", "the user ann, a new bridge, the common settings will be lost")
	p.click("Cancel")

	p.until("the end of the login", `(await fetch('login', { method: 'DELETE' })).ok`)
	p.see("[role=alert]", "Your unsaved changes to the user ann, a new bridge, the common settings were discarded")
	p.logInAs("admin", b.secret())
	p.has("Maximum clients", "")
	p.gone("body", "Unsaved changes")
}

// What happens to a user while its editor has a draft is neither hidden nor undone, and is no conflict.
func TestDraftOfAUserIsMerged(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	b.api("POST", "user-database/users", `{"username":"ann","password":"old password","login_method":"any"}`, nil)
	p.open("#/users/users/ann")
	p.fill("New password", "new password")
	p.fill("Description", "mine")
	p.click("Issue certificate")
	p.click("Cancel")
	p.click("Issue certificate")
	p.click("Issue")
	p.click("Done")
	p.see("table[aria-label=Certificates]", "Issued")
	p.click("Users")
	b.api("PUT", "user-database/users/ann", `{"username":"ann","read_only":true}`, nil)
	p.click("the user ann")
	p.until("their change", `field('Read-only (cannot publish)').checked`)
	b.api("PUT", "user-database/users/ann", `{"username":"ann","read_only":true,"display_name":"theirs"}`, nil)
	p.save()
	for field, want := range map[string]string{"description": "mine", "read_only": "true", "display_name": "theirs"} {
		b.expectStored("users/ann", field, want)
	}
	c, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], Username: "ann", Password: []byte("new password")})
	noError(t, err)
	_ = c.Close() // the login was the test
}

func TestOnlyRealConflictsAreReported(t *testing.T) {
	t.Parallel()
	const text = "name: warm\nfilters: [room/+]\nwhen: payload > 20\nto: [{publish: warm}]\n"
	b := startBroker(t)
	b.api("POST", "config/rules", `{"text":`+quote(text)+`}`, nil)
	p := logIn(t, b)
	p.open("#/rule/warm")
	p.fill("Rule YAML", strings.Replace(text, "20", "22", 1))
	b.api("PATCH", "config/rules/warm", `{"enabled":false}`, nil)
	p.click("Save")
	p.see(".notices", "Rule warm is saved and disabled")
	p.see(".rule", "payload > 22")

	p.open("#/settings")
	p.fill("Maximum clients", "12")
	b.api("PATCH", "config/settings", `{"settings":{"log.level":"warn"}}`, nil)
	p.until("the focus", `{ field('Maximum clients').focus(); return true; }`)
	p.run(chromedp.KeyEvent("\r"))
	p.see(".notices", "Saved.")
	p.has("Log level", "warn")
	p.fill("Maximum clients", "13")
	b.api("PATCH", "config/settings", `{"settings":{"limits.maximum_clients":"14"}}`, nil)
	p.click("Save")
	p.see("[role=alert]", `limits.maximum_clients: "14"`)
	p.click("Save anyway")
	p.gone("main", "Unsaved changes")
	p.has("Maximum clients", "13")
}

func TestDoubleClickActsOnce(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	for _, id := range []string{"a", "b"} {
		b.api("POST", "bans", `{"client_id":"`+id+`"}`, nil)
	}
	p := logIn(t, b)
	p.until("a count of requests", `{
		const real = fetch;
		window.writes = 0;
		window.fetch = (url, how) => { window.writes += Number(how.method !== 'GET'); return real(url, how); };
		return true;
	}`)
	p.open("#/accounts")
	p.fill("Key name", "ci")
	p.until("two clicks before the response", `{ const e = named('button', 'Create key'); e.click(); e.click(); return true; }`)
	p.see("main", "Copy the key now")
	p.open("#/bans")
	p.doubleClick("Remove ban: client a", `all('tbody tr').length === 1`) // the other ban has moved under the pointer
	if got := p.until("the count", `window.writes`); got != "2" {
		t.Errorf("%s requests, want one for the key and one for the ban", got)
	}
}

func TestDialogsKeepTheirInput(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, tenantSettings))
	p := logIn(t, b)
	p.call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Kolkata"})
	p.open("#/bans")
	p.click("Add ban")
	p.fill("Ban by", "network")
	p.fill("Name or address", "192.0.2")
	p.fill("Duration", "custom")
	p.fill("Ends", "2099-01-04 22:00")
	p.click("Ban")
	p.see("dialog [role=alert]", "192.0.2")
	p.has("Ends", "2099-01-04 22:00")
	p.fill("Name or address", "192.0.2.1")
	p.click("Ban")
	p.see("tbody", "2099-01-04 22:00:00")
	p.until("the same time in UTC", `(await (await fetch('api/v1/bans')).text()).includes('2099-01-04T16:30:00Z')`)
	p.open("#/audit")
	p.see("tbody", "2099-01-04 22:00:00")

	p.open("#/tenants")
	p.click("Create tenant")
	p.fill("Name", "acme")
	p.click("Quotas")
	p.fill("Connections", "many")
	p.click("Quotas")
	p.click("Create")
	p.has("Connections", "many") // it is visible again
	p.click("Cancel")

	p.open("#/settings/listeners")
	p.click("Add listener")
	p.fill("Address", "127.0.0.1:0")
	p.fill("Protocol", "ws")
	p.has("Name", "web")
	p.has("Address", "127.0.0.1:0")
}

func TestTimeFieldsAcceptWhatIsPrinted(t *testing.T) {
	t.Parallel()
	p := openTab(t, startBroker(t).page)
	p.call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Europe/Berlin"})
	const load = `const { TimeField } = await import('./dashboard/time.js'), format = await import('./dashboard/format.js');`
	for entered, want := range map[string]string{
		`'2027-01-04 22:00'`:                        "2027-01-04T21:00:00Z",
		`'2027-07-04'`:                              "2027-07-03T22:00:00Z",
		`'2027-01-04 22:00:05.123456 UTC'`:          "2027-01-04T22:00:05.123456Z",
		`'2027-01-04 22:00 +0530'`:                  "2027-01-04T16:30:00Z",
		`'2026-10-25T01:30:00.5Z'`:                  "2026-10-25T01:30:00.5Z", // 02:30 occurs twice on that day
		`format.date('2027-01-04T21:00:05Z')`:       "2027-01-04T21:00:05Z",
		`format.moment('2020-01-04T21:00:05Z')`:     "2020-01-04T21:00:00Z",
		`format.duration(2 * 86400) + ' ago'`:       "172800s",
		`format.duration(1200 * 86400) + ' ago'`:    "103680000s",
		`'1h30m'`:                                   "5400s",
		`'2027-02-30'`:                              "invalid",
		`'2027-01-04 25:00'`:                        "invalid",
		`'5'`:                                       "invalid",
		`'5 years'`:                                 "invalid",
		`format.localTimes('2027-01-04T21:00:05Z')`: "2027-01-04T21:00:05Z",
	} {
		if got := p.until("a time", `{`+load+` const f = new TimeField({ value: `+entered+` }); return f.input.validity.valid ? f.value : 'invalid'; }`); got != want {
			t.Errorf("%s: got %s, want %s", entered, got, want)
		}
	}
}
