package rest

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// queuedMessageView is a message that a client has not acknowledged.
type queuedMessageView struct {
	ID string `json:"id" doc:"Identifies the message for a purge of this session."`
	apitypes.MessageView
	PayloadBytes int       `json:"payload_bytes"`
	Publisher    string    `json:"publisher,omitempty" doc:"The publisher's client ID."`
	Sent         bool      `json:"sent" doc:"Whether the message was sent to the client, or may have been. A purge removes it only with the option sent."`
	QueuedAt     time.Time `json:"queued_at,omitzero" doc:"When the message was queued. Omitted if that is unknown."`
	Shared       bool      `json:"shared,omitempty" doc:"Whether the message belongs to a shared subscription. A purge does not remove it."`
}

// queuePage is a page of a session's messages.
type queuePage struct {
	Messages []queuedMessageView `json:"messages" nullable:"false"`
	Next     string              `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page. Other pages may be short or even empty."`
}

type listQueueInput struct {
	ClientInput
	PageInput
}

type purgeQueueInput struct {
	ClientInput
	Body struct {
		Filter *string  `json:"filter,omitempty" nullable:"false" minLength:"1" maxLength:"65535" doc:"Select only messages whose topic matches this filter. Default: all messages."`
		IDs    []string `json:"ids,omitempty" nullable:"false" minItems:"1" maxItems:"1000" doc:"Select only the messages with these IDs."`
		Sent   bool     `json:"sent,omitempty" doc:"Also remove QoS 1 messages that may have been sent, if their session is offline. For a bridge or rule: all that are not in flight."`
	}
}

type purgeQueuesInput struct {
	Body struct {
		Filter string `json:"filter" minLength:"1" maxLength:"65535" doc:"Select the messages whose topic matches this filter."`
		Sent   bool   `json:"sent,omitempty" doc:"Also remove QoS 1 messages that may have been sent, if their session is offline."`
	}
}

const internalQueueDoc = "The queue of a bridge has the client ID linnet:bridge:NAME, and that of a rule linnet:bridge:rule:NAME."

func (api *clientAPI) queueOperations(a huma.API) {
	register(a, operation{
		id: "listClientQueue", method: http.MethodGet, path: "/clients/{client_id}/queue", scope: apitypes.ScopeInspect, tag: "clients",
		summary: "List a session's queued and unacknowledged messages", errors: []int{http.StatusNotFound, http.StatusServiceUnavailable},
		description: "Lists the oldest first, and changes nothing. Payloads and properties are included only with the read scope. " +
			"message_expiry_interval is the remaining time, and 0 for an expired message. " + internalQueueDoc,
	}, api.listQueue)
	register(a, operation{
		id: "purgeClientQueue", method: http.MethodPost, path: "/clients/{client_id}/purge", scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary: "Remove a session's unsent messages", errors: []int{http.StatusNotFound, http.StatusServiceUnavailable},
		description: "The session keeps its subscriptions and its connection. After an error, some messages may have been removed; repeat the request. " +
			internalQueueDoc,
	}, api.purgeQueue)
	register(a, operation{
		id: "purgeQueues", method: http.MethodPost, path: "/queues/purge", scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary: "Remove the messages of some topics from all sessions", errors: []int{http.StatusServiceUnavailable},
		description: "Purges the session of every client, for example to withdraw a broadcast. The queues of bridges, rules and consumer groups " +
			"do not change, nor do delayed messages; in_bridges and delayed count what stays in MQTT bridges and delays. " +
			"After an error, some messages may have been removed; repeat the request.",
	}, api.purgeQueues)
}

func (api *clientAPI) listQueue(ctx context.Context, in *listQueueInput) (*body[queuePage], error) {
	v, mayRead := viewOf(ctx), identityOf(ctx).may(apitypes.ScopeRead)
	page, err := api.server.QueuedMessages(ctx, v.fullID(in.ClientID), in.Cursor, in.Limit)
	if err != nil {
		return nil, problemOf(err)
	}
	out := queuePage{Messages: []queuedMessageView{}, Next: page.Next}
	for _, m := range page.Messages {
		if v.local(m.Packet.Topic) != "" && v.mayRead(m.Packet.Topic) {
			out.Messages = append(out.Messages, v.queuedMessage(m, mayRead))
		}
	}
	return respond(out), nil
}

