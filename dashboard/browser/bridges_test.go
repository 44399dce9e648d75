package browser

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/linnetmq/linnet/test/testport"
)

// bridgeTo writes a configuration with a bridge to a port where nothing listens.
func bridgeTo(t *testing.T) (file, port string) {
	t.Helper()
	port = strconv.Itoa(testport.Number(t))
	return configured(t, "bridges: [{name: cloud, mqtt: {addresses: ['mqtt://127.0.0.1:"+port+"'], topics: [{filter: 'greenhouse/#'}]}}]\n"), port
}

// A target that is away is seen at once, with what waits for it and why; when it is
// back, a click connects.
func TestBridges(t *testing.T) {
	t.Parallel()
	file, port := bridgeTo(t)
	b := startBroker(t, "--config", file)
	b.api("POST", "publish", `{"topic":"greenhouse/light","payload":"on","qos":1}`, nil)
	p := logIn(t, b)
	p.see(".state", "The target of bridge cloud is not accepting messages")
	p.click("Bridges")
	p.see(".state", "cloud is not connected: 1 message queued.")
	p.see(".card", "connection refused")
	p.click("Retry now")
	p.see(".notices", "connection refused")
	p.click("Pause")
	p.see(".state", "cloud is paused")
	p.click("Resume")
	p.confirm("bridge_resumed", "1 queued message")
	p.see(".state", "cloud is not connected")
	there := startBroker(t, "--port", "127.0.0.1:"+port)
	p.click("Retry now")
	p.see(".state", "Healthy. The target is connected.")
	p.see(".card", "connected")
	there.stop()
	p.see(".state", "cloud is not connected")
}

// Renaming a bridge asks about its backlog, and the page then shows what is stranded.
func TestRenamedBridgeStrandsItsQueue(t *testing.T) {
	t.Parallel()
	file, _ := bridgeTo(t)
	b := startBroker(t, "--config", file)
	for range 3 {
		b.api("POST", "publish", `{"topic":"greenhouse/light","payload":"on","qos":1}`, nil)
	}
	p := logIn(t, b)
	p.open("#/bridge/cloud")
	p.fill("Name", "sky")
	p.click("Save")
	p.see("dialog", "3 queued messages")
	p.accessible("the effects of a change")
	p.click("Cancel")
	p.see("[role=alert]", "Nothing was changed")
	p.has("Name", "sky")
	p.click("Save")
	p.confirm("queue_stranded", "3 queued messages")
	p.see(".state", "3 undelivered")
	p.click("Delete session on the queue’s page")
	p.until("the same count", `/Undelivered\s+3\b/.test(all('main')[0].innerText)`)
}

// An administrator can open the page without bridges, to create the first one.
func TestNoBridges(t *testing.T) {
	t.Parallel()
	p := logIn(t, startBroker(t))
	p.see("main", "Healthy")
	p.until("a link to bridges", `!document.querySelector('nav a[data-page=bridges]').hidden`)
	p.open("#/bridges")
	p.see("main", "No bridges are configured")
}

// What a target refuses is shown as text with its reason, and is sent again or deleted by a click.
func TestRefusedMessages(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, "bridges: [{name: history, filters: ['s/#'], file: {directory: '"+t.TempDir()+"', payload: '${payload.temp}'}}]\n"))
	b.api("POST", "publish", `{"topic":"s/hall","payload":"<b>cut","qos":1}`, nil)
	p := logIn(t, b)
	p.open("#/bridges")
	p.see(".state", "history has 1 message in its dead-letter queue.")
	p.click("Show 1")
	p.see("pre.payload", "<b>cut")
	p.click("Resend")
	p.see(".notices", "1 message requeued.")
	p.see("table", "Show 2")
	p.click("Delete all")
	p.see("dialog", "1 dead-lettered message")
	b.api("POST", "publish", `{"topic":"s/late","payload":"cut","qos":1}`, nil)
	p.see("table", "Show 3")
	p.confirm("dead_letters_deleted", "1 dead-lettered message")
	p.see(".notices", "1 message deleted")
	p.gone("table", "Show 2")
	p.see("table", "Show 3") // it arrived after the question
}

// A target that refuses everything is not shown as unreachable, and a rule shows that it is at its limit.
func TestRefusingTargetAndRuleLimit(t *testing.T) {
	t.Parallel()
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }))
	t.Cleanup(target.Close)
	b := startBroker(t, "--config", configured(t, "bridges: [{name: history, filters: ['s/#'], refused: {maximum_messages: 10}, http: {attempts: 1, url: '"+target.URL+"'}}]\n"+
		"rules: [{name: few, filters: ['s/#'], when: changed(payload), state: {maximum_keys: 2}, to: [{publish: a}]}]\n"))
	for i := range 12 {
		b.api("POST", "publish", `{"topic":"s/`+strconv.Itoa(i)+`","payload":"cut","qos":1}`, nil)
	}
	p := logIn(t, b)
	p.open("#/bridges")
	p.see(".state", "history is connected, but some messages are not forwarded.")
	p.see(".card", "the dead-letter queue is full")
	p.open("#/rules")
	p.see(".card.rule", "Keys in memory")
	p.see(".card.rule", "10 messages")
}
