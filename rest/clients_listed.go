package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ListedClients is the part of a request that names several clients, so that one question covers them all.
type ListedClients struct {
	ClientIDs []string `json:"client_ids" minItems:"1" maxItems:"10000" nullable:"false"`
}

// distinct returns each ID once, and adds them to the audit record.
func (l ListedClients) distinct(ctx context.Context) []string {
	ids := slices.Compact(slices.Sorted(slices.Values(l.ClientIDs)))
	addAudit(ctx, slog.String("client_ids", textfile.Excerpt(strings.Join(ids, " "), 1000)))
	return ids
}

type listedInput struct{ Body ListedClients }

type disconnectedClients struct {
	Disconnected int `json:"disconnected"`
}

func (api *clientAPI) listedOperations(a huma.API) {
	register(a, operation{
		id: "deleteListedClients", method: http.MethodPost, path: "/sessions/delete", scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary: "Delete the sessions with the given client IDs", errors: []int{http.StatusServiceUnavailable},
		description: "Skips the IDs without a session, and those that deleteClients skips.",
	}, api.deleteListedClients)
	register(a, operation{
		id: "disconnectListedClients", method: http.MethodPost, path: "/sessions/disconnect", scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary: "Disconnect the clients with the given IDs", errors: []int{http.StatusServiceUnavailable},
		description: "Works like disconnectClient, and skips the clients that are not connected.",
	}, api.disconnectListedClients)
}

func (api *clientAPI) listedSessions(ctx context.Context, l ListedClients) (sessions []mqtt.SessionInfo) {
	for _, id := range l.distinct(ctx) {
		if s, found := api.server.Session(viewOf(ctx).fullID(id)); found && !isProtectedSession(s.ClientID) {
			sessions = append(sessions, s)
		}
	}
	return sessions
}

func (api *clientAPI) deleteListedClients(ctx context.Context, in *listedInput) (*body[apitypes.DeletedPage], error) {
	sessions := api.listedSessions(ctx, in.Body)
	if err := confirmDeletionOf(ctx, sessions); err != nil {
		return nil, err
	}
	deleted, err := api.deleteSessions(ctx, sessions)
	addAudit(ctx, slog.Int("deleted", deleted))
	return respond(apitypes.DeletedPage{Deleted: deleted}), problemOf(err)
}

func (api *clientAPI) disconnectListedClients(ctx context.Context, in *listedInput) (*body[disconnectedClients], error) {
	sessions := slices.DeleteFunc(api.listedSessions(ctx, in.Body), func(s mqtt.SessionInfo) bool { return !s.Connected || isInternalSession(s.ClientID) })
	if err := Confirm(ctx, discardedQueues(sessions...), disconnections(sessions)); err != nil {
		return nil, err
	}
	var out disconnectedClients
	defer func() { addAudit(ctx, slog.Int("disconnected", out.Disconnected)) }()
	for i := range sessions {
		switch err := api.server.Disconnect(sessions[i].ClientID, packets.ErrAdministrativeAction, ""); {
		case err == nil:
			out.Disconnected++
		case !errors.Is(err, mqtt.ErrNoSession) && !errors.Is(err, mqtt.ErrNotConnected):
			return nil, problemOf(err)
		}
	}
	return respond(out), nil
}
