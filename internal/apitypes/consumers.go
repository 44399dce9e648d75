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

	DeadLetterError string `json:"dead_letter_error,omitempty" doc:"Why messages cannot be dead-lettered now. They stay queued."`

	Workers []ConsumerWorker `json:"workers" nullable:"false" doc:"The connected workers."`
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
