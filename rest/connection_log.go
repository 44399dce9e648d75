package rest

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// connectionList lists closed and refused connections.
type connectionList struct {
	Connections []recorder.Connection `json:"connections" nullable:"false" doc:"Newest first."`
}

type connectionsInput struct {
	ClientID string `query:"client_id" maxLength:"65535" doc:"Return only this client's connections."`
	Refused  string `query:"refused" enum:"true,false" doc:"true returns only refused connections; false excludes them."`
	Limit    int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"The maximum number of results."`
}

// clientSummaryList lists the clients that have closed or refused connections.
type clientSummaryList struct {
	Clients []apitypes.ClientSummary `json:"clients" nullable:"false" doc:"Most recent first."`
	Total   int                      `json:"total" doc:"The total number of matches, ignoring limit."`
}

type clientSummariesInput struct {
	Search   string `query:"search" maxLength:"1000" doc:"Return only entries that contain this string in the client ID, username, address or reason. Case-insensitive."`
	ClientID string `query:"client_id" maxLength:"65535" doc:"Return only this client."`
	Refused  string `query:"refused" enum:"true,false" doc:"true returns only refused connections; false returns only closed connections."`
	Limit    int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"The maximum number of results."`
}

// logAPI implements the operations for the logs of connections, changes and failed logins.
type logAPI struct {
	recorder *recorder.Recorder
}

func (api *logAPI) register(a huma.API) {
	api.connectionLogOperations(a)
	api.dropOperations(a)
	api.changeOperations(a)
	api.failedLoginOperations(a)
}

func (api *logAPI) connectionLogOperations(a huma.API) {
	register(a, operation{
		id: "listEndedConnections", method: http.MethodGet, path: "/connections/ended", scope: apitypes.ScopeInspect, tag: "clients",
		summary: "List recently closed connections and their reasons",
		description: "Returns the last 1000 closed and the last 1000 refused connections, including those from before a restart. With client_id, also " +
			"returns that client's last five connections and its last refusal for each reason.",
	}, api.listEnded)
	register(a, operation{
		id: "listConnectionsByClient", method: http.MethodGet, path: "/connections/clients", scope: apitypes.ScopeInspect, tag: "clients",
		summary: "Summarize closed and refused connections by client and reason",
		description: "Includes connections from before a restart. The broker stores the last 10,000 regular clients, 1000 clients that connected only once " +
			"and briefly, and 1000 clients that were never accepted.",
	}, func(_ context.Context, in *clientSummariesInput) (*body[clientSummaryList], error) {
		search, only := newSearch(in.Search), format.Truncate(in.ClientID)
		found, total := api.recorder.Clients(in.Limit, func(clientID string, r *apitypes.ReasonStats) bool {
			return (only == "" || clientID == only) && matchesBool(in.Refused, r.Refused) && search.in(clientID, r.Username, r.Remote, r.Reason, recorder.LabelOf(r.Reason, r.Refused))
		})
		return respond(clientSummaryList{found, total}), nil
	})
}

func (api *logAPI) listEnded(_ context.Context, in *connectionsInput) (*body[connectionList], error) {
	list := api.recorder.Connections(in.ClientID, func(c *recorder.Connection) bool { return matchesBool(in.Refused, c.Refused) })
	return respond(connectionList{list[:min(in.Limit, len(list))]}), nil
}

// matchesBool reports whether a value matches a query parameter that is "true", "false" or empty.
func matchesBool(parameter string, fact bool) bool {
	return parameter == "" || (parameter == "true") == fact
}

// searchTerm is a lowercase substring to search for.
type searchTerm string

func newSearch(text string) searchTerm { return searchTerm(strings.ToLower(text)) }

func (s searchTerm) in(fields ...string) bool {
	return s == "" || slices.ContainsFunc(fields, func(text string) bool { return strings.Contains(strings.ToLower(text), string(s)) })
}
