package apitypes

import "time"

// Stats holds the server's statistics. Its counters are totals since startup.
type Stats struct {
	Version       string    `json:"version"`
	Started       time.Time `json:"started"`
	At            time.Time `json:"at"`
	UptimeSeconds int64     `json:"uptime_seconds"`

	ClientsConnected int64 `json:"clients_connected"`
	ClientsMaximum   int64 `json:"clients_maximum" doc:"The peak number of connected clients."`
	SessionsOffline  int64 `json:"sessions_offline"`
	Subscriptions    int64 `json:"subscriptions"`
	Retained         int64 `json:"retained"`
	RetainedBytes    int64 `json:"retained_bytes"`

	MessagesReceived int64            `json:"messages_received"`
	MessagesSent     int64            `json:"messages_sent"`
	MessagesDropped  int64            `json:"messages_dropped"`
	LostByDeleted    int64            `json:"lost_by_deleted_clients" doc:"The part of messages_dropped that belongs to ended sessions, and so appears in no client's dropped count."`
	Dropped          map[string]int64 `json:"dropped" doc:"Dropped deliveries and refused PUBLISH packets, by reason. messages_dropped is the sum of all reasons except not_connected."`
	Withheld         int64            `json:"messages_withheld" doc:"The part of messages_dropped that the ACL withheld from subscribers."`
	Lost             map[string]int64 `json:"lost" doc:"Like dropped, without withheld deliveries and not_connected. not_authorized therefore counts only refused PUBLISH packets."`
	Refused          map[string]int64 `json:"refused" doc:"Requests that the server refused, by Reason Code."`

	MessagesReceivedByQoS [3]int64   `json:"messages_received_by_qos"`
	MessagesSentByQoS     [3]int64   `json:"messages_sent_by_qos"`
	RoutesRemembered      int64      `json:"routes_remembered" doc:"PUBLISH packets routed from the connection's subscriber cache."`
	RoutesSearched        int64      `json:"routes_searched"`
	Deliveries            Deliveries `json:"deliveries"`

	PacketsReceived       int64            `json:"packets_received"`
	PacketsSent           int64            `json:"packets_sent"`
	PacketsReceivedByType map[string]int64 `json:"packets_received_by_type"`
	PacketsSentByType     map[string]int64 `json:"packets_sent_by_type"`
	BytesReceivedByType   map[string]int64 `json:"bytes_received_by_type"`
	BytesSentByType       map[string]int64 `json:"bytes_sent_by_type"`
	BytesReceived         int64            `json:"bytes_received" doc:"Includes bytes that did not form a whole packet."`
	BytesSent             int64            `json:"bytes_sent"`

	Inflight    int64 `json:"inflight"`
	Queued      int64 `json:"queued"`
	QueuedBytes int64 `json:"queued_bytes"`
	HeldBytes   int64 `json:"held_bytes" doc:"Memory usage counted against the memory budget."`
	BudgetBytes int64 `json:"memory_budget_bytes" doc:"The memory budget. 0 if limits.memory_budget is none."`
	MemoryBytes int64 `json:"memory_bytes"`
	Goroutines  int64 `json:"goroutines"`
	Panics      int64 `json:"panics"`
}

// Deliveries accounts for all deliveries. When the broker is idle, matched + restored = completed +
// inflight + queued + expired + dropped.
type Deliveries struct {
	Matched     int64            `json:"matched" doc:"Deliveries started. A delivery is one message for one subscriber."`
	Restored    int64            `json:"restored" doc:"Deliveries restored from a previous run. This is an estimate until they are read from the store."`
	Completed   int64            `json:"completed" doc:"Deliveries that were acknowledged or, for QoS 0, written to the connection."`
	Inflight    int64            `json:"inflight"`
	Queued      int64            `json:"queued"`
	Expired     int64            `json:"expired"`
	Dropped     map[string]int64 `json:"dropped" doc:"Dropped deliveries by reason, excluding expired messages."`
	Resent      int64            `json:"resent" doc:"Retransmitted PUBLISH packets. They do not complete a delivery."`
	Unaccounted int64            `json:"unaccounted" doc:"The difference between deliveries started and deliveries accounted for. A persistent nonzero value indicates a bug."`
}

