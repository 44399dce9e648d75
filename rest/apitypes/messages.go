package apitypes

import "time"

// MessageHistory describes a message history and its retention limits.
type MessageHistory struct {
	Name            string     `json:"name"`
	Filters         []string   `json:"filters" nullable:"false" doc:"The topic filters. Empty if the history is no longer configured, in which case its messages remain until they are deleted."`
	Messages        int64      `json:"messages"`
	Bytes           int64      `json:"bytes" doc:"The size of the messages before compression."`
	Oldest          *time.Time `json:"oldest,omitempty" doc:"The history has no messages older than this time."`
	MaximumAge      float64    `json:"maximum_age_seconds,omitzero"`
	MaximumBytes    int64      `json:"maximum_bytes,omitzero"`
	MaximumMessages int        `json:"maximum_messages,omitzero" doc:"The maximum number of messages per topic."`
}

// MessageHistoryList describes all message histories.
type MessageHistoryList struct {
	Histories []MessageHistory `json:"histories" nullable:"false"`
}

// DeletedHistory describes the result of deleting from the histories.
type DeletedHistory struct {
	Deleted int64 `json:"deleted"`
}

// Refused describes a dead-lettered message.
type Refused struct {
	ID        uint64    `json:"id"`
	RefusedAt time.Time `json:"refused_at"`
	Reason    string    `json:"reason"`
	Deferred  bool      `json:"deferred,omitempty" doc:"The message is no dead letter, but waits for its destination. id is then 0, refused_at is the current time, and reason is the destination's last refusal."`

	Event    string       `json:"event" doc:"published for a message; otherwise the name of a client event."`
	At       time.Time    `json:"at,omitzero" doc:"When the broker received the message. Omitted for a message that was retained earlier."`
	ClientID string       `json:"client_id,omitempty"`
	Username string       `json:"username,omitempty"`
	Message  *MessageView `json:"message,omitempty" doc:"Omitted for client events."`
	Size     int          `json:"size" doc:"Size of the whole payload, in bytes."`
}

// RefusedDone describes the result of resending or deleting dead-lettered messages.
type RefusedDone struct {
	Messages int `json:"messages" doc:"The number of messages affected."`
}

// ImportResult is the outcome of an import.
type ImportResult struct {
	Stored int `json:"stored" doc:"Messages stored."`
}

// UserProperty is an MQTT 5.0 User Property.
type UserProperty struct {
	Key   string `json:"key" maxLength:"65535"`
	Value string `json:"value" maxLength:"65535"`
}

// MessageView is a message: to publish, retained, or seen by a stream. It has
// either payload or payload_base64.
type MessageView struct {
	Topic         string  `json:"topic" minLength:"1" maxLength:"65535"`
	Payload       *string `json:"payload,omitempty" nullable:"false" doc:"The payload, if it is text (UTF-8)."`
	PayloadBase64 []byte  `json:"payload_base64,omitempty" nullable:"false" doc:"The payload, if it is not text."`
	QoS           byte    `json:"qos,omitempty" minimum:"0" maximum:"2"`
	Retain        bool    `json:"retain,omitempty"`

	ContentType            string         `json:"content_type,omitempty" maxLength:"65535"`
	ResponseTopic          string         `json:"response_topic,omitempty" maxLength:"65535"`
	CorrelationData        []byte         `json:"correlation_data,omitempty" nullable:"false" doc:"Base64-encoded."`
	PayloadFormatIndicator byte           `json:"payload_format_indicator,omitempty" maximum:"1"`
	MessageExpiryInterval  *uint32        `json:"message_expiry_interval,omitempty" nullable:"false" doc:"In seconds. Omitted if the message does not expire."`
	UserProperties         []UserProperty `json:"user_properties,omitempty" nullable:"false" maxItems:"100"`
}
