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
	p.confirm("history_deleted", "4 messages")
	p.see(".detail", "0 messages in this period")

	p.open("#/delayed")
	p.see("tbody", "pump")
	p.click("Delete")
	p.confirm("delayed_deleted", "1 delayed message")
	p.see("main", "No delayed messages are pending")
}

func TestHistoryOfAPeriod(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, "history: [{name: all, filters: ['air/#']}]"))
	for i := range 25 {
		b.api("POST", "publish", fmt.Sprintf(`{"topic":"air/%d","payload":"value-%02d","qos":1}`, i%2, i), nil)
	}
	var oldest struct{ Messages []struct{ At string } }
	b.api("GET", "history/messages?filter=air/%23&order=oldest", "", &oldest)
	p := logIn(t, b)
	p.open("#/histories")
	p.click("air/#")
	expect := func(first, last int) {
		t.Helper()
		p.until(fmt.Sprint("the messages from ", first, " to ", last), fmt.Sprintf(`{
			const items = all('[aria-label="Messages in the history"] li');
			return items.length === %d && items[0].innerText.endsWith('-%02d') && items.at(-1).innerText.endsWith('-%02d');
		}`, first-last+1, first, last))
	}
	expect(24, 5)
	p.click("Next")
	expect(4, 0)
	p.fill("Period", "custom")
	p.fill("From", "yesterday")
	p.see(".cards", "Enter a local time")
	p.fill("From", "2027-01-04")
	p.fill("To", "2027-01-04")
	p.see(".cards", "The period is empty")
	p.fill("From", oldest.Messages[10].At)
	p.fill("To", oldest.Messages[13].At)
	expect(12, 10)
	p.accessible("a period of a history")
	p.until("an export of the period", `{
		const link = named('a', 'Download CSV');
		return link.download.startsWith('history-air-') && (await (await fetch(link.href)).text()).trim().split('\n').length === 4;
	}`)
}

func TestDelayedPublishIsScheduled(t *testing.T) {
	t.Parallel()
	p := logIn(t, startBroker(t))
	p.open("#/try")
	p.fill("Topic", "$delayed/600/log/app")
	p.gone("nav", "Delayed")
	p.click("Publish")
	p.see("main", "Scheduled for")
	p.click("Delayed")
	p.see("tbody", "log/app")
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