// Node describes the running process and its host.
type Node struct {
	Version   string     `json:"version"`
	Revision  string     `json:"revision,omitzero" doc:"The commit that the binary was built from."`
	GoVersion string     `json:"go_version"`
	Platform  string     `json:"platform" example:"linux/amd64"`
	Hostname  string     `json:"hostname"`
	PID       int        `json:"pid"`
	CPUs      int        `json:"cpus" doc:"The number of CPUs that the process can use."`
	Started   time.Time  `json:"started"`
	Listeners []Listener `json:"listeners" nullable:"false"`

	Store StoreOrigin `json:"store,omitzero" doc:"Omitted without a store, and for a follower or an edge node."`

	RestartFailed bool `json:"restart_failed,omitzero" doc:"A follower or an edge node could not start with its new configuration, and uses the previous one."`
}

// StoreOrigin shows whether a broker has started with the expected data.
type StoreOrigin struct {
	Directory string    `json:"directory,omitzero" doc:"The absolute path of the data directory that holds the store. Omitted with Redis."`
	CreatedAt time.Time `json:"created_at,omitzero" doc:"When a broker first started with the empty store. Omitted if it began with imported data, or under release 0.6 or earlier."`
}

// Listener is one address the broker listens on.
type Listener struct {
	ID       string `json:"id"`
	Protocol string `json:"protocol"`
	Address  string `json:"address"`

	CertificateExpires time.Time `json:"certificate_expires,omitzero" doc:"The earliest expiry time of the listener's certificates. Omitted without TLS."`
}

// Reloaded is the result of reloading the configuration.
type Reloaded struct {
	Changed           []string `json:"changed" nullable:"false" doc:"Settings whose new values have been applied."`
	WaitingForRestart []string `json:"waiting_for_restart" nullable:"false" doc:"Settings whose new values take effect after a restart."`
	Outdated          []string `json:"outdated,omitempty" nullable:"false" doc:"Files of a cluster node that were not committed, because the cluster has a later version."`
	Warnings          []string `json:"warnings,omitempty" nullable:"false" doc:"Why the change may not have the intended effect, or may lock clients out."`
}

// Successor describes the server that runs after a restart or upgrade.
type Successor struct {
	Version string `json:"version"`
}

// StoreState is the state of the store. Counters start when the server is created.
type StoreState struct {
	Engine  string `json:"engine" doc:"The storage engine. none means that nothing is persisted."`
	Up      bool   `json:"up" doc:"Whether the store accepts writes."`
	Full    bool   `json:"full" doc:"Whether the store is full and refuses writes that need more space."`
	Synced  bool   `json:"synced" doc:"Whether committed data survives a crash of the host."`
	Trouble string `json:"trouble,omitzero" doc:"Why the store is down."`

	Commits      uint64 `json:"commits" doc:"Writes to the storage engine. Each contains one or more transactions."`
	Transactions uint64 `json:"transactions"`
	WrittenBytes uint64 `json:"written_bytes"`
	Refused      uint64 `json:"refused" doc:"Transactions refused for lack of space."`
	Failed       uint64 `json:"failed" doc:"Transactions that failed."`
	Reopens      uint64 `json:"reopens" doc:"The number of times the engine was reopened after a failure."`
	Corruptions  uint64 `json:"corruptions" doc:"Records that could not be read."`
	PendingBytes int64  `json:"pending_bytes" doc:"Bytes waiting to be written to the engine."`
	DiskBytes    int64  `json:"disk_bytes"`
	MemoryBytes  int64  `json:"memory_bytes" doc:"Memory used by the engine's caches and write buffers."`

	MaximumBytes   int64  `json:"maximum_bytes,omitzero" doc:"The limit for disk_bytes. Omitted if there is no limit."`
	DiskFreeBytes  *int64 `json:"disk_free_bytes,omitempty" doc:"Free space on the disk that holds the data directory. Omitted if unknown."`
	DiskTotalBytes int64  `json:"disk_total_bytes,omitzero" doc:"The size of the disk that holds the data directory."`
	QueueBytes     int64  `json:"queue_bytes,omitzero" doc:"The approximate part of disk_bytes that holds the queues of sessions, bridges and rules. It lags behind recent writes and deletions. Omitted if zero, and with engines other than pebble."`
	HistoryBytes   int64  `json:"history_bytes" doc:"The size of all message histories, before compression."`
	BackupBytes    int64  `json:"backup_bytes" doc:"The size of the backups in the backup directory, which may be on another disk. It is not part of disk_bytes."`
}
