package browser

import (
	"fmt"
	"testing"
)

func TestClientQueue(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	b.api("POST", "clients/truck-12/unsubscribe", `{"filters":["greenhouse/+/harvest"]}`, nil)
	b.api("POST", "clients/truck-12/subscribe", `{"subscriptions":[{"filter":"cmd/#","qos":1}]}`, nil)
	b.api("POST", "clients/truck-12/purge", `{}`, nil)
	for i := range 21 {
		b.api("POST", "publish", fmt.Sprintf(`{"topic":"cmd/%d","payload":"<b>open %[1]d</b>","qos":1,"message_expiry_interval":3600}`, i), nil)
	}
	p := logIn(t, b)
	p.open("#/client/truck-12")
	p.see(".queue", "<b>open 0</b>")
	p.readable("a queue")
	p.click("Next")
	p.see(".queue", "cmd/20")
	p.click("Previous")
	p.see(".queue", "cmd/0")
	p.fill("Topics to purge", "cmd/0")
	p.click("Purge")
	p.see("dialog", "its unsent messages for cmd/0")
	p.click("Remove messages")
	p.see(".notices", "1 message removed, 0 already sent")
	p.gone(".queue", "cmd/0")
	p.see("main", "purged by an operator")
	p.fill("Topics to purge", "cmd/1")
	p.fill("Also sent messages", "")
	p.fill("From all clients", "")
	p.click("Purge")
	p.see("dialog", "Every client will lose its unacknowledged messages for cmd/1")
	p.click("Remove messages")
	p.see(".notices", "1 message removed, of which 0 may have arrived")
}
