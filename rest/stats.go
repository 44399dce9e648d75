package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

func viewDeliveries(d *mqtt.Deliveries) apitypes.Deliveries {
	return apitypes.Deliveries{
		Matched: d.Matched, Restored: d.Restored, Completed: d.Completed, Inflight: d.Inflight, Queued: d.Queued,
		Expired: d.Expired, Dropped: d.Dropped, Resent: d.Resent, Unaccounted: d.Unaccounted(),
	}
}

func viewStats(s *mqtt.Stats) apitypes.Stats {
	return apitypes.Stats{
		Version: s.Version, Started: s.Started, At: s.Time, UptimeSeconds: int64(s.Uptime / time.Second),
		ClientsConnected: s.ClientsConnected, ClientsMaximum: s.ClientsMaximum, SessionsOffline: s.ClientsDisconnected,
		Subscriptions: s.Subscriptions, Retained: s.Retained, RetainedBytes: s.RetainedBytes,
		MessagesReceived: s.MessagesReceived, MessagesSent: s.MessagesSent, MessagesDropped: s.MessagesDropped,
		LostByDeleted: s.LostByDeletedClients,
		Dropped:       s.Dropped, Refused: s.Refused, Withheld: s.Withheld(), Lost: s.Lost(),
		MessagesReceivedByQoS: s.ReceivedByQoS, MessagesSentByQoS: s.SentByQoS,
		RoutesRemembered: s.RoutesRemembered, RoutesSearched: s.RoutesSearched, Deliveries: viewDeliveries(&s.Deliveries),
		PacketsReceived: s.PacketsReceived, PacketsSent: s.PacketsSent,
		PacketsReceivedByType: s.Received, PacketsSentByType: s.Sent,
		BytesReceivedByType: s.ReceivedBytes, BytesSentByType: s.SentBytes,
		BytesReceived: s.BytesReceived, BytesSent: s.BytesSent,
		Inflight: s.Inflight, Queued: s.Queued, QueuedBytes: s.QueuedBytes, HeldBytes: s.HeldBytes,
		MemoryBytes: s.MemoryAlloc, Goroutines: s.Threads, Panics: s.Panics,
	}
}

// seriesView is a time series of statistics, oldest first.
type seriesView struct {
	ResolutionSeconds int              `json:"resolution_seconds"`
	Points            []recorder.Point `json:"points" nullable:"false"`
}

type seriesInput struct {
	Resolution string    `query:"resolution" enum:"1s,1m,1h" default:"1s" doc:"1s covers the last hour, 1m the last day, and 1h the last month. Minute and hour points survive a restart. An hour point has the averages and the highest p99 of its minutes; the latest point changes until its hour is over."`
	Since      time.Time `query:"since" doc:"Return only points after this time."`
}

// statsAPI implements the operations for statistics.
type statsAPI struct {
	server   *mqtt.Server
	recorder *recorder.Recorder
}

func (api *statsAPI) register(a huma.API) {
	register(a, operation{
		id: "getStats", method: http.MethodGet, path: "/stats", scope: apitypes.ScopeInspect, tag: "stats", summary: "Get the current statistics",
	}, func(context.Context, *struct{}) (*body[apitypes.Stats], error) {
		v := viewStats(api.server.Stats())
		if budget := api.server.MemoryBudget(); budget < mqtt.UnlimitedMemory {
			v.BudgetBytes = budget
		}
		return respond(v), nil
	})
	register(a, operation{
		id: "getSeries", method: http.MethodGet, path: "/stats/series", scope: apitypes.ScopeInspect, tag: "stats", summary: "Get statistics over time",
	}, func(_ context.Context, in *seriesInput) (*body[seriesView], error) {
		every, err := time.ParseDuration(in.Resolution)
		if err != nil {
			return nil, problemOf(err)
		}
		return respond(seriesView{ResolutionSeconds: int(every / time.Second), Points: api.recorder.Series(every, in.Since)}), nil
	})
}
