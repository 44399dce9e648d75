package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/memberqueue"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
	"github.com/linnetmq/linnet/rest/internal/scan"
)

type clientView apitypes.Client

func viewClient(s *mqtt.SessionInfo) clientView {
	v := clientView{
		ClientID: s.ClientID, Username: s.Username, Connected: s.Connected, Protocol: format.Protocol(s.Version),
		Remote: s.Remote, Listener: s.Listener, CleanStart: s.CleanStart, KeepAlive: int(s.KeepAlive / time.Second),
		ConnectedAt: format.OptionalTime(s.ConnectedAt), DisconnectedAt: format.OptionalTime(s.DisconnectedAt), ExpiresAt: format.OptionalTime(s.ExpiresAt),
		Subscriptions: s.Subscriptions, Queued: s.Queued, QueuedMaximum: s.QueuedMaximum,
		QueuedBytes: s.QueuedBytes, QueuedBytesMaximum: s.QueuedBytesMaximum, QueueFull: s.Full,
		Durability: s.Durability,
		Inflight:   s.Inflight, InflightMaximum: s.InflightMaximum, InflightReceived: s.InflightReceived,
		MaximumPacketSize: int64(s.MaximumPacketSize), PendingBytes: s.PendingBytes, Dropped: s.Dropped, Lost: s.Lost.ByReason(), DeliverySeconds: s.DeliveryTime.Seconds(),
		BytesReceived: s.BytesReceived, BytesSent: s.BytesSent,
		MessagesReceived: s.MessagesReceived, MessagesSent: s.MessagesSent, Withheld: s.Lost.Withheld(),
	}
	if w := s.Will; w.Topic != "" {
		v.Will = &apitypes.Will{Topic: w.Topic, QoS: w.QoS, Retain: w.Retain, PayloadBytes: w.PayloadBytes, DelaySeconds: int64(w.Delay / time.Second)}
	}
	if s.SessionExpiryInterval != math.MaxUint32 {
		v.SessionExpiryInterval = &s.SessionExpiryInterval
	}
	return v
}

// clientPage is a page of clients.
type clientPage struct {
	Clients []clientView `json:"clients" nullable:"false"`
	Next    string       `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page. Other pages may be short or even empty."`
	Total   *int         `json:"total,omitempty" doc:"The total number of matches. Present only with sort, which scans all sessions."`
}

// ClientSelection selects sessions. It is exported for the same reason as PageInput.
type ClientSelection struct {
	Search    string `query:"search" maxLength:"256" doc:"A substring of the client ID or username. Case-insensitive."`
	Username  string `query:"username" maxLength:"65535"`
	Listener  string `query:"listener" maxLength:"256"`
	Address   string `query:"address" maxLength:"100" example:"10.0.0.0/8" doc:"Select only clients connected from this IP address or network."`
	Tenant    string `query:"tenant" maxLength:"256" doc:"Select only this tenant's clients."`
	Connected string `query:"connected" enum:"true,false" doc:"true selects only connected clients; false selects only offline clients."`
}

// query converts the selection to a server query.
func (s *ClientSelection) query(v tenantView, page PageInput) (q mqtt.SessionQuery, err error) {
	q = mqtt.SessionQuery{After: page.Cursor, Limit: page.Limit, Search: s.Search, Username: s.Username, Listener: s.Listener}
	if q.Tenant, err = v.selectTenant(s.Tenant); err != nil {
		return q, err
	}
	if s.Connected != "" {
		connected := s.Connected == "true"
		q.Connected = &connected
	}
	if s.Address == "" {
		return q, nil
	}
	if one, err := netip.ParseAddr(s.Address); err == nil {
		q.Network = netip.PrefixFrom(one.Unmap(), one.Unmap().BitLen())
	} else if q.Network, err = netip.ParsePrefix(s.Address); err != nil {
		return q, fmt.Errorf("%q is not a valid IP address or network; use a value such as 10.0.0.7 or 10.0.0.0/8", s.Address)
	}
	return q, nil
}

type deleteClientsInput struct {
	PageInput
	ClientSelection
}

type listClientsInput struct {
	PageInput
	ClientSelection
	Sort string `query:"sort" enum:"client_id,connected_at,queued,dropped,delivery_time,lost" doc:"The sort key. lost is dropped minus withheld. Counts and times sort in descending order, so delivery_time lists the slowest subscriber first. Without sort, the order is arbitrary but stable, and paging is fast for any number of sessions."`

	Recent  bool `query:"recent" doc:"Also list the clients that have recently logged in or been refused, and have no session. Unless the order is client_id, which is then the default, they come last."`
	Problem bool `query:"problem" doc:"List only the clients that have a problem, with or without a session, the most severe first."`

	Silent time.Time `query:"silent" doc:"List only the clients that have published nothing since this time, which can be a duration such as 24h. If a client's last message is not known, its last connection or disconnection counts. The default order is then client_id."`
}

