package matrix

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
)

func init() {
	filters := []string{"m/USER/#"}
	readWays = append(readWays,
		readWay{name: "queued, listed, and other topics purged", filters: filters, before: subscribeAndLeave, after: listAndResume},
		readWay{name: "REST /queue without the scope read", access: never, filters: filters, before: subscribeAndLeave, after: listWithoutScope},
	)
}

// sessionPath returns the path of the cell's session for a key, which is "" for the operator.
func (c *cell) sessionPath(key string) string {
	var page struct {
		Clients []struct {
			ID string `json:"client_id"`
		}
	}
	_, text := c.b.call(key, http.MethodGet, "/clients?username="+c.user, nil)
	if json.Unmarshal(text, &page) != nil || len(page.Clients) == 0 {
		return "/clients/" + c.user + "-for-" + c.user
	}
	return "/clients/" + url.PathEscape(page.Clients[0].ID)
}

// listedPayloads returns the topics of the session's messages whose payload a key can see.
func (c *cell) listedPayloads(key string) (topics []string) {
	var page struct {
		Messages []struct{ Topic, Payload string }
	}
	_, text := c.b.call(key, http.MethodGet, c.sessionPath(key)+"/queue", nil)
	_ = json.Unmarshal(text, &page) // a refusal lists nothing
	for _, m := range page.Messages {
		if m.Payload != "" {
			topics = append(topics, m.Topic)
		}
	}
	return topics
}

// listAndResume must get what any offline session gets.
func listAndResume(c *cell, w *readWay) {
	listed := c.listedPayloads(c.b.key("read"))
	if c.b.ctl.read == delivers && len(listed) == 0 && !c.b.ctl.deniesNothing {
		c.b.t.Errorf("%s: the queue seems to be empty", w.name)
	}
	if c.b.ctl.tenant == away && len(listed) > 0 {
		c.b.t.Errorf("%s: another tenant sees %v", w.name, listed)
	}
	c.b.call(c.b.key("read"), http.MethodPost, c.sessionPath("")+"/purge", map[string]string{}) // must be refused
	c.b.call("", http.MethodPost, c.sessionPath("")+"/purge", map[string]string{"filter": "other/#"})
	resume(c, w)
}

func listWithoutScope(c *cell, _ *readWay) {
	for _, topic := range slices.Concat(c.listedPayloads(c.b.key("inspect")), c.listedPayloads(c.b.key("publish"))) {
		c.receive(topic)
	}
	c.b.call("", http.MethodDelete, c.sessionPath(""), nil) // its queue would stay full
}
