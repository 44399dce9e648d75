package browser

import (
	"testing"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// A group that is created on the page shows its lag until a worker has drained it.
func TestConsumerGroups(t *testing.T) {
	t.Parallel()
	const group = `[aria-label="Group ingest"]`
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/consumers")
	p.see(".state", "No consumer groups are declared")
	p.click("Create group")
	p.click("Save")
	p.see(group, "until one subscribes to $share/ingest/sensors/# at QoS 1")
	b.api("POST", "config/histories", `{"text":"name: replays\nfilters: [sensors/#]"}`, nil)
	b.api("POST", "publish", `{"topic":"sensors/hall","payload":"21","qos":1}`, nil)
	p.see(group, "1 message")
	p.see("main", "Messages per second")
	p.accessible("a consumer group")
	p.click("Replay")
	p.fill("Since", "2020-01-04 22:00")
	p.click("Replay")
	p.confirm("messages_replayed", "1 message")
	p.see(group, "2 messages")

	worker, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: "importer"})
	noError(t, err)
	defer worker.Close()
	_, err = worker.Subscribe(t.Context(), packets.Properties{}, packets.Subscription{Filter: "$share/ingest/sensors/#", QoS: 1})
	noError(t, err)
	p.see("table", "importer")
	p.see(group, "0 messages")
	p.gone(group, "No worker is connected")

	p.click("Create group")
	p.fill("Name", "second")
	p.click("Save")
	p.see(`[aria-label="Group second"]`, "Replay")
}