// sessionOrders maps the values of the sort parameter to session orders.
var sessionOrders = map[string]mqtt.SessionOrder{
	"": mqtt.SessionsAnyOrder, "client_id": mqtt.SessionsByClientID, "connected_at": mqtt.SessionsByConnectedAt,
	"queued": mqtt.SessionsByQueued, "dropped": mqtt.SessionsByDropped, "delivery_time": mqtt.SessionsByDeliveryTime, "lost": mqtt.SessionsByLost,
}

// ClientInput identifies a client. It is exported for the same reason as PageInput.
type ClientInput struct {
	ClientID string `path:"client_id" maxLength:"65535" doc:"Encode slashes as %2F."`
}

type getClientInput struct {
	ClientInput
	Recent bool `query:"recent" doc:"Also find a client that has logged in recently, and whose session has ended."`
}

type disconnectInput struct {
	ClientInput
	Body struct {
		ReasonCode int    `json:"reason_code,omitempty" minimum:"128" maximum:"162" default:"152" doc:"Reason Code of the DISCONNECT to an MQTT 5.0 client; 152 is administrative action."`
		Reason     string `json:"reason,omitempty" maxLength:"1000" doc:"Reason String of the DISCONNECT."`
	}
}

// clientAPI implements the operations for clients and their subscriptions.
type clientAPI struct {
	server    *mqtt.Server
	scans     *scan.Limiter
	recorder  *recorder.Recorder
	principal principals
	users     DeviceUsers // may be nil
	bans      Bans        // may be nil

	onRetired []func(ctx context.Context, clientID string) error
}

func (api *clientAPI) register(a huma.API) {
	api.clientOperations(a)
	api.queueOperations(a)
	api.forgetOperation(a)
	api.retireOperations(a)
	api.subscriptionOperations(a)
}

