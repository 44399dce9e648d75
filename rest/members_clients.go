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
)

// findElsewhere returns a client whose session is not at this member.
func (h *Handler) findElsewhere(ctx context.Context, clientID string) (*body[clientView], error) {
	path := "/clients/" + strings.ReplaceAll(url.PathEscape(clientID), ".", "%2E") // plain dots may lead elsewhere
	found, missing := gather[clientView](ctx, h, h.otherMembers(ctx), path)
	if len(found) > 0 {
		return answer(found[0].body), nil
	}
	if len(missing) == 0 {
		return nil, problemOf(mqtt.ErrNoSession)
	}
	parts := []string{"the members that answer have no session with this client identifier"}
	for _, o := range missing {
		parts = append(parts, o.text())
	}
	return nil, huma.Error503ServiceUnavailable(strings.Join(parts, "; "))
}

// problemOfClient is problemOf for a change to a client: it names the member that has the session.
func (h *Handler) problemOfClient(ctx context.Context, clientID string, err error) error {
	if !errors.Is(err, mqtt.ErrNoSession) {
		return problemOf(err)
	}
	found, err := h.findElsewhere(ctx, clientID)
	if err != nil {
		return err
	}
	return huma.Error404NotFound("its session is at member " + found.Body.Member + ": make changes at that member's own management API")
}

func (p clientPage) list() listPage[clientView] {
	return listPage[clientView]{entries: p.Clients, next: p.Next, total: p.Total}
}

func (h *Handler) listClientsOfAll(ctx context.Context, in *listClientsInput, others []string) (*body[clientPage], error) {
	l := listing[clientPage, clientView]{PageInput: in.PageInput, path: "/clients", query: url.Values{
		"sort": {in.Sort}, "search": {in.Search}, "username": {in.Username}, "listener": {in.Listener}, "address": {in.Address}, "connected": {in.Connected},
	}}
	if in.Sort != "" {
		l.compare = func(a, b clientView) int {
			return cmp.Or(cmp.Compare(a.rank(orders[in.Sort]), b.rank(orders[in.Sort])), strings.Compare(a.ClientID, b.ClientID))
		}
	}
	p, err := l.ofAll(ctx, h, others)
	return answer(clientPage{Clients: p.entries, Next: p.next, Total: p.total, Partial: p.partial}), err
}

// rank is the place of a client in an order, as its own member finds it.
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
	case order == mqtt.SessionsByDeliveryTime:
		return -int64(c.DeliverySeconds * float64(time.Second))
	}
	return 0
}
