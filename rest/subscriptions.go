package rest

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func viewSubscription(s *mqtt.SubscriptionInfo) apitypes.Subscription {
	return apitypes.Subscription{
		ClientID: s.ClientID, Filter: s.Filter, QoS: s.QoS, NoLocal: s.NoLocal,
		RetainAsPublished: s.RetainAsPublished, RetainHandling: s.RetainHandling, SubscriptionID: s.SubscriptionID,
		ShareName: s.ShareName, At: s.At, Connected: s.Connected, Inline: s.Inline, Denied: s.Denied, Replaying: s.Replaying,
	}
}

// subscriptionPage is a page of subscriptions.
type subscriptionPage struct {
	Subscriptions []apitypes.Subscription `json:"subscriptions" nullable:"false"`
	Next          string                  `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page."`
	Total         *int                    `json:"total,omitempty" doc:"The total number of matches, if known."`
}

type listSubscriptionsInput struct {
	PageInput
	ClientID string `query:"client_id" maxLength:"65535" doc:"Return only this client's subscriptions."`
	Filter   string `query:"filter" maxLength:"65535" doc:"Return only subscriptions with exactly this filter, including any $share prefix."`
	Topic    string `query:"topic" maxLength:"65535" doc:"Return only subscriptions that match this topic."`
	Search   string `query:"search" maxLength:"256" doc:"A substring of the filter or client ID. Case-insensitive."`
	Tenant   string `query:"tenant" maxLength:"256" doc:"Select only this tenant's subscriptions."`
	Sort     string `query:"sort" enum:"at" doc:"Sort oldest first. Each page scans all subscriptions."`
}

// subscriptionRequest is one filter to subscribe to, with its options.
type subscriptionRequest struct {
	Filter            string `json:"filter" minLength:"1" maxLength:"65535"`
	QoS               byte   `json:"qos,omitempty" minimum:"0" maximum:"2"`
	NoLocal           bool   `json:"no_local,omitempty"`
	RetainAsPublished bool   `json:"retain_as_published,omitempty"`
	RetainHandling    byte   `json:"retain_handling,omitempty" minimum:"0" maximum:"2"`
}

type subscribeInput struct {
	ClientInput
	Body struct {
		Subscriptions  []subscriptionRequest `json:"subscriptions" minItems:"1" maxItems:"1000" nullable:"false"`
		SubscriptionID uint32                `json:"subscription_id,omitempty" maximum:"268435455"`
	}
}

type unsubscribeInput struct {
	ClientInput
	Body struct {
		Filters []string `json:"filters" minItems:"1" maxItems:"1000" nullable:"false"`
	}
}

// filterResult is the outcome for one filter.
type filterResult struct {
	Filter     string `json:"filter"`
	ReasonCode int    `json:"reason_code" doc:"The SUBACK or UNSUBACK Reason Code. Values of 128 and above are failures."`
	Reason     string `json:"reason"`
	OK         bool   `json:"ok"`
}

// filterResults has one result for each filter, in order.
type filterResults struct {
	Results []filterResult `json:"results" nullable:"false"`
}

func (api *clientAPI) subscriptionOperations(a huma.API) {
	register(a, operation{
		id: "listSubscriptions", method: http.MethodGet, path: "/subscriptions", scope: apitypes.ScopeInspect, tag: "subscriptions",
		summary: "List subscriptions", description: "Select by client_id, by topic, by both, or by filter.",
		errors: []int{http.StatusServiceUnavailable},
	}, api.listSubscriptions)
	register(a, operation{
		id: "subscribeClient", method: http.MethodPost, path: "/clients/{client_id}/subscribe", scope: apitypes.ScopeAdmin, tag: "subscriptions",
		summary:     "Subscribe on behalf of a client",
		description: "The client does not need to be connected. The ACL applies as if the client had subscribed itself.",
		errors:      []int{http.StatusNotFound, http.StatusServiceUnavailable},
	}, api.subscribeClient)
	register(a, operation{
		id: "unsubscribeClient", method: http.MethodPost, path: "/clients/{client_id}/unsubscribe", scope: apitypes.ScopeAdmin, tag: "subscriptions",
		summary: "Unsubscribe on behalf of a client", errors: []int{http.StatusNotFound, http.StatusServiceUnavailable},
	}, api.unsubscribeClient)
}

func (api *clientAPI) listSubscriptions(ctx context.Context, in *listSubscriptionsInput) (*body[subscriptionPage], error) {
	v := viewOf(ctx)
	tenant, err := v.selectTenant(in.Tenant)
	if err != nil {
		return nil, err
	}
	q := mqtt.SubscriptionQuery{
		After: in.Cursor, Limit: in.Limit, Tenant: tenant, ClientID: v.fullID(in.ClientID), Filter: v.fullFilter(in.Filter), Topic: v.fullTopic(in.Topic), Search: in.Search,
	}
	if in.Sort == "at" {
		q.Order = mqtt.SubscriptionsByTime
	}
	page, err := api.scans.Subscriptions(ctx, q)
	if err != nil {
		return nil, problemOf(err)
	}
	out := subscriptionPage{Subscriptions: make([]apitypes.Subscription, len(page.Subscriptions)), Next: page.Next}
	if page.Total >= 0 {
		out.Total = &page.Total
	}
	for i := range page.Subscriptions {
		s := viewSubscription(&page.Subscriptions[i])
		s.ClientID, s.Filter = v.localID(s.ClientID), v.local(s.Filter)
		out.Subscriptions[i] = s
	}
	return respond(out), nil
}

func (api *clientAPI) subscribeClient(ctx context.Context, in *subscribeInput) (*body[filterResults], error) {
	subs := make([]packets.Subscription, len(in.Body.Subscriptions))
	filters := make([]string, len(subs))
	for i, w := range in.Body.Subscriptions {
		filters[i] = w.Filter
		subs[i] = packets.Subscription{
			Filter: viewOf(ctx).fullFilter(w.Filter), QoS: w.QoS, NoLocal: w.NoLocal,
			RetainAsPublished: w.RetainAsPublished, RetainHandling: w.RetainHandling,
		}
	}
	addAudit(ctx, slog.String("client_id", in.ClientID), slog.Any("filters", filters))
	codes, err := api.server.SubscribeClient(viewOf(ctx).fullID(in.ClientID), subs, in.Body.SubscriptionID)
	if err != nil {
		return nil, problemOf(err)
	}
	return respond(results(filters, codes, grantedText)), nil
}

func (api *clientAPI) unsubscribeClient(ctx context.Context, in *unsubscribeInput) (*body[filterResults], error) {
	addAudit(ctx, slog.String("client_id", in.ClientID), slog.Any("filters", in.Body.Filters))
	codes, err := api.server.UnsubscribeClient(viewOf(ctx).fullID(in.ClientID), mapNames(in.Body.Filters, viewOf(ctx).fullFilter))
	if err != nil {
		return nil, problemOf(err)
	}
	return respond(results(in.Body.Filters, codes, packets.Code.String)), nil
}

// grantedText describes a Reason Code in a SUBACK, where 0 means QoS 0.
func grantedText(code packets.Code) string {
	if code == packets.CodeGrantedQoS0 {
		return "granted qos 0"
	}
	return code.String()
}

func results(filters []string, codes []packets.Code, text func(packets.Code) string) filterResults {
	r := filterResults{Results: make([]filterResult, len(codes))}
	for i, code := range codes {
		r.Results[i] = filterResult{Filter: filters[i], ReasonCode: int(code), Reason: text(code), OK: !code.Failed()}
	}
	return r
}
