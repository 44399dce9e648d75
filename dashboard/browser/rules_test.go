package browser

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// greenhouseRules are about what the Greenhouse publishes.
const greenhouseRules = `rules:
  - name: hot
    filters: [greenhouse/+/climate/temperature]
    when: payload.value > 22
    to:
      - publish: alarms/${topic[1]}
        payload: ${payload.value} degrees in greenhouse ${topic[1]}
  - name: harvest
    filters: [greenhouse/+/harvest]
    value: int(split(payload, " ")[1])
    to:
      - publish: harvest/${topic[1]}
        retain: true
`

// configured writes a configuration and returns its file.
func configured(t testing.TB, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// What a rule does, what it made of the last messages and why, and what it would make of
// another one; what strangers wrote is text.
func TestRules(t *testing.T) {
	t.Parallel()
	const attack = `<img src=x onerror=window.hacked=1>`
	b := startBroker(t, "--config", configured(t, greenhouseRules))
	p := logIn(t, b)
	p.until("no clients but two rules", `/^Connected clients\s+0\s+0 offline/.test(all('.tile')[0]?.innerText)`)
	p.click("Clients")
	p.see(".selectors", "0 clients")
	p.gone("tbody", "harvest")
	p.click("Show 2 internal")
	p.see("tbody", "harvest")
	p.click("Rules")
	p.see(".state", "Healthy. Both rules are running")
	p.see(".card", "payload.value > 22")
	p.see(".card", "No messages yet")
	b.api("POST", "publish", `{"topic":"greenhouse/`+attack+`/climate/temperature","payload":"{\"value\":31}"}`, nil)
	p.see(".examples", attack)
	b.api("POST", "publish", `{"topic":"greenhouse/2/harvest","payload":"`+attack+`"}`, nil)
	p.see(".state", "harvest failed on the last message")
	p.click("harvest")
	p.see(".failures", attack)
	p.click("Show steps")
	p.see(".beside .steps", `split(payload, " ")[1]`)
	p.click("hot")
	p.until("an open message", `{ const e = all('.examples summary').find((e) => e.innerText.includes('passed')); e?.click(); return Boolean(e); }`)
	p.see(".examples", "→ alarms/"+attack+" 31 degrees in greenhouse "+attack)
	p.click("Test this message")
	p.see(".outcomes", "31 degrees in greenhouse")
	p.fill("Message", `{"value":21}`)
	p.click("Run test")
	p.see(".outcomes", "hot no output")
	p.see(".beside", "1 rule does not match this topic")
	p.until("no markup of strangers", `!window.hacked && !document.querySelector('main img')`)
}

// A rule is tried with what comes before it is on, and the file stays as it is.
func TestWriteRule(t *testing.T) {
	t.Parallel()
	const before = "# Ours.\nrules: [] # none yet\n"
	const text = "name: warm # by Ann\nfilters: [room/+]\nwhen: payload > 20\nto: [{publish: warm}]\n"
	file := configured(t, before)
	checkFile := func() {
		t.Helper()
		if have, _ := os.ReadFile(file); string(have) != before {
			t.Fatalf("the file has\n%s\nwant\n%s", have, before)
		}
	}
	b := startBroker(t, "--config", file)
	b.api("POST", "publish", `{"topic":"room/old","payload":"18","retain":true}`, nil)
	p := logIn(t, b)
	p.click("Rules")
	p.see("main", "No rules are configured")
	p.click("Create rule")
	p.fill("Rule YAML", strings.Replace(text, "payload", "paylod", 1))
	p.see("[aria-label=Errors]", "paylod")
	p.click("Save and enable")
	p.see("[role=alert]", "cannot be saved")
	p.fill("Rule YAML", text)
	p.see(".examples", "room/old")
	p.until("a message that comes now", `{
		await fetch('api/v1/publish', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '{"topic":"room/new","payload":"25"}' });
		await new Promise((next) => setTimeout(next, 300));
		const e = all('.examples summary').find((e) => e.innerText.includes('passed'));
		e?.click();
		return Boolean(e);
	}`)
	p.see(".steps", "25")
	p.accessible("the editor")
	p.readable("the editor")
	checkFile()
	p.click("Save as disabled")
	p.see(".state", "No rules are enabled")
	p.click("Enable warm")
	p.see(".state", "The rule is running")
	p.readable("a rule")
	checkFile()

	p.click("Edit: warm")
	p.fill("Rule YAML", strings.Replace(text, "20", "22", 1))
	b.api("PATCH", "config/rules/warm", `{"text":`+quote(strings.Replace(text, "20", "21", 1))+`}`, nil)
	p.click("Save")
	p.see("[role=alert]", "payload > 21")
	p.click("Save anyway")
	p.see(".rule", "payload > 22")
	p.click("Edit: warm")
	p.click("Delete")
	p.confirm("entries_deleted", "warm")
	p.see("main", "No rules are configured")
	checkFile()
}

// Where a rule cannot be saved, the page says why, and tries it all the same.
func TestRuleWithChangesTurnedOff(t *testing.T) {
	t.Parallel()
	p := logIn(t, startBroker(t, "--config", configured(t, "runtime_changes: false\n")))
	p.open("#/rule")
	p.see("main", "but not save it: run-time changes are turned off")
	p.see(".paste", "- name:")
	p.click("Enter a test message")
	p.fill("Topic", "sensors/attic/temp")
	p.fill("Message", `{"temp": 31}`)
	p.click("Add to preview")
	p.see(".examples", "passed")
	p.gone("button", "Save")
	p.until("a refused test message", `(await import('./dashboard/api.js')).send('POST', 'config/bridges/send', { body: { text: 'name: a', message: { topic: 'a' } } })
		.then(() => false, (err) => err.message.includes('turned off'))`)
}
