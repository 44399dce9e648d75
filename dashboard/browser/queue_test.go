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
	p.confirm("queue_purged", "1 queued message")
	p.see(".notices", "1 message removed, 0 already sent")
	p.gone(".queue", "cmd/0")
	p.see("main", "purged by an operator")
	p.fill("Topics to purge", "cmd/1")
	p.fill("Also sent messages", "")
	p.fill("From all clients", "")
	p.click("Purge")
	p.confirm("queue_purged", "1 queued message")
	p.see(".notices", "1 message removed, of which 0 may have arrived")

	b.api("POST", "clients/truck-12/purge", `{}`, nil)
	for _, command := range []string{"open", "close"} {
		b.api("POST", "publish", `{"topic":"cmd/door","payload":"`+command+`","qos":1}`, nil)
	}
	p.fill("Select cmd/door open", "")
	p.click("Withdraw 1 message")
	p.confirm("queue_purged", "1 queued message")
	p.gone(".queue", "open")
	p.see(".queue", "close")
}
