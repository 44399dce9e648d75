package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// A message that a client may not receive is removed from its queue. An unavailable source therefore must not
// count as a denial. Instead the client is disconnected until the source is back, and its queued messages are
// kept.

// isUnavailable reports whether an error means that a source cannot answer right now, as opposed to a denial.
func isUnavailable(err error) bool {
	_, coded := errors.AsType[packets.Code](err)
	return err != nil && (!coded || errors.Is(err, packets.ErrServerUnavailable) || errors.Is(err, packets.ErrServerBusy))
}

// holdBack disconnects a client because a source is unavailable.
func holdBack(cl *mqtt.Client, err error) { cl.HoldBack(unavailableError(err)) }

func unavailableError(err error) error {
	return fmt.Errorf("%w: cannot determine the client's permissions: %w", packets.ErrServerUnavailable, err)
}

// OnSessionEstablish disconnects a client that another hook has authenticated if the sources cannot yet
// decide on its Will or subscriptions. The same goes for a client with a namespace, whose session was unknown at login.
func (h *Hook) OnSessionEstablish(cl *mqtt.Client, pk *packets.Connect) {
	if id := h.identity(cl); (id.request.by == nil || cl.Namespace() != nil) && !cl.Inline() { // otherwise it was checked at login
		if err := h.ready(id, pk); err != nil {
			cl.HoldBack(err)
		}
	}
}

// ready returns an error while a source cannot decide on a connecting client's Will, or the
// subscriptions of the session that it resumes.
func (h *Hook) ready(id *identity, pk *packets.Connect) error {
	server := h.server.Load()
	if !h.chain.mayBlock || server == nil {
		return nil
	}
	cl := id.request.Client
	hidden := cl.Namespace().HiddenPrefix()
	if pk.WillFlag {
		topic := strings.TrimPrefix(server.Prefixes().ParseName(pk.Will.Topic).Topic, hidden)
		v, err := h.decide(id, cacheKey{topic, Publish})
		if isUnavailable(err) {
			return unavailableError(err)
		}
		if err == nil && v.Decision == mqtt.Allow {
			id.request.will = topic
		}
	}
	if pk.CleanStart {
		return nil
	}
	for filter := range FiltersOf(server, cl.ID()) {
		if _, err := h.deliversAll(id, strings.TrimPrefix(filter, hidden)); isUnavailable(err) {
			return unavailableError(err)
		}
	}
	return nil
}

// OnDeliveryCheck requests a check of each delivery if the subscription is not allowed in full, as can happen
// after a reload, or if a rule denies a part of it.
func (h *Hook) OnDeliveryCheck(cl *mqtt.Client, filter string) func(topic string) bool {
	id := h.identity(cl)
	if all, err := h.deliversAll(id, filter); all && err == nil && id.dryRun == nil {
		return nil
	}
	return func(topic string) bool {
		v, err := h.inEffect().decide(id, cacheKey{topic, Receive})
		if isUnavailable(err) {
			holdBack(cl, err)
			return true
		}
		return err == nil && (v.Decision == mqtt.Allow || v.Decision == mqtt.Pass && h.options.PassUndecided)
	}
}

// AuthorizeDelivery decides on one message, for a server that checks each delivery for the sake of an OnACLCheck hook.
func (h *Hook) AuthorizeDelivery(cl *mqtt.Client, topic string) (mqtt.Decision, error) {
	id := h.identity(cl)
	v, err := h.decide(id, cacheKey{topic, Receive})
	if isUnavailable(err) { // a source answers that from its cache, but may ask its backend about a subscription
		v, err = h.decide(id, cacheKey{topic, Subscribe})
	}
	switch {
	case isUnavailable(err):
		return mqtt.Deny, unavailableError(err)
	case err != nil, v.Decision == mqtt.Pass && !h.options.PassUndecided:
		return mqtt.Deny, err
	}
	return v.Decision, nil
}

// deliversAll reports whether a client may receive everything that a filter matches. If not, each message is
// checked. Unless the rules that allow the filter decide on every message, any source may have to, so all are
// prepared; the error comes from one that is unavailable.
func (h *Hook) deliversAll(id *identity, filter string) (bool, error) {
	q := cacheKey{filter, Subscribe}
	v, err := h.decide(id, q)
	if err != nil || v.Decision == mqtt.Allow && !v.Narrower || v.Decision == mqtt.Pass && h.options.PassUndecided {
		return err == nil, err
	}
	if v.whole {
		return false, nil
	}
	ctx, cancel := h.context()
	defer cancel()
	r := id.request
	r.Action, r.Topic = q.action, q.topic
	return false, h.chain.prepare(ctx, &r)
}

// prepare passes a subscription to every source that may block, even those after the one
// that decides, so that they can answer immediately about its messages.
func (c *chain) prepare(ctx context.Context, r *Request) error {
	for _, a := range c.authorizers {
		if isLocal(a) {
			continue
		}
		if _, err := a.Authorize(ctx, r); err != nil {
			return fmt.Errorf("authentication backend %s: %w", a.Name(), err)
		}
	}
	return nil
}

// FiltersOf returns the filters of a client's subscriptions, connected or not, without
// prefixes such as $share.
func FiltersOf(server *mqtt.Server, clientID string) iter.Seq[string] {
	return func(yield func(filter string) bool) {
		for q := (mqtt.SubscriptionQuery{ClientID: clientID, Limit: 10_000}); clientID != ""; {
			page, err := server.Subscriptions(q)
			if err != nil { // the query is valid
				return
			}
			for _, sub := range page.Subscriptions {
				if !yield(cmp.Or(server.Prefixes().ParseFilter(sub.Filter).Topic, sub.Filter)) {
					return
				}
			}
			if q.After = page.Next; q.After == "" {
				return
			}
		}
	}
}

var (
	_ mqtt.OnSessionEstablish = (*Hook)(nil)
	_ mqtt.DeliveryChecker    = (*Hook)(nil)
)
