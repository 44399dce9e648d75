package rest

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
)

// connectionView describes a connection that was closed or refused.
type connectionView struct {
	At          time.Time  `json:"at"`
	ClientID    string     `json:"client_id"`
	Username    string     `json:"username,omitzero"`
	Remote      string     `json:"remote,omitzero"`
	Listener    string     `json:"listener,omitzero"`
	Protocol    string     `json:"protocol,omitzero"`
	ConnectedAt *time.Time `json:"connected_at,omitempty" doc:"Missing if it was refused."`
	Refused     bool       `json:"refused,omitzero" doc:"The client was not let in."`
	Reason      string     `json:"reason,omitzero" doc:"Why; missing after a DISCONNECT of the client."`
	Ended       bool       `json:"session_ended,omitzero" doc:"The session ended with the connection."`
}

// connectionList lists closed and refused connections.
type connectionList struct {
	Connections []connectionView `json:"connections" nullable:"false" doc:"The newest first."`
}

type connectionsInput struct {
	ClientID string `query:"client_id" maxLength:"65535" doc:"Only those of this client."`
	Refused  string `query:"refused" enum:"true,false" doc:"Only those that were refused, or were not."`
	Limit    int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many to return at most."`
}

// reasonView counts the connections of one client that were closed, or refused, for one reason.
type reasonView struct {
	Refused  bool      `json:"refused" doc:"The client was not let in."`
	Reason   string    `json:"reason,omitzero" doc:"From the latest occurrence, as are user name, address and listener; missing after a DISCONNECT from the client."`
	Count    int64     `json:"count"`
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
	Username string    `json:"username,omitzero"`
	Remote   string    `json:"remote,omitzero"`
	Listener string    `json:"listener,omitzero"`
}

// clientSummaryView summarizes the past connections of one client.
type clientSummaryView struct {
	ClientID    string       `json:"client_id"`
	Last        time.Time    `json:"last"`
	Admitted    bool         `json:"admitted" doc:"At least one of its past connections was accepted."`
	Connections int64        `json:"connections" doc:"How many have ended."`
	Refusals    int64        `json:"refusals"`
	Reasons     []reasonView `json:"reasons" nullable:"false" doc:"The matching reasons, latest first; four are kept for ended connections, and four for refusals."`
}

// clientSummaryList lists the clients that have closed or refused connections.
type clientSummaryList struct {
	Clients []clientSummaryView `json:"clients" nullable:"false" doc:"The latest first."`
	Total   int                 `json:"total" doc:"How many there are without a limit."`
}

type clientSummariesInput struct {
	Search   string `query:"search" maxLength:"1000" doc:"Only those with this text in client identifier, user name, address or reason, in upper or lower case."`
	ClientID string `query:"client_id" maxLength:"65535" doc:"Only this client."`
	Refused  string `query:"refused" enum:"true,false" doc:"Only refusals, or only ended connections."`
	Limit    int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many to return at most."`
}

func (h *Handler) connectionLogOperations(a huma.API) {
	register(a, operation{
		id: "listEndedConnections", method: http.MethodGet, path: "/connections/ended", scope: ScopeInspect, tag: "clients",
		summary:     "List recently ended connections, and why they ended",
		description: "The last 1000 that ended and the last 1000 that were refused, including those from before a restart. With client_id, also the last five of that client, and its last refusal for each reason.",
	}, h.listEnded)
	register(a, operation{
		id: "listConnectionsByClient", method: http.MethodGet, path: "/connections/clients", scope: ScopeInspect, tag: "clients",
		summary:     "List how connections ended or were refused, by client and reason",
		description: "Includes those from before a restart. The broker keeps the last 10,000 regular clients, 1000 that connected once and briefly, and 1000 that were never let in.",
	}, func(_ context.Context, in *clientSummariesInput) (*body[clientSummaryList], error) {
		h.persister.awaitLoaded()
		search, only := newSearch(in.Search), truncate(in.ClientID)
		found, total := h.events.clients.find(in.Limit, func(clientID string, r *reasonView) bool {
			return (only == "" || clientID == only) && matchesBool(in.Refused, r.Refused) && search.in(clientID, r.Username, r.Remote, r.Reason)
		})
		return respond(clientSummaryList{found, total}), nil
	})
}

func (h *Handler) listEnded(_ context.Context, in *connectionsInput) (*body[connectionList], error) {
	h.persister.awaitLoaded()
	only := truncate(in.ClientID)
	match := func(e *connectionView) bool {
		return (only == "" || e.ClientID == only) && matchesBool(in.Refused, e.Refused)
	}
	list := append(h.events.ended.list(match), h.events.refused.list(match)...)
	if r, ok := h.events.clients.record(only); ok && only != "" {
		for _, t := range r.Reasons {
			if t.Refused {
				r.Ends = append(r.Ends, connectionView{At: t.Last, Username: t.Username, Remote: t.Remote, Listener: t.Listener, Refused: true, Reason: t.Reason})
			}
		}
		for _, e := range r.Ends {
			e.ClientID = only
			if match(&e) && !slices.ContainsFunc(list, func(have connectionView) bool { return have.At.Equal(e.At) && have.Refused == e.Refused }) {
				list = append(list, e)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b connectionView) int { return b.At.Compare(a.At) })
	return respond(connectionList{list[:min(in.Limit, len(list))]}), nil
}

// matchesBool reports whether a value matches a query parameter that is "true", "false" or empty.
func matchesBool(parameter string, fact bool) bool {
	return parameter == "" || (parameter == "true") == fact
}

// searchTerm is a lowercase substring to search for.
type searchTerm string

func newSearch(text string) searchTerm { return searchTerm(strings.ToLower(text)) }

func (s searchTerm) in(texts ...string) bool {
	return s == "" || slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(strings.ToLower(text), string(s)) })
}

// viewConnection describes a connection that is closed or refused now.
func viewConnection(cl *mqtt.Client, err error) connectionView {
	e := connectionView{
		At: time.Now(), ClientID: truncate(cl.ID()), Username: truncate(cl.Username()), Listener: cl.Listener(), Protocol: protocol(cl.Version()),
	}
	if cl.Conn() != nil {
		e.Remote = cl.RemoteAddr()
	}
	if err != nil {
		e.Reason = truncate(err.Error())
	}
	return e
}

// truncate limits the length of a string that an unauthenticated client can make the broker store.
func truncate(name string) string { return textfile.Excerpt(name, 1024) }
