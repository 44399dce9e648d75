package rest

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/fanout"
)

// memberSet is this broker's view of the members that share the load. On a broker that is not a
// member, it has no name and no peers.
type memberSet struct {
	server *mqtt.Server
	state  func() MembersState                                                                     // Options.Members
	ask    func(ctx context.Context, member string, q MemberQuestion, w http.ResponseWriter) error // Options.AskMember
	answer func(ctx context.Context, q MemberQuestion, w http.ResponseWriter)                      // Handler.AnswerMember
}

// name returns the name of this member, or "" if the broker is not a member.
func (ms *memberSet) name() string {
	if m := ms.server.Members(); m != nil {
		return m.Name()
	}
	return ""
}

// peers returns the other members that a request also covers, in order.
func (ms *memberSet) peers(ctx context.Context) (names []string) {
	if ms.name() == "" || ms.ask == nil || identityOf(ctx).alone {
		return nil
	}
	for _, m := range ms.server.Members().Status() {
		names = append(names, m.Name)
	}
	return names
}

// query is a fanout.QueryFunc. It sends a request to one member, possibly this one, with the
// caller's permissions. The member responds only for itself.
func (ms *memberSet) query(ctx context.Context, member, uri string, w http.ResponseWriter) error {
	q := ms.questionOf(identityOf(ctx), "/api/v1"+uri)
	q.Alone = true
	if member == ms.name() {
		ms.answer(ctx, q, w)
		return nil
	}
	return ms.ask(ctx, member, q, w)
}

// fetchFromAll returns a page of a listing across this member and its peers. If this member rejects
// the query, the request fails as it would without members.
func fetchFromAll[P fanout.Pager[E], E any](ctx context.Context, ms *memberSet, l *fanout.Listing[P, E], peers []string) (fanout.Page[E], error) {
	members := append(slices.Clone(peers), ms.name())
	slices.Sort(members)
	page := l.Fetch(ctx, ms.query, members)
	for _, f := range page.Partial {
		if f.Member == ms.name() && f.Status == http.StatusUnprocessableEntity {
			return page, huma.Error422UnprocessableEntity(f.Reason)
		}
	}
	return page, nil
}
