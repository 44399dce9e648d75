package apitypes

import "time"

// ConsumerGroup is the state of a consumer group. Its counters start when it is declared, or when the broker starts.
type ConsumerGroup struct {
	Name         string `json:"name"`
	Subscription string `json:"subscription" doc:"The filter that workers subscribe to." example:"$share/ingest/meter/#"`
	Tenant       string `json:"tenant,omitempty"`
	Order        string `json:"order" enum:"none,topic,client"`
	Session      string `json:"session" doc:"The client ID of the session that holds the queue. Deleting that session empties the queue."`

	Messages          int     `json:"messages" doc:"The lag: messages that no worker has acknowledged, including those in flight."`
	Bytes             int64   `json:"bytes" doc:"Their size."`
	MaximumBytes      int64   `json:"maximum_bytes"`
	OldestSeconds     float64 `json:"oldest_seconds" doc:"The age of the oldest of them."`
	MaximumAgeSeconds float64 `json:"maximum_age_seconds,omitzero"`
	Denied            int     `json:"denied" doc:"Messages at the front of the queue that no connected worker is allowed to receive."`

	ReceivedRate  float64 `json:"received_per_second" doc:"Averaged over ten seconds."`
	CompletedRate float64 `json:"completed_per_second" doc:"Averaged over ten seconds."`

	Received     int64            `json:"received"`
	Completed    int64            `json:"completed" doc:"Messages that a worker has acknowledged, or that were sent at QoS 0."`
	Redelivered  int64            `json:"redelivered" doc:"Messages that came back from a worker that disconnected."`
	DeadLettered int64            `json:"dead_lettered"`
	Timeouts     int64            `json:"timeouts" doc:"Workers that were disconnected for not acknowledging a message."`
	Dropped      map[string]int64 `json:"dropped" doc:"Messages that left the queue without being completed, by reason. Includes the dead-lettered ones."`

	Replayed   int64           `json:"replayed" doc:"The received messages that came from a replay."`
	Failing    int             `json:"failing" doc:"Queued messages that workers have left unacknowledged at least twice."`
	MostFailed *FailingMessage `json:"most_failed,omitempty" doc:"The failing message with the most attempts."`

	UpgradeQoS         bool     `json:"upgrade_qos" doc:"Whether messages that were published at QoS 0 are delivered at QoS 1."`
	QoS0AtRisk         bool     `json:"qos0_at_risk" doc:"Whether the queue is known to have messages that will be sent at QoS 0, which a failing worker loses."`
	OtherSubscriptions []string `json:"other_subscriptions,omitempty" doc:"While the group has no workers: shared subscriptions in use that have its name, but another filter."`

	DeadLetterError string `json:"dead_letter_error,omitempty" doc:"Why messages cannot be dead-lettered now. They stay queued."`

	Workers []ConsumerWorker `json:"workers" nullable:"false" doc:"The connected workers."`
}

// FailingMessage is a message that workers have repeatedly left unacknowledged.
type FailingMessage struct {
	ID       uint64 `json:"id" doc:"Identifies it for skipping, until the broker restarts."`
	Topic    string `json:"topic"`
	ClientID string `json:"client_id" doc:"Its publisher."`
	Attempts int    `json:"attempts"`

	Payload       *string `json:"payload,omitempty" doc:"The first KiB of the payload, if that is text. It requires the read scope."`
	PayloadBase64 []byte  `json:"payload_base64,omitempty" doc:"The same for any other payload."`
	PayloadBytes  int     `json:"payload_bytes,omitempty" doc:"The size of the whole payload."`
}

// ConsumerReplay describes the messages that a replay has added to a group's queue, or would add.
type ConsumerReplay struct {
	Messages int       `json:"messages"`
	Bytes    int64     `json:"bytes"`
	Oldest   time.Time `json:"oldest,omitzero" doc:"When the first of them was published."`
	To       time.Time `json:"to" doc:"The end of the period. Pass it again when you continue."`
	Next     time.Time `json:"next,omitzero" doc:"If messages are left, the value of from with which to continue."`
	Full     bool      `json:"full" doc:"Whether messages are left because the queue is three quarters full."`
}

// ConsumerWorker is a connected worker of a consumer group.
type ConsumerWorker struct {
	ClientID       string  `json:"client_id"`
	QoS            byte    `json:"qos"`
	Inflight       int     `json:"inflight" doc:"Messages that it has not acknowledged."`
	Completed      int64   `json:"completed" doc:"Messages that it has completed on this connection."`
	StalledSeconds float64 `json:"stalled_seconds" doc:"How long the same message has been its oldest unacknowledged one."`
}

// ConsumerPoint is a sample of a consumer group's lag and rates.
type ConsumerPoint struct {
	At            time.Time `json:"at"`
	Messages      int       `json:"messages"`
	OldestSeconds float64   `json:"oldest_seconds"`
	ReceivedRate  float64   `json:"received_per_second"`
	CompletedRate float64   `json:"completed_per_second"`
}

// NarrowerFilterWarning is for a consumer group whose new filter does not cover the old one.
const NarrowerFilterWarning = "Queued messages that the new filter does not match will be dead-lettered."

// UnorderedBacklogWarning is for an ordered group that is declared while it is in use.
const UnorderedBacklogWarning = "Several subscribers have a backlog of this subscription, and those messages cannot be put in order. " +
	"To keep the order, let the subscribers catch up before you declare the group."