func (api *clientAPI) clientOperations(a huma.API) {
	register(a, operation{
		id: "listClients", method: http.MethodGet, path: "/clients", scope: apitypes.ScopeInspect, tag: "clients",
		summary:     "List clients",
		description: "Lists sessions, each with its connection, if any. A session that exists throughout the listing appears exactly once.",
		errors:      []int{http.StatusServiceUnavailable},
	}, api.listClients)
	register(a, operation{
		id: "getClient", method: http.MethodGet, path: "/clients/{client_id}", scope: apitypes.ScopeInspect, tag: "clients",
		summary: "Get a client", errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *getClientInput) (*body[clientView], error) {
		id := viewOf(ctx).fullID(in.ClientID)
		api.recorder.CollectDrops()
		v, ok := api.viewByID(ctx, id)
		if !ok || v.SessionEnded && !in.Recent {
			return nil, problemOf(mqtt.ErrNoSession)
		}
		v.Principal = api.principal.of(id)
		return respond(v), nil
	})
	register(a, operation{
		id: "disconnectClient", method: http.MethodPost, path: "/clients/{client_id}/disconnect", scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary:     "Disconnect a client",
		description: "The session is handled as if the connection had been lost, and the client's Will is published.",
		status:      http.StatusAccepted, errors: []int{http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *disconnectInput) (*struct{}, error) {
		addAudit(ctx, slog.String("client_id", in.ClientID), slog.Int("reason_code", in.Body.ReasonCode))
		id := viewOf(ctx).fullID(in.ClientID)
		s, _ := api.server.Session(id) // Disconnect reports that there is none
		if err := Confirm(ctx, discardedQueues(s)); err != nil {
			return nil, err
		}
		return nil, problemOf(api.server.Disconnect(id, packets.Code(in.Body.ReasonCode), in.Body.Reason))
	})
	register(a, operation{
		id: "deleteClient", method: http.MethodDelete, path: "/clients/{client_id}", scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary:     "Delete a session",
		description: "Closes the connection and permanently deletes the session with its subscriptions and queued messages.",
		errors:      []int{http.StatusNotFound, http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *ClientInput) (*struct{}, error) {
		addAudit(ctx, slog.String("client_id", in.ClientID))
		if err := Confirm(ctx, api.sessionEffects(ctx, in.ClientID)...); err != nil {
			return nil, err
		}
		return nil, problemOf(api.deleteSession(ctx, viewOf(ctx).fullID(in.ClientID)))
	})
	register(a, operation{
		id: "deleteClients", method: http.MethodDelete, path: "/clients", scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary: "Delete the sessions that match a selection",
		description: "Works like deleteClient, one page at a time. Repeat the request with the returned cursor until no cursor is returned. At least one of " +
			"search, username, listener, address, tenant and connected is required. The queues of consumer groups and former members are skipped, and for a tenant, " +
			"sessions with messages on reserved topics." + wholeSelectionDoc,
	}, api.deleteClients)
	api.listedOperations(a)
}

// isProtectedSession reports whether a session is deleted only by a request for it alone.
func isProtectedSession(clientID string) bool {
	return strings.HasPrefix(clientID, mqtt.ConsumerGroupPrefix) || memberqueue.Is(clientID)
}

func confirmDeletionOf(ctx context.Context, sessions []mqtt.SessionInfo) error {
	return Confirm(ctx, deletionEffects(apitypes.SessionsDeleted.Counting(int64(len(sessions)), ""), sessions...)...)
}

func (api *clientAPI) deleteClients(ctx context.Context, in *deleteClientsInput) (*body[apitypes.DeletedPage], error) {
	if in.ClientSelection == (ClientSelection{}) {
		return nil, huma.Error422UnprocessableEntity("select the sessions to delete with search, username, listener, address, tenant or connected")
	}
	q, err := in.query(viewOf(ctx), in.PageInput)
	if err != nil {
		return nil, problemOf(err)
	}
	page, err := api.sessionsToDelete(ctx, q)
	if err != nil {
		return nil, problemOf(err)
	}
	out := apitypes.DeletedPage{Next: page.Next}
	out.Deleted, err = api.deleteSessions(ctx, page.Sessions)
	if in.Tenant != "" {
		addAudit(ctx, slog.String("tenant", in.Tenant))
	}
	addAudit(ctx, slog.String("search", in.Search), slog.String("username", in.Username), slog.String("listener", in.Listener),
		slog.String("address", in.Address), slog.String("connected", in.Connected), slog.Int("deleted", out.Deleted))
	return respond(out), problemOf(err)
}

// sessionsToDelete returns a page of sessions, or all that the caller has confirmed. That excludes those whose client has
// connected or disconnected since the question.
func (api *clientAPI) sessionsToDelete(ctx context.Context, q mqtt.SessionQuery) (page mqtt.SessionPage, err error) {
	if Asks(ctx) {
		page.Sessions, err = allSessions(api.server, q)
	} else {
		page, err = api.server.Sessions(q)
	}
	if err != nil {
		return page, err
	}
	page.Sessions = slices.DeleteFunc(page.Sessions, func(s mqtt.SessionInfo) bool {
		return isProtectedSession(s.ClientID) || !questionOf(ctx).covers(max(s.ConnectedAt.UnixMilli(), s.DisconnectedAt.UnixMilli()))
	})
	return page, confirmDeletionOf(ctx, page.Sessions)
}

// concurrentDeletions is how many sessions share a wait for the disk.
const concurrentDeletions = 100

// deleteSessions skips the sessions that are gone or may not be deleted, and stops if the store fails.
func (api *clientAPI) deleteSessions(ctx context.Context, all []mqtt.SessionInfo) (deleted int, failure error) {
	for batch := range slices.Chunk(all, concurrentDeletions) {
		results := make([]error, len(batch))
		var wg sync.WaitGroup
		for i := range batch {
			wg.Go(func() { results[i] = api.deleteSession(ctx, batch[i].ClientID) })
		}
		wg.Wait()
		for _, err := range results {
			switch {
			case err == nil:
				deleted++
			case !errors.Is(err, mqtt.ErrNoSession) && !errors.Is(err, packets.ErrNotAuthorized) && !errors.Is(err, errReservedQueue):
				failure = err
			}
		}
		if failure != nil {
			break
		}
	}
	return deleted, failure
}

func (api *clientAPI) listClients(ctx context.Context, in *listClientsInput) (*body[clientPage], error) {
	q, err := in.query(viewOf(ctx), in.PageInput)
	if err != nil {
		return nil, problemOf(err)
	}
	api.recorder.CollectDrops()
	q.Order, q.Losses = sessionOrders[in.Sort], api.recorder
	if !in.Silent.IsZero() {
		q.Order, q.Selector = cmp.Or(q.Order, mqtt.SessionsByClientID), silence{api, in.Silent.Unix()}
	}
	if in.Problem || in.Recent {
		out, err := api.listRecent(ctx, in, q)
		return respond(out), problemOf(err)
	}
	page, err := api.scans.Sessions(ctx, q)
	if err != nil {
		return nil, problemOf(err)
	}
	out := clientPage{Clients: make([]clientView, len(page.Sessions)), Next: page.Next}
	if page.Total >= 0 {
		out.Total = &page.Total
	}
	for i := range page.Sessions {
		out.Clients[i] = api.view(ctx, &page.Sessions[i])
	}
	return respond(out), nil
}
