package rest

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/fanout"
)

// findOnPeers looks up a client whose session is not on this member.
func (api *clientAPI) findOnPeers(ctx context.Context, clientID string) (*body[clientView], error) {
	path := "/clients/" + strings.ReplaceAll(url.PathEscape(clientID), ".", "%2E") // unescaped dots could be resolved as path segments
	found, missing := fanout.Gather[clientView](ctx, api.members.query, api.members.peers(ctx), path)
	if len(found) > 0 {
		return respond(found[0].Body), nil
	}
	if len(missing) == 0 {
		return nil, problemOf(mqtt.ErrNoSession)
	}
	parts := []string{"none of the responding members has a session with this client ID"}
	for _, o := range missing {
		parts = append(parts, o.String())
	}
	return nil, huma.Error503ServiceUnavailable(strings.Join(parts, "; "))
}

// problemOfClient is like problemOf, for a change to a client. If the session is on a peer, the error names
// that peer.
func (api *clientAPI) problemOfClient(ctx context.Context, clientID string, err error) error {
	if !errors.Is(err, mqtt.ErrNoSession) {
		return problemOf(err)
	}
	found, err := api.findOnPeers(ctx, clientID)
	if err != nil {
		return err
	}
	return huma.Error404NotFound("the session is on member " + found.Body.Member + "; use that member's management API to make changes")
}

// Page implements fanout.Pager.
func (p clientPage) Page() fanout.Page[clientView] {
	return fanout.Page[clientView]{Entries: p.Clients, Next: p.Next, Total: p.Total}
}

func (api *clientAPI) listClientsOfAll(ctx context.Context, in *listClientsInput, peers []string) (*body[clientPage], error) {
	l := fanout.Listing[clientPage, clientView]{Cursor: in.Cursor, Limit: in.Limit, Path: "/clients", Query: url.Values{
		"sort": {in.Sort}, "search": {in.Search}, "username": {in.Username}, "listener": {in.Listener}, "address": {in.Address}, "connected": {in.Connected},
	}}
	if in.Sort != "" {
		l.Compare = func(a, b clientView) int {
			return cmp.Or(cmp.Compare(a.rank(sessionOrders[in.Sort]), b.rank(sessionOrders[in.Sort])), strings.Compare(a.ClientID, b.ClientID))
		}
	}
	p, err := fetchFromAll(ctx, api.members, &l, peers)
	return respond(clientPage{Clients: p.Entries, Next: p.Next, Total: p.Total, Partial: p.Partial}), err
}

// rank returns a client's sort key, matching the order that its own member uses.
func (c *clientView) rank(order mqtt.SessionOrder) int64 {
	switch {
	case order == mqtt.SessionsByConnectedAt && c.ConnectedAt == nil:
		return math.MaxInt64
	case order == mqtt.SessionsByConnectedAt:
		return c.ConnectedAt.UnixNano() //arch:ok it puts them in order
	case order == mqtt.SessionsByQueued:
		return -int64(c.Queued)
	case order == mqtt.SessionsByDropped:
		return -c.Dropped
	case order == mqtt.SessionsByLost:
		return c.Withheld - c.Dropped
	case order == mqtt.SessionsByDeliveryTime:
		return -int64(c.DeliverySeconds * float64(time.Second))
	}
	return 0
}
