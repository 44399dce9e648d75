package matrix

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// explained reports whether the management API says that the cell's user may do all of the requests, which are
// written as "action topic".
func (c *cell) explained(requests ...string) bool {
	return !slices.ContainsFunc(requests, func(request string) bool {
		action, topic, _ := strings.Cut(request, " ")
		q := url.Values{"action": {action}, "topic": {topic}, "username": {c.user}, "client_id": {"explained-" + c.user}}
		if c.b.ctl.hasOwnListener(c.user) {
			q.Set("listener", cellListener)
		}
		var answer struct{ Decision string }
		if err := json.Unmarshal(c.b.mustCall(http.MethodGet, "/access/explain?"+q.Encode(), nil), &answer); err != nil {
			c.b.t.Fatal(err)
		}
		return answer.Decision == "deny"
	})
}

// explain reports whether the way's message is allowed. One that the manual lets outlive its login needs no new one.
func (w *writeWay) explain(c *cell) bool {
	request := "publish " + c.topic("1")
	if strings.Contains(w.name, "$delayed") {
		request = "publish $delayed/1/" + c.topic("1")
	}
	return c.explained(request) && (w.effect(c.b.ctl) != c.b.ctl.write || c.explained("connect"))
}

// explain reports whether the way may receive its messages. A successor may if the cell's user may not.
func (w *readWay) explain(c *cell) bool {
	requests := []string{"connect", "receive " + c.topic("1")}
	if w.topic != "" {
		requests[1] = "receive $sparkplug/certificates/" + c.expand(w.topic) + "1"
	}
	for _, filter := range c.filters {
		requests = append(requests, "subscribe "+filter)
	}
	if c.filters == nil {
		requests = append(requests, "subscribe "+c.topic("#"))
	}
	if w.successor {
		return !c.explained(requests...) && (&cell{b: c.b, user: root}).explained(requests...)
	}
	return c.explained(requests...)
}

// judgeExplanation checks that the explanation equals the outcome. Under a control that denies no access, everything
// must be explained as allowed, even if it does not arrive.
func judgeExplanation(t *testing.T, ctl *control, way string, explained, arrived bool) {
	t.Helper()
	if explained != (arrived || ctl.deniesNothing) {
		t.Errorf("%s: explained as allowed: %t, but messages arrive: %t", way, explained, arrived)
	}
}
