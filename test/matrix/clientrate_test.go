package matrix

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// The rate of one client is not among the controls, because it cannot be used up for longer than a second. This test
// checks an upper bound instead, which holds however slowly it runs.
func TestClientRate(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "a graceful shutdown by SIGTERM")
	const key, messages = "limits.client_message_rates", 10
	ways := []writeWay{
		{name: "plain", after: publishOver("tcp")},
		{name: "QUIC", after: publishOver("quic")},
		{name: "compressed WebSocket", after: publishOver("wss")},
		{name: "topic alias", after: publishByAlias},
		{name: "CoAP", after: publishByCoAP},
		{name: "$delayed", after: func(c *cell) answer { return publishDelayed(c, time.Now().Add(time.Hour)) }},
	}
	cells := newCells(len(ways))
	b := newBroker(t, &control{config: "limits: {publish_too_fast: reject, client_message_rates: [other=1]}"}, cells, endTopic, time.Second)
	nameCoAPClients(b)
	rates := make([]string, len(cells))
	for i, c := range cells {
		rates[i] = c.coapID + "=1"
	}
	check := func(limited bool) {
		t.Helper()
		for i, way := range ways {
			began, got := time.Now(), 0
			for range messages {
				if way.after(cells[i]) == accepted {
					got++
				}
			}
			if took := time.Since(began); limited && got > 2+int(took.Seconds()) || !limited && got != messages {
				t.Errorf("%s: accepts %d of %d messages in %v; limited: %t", way.name, got, messages, took, limited)
			}
		}
	}
	replace := func(rates string) (ok bool, text []byte) {
		return b.call("", http.MethodPatch, "/config/settings", map[string]map[string]string{"settings": {key: rates}, "expected": {key: "other=1"}})
	}
	check(false)
	if ok, text := replace(strings.Join(rates, ",")); !ok {
		t.Fatalf("%s", text)
	}
	if ok, text := replace("[]"); ok || !strings.Contains(string(text), "412") {
		t.Errorf("a change that is based on an outdated value: %s", text)
	}
	check(true)
	b.restart()
	check(true)
}
