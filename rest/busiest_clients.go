package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/internal/format"
)

// busyClientView holds the message rates of one client.
type busyClientView struct {
	ReceivedRate float64    `json:"received_rate" doc:"Messages from the client, per second."`
	SentRate     float64    `json:"sent_rate" doc:"Messages to the client, per second."`
	Client       clientView `json:"client"`
}

type busiestClients struct {
	Seconds float64          `json:"seconds" doc:"The period that the rates cover. The first response has 0 and no clients: measuring starts with the first request, and stops 30 s after the last one."`
	Clients []busyClientView `json:"clients" nullable:"false"`
}

type busiestClientsInput struct {
	Limit int `query:"limit" minimum:"1" maximum:"100" default:"10" doc:"How many to return at most."`
}

func (api *trafficAPI) busiestClientOperations(a huma.API) {
	register(a, operation{
		id: "listBusiestClients", method: http.MethodGet, path: "/stats/clients", scope: ScopeInspect, tag: "stats",
		summary:     "List the clients with the most messages",
		description: "Scans all connections, at most once a second, and compares with the previous scan, so ask again after a second.",
	}, func(_ context.Context, in *busiestClientsInput) (*body[busiestClients], error) {
		list, seconds := api.traffic.BusiestClients()
		out := busiestClients{Seconds: format.OneDecimal(seconds), Clients: []busyClientView{}}
		for _, c := range list[:min(in.Limit, len(list))] {
			if info, ok := api.server.Session(c.ClientID); ok {
				rate := func(n int64) float64 { return format.OneDecimal(float64(n) / seconds) }
				out.Clients = append(out.Clients, busyClientView{rate(c.Received), rate(c.Sent), viewClient(&info, api.members.name())})
			}
		}
		return respond(out), nil
	})
}
