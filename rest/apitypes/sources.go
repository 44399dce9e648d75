package apitypes

import "time"

// Source is the status of a source, which turns data from another system into messages. Counters
// start when it is created.
type Source struct {
	Name      string    `json:"name"`
	Kind      string    `json:"kind" doc:"The type of the source system: kafka or http."`
	Connected bool      `json:"connected" doc:"Whether the source is ingesting records."`
	Since     time.Time `json:"since,omitzero" doc:"When connected last changed. Omitted if it never has."`
	Blocked   bool      `json:"blocked,omitzero" doc:"Whether connected is false because this broker is not accepting messages, for example because a queue with reject_publish is full."`
	Behind    int64     `json:"behind" doc:"The consumer lag: unread records in Kafka, as of a few seconds ago."`

	Received int64 `json:"received" doc:"Records and HTTP requests that were published as messages."`
	Repeated int64 `json:"repeated" doc:"Duplicate records and HTTP requests that had already been published."`
	Refused  int64 `json:"refused" doc:"Records and HTTP requests that could not be converted to a message, or whose message the broker refused."`
	Expired  int64 `json:"expired" doc:"Records that Kafka deleted before they were read."`
	Denied   int64 `json:"denied" doc:"HTTP requests with invalid credentials or an invalid signature."`

	LastError   string    `json:"last_error,omitempty" doc:"The last error, and how to fix it."`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`
}
