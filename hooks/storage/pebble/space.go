package pebble

import (
	"context"
	"errors"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// disk describes the disk, to enforce the reserve and the maximum of the options.
func (s *Store) disk() space.Disk {
	reserve := uint64(max(s.opts.Reserve, 0))
	return space.Disk{
		Store:   s.opts.Dir,
		Free:    s.FreeSpace,
		Reserve: func() (store, remove uint64) { return reserve, reserve / 4 },
		Hold:    s.ballast.hold,
		Release: s.ballast.release,
		Maximum: s.opts.MaximumBytes,
		Used:    func() uint64 { return s.db.Metrics().DiskSpaceUsage() },
	}
}

// queueBytes returns the size of the tables that hold queued messages. It needs only their metadata, because
// tableEnd gives each kind of record its own tables.
func (s *Store) queueBytes() (sum uint64) {
	for _, prefix := range storage.QueuePrefixes() {
		size, _ := s.db.EstimateDiskUsage([]byte{prefix}, []byte{prefix, 0xff}) // zero if unknown; the end is inclusive
		sum += size
	}
	return sum
}

// makeRoom releases the space reserved for removals if the disk is full: Pebble needs some
// space to open a store.
func makeRoom(o Options) {
	if usage, err := o.FS.GetDiskUsage(o.Dir); err == nil && usage.AvailBytes < uint64(max(o.Reserve, 0))/4 {
		newBallast(o).release()
	}
}

// Room returns the error, kv.ErrNoSpace, with which a store that is not a Replica would
// refuse b now.
func (s *Store) Room(b *kv.Batch) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.space.Refuse(b)
}

// maxSublevels is how many L0 tables may overlap on a full disk, where compactions do not merge them. Pebble
// stalls every write, even removals, at 12.
const maxSublevels = 8

// mayCompact reports whether a manual compaction is safe. On a full disk, each attempt adds a table to L0.
func (s *Store) mayCompact() bool {
	return !s.fence.compactions.outOfSpace() || s.db.Metrics().Levels[0].Sublevels < maxSublevels
}

// reclaim compacts deleted data away. The fence may block it forever.
func (s *Store) reclaim(ctx context.Context) {
	if !s.mayCompact() {
		return // Pebble itself tries again when there is room
	}
	err := s.compact(ctx)
	if errors.Is(err, errNoRoom) {
		err = s.db.Flush() // once the removals are in a table, Pebble gradually drops the removed data by itself
	}
	if err != nil && ctx.Err() == nil {
		s.opts.Logger.Error("cannot reclaim space from deleted records", "store", s.opts.Dir, "err", err)
	}
}

var _ kv.SpaceReporter = (*Store)(nil)

// SpaceLeft implements kv.SpaceReporter.
func (s *Store) SpaceLeft() (bytes int64, known bool) { return s.space.Left() }
