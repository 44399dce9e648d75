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
	ClientsMaximum   int64 `json:"clients_maximum" doc:"The peak number of connected clients."`
	SessionsOffline  int64 `json:"sessions_offline"`
	Subscriptions    int64 `json:"subscriptions"`
	Retained         int64 `json:"retained"`
	RetainedBytes    int64 `json:"retained_bytes"`

	MessagesReceived int64            `json:"messages_received"`
	MessagesSent     int64            `json:"messages_sent"`
	MessagesDropped  int64            `json:"messages_dropped"`
	LostByDeleted    int64            `json:"lost_by_deleted_clients" doc:"The part of messages_dropped that belongs to ended sessions, and so appears in no client's dropped count."`
	Dropped          map[string]int64 `json:"dropped" doc:"Dropped deliveries and refused PUBLISH packets, by reason. messages_dropped is the sum of all reasons except not_connected."`
	Withheld         int64            `json:"messages_withheld" doc:"The part of messages_dropped that the ACL withheld from subscribers."`
	Lost             map[string]int64 `json:"lost" doc:"Like dropped, without withheld deliveries and not_connected. not_authorized therefore counts only refused PUBLISH packets."`
	Refused          map[string]int64 `json:"refused" doc:"Requests that the server refused, by Reason Code."`

	MessagesReceivedByQoS [3]int64       `json:"messages_received_by_qos"`
	MessagesSentByQoS     [3]int64       `json:"messages_sent_by_qos"`
	RoutesRemembered      int64          `json:"routes_remembered" doc:"PUBLISH packets routed from the connection's subscriber cache."`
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
	HeldBytes   int64 `json:"held_bytes" doc:"Memory usage counted against the memory budget. 0 if no budget is set."`
	BudgetBytes int64 `json:"memory_budget_bytes" doc:"The memory budget. 0 means no budget."`
	MemoryBytes int64 `json:"memory_bytes"`
	Goroutines  int64 `json:"goroutines"`
	Panics      int64 `json:"panics"`

	Members []string         `json:"members,omitempty" nullable:"false" doc:"With all_members, the members whose statistics are included, starting with the responding member."`
	Partial []fanout.Failure `json:"partial,omitempty" nullable:"false" doc:"With all_members, the members that did not respond."`
}

type statsInput struct {
	AllMembers bool `query:"all_members" doc:"Sum the statistics of all members. The version, times and retained message counts come from the responding member."`
}

// deliveriesView accounts for all deliveries. When the broker is idle, matched + restored = completed +
// inflight + queued + expired + dropped.
type deliveriesView struct {
	Matched     int64            `json:"matched" doc:"Deliveries started. A delivery is one message for one subscriber."`
	Restored    int64            `json:"restored" doc:"Deliveries restored from a previous run. This is an estimate until they are read from the store."`
	Completed   int64            `json:"completed" doc:"Deliveries that were acknowledged or, for QoS 0, written to the connection."`
	Inflight    int64            `json:"inflight"`
	Queued      int64            `json:"queued"`
	Expired     int64            `json:"expired"`
	Dropped     map[string]int64 `json:"dropped" doc:"Dropped deliveries by reason, excluding expired messages."`
	Resent      int64            `json:"resent" doc:"Retransmitted PUBLISH packets. They do not complete a delivery."`
	Unaccounted int64            `json:"unaccounted" doc:"The difference between deliveries started and deliveries accounted for. A persistent nonzero value indicates a bug."`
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
