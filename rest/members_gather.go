package rest

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/internal/fanout"
)

// memberName returns the name of this member, or "" if the broker is not a member.
func (h *Handler) memberName() string {
	if m := h.server.Members(); m != nil {
		return m.Name()
	}
	return ""
}

// peerNames returns the other members that a request also covers, in order.
func (h *Handler) peerNames(ctx context.Context) (names []string) {
	if h.memberName() == "" || h.options.AskMember == nil || identityOf(ctx).alone {
		return nil
	}
	for _, m := range h.server.Members().Status() {
		names = append(names, m.Name)
	}
	return names
}

// queryMember is a fanout.QueryFunc. It sends a request to one member, possibly this one, with the
// caller's permissions. The member responds only for itself.
func (h *Handler) queryMember(ctx context.Context, member, uri string, w http.ResponseWriter) error {
	q := h.questionOf(identityOf(ctx), "/api/v1"+uri)
	q.Alone = true
	if member == h.memberName() {
		h.AnswerMember(ctx, q, w)
		return nil
	}
	return h.options.AskMember(ctx, member, q, w)
}

// fetchFromAll returns a page of a listing across this member and its peers. If this member rejects
// the query, the request fails as it would without members.
func fetchFromAll[P fanout.Pager[E], E any](ctx context.Context, h *Handler, l *fanout.Listing[P, E], peers []string) (fanout.Page[E], error) {
	members := append(slices.Clone(peers), h.memberName())
	slices.Sort(members)
	page := l.Fetch(ctx, h.queryMember, members)
	for _, f := range page.Partial {
		if f.Member == h.memberName() && f.Status == http.StatusUnprocessableEntity {
			return page, huma.Error422UnprocessableEntity(f.Reason)
		}
	}
	return page, nil
}
