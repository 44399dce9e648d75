package rest

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// dropList lists lost messages by reason and by client.
type dropList struct {
	Reasons []apitypes.DropCount   `json:"reasons" nullable:"false" doc:"The totals of the broker, regardless of the parameters. Largest count first."`
	Clients []apitypes.ClientDrops `json:"clients" nullable:"false" doc:"Most recently affected first."`
	Total   int                    `json:"total" doc:"The total number of matching clients, ignoring limit."`

	Withheld *apitypes.DropCount `json:"withheld,omitempty" doc:"The total of the QoS 1 and 2 messages that the ACL withheld from subscribers. They are not part of reasons."`
}

type dropsInput struct {
	Search   string `query:"search" maxLength:"1000" doc:"Return only clients with this string in their client ID, a reason or a refused or withheld topic. Case-insensitive."`
	ClientID string `query:"client_id" maxLength:"65535" doc:"Return only this client."`
	Limit    int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"The maximum number of clients."`
}

func (api *logAPI) dropOperations(a huma.API) {
	register(a, operation{
		id: "listDrops", method: http.MethodGet, path: "/drops", scope: apitypes.ScopeInspect, tag: "clients",
		summary:     "List lost messages by reason and by client, and refused publishes and subscriptions",
		description: "The counts survive reconnects and restarts. Deliveries that the ACL withheld are counted separately, and only at QoS 1 and 2. The broker stores the 5000 most recently affected clients.",
	}, func(_ context.Context, in *dropsInput) (*body[dropList], error) {
		search, only := newSearch(in.Search), format.Truncate(in.ClientID)
		reasons, clients := api.recorder.Drops(func(c *apitypes.ClientDrops) bool {
			return (only == "" || c.ClientID == only) && (search.in(c.ClientID) ||
				(c.Withheld != nil && search.in(c.Withheld.Reason)) || search.in(c.WithheldTopics...) ||
				slices.ContainsFunc(c.Lost, func(l apitypes.DropCount) bool { return search.in(l.Reason) }) ||
				slices.ContainsFunc(c.Refused, func(r apitypes.RefusedRequest) bool { return search.in(r.Topic, r.Reason) }))
		})
		return respond(dropList{reasons, clients[:min(in.Limit, len(clients))], len(clients), api.recorder.Withheld()}), nil
	})
}
