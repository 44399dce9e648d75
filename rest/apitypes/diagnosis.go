package apitypes

import "time"

// Finding is the result of checking one precondition for a delivery.
type Finding struct {
	Check string `json:"check" doc:"The name of the check." example:"session"`
	OK    bool   `json:"ok" doc:"Whether the check passed."`
	Text  string `json:"text"`

	Warning bool   `json:"warning,omitzero" doc:"Whether a check that passed has found a problem that does not prevent this delivery."`
	Denied  string `json:"denied,omitzero" enum:"publish,subscribe,receive" doc:"The action that the ACL denies, if that is why the check failed."`
}

// Why reports whether a message would reach a client now.
type Why struct {
	Verdict  string    `json:"verdict" enum:"delivered,queued,perhaps,not_delivered" doc:"perhaps: a shared subscription may deliver the message to another client, or the permissions of an offline client depend on how it reconnects."`
	Findings []Finding `json:"findings" nullable:"false"`
}

// TraceStep is one event in the handling of a packet or a message.
type TraceStep struct {
	Step     string    `json:"step" enum:"received,authorized,denied,routed,queued,sent,acknowledged,expired,dropped,connected,disconnected" doc:"received, sent: a packet from or to the client. authorized, denied: the ACL decision. routed: the message was dispatched to its subscribers. queued: the message was queued for a subscriber."`
	At       time.Time `json:"at"`
	ClientID string    `json:"client_id"`
	Username string    `json:"username,omitzero"`
	Remote   string    `json:"remote,omitzero"`
	Packet   string    `json:"packet,omitzero" doc:"Type of the control packet."`
	Topic    string    `json:"topic,omitzero"`
	QoS      *byte     `json:"qos,omitempty" nullable:"false"`
	Retain   bool      `json:"retain,omitzero"`
	Dup      bool      `json:"dup,omitzero"`
	PacketID uint16    `json:"packet_id,omitzero"`
	Bytes    int       `json:"bytes,omitzero" doc:"The payload size."`
	Matched  *int      `json:"matched,omitempty" nullable:"false" doc:"The number of subscriptions that match a routed message, counting each subscriber of a shared subscription."`
	Reason   string    `json:"reason,omitzero" doc:"The reason for a drop or disconnect, the ACL rule that allowed or denied the action, or the Reason Code of an acknowledgment."`
	Filters  []string  `json:"filters,omitempty" nullable:"false"`
	Payload  []byte    `json:"payload_base64,omitempty" nullable:"false"`
}
