package apitypes

import "time"

// Bridge is the status of a bridge to another system.
type Bridge struct {
	Name      string    `json:"name"`
	Target    string    `json:"target" doc:"The type of the target system. custom is a target provided by an application that embeds the broker." enum:"mqtt,kafka,rabbitmq,rocketmq,http,sql,file,custom"`
	Connected bool      `json:"connected" doc:"Whether the target is reachable and messages get through."`
	Since     time.Time `json:"since,omitzero" doc:"When connected last changed. Omitted if the target has not responded since startup."`
	Degraded  bool      `json:"degraded,omitempty" doc:"Whether connected is false although a connection is open, as after a refused subscription, or while messages wait for a destination. last_error contains the cause."`
	Refusing  bool      `json:"refusing,omitempty" doc:"Whether the target is rejecting every message. last_error contains its response."`
	Paused    bool      `json:"paused" doc:"Whether forwarding is paused until the bridge is resumed."`

	RetainedSync string `json:"retained_sync,omitempty" doc:"Whether an MQTT bridge keeps retained messages equal on both brokers. Omitted before its first connection." enum:"on,partial,off"`

	Addresses []string `json:"addresses,omitempty" nullable:"false" doc:"The hosts or the directory of the target."`
	Filters   []string `json:"filters,omitempty" nullable:"false" doc:"The local topic filters whose messages the bridge forwards or receives."`

	Waiting             int       `json:"waiting" doc:"The number of messages queued for the target, including those of rules."`
	WaitingMaximum      int       `json:"waiting_maximum" doc:"2147483647 if only the size is limited."`
	WaitingBytes        int64     `json:"waiting_bytes" doc:"The size of the queued messages, excluding those in flight."`
	WaitingBytesMaximum int64     `json:"waiting_bytes_maximum"`
	Inflight            int       `json:"inflight" doc:"Queued messages that have been sent but not yet acknowledged."`
	Deferred            int       `json:"deferred,omitempty" doc:"Queued messages that wait for a destination that the target has refused. They are retried automatically."`
	Oldest              time.Time `json:"oldest,omitzero" doc:"When the oldest queued message arrived. Omitted if the queue is empty or the time is unknown."`
	BacklogProgress

	Forwarded int64            `json:"forwarded" doc:"Messages and events that the target has acknowledged."`
	Received  int64            `json:"received" doc:"Messages received from the target."`
	Dropped   map[string]int64 `json:"dropped" nullable:"false" doc:"Messages dropped before reaching the target, by reason. The counts survive a restart."`
	Refused   int              `json:"refused" doc:"The number of messages in the dead-letter queue."`

	TotalForwarded int64 `json:"total_forwarded,omitempty" doc:"Like forwarded, but the count survives a restart."`
	TotalReceived  int64 `json:"total_received,omitempty" doc:"Like received, but the count survives a restart."`
	Resent         int64 `json:"resent,omitempty" doc:"Dead letters that have been resent, which dropped still includes. The count survives a restart."`

	// Looped has the topics on which the bridge has recently stopped a loop. Only the diagnosis of a topic shows them.
	Looped []LoopedTopic `json:"-"`

	LastError   string    `json:"last_error,omitempty" doc:"The last error, and how to fix it."`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`
}

// BridgeAttempt is the result of connecting to the target of a bridge.
type BridgeAttempt struct {
	Connected bool    `json:"connected"`
	Seconds   float64 `json:"seconds" doc:"The duration of the attempt."`
	Error     string  `json:"error,omitempty" doc:"Why the target cannot be reached, and how to fix it."`
}

// RefusedCount describes the size of a bridge's dead-letter queue.
type RefusedCount struct {
	Name      string `json:"name" doc:"The bridge name. Rules appear as rule:NAME, consumer groups as consumers:NAME, and webhook names start with webhook-."`
	Messages  int    `json:"messages" doc:"The number of messages in the dead-letter queue."`
	Bytes     int64  `json:"bytes" doc:"The total size of those messages."`
	Discarded int64  `json:"discarded" doc:"QoS 0 messages discarded because the dead-letter queue was full. The count survives a restart."`
	Deferred  int    `json:"deferred,omitempty" doc:"Queued messages that wait for a destination that the target has refused. They are not dead letters."`
	Removed   bool   `json:"removed,omitzero" doc:"The bridge no longer runs here. Its messages can be read and deleted, but not resent."`
}

// LoopedTopic is a local topic on which a bridge or rule has stopped messages to prevent a loop.
type LoopedTopic struct {
	Topic    string
	Count    int64
	Last     time.Time
	HopLimit bool // the last one had reached the bridge's hop limit; otherwise it had already crossed the bridge
}
