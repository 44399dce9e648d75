package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// warnAboutQueues names the queues that a deleted or renamed bridge or rule has left, including those of a rule's targets.
func (c *apiClient) warnAboutQueues(ctx context.Context, queue string) {
	id := mqtt.CollectorPrefix + "bridge:" + queue
	var page struct{ Clients []clientEntry }
	if c.call(ctx, http.MethodGet, "/clients", url.Values{"search": {id}, "limit": {digits(pageSize)}}, nil, &page) != nil {
		return // the broker logs them too
	}
	for i := range page.Clients {
		s := &page.Clients[i]
		if n := s.Queued + s.Inflight; n > 0 && !s.Connected && strings.HasPrefix(s.ClientID+":", id+":") {
			c.warnings = append(c.warnings, fmt.Sprintf("the old queue stays in the store with %s; delivery resumes if you use the old name again. To discard the queue, run: linnet sessions delete %s",
				plural(n, "message"), s.ClientID))
		}
	}
}

// warnAboutRules names the rules that are paused with a bridge.
func (c *apiClient) warnAboutRules(ctx context.Context, bridge string) {
	var list struct{ Rules []rest.Rule }
	if c.call(ctx, http.MethodGet, "/rules", nil, nil, &list) != nil {
		return // the bridge is paused regardless
	}
	for i := range list.Rules {
		if r := &list.Rules[i]; slices.ContainsFunc(r.To, func(t rest.RuleTarget) bool { return t.Bridge == bridge }) {
			c.warnings = append(c.warnings, fmt.Sprintf("rule %s also stops sending to %s", r.Name, bridge))
		}
	}
}
