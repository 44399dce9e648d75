package browser

import (
	"net/url"
	"testing"

	"github.com/linnetmq/linnet/internal/client"
)

// A client that is refused again and again is one row, is found, and is still there after a restart.
func TestHistory(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	for id, tries := range map[string]int{"eager": 30, "meter": 1} {
		b.api("POST", "bans", `{"client_id":"`+id+`"}`, nil)
		for range tries {
			if _, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: id}); err == nil {
				t.Fatal("a banned client is let in")
			}
		}
	}
	p := logIn(t, b)
	b.stop()
	b.start()
	p.open("#/history/refused")
	p.until("a row for each", `{ const rows = all('[aria-label="Refused clients"] tbody tr'); return rows.length === 2 && rows.some((r) => /eager[^]*\s30\s/.test(r.innerText)); }`)
	p.open("#/clients?search=meter")
	p.click("1 refused client matches this search.")
	p.see("h1", "Connection log")
	p.see("tbody", "meter")
	p.gone("tbody", "eager")
	p.open("#/audit?search=meter")
	p.see("h1", "Audit log")
	p.see("tbody", "admin added a ban")
	p.gone("tbody", "eager")
	p.click("meter")
	p.see("main", "Refused: ")
}

func TestAuditLogSentences(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	const name = "<img src=x>/{topic}"
	for _, fields := range []string{``, `,"disabled":true`, `,"password":"a new password"`} {
		b.api("PUT", "user-database/users/"+url.PathEscape(name), `{"username":`+quote(name)+fields+`}`, nil)
	}
	b.api("POST", "config/changes/reset", `{"all":true}`, nil)
	b.api("PATCH", "config/settings", `{"settings":{"limits.maximum_clients":"7"}}`, nil)
	b.api("POST", "config/histories", `{"text":"name: air\nfilters: [air]"}`, nil)
	b.api("DELETE", "config/histories/air", "", nil)
	p.open("#/audit")
	for _, want := range []string{
		"admin added the user " + name, "admin disabled the user " + name, "admin changed the user " + name, "change: password changed, enabled",
		"admin added the history air", "admin removed the history air", "admin found no stored changes to discard",
	} {
		p.see("tbody", want)
	}
	p.until("before, then after", `/admin changed settings\s+before: .*\s+after: limits.maximum_clients: 7/.test(all('tbody')[0].innerText) && !document.querySelector('main img')`)
	p.accessible("the audit log")

	const describe = `const { describeChange } = await import('./dashboard/audit.js'), { h } = await import('./dashboard/dom.js');
		const sentence = (c) => h('p', {}, describeChange({ who: 'ann', method: 'POST', path: '/api/v1/new', status: 200, ...c })).textContent;`
	for record, want := range map[string]string{
		`{operation: 'inventThing'}`:                                 "ann sent the request POST /api/v1/new",
		`{status: 403}`:                                              "ann tried to send the request POST /api/v1/new (failed, 403)",
		`{operation: 'addAccount', status: 422}`:                     "ann tried to add an account (failed, 422)",
		`{operation: 'publish', status: 422}`:                        "ann tried to publish (failed, 422)",
		`{operation: 'deleteRetained', status: 422}`:                 "ann tried to delete the retained message (failed, 422)",
		`{operation: 'deleteUser', path: '/api/v1/users/a+b%2Fc%2'}`: "ann deleted the user a+b/c%2",
		`{method: 'PUBLISH', operation: 'deleteClient'}`:             "ann sent the dynamic security command deleteClient",

		`{operation: 'deleteClient', details: {client_id: 'linnet:consumers:ing/q/#'}}`: "ann purged the queue of the consumer group ingclient_id: linnet:consumers:ing/q/#",
		`{operation: 'resetStoredChanges', status: 404, details: {changes: '[]'}}`:      "ann tried to discard stored changes (failed, 404)changes: []",
		`{operation: 'testConsumer'}`: "ann validated settings for a consumer group",
	} {
		if got := p.until("a sentence", `{`+describe+` return sentence(`+record+`); }`); got != want {
			t.Errorf("%s: got %q, want %q", record, got, want)
		}
	}

	// These operations change nothing, so they are not recorded.
	const want = "checkCertificate convertConfigEntry decodePayloads previewBridge previewConsumerReplay testDatabaseAccess trialRules tryRules"
	if got := p.until("the operations without a sentence", `{`+describe+`
		const { paths } = await (await fetch('api/v1/openapi.json')).json();
		const operations = Object.values(paths).flatMap(({ get, ...others }) => Object.values(others).map((o) => o.operationId));
		return operations.filter((operation) => sentence({ operation }).includes('the request')).sort().join(' ');
	}`); got != want {
		t.Errorf("audit.js has no sentence for %s, want only %s", got, want)
	}
}

// A month has its dates, and no line where the broker did not run. The broker's answer is made up,
// since a test cannot wait for one.
func TestMonthOfFigures(t *testing.T) {
	t.Parallel()
	p := logIn(t, startBroker(t))
	p.until("free space", `/[\d.]+ .iB/.test(all('.tile').find((e) => e.innerText.includes('Free disk space')).querySelector('strong').innerText)`)
	p.until("a month", `{
		const real = fetch, [first] = (await (await real('api/v1/stats/series')).json()).points, now = Date.now();
		const month = [700, 699, 698, 2, 1, 0].map((hours) => ({ ...first, at: new Date(now - hours * 3_600_000).toISOString(), seconds: 3600, messages_dropped: 2 }));
		window.fetch = async (url, how) => {
			const query = new URL(url, location).searchParams;
			return query.get('resolution') === '1h' ? Response.json({ points: month.filter((p) => p.at > query.get('since')) }) : real(url, how);
		};
		return first;
	}`)
	p.click("30 days")
	p.see("main", "12 messages dropped in this period")
	p.until("two lines, and a date", `document.querySelector('.chart path.line').getAttribute('d').split('M').length === 3 && /\d+ [A-Z][a-z]+/.test(document.querySelector('.chart svg').textContent)`)
}
