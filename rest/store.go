package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
)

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

func (api *nodeAPI) storeOperations(a huma.API) {
	register(a, operation{
		id: "getStore", method: http.MethodGet, path: "/store", scope: ScopeInspect, tag: "node", summary: "Get the state of the store",
	}, func(context.Context, *struct{}) (*body[StoreState], error) {
		if api.options.Store == nil {
			return respond(StoreState{Engine: "none"}), nil
		}
		state := api.options.Store()
		for _, h := range api.server.MessageHistories() {
			state.HistoryBytes += h.Bytes
		}
		return respond(state), nil
	})
}
