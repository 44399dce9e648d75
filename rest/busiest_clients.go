package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// busyClientView holds the message rates of one client.
type busyClientView struct {
	ReceivedRate float64    `json:"received_rate" doc:"Messages per second received from the client."`
	SentRate     float64    `json:"sent_rate" doc:"Messages per second sent to the client."`
	Client       clientView `json:"client"`
}

type busiestClients struct {
	Seconds float64          `json:"seconds" doc:"The period that the rates cover. Measurement starts with the first request, which returns 0 and no clients, and stops 30 s after the last request."`
	Clients []busyClientView `json:"clients" nullable:"false"`
}

type busiestClientsInput struct {
	Limit int `query:"limit" minimum:"1" maximum:"100" default:"10" doc:"The maximum number of results."`
}

func (api *trafficAPI) busiestClientOperations(a huma.API) {
	register(a, operation{
		id: "listBusiestClients", method: http.MethodGet, path: "/stats/clients", scope: apitypes.ScopeInspect, tag: "stats",
		summary:     "List the clients with the most messages",
		description: "Scans all connections, at most once per second, and compares the result with the previous scan, so repeat the request after a second.",
	}, func(_ context.Context, in *busiestClientsInput) (*body[busiestClients], error) {
		list, seconds := api.traffic.BusiestClients()
		out := busiestClients{Seconds: format.OneDecimal(seconds), Clients: []busyClientView{}}
		for _, c := range list[:min(in.Limit, len(list))] {
			if info, ok := api.server.Session(c.ClientID); ok {
				rate := func(n int64) float64 { return format.OneDecimal(float64(n) / seconds) }
				out.Clients = append(out.Clients, busyClientView{rate(c.Received), rate(c.Sent), viewClient(&info)})
			}
		}
		return respond(out), nil
	})
}
