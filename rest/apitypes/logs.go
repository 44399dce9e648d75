package apitypes

import (
	"slices"
	"time"
)

// DropCount counts the messages that were lost for one reason.
type DropCount struct {
	Reason string    `json:"reason" example:"queue_full" doc:"As in lost in /stats, or withheld in a field of that name."`
	Count  int64     `json:"count"`
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
}

// RefusedRequest counts a client's refused publishes to one topic, or subscriptions to one filter.
type RefusedRequest struct {
	Action string    `json:"action" enum:"publish,subscribe"`
	Topic  string    `json:"topic" doc:"The first 256 bytes of the topic or filter."`
	Reason string    `json:"reason"`
	Count  int64     `json:"count"`
	Last   time.Time `json:"last"`
}

// ClientDrops holds what one client has lost and was refused, over all of its sessions.
type ClientDrops struct {
	ClientID string           `json:"client_id"`
	Last     time.Time        `json:"last"`
	Lost     []DropCount      `json:"lost" nullable:"false" doc:"Largest count first."`
	Refused  []RefusedRequest `json:"refused" nullable:"false" doc:"The last four topics and the last four filters, most recent first."`

	Withheld       *DropCount `json:"withheld,omitempty" doc:"The QoS 1 and 2 messages that were discarded because the ACL did not allow the client to receive them. They are not part of lost."`
	WithheldTopics []string   `json:"withheld_topics,omitempty" nullable:"false" doc:"Up to four recent topics of those messages, newest first, each cut to 256 bytes."`
}

// ByReason returns the counts of Lost.
func (c ClientDrops) ByReason() map[string]int64 {
	counts := make(map[string]int64, len(c.Lost))
	for _, l := range c.Lost {
		counts[l.Reason] = l.Count
	}
	return counts
}

// ReasonStats counts the connections of one client that were closed, or refused, for one reason.
type ReasonStats struct {
	Refused  bool      `json:"refused" doc:"Whether the connection was refused."`
	Reason   string    `json:"reason,omitzero" doc:"The reason, taken from the latest occurrence like the username, address and listener. Omitted if the client sent DISCONNECT."`
	Label    string    `json:"label,omitzero" doc:"The reason in a few words, for people. The wording may change."`
	Count    int64     `json:"count"`
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
	Username string    `json:"username,omitzero"`
	Remote   string    `json:"remote,omitzero"`
	Listener string    `json:"listener,omitzero"`
}

// ClientSummary summarizes the past connections of one client.
type ClientSummary struct {
	ClientID    string           `json:"client_id"`
	Last        time.Time        `json:"last"`
	Admitted    bool             `json:"admitted" doc:"Whether at least one of the client's past connections was accepted."`
	Connections int64            `json:"connections" doc:"The number of closed connections."`
	Refusals    int64            `json:"refusals"`
	Dropped     map[string]int64 `json:"dropped,omitempty" doc:"The client's lost messages by reason, as in listDrops."`
	Reasons     []ReasonStats    `json:"reasons" nullable:"false" doc:"The matching reasons, most recent first. Up to four are stored for closed connections and four for refused connections."`
}

// Change is a request that asked for a change.
type Change struct {
	At        time.Time         `json:"at"`
	Who       string            `json:"who"`
	From      string            `json:"from" doc:"Address of the caller."`
	Operation string            `json:"operation,omitzero" doc:"The operationId of the request. Omitted for other routes and for unauthenticated requests."`
	Method    string            `json:"method"`
	Path      string            `json:"path"`
	Status    int               `json:"status" doc:"The HTTP status of the response. 400 and above mean that nothing was changed."`
	Details   map[string]string `json:"details,omitempty" doc:"Additional audit log attributes, such as the username or topic."`
}

// Publishes reports whether the change is a request to publish messages.
func (c *Change) Publishes() bool {
	return slices.Contains([]string{"/api/v1/publish", "/api/v1/publish/bulk", "/publish", "/api/v1/mqtt/message"}, c.Path)
}
