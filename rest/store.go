package rest

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
)

// StoreState is the state of the store. Counters start when the server is created.
type StoreState struct {
	Engine  string `json:"engine" doc:"The storage engine; none: nothing outlives the server."`
	Up      bool   `json:"up" doc:"Whether it accepts writes."`
	Full    bool   `json:"full" doc:"Writes that need space are refused for lack of it."`
	Synced  bool   `json:"synced" doc:"What it has committed survives a crash of the machine."`
	Trouble string `json:"trouble,omitzero" doc:"Why it is not up."`

	Commits      uint64 `json:"commits" doc:"Writes to the engine, each for one or more transactions."`
	Transactions uint64 `json:"transactions"`
	WrittenBytes uint64 `json:"written_bytes"`
	Refused      uint64 `json:"refused" doc:"Transactions refused for lack of space."`
	Failed       uint64 `json:"failed" doc:"Transactions that failed."`
	Reopens      uint64 `json:"reopens" doc:"How often the engine was opened again after a failure."`
	Corruptions  uint64 `json:"corruptions" doc:"Records that could not be read."`
	PendingBytes int64  `json:"pending_bytes" doc:"Waiting to be written to the engine."`
	DiskBytes    int64  `json:"disk_bytes"`
	MemoryBytes  int64  `json:"memory_bytes" doc:"Caches and write buffers of the engine."`

	MaximumBytes   int64  `json:"maximum_bytes,omitzero" doc:"The limit for disk_bytes; missing if there is none."`
	DiskFreeBytes  *int64 `json:"disk_free_bytes,omitempty" doc:"Free on the disk of the data directory; missing if that is not known."`
	DiskTotalBytes int64  `json:"disk_total_bytes,omitzero" doc:"The size of that disk."`
}

func (api *nodeAPI) storeOperations(a huma.API) {
	register(a, operation{
		id: "getStore", method: http.MethodGet, path: "/store", scope: ScopeInspect, tag: "node", summary: "Get the state of the store",
	}, func(context.Context, *struct{}) (*body[StoreState], error) {
		if api.options.Store == nil {
			return respond(StoreState{Engine: "none"}), nil
		}
		return respond(api.options.Store()), nil
	})
}
