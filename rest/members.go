package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// MembersState describes all members, the brokers that share the load, as seen by the responding member.
type MembersState struct {
	Member  string        `json:"member,omitzero" doc:"Name of the member that answers; missing: this broker is no member."`
	Members []Member      `json:"members" nullable:"false" doc:"All members, by name."`
	Totals  MemberFigures `json:"totals" doc:"The sums over the members that have figures."`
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
	State     string         `json:"state" enum:"here,linked,joining,away" doc:"here: it is the one that answers. joining: its filters, retained messages or histories are being exchanged."`
	Addresses []string       `json:"addresses" nullable:"false"`
	Release   string         `json:"release,omitzero"`
	Heard     time.Time      `json:"heard,omitzero" doc:"When its last report came; missing: never, or it is the one that answers."`
	Intake    bool           `json:"intake" doc:"Whether it is the one that fetches from Kafka and from other brokers."`
	Figures   *MemberFigures `json:"figures,omitzero" doc:"About a second old; missing: it does not report."`
	Link      *MemberLink    `json:"link,omitzero" doc:"Between it and the member that answers; missing for that one."`
	Unlinked  []string       `json:"unlinked,omitempty" doc:"The members with which it has no link, by its last report."`
	Differs   []string       `json:"differs" nullable:"false" doc:"Sections of the configuration in which it differs from the member that answers, and bans or keys if those do."`
	Problems  []string       `json:"problems" nullable:"false" doc:"What is wrong with it, and how to fix it."`

	Leaving      bool `json:"leaving" doc:"Whether it moves its durable sessions to the others. About a second old."`
	SessionsLeft int  `json:"sessions_left" doc:"While it is leaving: the durable sessions that it still has."`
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
	Since        time.Time `json:"since,omitzero" doc:"Since when the member is linked, or away."`
	Filters      int       `json:"filters" doc:"Filters that its clients have."`
	Waiting      int       `json:"waiting_messages" doc:"Messages that are stored here for it."`
	WaitingBytes int64     `json:"waiting_bytes"`
	Unanswered   int       `json:"unanswered_messages" doc:"Sent, and not yet acknowledged."`
	Sent         int64     `json:"sent_messages"`
	Received     int64     `json:"received_messages"`
	Dropped      int64     `json:"dropped_messages"`
	RoundTrip    float64   `json:"round_trip_seconds"`
}

func (api *clusterAPI) memberOperations(a huma.API) {
	register(a, operation{
		id: "getMembers", method: http.MethodGet, path: "/members", scope: ScopeInspect, tag: "cluster",
		summary: "Describe the members that share the load, their figures, and what is wrong with them",
	}, func(context.Context, *struct{}) (*body[MembersState], error) {
		if api.memberState == nil {
			return respond(MembersState{Members: []Member{}}), nil
		}
		return respond(api.memberState()), nil
	})
	register(a, operation{
		id: "leaveMembers", method: http.MethodPost, path: "/members/leave", scope: ScopeAdmin, tag: "cluster",
		summary: "Begin to move this member's durable sessions to the other members",
		description: "Their clients are disconnected once. Until it restarts, the member makes no new durable session. It may be removed when /members " +
			"shows it as leaving, with no sessions left, no link has waiting or unanswered messages, and no other member is joining. All members must be linked.",
		status: http.StatusAccepted, errors: []int{http.StatusConflict, http.StatusServiceUnavailable},
	}, func(context.Context, *struct{}) (*struct{}, error) {
		if api.leave == nil {
			return nil, huma.Error409Conflict("this broker is no member")
		}
		return nil, problemOf(api.leave())
	})
}
