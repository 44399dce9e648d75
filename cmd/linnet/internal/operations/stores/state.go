package stores

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// stateFunc returns a function that reports a store's state for the management API, or nil if there is no
// store.
func stateFunc(engine string, store mqtt.Store) func() apitypes.StoreState {
	s, ok := store.(*storage.Store)
	if !ok {
		return nil
	}
	return func() apitypes.StoreState {
		st, trouble := s.Stats(), WriteProblems(s)
		n := &st.Committer
		return apitypes.StoreState{
			Engine: engine, Up: trouble == nil, Full: st.Full, Synced: st.Durability == kv.Disk,
			Trouble: strings.Join(trouble, "; "),
			Commits: n.Commits, Transactions: n.Submissions, WrittenBytes: n.Bytes,
			Refused: n.Refused, Failed: n.Failed, Reopens: n.Reopens, Corruptions: st.Corruptions + st.Engine.Corruptions,
			PendingBytes: n.Pending, DiskBytes: int64(st.Engine.DiskBytes), QueueBytes: int64(st.Engine.QueueBytes), MemoryBytes: int64(st.Engine.MemoryBytes),
		}
	}
}

// Managed adapts a store for the management API. createdAt is zero if it is unknown.
func Managed(cfg *config.Config, store mqtt.Store, createdAt time.Time) managed {
	return managed{cfg, store, createdAt}
}

type managed struct {
	config    *config.Config
	store     mqtt.Store
	createdAt time.Time
}

// Manage adds the store's state to the management API's options.
func (m managed) Manage(o *rest.Options) {
	o.NotReady = func() []string { return notReady(m.store) }
	if current := stateFunc(m.config.Store.Engine, m.store); current != nil {
		o.DiskFree = Disk(m.config.DataDir).free
		o.Store = func() apitypes.StoreState { return m.withCapacity(current()) }
		origin := &o.StoreOrigin
		if origin.CreatedAt = m.createdAt; m.config.Store.Engine != config.Redis {
			origin.Directory, _ = filepath.Abs(m.config.DataDir) // "" without a working directory
		}
	}
}

// withCapacity adds the store's size limit and the disk's capacity.
func (m managed) withCapacity(s apitypes.StoreState) apitypes.StoreState {
	s.MaximumBytes = m.config.Store.Maximum
	if disk, err := vfs.Default.GetDiskUsage(m.config.DataDir); err == nil {
		s.DiskFreeBytes, s.DiskTotalBytes = new(int64(disk.AvailBytes)), int64(disk.TotalBytes)
	}
	return s
}
