package browser

import (
	"fmt"
	"testing"
)

func TestKeptAndDelayedMessages(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, "history: [{name: all, filters: ['#']}]"))
	publish := func(topic, payload string) {
		b.api("POST", "publish", fmt.Sprintf(`{"topic":%q,"payload":%q,"qos":1}`, topic, payload), nil)
	}
	publish("room", `{"humidity":40,"temp":20}`)
	publish("room", `{"humidity":40,"temp":20}`)
	publish("$delayed/3600/pump", "off")
	p := logIn(t, b)
	p.open("#/topics?topic=room")
	p.see(".detail", "2 messages in this period")
	p.see(".reading", "40")
	p.fill("Field", "temp")
	p.see(".reading", "20")
	p.see(".detail", "No messages since you opened")
	p.until("a browser whose clock stands still", `{ Date.prototype.toISOString = () => '2001-01-01T00:00:00Z'; return true; }`)
	publish("room", `{"wind":3,"humidity":41,"temp":21}`)
	publish("room", `{"wind":4,"humidity":42,"temp":22}`)
	p.see(".detail", "Live values: temp")
	p.gone(".detail", "2001-01") // messages have the broker's time
	p.fill("Field", "humidity")
	p.see(".detail", "Live values: humidity")
	p.see(".column > .chart .reading", "42")
	p.click("Delete history")
	p.click("Delete")
	p.see(".detail", "0 messages in this period")

	p.open("#/delayed")
	p.see("tbody", "pump")
	p.click("Delete")
	p.see("dialog", "It will not be published to pump")
	p.click("Delete")
	p.see("main", "No delayed messages are pending")
}

func TestHistoryKeepsTheDefaultOfTheLiveChart(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, "history: [{name: all, filters: ['#']}]"))
	publish := func() {
		b.api("POST", "publish", `{"topic":"room","payload":`+quote(`{"temp":20,"arr":[1]}`)+`,"qos":1}`, nil)
	}
	publish()
	p := logIn(t, b)
	p.open("#/topics?topic=room")
	p.see(".detail", "1 message in this period")
	p.see(".detail", "No messages since you opened")
	publish()
	publish()
	p.see(".detail", "Live values: temp")
}
