package auth

import (
	"context"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// AuthorizeShare is like OnACLCheck for a filter with its $share prefix, which sources get as Request.Share. The
// server does not call it.
func (h *Hook) AuthorizeShare(cl *mqtt.Client, filter string) (mqtt.Decision, error) {
	d, err := h.check(h.identity(cl), cacheKey{filter, subscribeShared})
	return d, checkError(cl, false, err)
}

// AuthorizeUnsubscribe reports whether the sources that implement UnsubscribeAuthorizer let a client remove a
// subscription. The filter may have a $share prefix. The server does not call it.
func (h *Hook) AuthorizeUnsubscribe(cl *mqtt.Client, filter string) bool {
	id, parent := h.identity(cl), context.Background()
	if id.dryRun != nil {
		parent = id.dryRun.ctx
	}
	ctx, cancel := context.WithTimeout(parent, h.options.Timeout)
	defer cancel()
	r := id.request
	r.setFilter(filter)
	v := h.chain.authorizeUnsubscribe(ctx, &r)
	if id.dryRun != nil {
		id.dryRun.result = Explanation{Decision: v.Decision, Rule: v.Rule}
	}
	return v.Decision == mqtt.Allow
}

func (c *chain) authorizeUnsubscribe(ctx context.Context, r *Request) Verdict {
	for _, a := range c.authorizers {
		if u, ok := sourceOf(a).(UnsubscribeAuthorizer); ok {
			r.OtherUser = c.otherUser != nil && c.otherUser(ctx, sourceOf(a), r)
			if v := u.AuthorizeUnsubscribe(ctx, r); v.Decision != mqtt.Pass {
				return v
			}
		}
	}
	return Verdict{Decision: mqtt.Allow, Rule: "no ACL rule denies unsubscribing"}
}

// grantsPartially reports whether Options.PartialSubscriptions overrides the refusal of a subscription. It does not
// override one that is due to a $share prefix, which the checks of the deliveries would not see.
func (h *Hook) grantsPartially(id *identity, q cacheKey, refusal Verdict) bool {
	if !h.options.PartialSubscriptions || !refusal.perMessage && !strings.ContainsAny(q.topic, "+#") {
		return false
	}
	if q.action != subscribeShared {
		return true
	}
	plain, err := h.decide(id, cacheKey{q.plain(), Subscribe})
	return err == nil && plain.Decision == refusal.Decision
}

// plain returns the topic without a $share prefix.
func (q cacheKey) plain() string {
	if q.action == subscribeShared {
		return topics.SharePrefix.ParseFilter(q.topic).Topic
	}
	return q.topic
}

func (r *Request) setFilter(filter string) {
	parsed := topics.SharePrefix.ParseFilter(filter)
	r.Action, r.Share, r.Topic = Subscribe, parsed.Prefix, parsed.Topic
}
