package manage

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// mainQueue returns the name or client ID of the bridge that a priority queue belongs to. It returns any other unchanged.
func mainQueue(name string) string { return strings.TrimSuffix(name, bridge.PrioritySuffix) }

// warnAboutQueues names the queues that a deleted or renamed bridge or rule has left, including those of a rule's targets.
func (c *apiClient) warnAboutQueues(ctx context.Context, queue string) {
	id := mqtt.CollectorPrefix + "bridge:" + queue
	var page struct{ Clients []clientEntry }
	if c.call(ctx, http.MethodGet, "/clients", url.Values{"search": {id}, "limit": {digits(pageSize)}}, nil, &page) != nil {
		return // the broker logs them too
	}
	for i := range page.Clients {
		s := &page.Clients[i]
		if n := s.Queued + s.Inflight; n > 0 && !s.Connected && strings.HasPrefix(mainQueue(s.ClientID)+":", id+":") {
			c.warnings = append(c.warnings, fmt.Sprintf("the old queue stays in the store with %s; delivery resumes if you use the old name again. To discard the queue, run: linnet sessions delete %s",
				plural(n, "message"), s.ClientID))
		}
	}
}

// nameRelatedQueues names the other queues that have messages of the same bridge or rule as queue, which a command on that
// queue does not cover.
func (c *apiClient) nameRelatedQueues(ctx context.Context, stderr io.Writer, queue string) {
	rules, _ := c.rules(ctx) // a tenant may not list them
	for i := range rules {
		for _, q := range rules[i].Queues {
			if q.Name != queue && (queue == "rule:"+rules[i].Name || queue == q.Bridge) {
				_, _ = fmt.Fprintf(stderr, "not included: %s, with %d queued and %d dead-lettered; its client ID is linnet:bridge:%[1]s\n", q.Name, q.Waiting, q.Refused)
			}
		}
	}
}

// nameRelatedSessions is nameRelatedQueues for a client ID.
func (c *apiClient) nameRelatedSessions(ctx context.Context, stderr io.Writer, clientID string) {
	if queue, ok := strings.CutPrefix(clientID, "linnet:bridge:"); ok {
		c.nameRelatedQueues(ctx, stderr, queue)
	}
}

// offerToDiscardQueue reports the queue that a new bridge would inherit, and deletes it if discard is set.
func (c entryCommands) offerToDiscardQueue(ctx context.Context, api *apiClient, name, text string, discard bool) error {
	id := mqtt.CollectorPrefix + "bridge:" + name
	var page struct{ Clients []clientEntry }
	if err := api.call(ctx, http.MethodGet, "/clients", url.Values{"search": {id}, "limit": {digits(pageSize)}}, nil, &page); err != nil && discard {
		return err // otherwise the broker warns when it saves the bridge
	}
	left := slices.DeleteFunc(page.Clients, func(s clientEntry) bool { return mainQueue(s.ClientID) != id || s.Connected })
	if len(left) == 0 {
		return nil
	}
	var tested apitypes.ConfigEntryTest // nothing is discarded for a bridge that is invalid or exists
	if err := api.call(ctx, http.MethodPost, c.route()+"/test", nil, map[string]any{"text": text, "validate_only": true}, &tested); err != nil {
		return err
	}
	messages := 0
	for i := range left {
		messages += left[i].Queued + left[i].Inflight
	}
	cli.Eprintf(c.std.Err, "A deleted bridge named %s has left a queue with %s.\n", printable(name), plural(messages, "message"))
	if discard {
		defer func(a *asker) { api.asker = a }(api.asker)
		api.asker = new(asker) // the flag is the answer
		for i := range left {
			if err := api.call(ctx, http.MethodDelete, clientPath(left[i].ClientID), nil, nil, nil); err != nil {
				return err
			}
		}
		return nil
	}
	cli.Eprintf(c.std.Err, "The new bridge will send it; --discard-queue prevents that.\n")
	return nil
}

// warnAboutRules names the rules that are paused with a bridge.
func (c *apiClient) warnAboutRules(ctx context.Context, name string) {
	var list struct{ Rules []apitypes.Rule }
	if c.call(ctx, http.MethodGet, "/rules", nil, nil, &list) != nil {
		return // the bridge is paused regardless
	}
	for i := range list.Rules {
		if r := &list.Rules[i]; slices.ContainsFunc(r.To, func(t apitypes.RuleTarget) bool { return t.Bridge == name }) {
			c.warnings = append(c.warnings, fmt.Sprintf("rule %s also stops sending to %s", r.Name, name))
		}
	}
}
