package apitypes

import "time"

// Will describes a Will Message. It has no payload, which the inspect scope may not see.
type Will struct {
	Topic        string `json:"topic"`
	QoS          byte   `json:"qos"`
	Retain       bool   `json:"retain"`
	PayloadBytes int    `json:"payload_bytes"`
	DelaySeconds int64  `json:"delay_seconds"`
}

// Client describes a session and its connection, if any.
type Client struct {
	ClientID  string `json:"client_id"`
	Username  string `json:"username"`
	Connected bool   `json:"connected"`
	Protocol  string `json:"protocol" example:"5.0" doc:"MQTT version of the last connection."`

	Remote         string     `json:"remote,omitzero" doc:"Address of the client, while it is connected."`
	Listener       string     `json:"listener,omitzero"`
	CleanStart     bool       `json:"clean_start"`
	KeepAlive      int        `json:"keep_alive" doc:"The Keep Alive in seconds. 0 means disabled."`
	ConnectedAt    *time.Time `json:"connected_at,omitempty"`
	DisconnectedAt *time.Time `json:"disconnected_at,omitempty"`

	LastMessageAt    *time.Time     `json:"last_message_at,omitempty" doc:"When the client last published. Omitted if that is not known, as for a client that was connected and had published within about an hour when the broker restarted."`
	DisconnectReason string         `json:"disconnect_reason,omitzero" doc:"Why an offline client's last connection closed. Omitted if the client sent DISCONNECT."`
	Problem          *ClientProblem `json:"problem,omitempty" doc:"Why the client needs attention."`
	Status           string         `json:"status,omitzero" example:"Timed out" doc:"The problem, or why the client is offline, in a few words for people. The wording may change."`
	LastRemote       string         `json:"last_remote,omitzero" doc:"Address of an offline client's last connection."`
	OnlyRefused      bool           `json:"only_refused,omitzero" doc:"The client is listed only because its logins fail, so its username is unverified."`
	SessionEnded     bool           `json:"session_ended,omitzero" doc:"The client has no session, so it is listed only with recent or problem."`

	SessionExpiryInterval *uint32    `json:"session_expiry_interval" nullable:"true" doc:"In seconds. null means that the session never expires."`
	ExpiresAt             *time.Time `json:"expires_at,omitempty" doc:"When the session expires unless the client reconnects."`

	Durability string `json:"durability" enum:"fsync,os,none,memory" doc:"The durability level that a change to the session must reach before it is acknowledged."`

	Subscriptions      int   `json:"subscriptions"`
	Queued             int   `json:"queued" doc:"The number of queued messages."`
	QueuedMaximum      int   `json:"queued_maximum" doc:"2147483647 if only the size is limited."`
	QueuedBytes        int64 `json:"queued_bytes"`
	QueuedBytesMaximum int64 `json:"queued_bytes_maximum"`
	QueueFull          bool  `json:"queue_full,omitzero" doc:"The session takes no more QoS 1 and 2 messages, and ends when the client has received the queued ones."`
	Inflight           int   `json:"inflight" doc:"QoS 1 and 2 messages that have been sent but not yet acknowledged."`
	InflightMaximum    int   `json:"inflight_maximum"`
	InflightReceived   int   `json:"inflight_received" doc:"QoS 2 messages from the client that are not yet released."`
	MaximumPacketSize  int64 `json:"maximum_packet_size" doc:"The largest packet that the client accepts, in bytes. 0 means no limit."`
	PendingBytes       int64 `json:"pending_bytes" doc:"Bytes waiting to be written to the connection."`
	Dropped            int64 `json:"dropped" doc:"Messages to the client that were dropped, plus messages from the client that were refused. The count continues across sessions and restarts, as in /drops."`
	Withheld           int64 `json:"withheld" doc:"The part of dropped, and of not_authorized in lost, that the ACL withheld from the client."`

	Lost map[string]int64 `json:"lost,omitzero" doc:"The dropped count by reason, like dropped in /stats. Omitted if nothing was dropped."`

	DeliverySeconds float64 `json:"delivery_seconds" doc:"How long the client takes to acknowledge QoS 1 and 2 messages: a moving average, or the age of the oldest unacknowledged message if that is greater. 0 while disconnected."`

	Principal *Principal `json:"principal,omitempty" doc:"Who the client has logged in as. Only getClient returns it, while the client is connected."`

	Will *Will `json:"will,omitempty" doc:"The Will Message of the connection, or the one that is waiting for its delay."`

	BytesReceived    int64 `json:"bytes_received" doc:"Bytes received on the current connection. The next three counters also cover only the current connection."`
	BytesSent        int64 `json:"bytes_sent"`
	MessagesReceived int64 `json:"messages_received"`
	MessagesSent     int64 `json:"messages_sent"`
}

// Subscription is one subscription.
type Subscription struct {
	ClientID          string    `json:"client_id" doc:"Empty for an in-process subscription."`
	Filter            string    `json:"filter" doc:"The topic filter, including the $share prefix of a shared subscription."`
	QoS               byte      `json:"qos"`
	NoLocal           bool      `json:"no_local"`
	RetainAsPublished bool      `json:"retain_as_published"`
	RetainHandling    byte      `json:"retain_handling"`
	SubscriptionID    uint32    `json:"subscription_id,omitzero"`
	ShareName         string    `json:"share_name,omitzero"`
	At                time.Time `json:"at" doc:"When the subscription was created or last replaced. After a restart, when its client was last connected."`
	Connected         bool      `json:"connected" doc:"Whether the client is connected."`
	Inline            bool      `json:"inline,omitzero" doc:"Whether this is an in-process subscription."`
	Replaying         bool      `json:"replaying,omitzero" doc:"Whether the subscription is still replaying message history."`
	Denied            bool      `json:"denied,omitzero" doc:"Whether the subscription matches the requested topic but the ACL denies delivery."`
}

// DeletedPage reports how many entries one request deleted.
type DeletedPage struct {
	Deleted int    `json:"deleted" doc:"The number of items that this request deleted."`
	Next    string `json:"next,omitzero" doc:"The cursor for the next request. Omitted on the last page."`
}

// Principal is who a client has logged in as. With tenants, it has either a tenant or an operator grant.
type Principal struct {
	Backend       string `json:"backend" example:"user_database" doc:"What has authenticated the client: a backend's name in access.order, tls, anonymous or dashboard."`
	Method        string `json:"method" example:"password" doc:"The kind of credentials: password, certificate, token or none."`
	Name          string `json:"name" doc:"The username."`
	Tenant        string `json:"tenant,omitempty"`
	OperatorGrant string `json:"operator_grant,omitempty" doc:"What makes the client an operator, who sees all tenants."`

	CertificateSerial string `json:"certificate_serial,omitempty" doc:"The hexadecimal serial number of the client's certificate."`
}
