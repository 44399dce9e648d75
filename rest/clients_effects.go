package rest

import (
	"context"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// allSessions returns every session that a query selects.
func allSessions(server *mqtt.Server, q mqtt.SessionQuery) (all []mqtt.SessionInfo, err error) {
	for q.Limit = 10_000; ; {
		page, err := server.Sessions(q)
		all = append(all, page.Sessions...)
		if q.After = page.Next; q.After == "" {
			return all, err
		}
	}
}

// disconnections returns the effect of closing the connections of some sessions.
func disconnections(sessions []mqtt.SessionInfo) apitypes.Effect {
	var n int64
	for i := range sessions {
		if sessions[i].Connected && !isInternalSession(sessions[i].ClientID) {
			n++
		}
	}
	return apitypes.ClientsDisconnected.Counting(n, "")
}

// discardedQueues returns the effect of closing connections on the sessions that end with them.
func discardedQueues(sessions ...mqtt.SessionInfo) apitypes.Effect {
	var queued int64
	for i := range sessions {
		if s := &sessions[i]; s.Connected && s.SessionExpiryInterval == 0 {
			queued += int64(s.Queued + s.Inflight)
		}
	}
	return apitypes.QueueDeleted.Counting(queued, "")
}

// deletionEffects describes the deletion of sessions, given the effect that names or counts them.
func deletionEffects(deleted apitypes.Effect, sessions ...mqtt.SessionInfo) []apitypes.Effect {
	var queued int64
	for i := range sessions {
		queued += int64(sessions[i].Queued + sessions[i].Inflight)
	}
	return []apitypes.Effect{deleted, apitypes.QueueDeleted.Counting(queued, ""), disconnections(sessions)}
}

// sessionEffects describes the deletion of one session, if it exists. id is the caller's name for it.
func (api *clientAPI) sessionEffects(ctx context.Context, id string) []apitypes.Effect {
	s, found := api.server.Session(viewOf(ctx).fullID(id))
	if !found {
		return nil
	}
	return deletionEffects(apitypes.SessionDeleted.Of(id), s)
}

// sessionsOfUser returns the sessions of a user that the caller may see.
func sessionsOfUser(ctx context.Context, server *mqtt.Server, username string) ([]mqtt.SessionInfo, error) {
	return allSessions(server, mqtt.SessionQuery{Username: username, Tenant: viewOf(ctx).name()})
}

// userDeletionEffects describes the deletion of a user, whose sessions end with it. It omits the session with the ID except.
func userDeletionEffects(ctx context.Context, server *mqtt.Server, username, except string) ([]apitypes.Effect, error) {
	sessions, err := sessionsOfUser(ctx, server, username)
	deleted := slices.DeleteFunc(slices.Clone(sessions), func(s mqtt.SessionInfo) bool { return s.ClientID == except })
	effects := deletionEffects(apitypes.SessionsDeleted.Counting(int64(len(deleted)), ""), sessions...)
	return append([]apitypes.Effect{apitypes.UserDeleted.Of(username)}, effects...), err
}

// UserDeletionEffects describes the deletion of a user with its sessions.
func (h Host) UserDeletionEffects(ctx context.Context, username string) ([]apitypes.Effect, error) {
	return userDeletionEffects(ctx, h.handler.server, username, "")
}

// Disconnections returns the effect of disconnecting the clients that matches selects.
func Disconnections(server *mqtt.Server, matches func(*mqtt.Client) bool) apitypes.Effect {
	var n int64
	for cl := range server.Clients() {
		if !isInternalSession(cl.ID()) && matches(cl) {
			n++
		}
	}
	return apitypes.ClientsDisconnected.Counting(n, "")
}

// UserDisconnections returns the effect of disconnecting a user's clients.
func (h Host) UserDisconnections(username string) apitypes.Effect {
	return userDisconnections(h.handler.server, username)
}

func userDisconnections(server *mqtt.Server, username string) apitypes.Effect {
	return Disconnections(server, func(cl *mqtt.Client) bool { return cl.Username() == username })
}

func isInternalSession(clientID string) bool {
	return strings.HasPrefix(clientID, mqtt.CollectorPrefix)
}
