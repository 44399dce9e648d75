package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/fanout"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// statsView holds the server's statistics. Its counters are totals since startup.
type statsView struct {
	Version       string    `json:"version"`
	Started       time.Time `json:"started"`
	At            time.Time `json:"at"`
	UptimeSeconds int64     `json:"uptime_seconds"`

	ClientsConnected int64 `json:"clients_connected"`
	ClientsMaximum   int64 `json:"clients_maximum" doc:"The most that were connected at once."`
	SessionsOffline  int64 `json:"sessions_offline"`
	Subscriptions    int64 `json:"subscriptions"`
	Retained         int64 `json:"retained"`
	RetainedBytes    int64 `json:"retained_bytes"`

	MessagesReceived int64            `json:"messages_received"`
	MessagesSent     int64            `json:"messages_sent"`
	MessagesDropped  int64            `json:"messages_dropped"`
	LostByDeleted    int64            `json:"lost_by_deleted_clients" doc:"The part of messages_dropped that no client counts in dropped, because the session has ended."`
	Dropped          map[string]int64 `json:"dropped" doc:"By reason: deliveries that did not arrive, and PUBLISHes refused. messages_dropped is the sum without not_connected."`
	Refused          map[string]int64 `json:"refused" doc:"What the server refused, by Reason Code."`

	MessagesReceivedByQoS [3]int64       `json:"messages_received_by_qos"`
	MessagesSentByQoS     [3]int64       `json:"messages_sent_by_qos"`
	RoutesRemembered      int64          `json:"routes_remembered" doc:"PUBLISHes on topics whose receivers the connection had cached."`
	RoutesSearched        int64          `json:"routes_searched"`
	Deliveries            deliveriesView `json:"deliveries"`

	PacketsReceived       int64            `json:"packets_received"`
	PacketsSent           int64            `json:"packets_sent"`
	PacketsReceivedByType map[string]int64 `json:"packets_received_by_type"`
	PacketsSentByType     map[string]int64 `json:"packets_sent_by_type"`
	BytesReceivedByType   map[string]int64 `json:"bytes_received_by_type"`
	BytesSentByType       map[string]int64 `json:"bytes_sent_by_type"`
	BytesReceived         int64            `json:"bytes_received" doc:"Includes bytes that did not form a whole packet."`
	BytesSent             int64            `json:"bytes_sent"`

	Inflight    int64 `json:"inflight"`
	Queued      int64 `json:"queued"`
	QueuedBytes int64 `json:"queued_bytes"`
	HeldBytes   int64 `json:"held_bytes" doc:"What the memory budget bounds; 0 without one."`
	BudgetBytes int64 `json:"memory_budget_bytes" doc:"The memory budget; 0: there is none."`
	MemoryBytes int64 `json:"memory_bytes"`
	Goroutines  int64 `json:"goroutines"`
	Panics      int64 `json:"panics"`

	Members []string         `json:"members,omitempty" nullable:"false" doc:"With all_members: those whose figures are summed, beginning with the one that answers."`
	Partial []fanout.Failure `json:"partial,omitempty" nullable:"false" doc:"With all_members: those that have not answered."`
}

type statsInput struct {
	AllMembers bool `query:"all_members" doc:"Sum the figures of all members that share the load. The version, the times and the retained messages are those of the member that answers."`
}

// deliveriesView accounts for all deliveries. When the broker is idle, matched + restored = completed +
// inflight + queued + expired + dropped.
type deliveriesView struct {
	Matched     int64            `json:"matched" doc:"Deliveries that began: one message for one receiver."`
	Restored    int64            `json:"restored" doc:"Left by an earlier run; an estimate until they are read from the store."`
	Completed   int64            `json:"completed" doc:"Acknowledged, or handed to the connection with QoS 0."`
	Inflight    int64            `json:"inflight"`
	Queued      int64            `json:"queued"`
	Expired     int64            `json:"expired"`
	Dropped     map[string]int64 `json:"dropped" doc:"By reason, without those that expired."`
	Resent      int64            `json:"resent" doc:"PUBLISH packets sent again; they end no delivery."`
	Unaccounted int64            `json:"unaccounted" doc:"The difference between the two sides; a lasting nonzero value is a bug."`
}

func viewDeliveries(d *mqtt.Deliveries) deliveriesView {
	return deliveriesView{
		Matched: d.Matched, Restored: d.Restored, Completed: d.Completed, Inflight: d.Inflight, Queued: d.Queued,
		Expired: d.Expired, Dropped: d.Dropped, Resent: d.Resent, Unaccounted: d.Unaccounted(),
	}
}

func viewStats(s *mqtt.Stats) statsView {
	return statsView{
		Version: s.Version, Started: s.Started, At: s.Time, UptimeSeconds: int64(s.Uptime / time.Second),
		ClientsConnected: s.ClientsConnected, ClientsMaximum: s.ClientsMaximum, SessionsOffline: s.ClientsDisconnected,
		Subscriptions: s.Subscriptions, Retained: s.Retained, RetainedBytes: s.RetainedBytes,
		MessagesReceived: s.MessagesReceived, MessagesSent: s.MessagesSent, MessagesDropped: s.MessagesDropped,
		LostByDeleted: s.LostByDeletedClients,
		Dropped:       s.Dropped, Refused: s.Refused,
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
	Resolution string    `query:"resolution" enum:"1s,1m,1h" default:"1s" doc:"By the second for an hour, by the minute for a day, or by the hour for a month. Minutes and hours survive a restart. An hour has the means of its minutes and their worst p99; the last one changes until it is over."`
	Since      time.Time `query:"since" doc:"Only points after this time."`
}

// statsAPI implements the operations for statistics.
type statsAPI struct {
	server   *mqtt.Server
	recorder *recorder.Recorder
	members  *memberSet
}

func (api *statsAPI) register(a huma.API) {
	register(a, operation{
		id: "getStats", method: http.MethodGet, path: "/stats", scope: ScopeInspect, tag: "stats", summary: "Get the current statistics",
	}, func(ctx context.Context, in *statsInput) (*body[statsView], error) {
		v := viewStats(api.server.Stats())
		v.BudgetBytes = api.server.Options().MemoryBudget
		if in.AllMembers {
			if peers := api.members.peers(ctx); len(peers) > 0 {
				api.addPeerStats(ctx, &v, peers)
			}
		}
		return respond(v), nil
	})
	register(a, operation{
		id: "getSeries", method: http.MethodGet, path: "/stats/series", scope: ScopeInspect, tag: "stats", summary: "Get statistics over time",
	}, func(_ context.Context, in *seriesInput) (*body[seriesView], error) {
		every, err := time.ParseDuration(in.Resolution)
		if err != nil {
			return nil, problemOf(err)
		}
		return respond(seriesView{ResolutionSeconds: int(every / time.Second), Points: api.recorder.Series(every, in.Since)}), nil
	})
}
