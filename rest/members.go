package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// MembersState describes all members, the brokers that share the load, as seen by the responding member.
type MembersState struct {
	Member  string        `json:"member,omitzero" doc:"The name of the responding member. Omitted if this broker is not a member."`
	Members []Member      `json:"members" nullable:"false" doc:"All members, sorted by name."`
	Totals  MemberFigures `json:"totals" doc:"Totals across the members that report statistics."`
}

// The states of a Member.
const (
	MemberHere    = "here"
	MemberLinked  = "linked"
	MemberJoining = "joining"
	MemberAway    = "away"
)

// Member is one of the brokers that share the load.
type Member struct {
	Name      string         `json:"name"`
	State     string         `json:"state" enum:"here,linked,joining,away" doc:"here: the responding member. joining: its filters, retained messages or message histories are being synchronized. away: unreachable."`
	Addresses []string       `json:"addresses" nullable:"false"`
	Release   string         `json:"release,omitzero"`
	Heard     time.Time      `json:"heard,omitzero" doc:"When the member last reported. Omitted for the responding member and for members that have never reported."`
	Intake    bool           `json:"intake" doc:"Whether this member is the one that consumes from Kafka and from other brokers."`
	Figures   *MemberFigures `json:"figures,omitzero" doc:"The member's statistics, about one second old. Omitted if the member is not reporting."`
	Link      *MemberLink    `json:"link,omitzero" doc:"The link between this member and the responding member. Omitted for the responding member."`
	Unlinked  []string       `json:"unlinked,omitempty" doc:"The members to which this member has no link, according to its last report."`
	Differs   []string       `json:"differs" nullable:"false" doc:"The configuration sections that differ from the responding member's. Includes bans or keys if the bans or API keys differ."`
	Problems  []string       `json:"problems" nullable:"false" doc:"Detected problems and how to fix them."`

	Leaving      bool `json:"leaving" doc:"Whether the member is moving its durable sessions to the other members. About one second old."`
	SessionsLeft int  `json:"sessions_left" doc:"The number of durable sessions that remain on a leaving member."`
}

// MemberFigures are the main statistics of a member, or their sums.
type MemberFigures struct {
	Connected     int64 `json:"clients_connected"`
	Disconnected  int64 `json:"clients_disconnected"`
	Subscriptions int64 `json:"subscriptions"`
	Received      int64 `json:"messages_received"`
	Sent          int64 `json:"messages_sent"`
	Dropped       int64 `json:"messages_dropped"`
	Queued        int64 `json:"queued"`
	Memory        int64 `json:"memory_bytes"`
}

// Add adds the statistics of another member.
func (f *MemberFigures) Add(other *MemberFigures) {
	f.Connected += other.Connected
	f.Disconnected += other.Disconnected
	f.Subscriptions += other.Subscriptions
	f.Received += other.Received
	f.Sent += other.Sent
	f.Dropped += other.Dropped
	f.Queued += other.Queued
	f.Memory += other.Memory
}

// MemberLink describes the link to another member.
type MemberLink struct {
	Since        time.Time `json:"since,omitzero" doc:"When the member became linked or unreachable."`
	Filters      int       `json:"filters" doc:"The number of topic filters that the member's clients subscribe to."`
	Waiting      int       `json:"waiting_messages" doc:"Messages queued on the responding member for this member."`
	WaitingBytes int64     `json:"waiting_bytes"`
	Unanswered   int       `json:"unanswered_messages" doc:"Messages sent but not yet acknowledged."`
	Sent         int64     `json:"sent_messages"`
	Received     int64     `json:"received_messages"`
	Dropped      int64     `json:"dropped_messages"`
	RoundTrip    float64   `json:"round_trip_seconds"`
}

func (api *clusterAPI) memberOperations(a huma.API) {
	register(a, operation{
		id: "getMembers", method: http.MethodGet, path: "/members", scope: ScopeInspect, tag: "cluster",
		summary: "Get the status, statistics and problems of all scale-out members",
	}, func(context.Context, *struct{}) (*body[MembersState], error) {
		if api.memberState == nil {
			return respond(MembersState{Members: []Member{}}), nil
		}
		return respond(api.memberState()), nil
	})
	register(a, operation{
		id: "leaveMembers", method: http.MethodPost, path: "/members/leave", scope: ScopeAdmin, tag: "cluster",
		summary: "Start moving this member's durable sessions to the other members",
		description: "All members must be linked. The affected clients are disconnected once, and the member creates no new durable sessions until it " +
			"restarts. You can remove the member when /members shows it as leaving with no sessions left, no link has queued or unacknowledged " +
			"messages, and no other member is joining.",
		status: http.StatusAccepted, errors: []int{http.StatusConflict, http.StatusServiceUnavailable},
	}, func(context.Context, *struct{}) (*struct{}, error) {
		if api.leave == nil {
			return nil, huma.Error409Conflict("this broker is not a scale-out member")
		}
		return nil, problemOf(api.leave())
	})
}
