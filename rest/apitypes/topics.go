package apitypes

import "time"

// BusyTopic holds the message rates of one topic.
type BusyTopic struct {
	Topic         string  `json:"topic"`
	ReceivedRate  float64 `json:"received_rate" doc:"Messages per second; a lower bound if there are more than 1024 topics."`
	RoutedRate    float64 `json:"routed_rate" doc:"Deliveries to subscribers per second."`
	ReceivedBytes float64 `json:"received_bytes_rate" doc:"Payload bytes received per second."`
}

// Level is one level of the topic tree.
type Level struct {
	Name          string `json:"name" doc:"The name of the level. May be empty, + or #."`
	Path          string `json:"path" doc:"The topic or filter that ends with this level."`
	Subscriptions int    `json:"subscriptions" doc:"The number of subscriptions with exactly this filter. A shared subscription counts once."`
	Retained      bool   `json:"retained" doc:"Whether the topic has a retained message."`
	More          bool   `json:"more" doc:"Whether this level has sublevels."`

	ReceivedRate *float64 `json:"received_rate,omitempty" doc:"Messages per second at or under this level, over the last second. Present only if the path followed by /# is watched, or the path itself, in which case sublevels are excluded."`
	RoutedRate   *float64 `json:"routed_rate,omitempty" doc:"Deliveries per second started by those messages."`
}

// Watched is the traffic of a watched filter. Counters start when watching begins.
type Watched struct {
	Filter          string    `json:"filter"`
	Since           time.Time `json:"since"`
	Received        [3]int64  `json:"received" doc:"Messages on matching topics, by QoS, excluding refused messages."`
	ReceivedBytes   int64     `json:"received_bytes" doc:"The total payload size of the received messages."`
	Routed          [3]int64  `json:"routed" doc:"Deliveries started by the received messages, by QoS. A delivery is one message for one subscriber."`
	RoutedBytes     int64     `json:"routed_bytes" doc:"The total payload size of the deliveries."`
	Unmatched       int64     `json:"unmatched" doc:"Messages that no subscription matched."`
	Refused         int64     `json:"refused" doc:"Messages refused by the ACL, hooks or limits."`
	Dropped         int64     `json:"dropped" doc:"Deliveries dropped immediately: those withheld from the subscriber, and QoS 0 messages for a subscriber that is offline or not reading."`
	QueueFull       int64     `json:"queue_full" doc:"Deliveries dropped because a subscriber's queue was full, including those evicted by newer messages."`
	Lost            int64     `json:"lost" doc:"Deliveries dropped for any other reason: the message expired, was too large or was refused, or the session ended."`
	ReceivedRate    float64   `json:"received_rate" doc:"Messages per second over the last second."`
	RoutedRate      float64   `json:"routed_rate"`
	ReceivedMinRate float64   `json:"received_rate_1m" doc:"Messages per second over the last minute, or since the watch started."`
	RoutedMinRate   float64   `json:"routed_rate_1m"`
}
