package browser

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

// Clients are found by where they come from, and acted on together.
func TestSeveralClients(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	p := logIn(t, b)
	p.open("#/clients?address=192.0.2.0/24")
	p.see(".empty", "No clients match")
	p.fill("Address or network", "127.0.0")
	p.see(".empty", "not a valid IP address or network")
	p.fill("Address or network", "127.0.0.1")
	p.fill("Listener", "mqtt")
	p.see(".selectors", "26 clients") // all but the one that is away
	p.until("recent and missing last messages", `{
		document.dispatchEvent(new Event('visibilitychange')); // polls now
		return [/now|within/, /none/].every((text) => all('td:nth-child(7)').some((e) => text.test(e.innerText)));
	}`)
	p.fill("Search clients", "pump-1")
	p.see(".selectors", "3 clients")
	p.fill("Select pump-1-2", "")
	p.see(".chosen", "1 selected")
	p.click("Select all 3")
	p.see(".chosen", "3 selected")
	p.click("Ban")
	p.see("dialog", "Ban 3 clients?")
	p.fill("Duration", "1h")
	p.fill("Reason", "they flood")
	p.readable("a question")
	p.click("Ban")
	p.see("dialog [data-effect=clients_disconnected]", "3 clients")
	p.confirm("clients_banned", "3 client IDs")
	p.see(".notices", "3 clients banned")
	var list struct {
		Bans []struct {
			Reason string
			Until  time.Time
		}
	}
	b.api("GET", "bans", "", &list)
	if len(list.Bans) != 3 || list.Bans[0].Reason != "they flood" || time.Until(list.Bans[0].Until).Round(time.Hour) != time.Hour {
		t.Errorf("bans: %+v", list.Bans)
	}

	p.open("#/clients?search=pump-2")
	p.see(".selectors", "3 clients")
	p.fill("Select all on this page", "")
	p.click("Disconnect")
	p.see("dialog [data-effect=clients_disconnected]", "3 clients")
	p.click("Cancel")
	p.fill("Search clients", "truck") // what is not listed is not chosen
	p.see(".selectors", "1 client")
	p.fill("Select all on this page", "")
	p.click("Disconnect") // nothing would happen, so there is no question
	p.see(".notices", "0 clients disconnected, 1 already gone")
	p.fill("Select truck-12", "")
	p.click("Delete sessions")
	p.confirm("sessions_deleted", "1 session")
	p.see(".notices", "1 session deleted")
	p.see(".empty", "No clients match")

	p.click("Subscriptions")
	p.see("main", "11 subscriptions")
	p.fill("Matching topic", "greenhouse/2/pump/1/set")
	p.see("main", "2 subscriptions")
	p.fill("Search filter or client ID", "PUMP")
	p.gone("tbody", "historian")
	p.click("Unsubscribe pump-2-1 from greenhouse/2/pump/1/set")
	p.click("Unsubscribe")
	p.see(".empty", "No subscriptions match")
}

// The file of a trace has all steps, also those that are not shown any more.
func TestTraceAsFile(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	p := logIn(t, b)
	p.open("#/topics?topic=greenhouse/%23")
	p.click("Start trace")
	p.see("main", "The download includes all steps")
	p.click("Stop trace")
	p.until("a catch for the file", `{ URL.createObjectURL = (blob) => { window.saved = blob; return '#none'; }; HTMLAnchorElement.prototype.click = function () { window.savedAs = this.download; }; return true; }`)
	p.click("Download")
	if name := p.until("a name", `window.savedAs`); !strings.HasPrefix(name, "trace-greenhouse-") || !strings.HasSuffix(name, ".jsonl") {
		t.Errorf("the file is called %s", name)
	}
	steps := 0
	for line := range strings.Lines(p.until("the file", `window.saved.text()`)) {
		var step struct{ Step string }
		if err := json.Unmarshal([]byte(line), &step); err != nil || step.Step == "" {
			t.Fatalf("%q is no step: %v", line, err)
		}
		steps++
	}
	if steps <= 300 {
		t.Errorf("%d steps, want more than are shown", steps)
	}
}
