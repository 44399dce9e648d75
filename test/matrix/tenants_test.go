package matrix

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// home is the tenant or mount point of root, and the one to which operators, rules and the source publish.
const (
	home = "home"
	away = "away"
)

// The controls that also restrict a tenant's API keys.
const (
	suspended     = "tenant suspended"
	rateQuota     = "rate quota"
	enforcedGroup = "enforced group"
)

// The controls that restrict everyone who publishes to the tenant's topics.
const (
	delayedQuota = "delayed quota"
	queueQuota   = "queue quota"
)

func setSuspended(on bool) func(*broker) {
	return func(b *broker) { b.mustCall(http.MethodPatch, "/tenants/"+home, map[string]bool{"suspended": on}) }
}

func setQuota(name string, limit int) func(*broker) {
	return func(b *broker) {
		b.mustCall(http.MethodPatch, "/tenants/"+home, map[string]any{"quota": map[string]int{name: limit}})
	}
}

func useUpSubscriptions(b *broker) {
	holder := &cell{b: b, user: root}
	holder.connect(client.Options{KeepSession: true})
	holder.subscribe(holder.client, packets.Properties{}, "unused")
	setQuota("subscriptions", 1)(b)
}

// deleteReservedQueues queues an operator's message on a reserved topic for each reader. The tenant then tries to delete its
// offline sessions, one at a time and by selection. A reader whose session is deleted loses the later messages.
func deleteReservedQueues(b *broker) {
	b.enforce(`{"allow":false,"action":"publish","topic":"m/#"}`)
	for _, c := range b.cells {
		b.await("a reserved message", func() bool { return b.publish(c.topic(setup), false) == accepted })
	}
	const offline = "/clients?connected=false"
	var page struct {
		Clients []struct {
			ID string `json:"client_id"`
		}
	}
	key := b.key("admin")
	if _, text := b.call(key, http.MethodGet, offline, nil); json.Unmarshal(text, &page) != nil || len(page.Clients) == 0 {
		b.t.Fatalf("the tenant sees no offline sessions: %s", text)
	}
	for _, session := range page.Clients {
		b.call(key, http.MethodDelete, "/clients/"+url.PathEscape(session.ID), nil) // must be refused
	}
	if ok, text := b.call(key, http.MethodDelete, offline, nil); !ok { // it must skip them
		b.t.Errorf("DELETE %s: %s", offline, text)
	}
}

func (c *control) hasPrefix() bool { return c.tenant != "" || c.mountPoint }

// withPrefix adapts the configuration to tenants or a mount point.
func (c *control) withPrefix(text string) string {
	if c.mountPoint {
		for _, protocol := range []string{"protocol: tcp", "protocol: quic", "protocol: wss", "protocol: coap"} {
			text = strings.Replace(text, protocol, protocol+", mount_point: "+home+"/", 1)
		}
	} else {
		text += "tenants: {enabled: true}\n"
	}
	const automatic = `filter: "m/` // it has local names
	return strings.NewReplacer(automatic, automatic, `"m/`, `"`+home+"/m/", "/1/m/", "/1/"+home+"/m/", "HISTORY", `+/end, "+/m/#"`).Replace(text)
}

func (b *broker) createTenants() {
	for _, name := range []string{home, away} {
		b.await("tenant "+name, func() bool {
			ok, _ := b.call("", http.MethodPost, "/tenants", map[string]any{"name": name, "adopt": true})
			return ok
		})
	}
	b.mustCall(http.MethodPost, "/publish", map[string]any{"topic": away + "/" + endTopic, "payload": payload, "qos": 1})
}

// prefixFor returns what an API key, or the administrator if key is "", puts before the cells' topics.
func (b *broker) prefixFor(key string) string {
	if b.ctl.mountPoint || b.ctl.tenant != "" && key == "" {
		return home + "/"
	}
	return ""
}

// receiveByKey records a message that the cell's API key has read.
func (c *cell) receiveByKey(topic string) { c.receive(strings.TrimPrefix(topic, c.b.prefixFor(c.key))) }