func (v tenantView) queuedMessage(m mqtt.QueuedMessage, withContent bool) queuedMessageView {
	view := v.message(m.Packet)
	if !withContent {
		view = apitypes.MessageView{Topic: view.Topic, QoS: view.QoS, Retain: view.Retain, MessageExpiryInterval: view.MessageExpiryInterval}
	}
	return queuedMessageView{
		ID: m.ID, MessageView: view, PayloadBytes: len(m.Packet.Payload), Publisher: v.localID(m.Publisher), Sent: m.Sent, Shared: m.Shared, QueuedAt: m.QueuedAt.UTC(),
	}
}

func (api *clientAPI) purgeQueue(ctx context.Context, in *purgeQueueInput) (*body[apitypes.PurgeResult], error) {
	v, filter := viewOf(ctx), ""
	if in.Body.Filter != nil {
		filter = *in.Body.Filter
	}
	addAudit(ctx, slog.String("client_id", in.ClientID), slog.String("filter", filter))
	if in.ClientID == "" { // it would select all sessions
		return nil, problemOf(mqtt.ErrNoSession)
	}
	return api.purge(ctx, mqtt.PurgeOptions{ClientID: v.fullID(in.ClientID), Filter: filter, IDs: in.Body.IDs, Sent: in.Body.Sent})
}

func (api *clientAPI) purgeQueues(ctx context.Context, in *purgeQueuesInput) (*body[apitypes.PurgeResult], error) {
	v := viewOf(ctx)
	addAudit(ctx, slog.String("filter", in.Body.Filter))
	return api.purge(ctx, mqtt.PurgeOptions{Tenant: v.name(), Filter: in.Body.Filter, Sent: in.Body.Sent})
}

// purge takes the filter as the caller has written it.
func (api *clientAPI) purge(ctx context.Context, o mqtt.PurgeOptions) (*body[apitypes.PurgeResult], error) {
	v := viewOf(ctx)
	if !v.mayWrite(v.selector(o.Filter)) {
		return nil, errReserved(cmp.Or(o.Filter, "#"))
	}
	o.Filter = v.fullFilter(o.Filter)
	if err := api.confirmPurge(ctx, &o); err != nil {
		return nil, err
	}
	result, err := api.server.Purge(ctx, o)
	if err != nil {
		return nil, problemOf(err)
	}
	if o.DryRun { // what has become removable since the count was not confirmed
		result.Removed, result.MayHaveArrived = 0, 0
	}
	addAudit(ctx, slog.Int("removed", result.Removed), slog.Int("sent", result.Sent), slog.Int("may_have_arrived", result.MayHaveArrived),
		slog.Int("in_bridges", result.InBridges), slog.Int("delayed", result.Delayed))
	return respond(apitypes.PurgeResult(result)), nil
}

// confirmPurge limits a purge to what the caller has confirmed.
func (api *clientAPI) confirmPurge(ctx context.Context, o *mqtt.PurgeOptions) error {
	return confirmComputed(ctx, func() ([]apitypes.Effect, error) {
		// A stored message has its time in whole seconds, so the question covers this second, and waits for its end.
		end := time.Unix(questionOf(ctx).pin(time.Now().Unix())+1, 0)
		if !retry.Wait(ctx.Done(), min(time.Until(end), time.Second)) {
			return nil, ctx.Err()
		}
		o.QueuedUntil = end.Add(-time.Nanosecond)
		trial := *o
		trial.DryRun = true
		found, err := api.server.Purge(ctx, trial)
		o.Limit = found.Removed + found.MayHaveArrived
		o.DryRun = o.Limit == 0
		return []apitypes.Effect{apitypes.QueuePurged.Counting(int64(o.Limit), "")}, err
	})
}
