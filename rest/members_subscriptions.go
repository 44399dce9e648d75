package rest

import (
	"cmp"
	"context"
	"net/url"
	"strings"
)

func (p subscriptionPage) list() listPage[subscriptionView] {
	return listPage[subscriptionView]{entries: p.Subscriptions, next: p.Next, total: p.Total}
}

func (h *Handler) listSubscriptionsOfAll(ctx context.Context, in *listSubscriptionsInput, peers []string) (*body[subscriptionPage], error) {
	l := listing[subscriptionPage, subscriptionView]{PageInput: in.PageInput, path: "/subscriptions", query: url.Values{
		"client_id": {in.ClientID}, "filter": {in.Filter}, "topic": {in.Topic}, "search": {in.Search}, "sort": {in.Sort},
	}}
	if in.Sort != "" {
		l.compare = func(a, b subscriptionView) int {
			return cmp.Or(a.At.Compare(b.At), strings.Compare(a.ClientID, b.ClientID), strings.Compare(a.Filter, b.Filter))
		}
	}
	p, err := l.fetchAll(ctx, h, peers)
	return respond(subscriptionPage{Subscriptions: p.entries, Next: p.next, Total: p.total, Partial: p.partial}), err
}
