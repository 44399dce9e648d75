package storage

import (
	"sync/atomic"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/slowness"
)

// counters holds the store's own statistics.
type counters struct {
	sessions              atomic.Int64
	enqueued, dequeued    atomic.Uint64
	bodies, bodiesDeleted atomic.Uint64
	corruptions           atomic.Uint64
	engine                slowness.Reading[kv.Stats]
}

// Stats holds a store's statistics. Counters start at New.
type Stats struct {
	SessionsLoaded    int64  // by Load
	Enqueued          uint64 // references
	Dequeued          uint64 // references, one by one; those removed in ranges are not counted
	SharedBodies      uint64 // bodies that two or more receivers share
	SharedDeleted     uint64 // of those, deleted with their last reference
	TrackedReferences int64  // current value
	SweepPasses       uint64
	SweepExamined     uint64 // bodies
	SweepDeleted      uint64 // bodies
	Corruptions       uint64 // records that could not be read
	Full              bool   // commits that need space are refused for lack of it
	Durability        kv.Durability
	Committer         kv.CommitterStats
	Engine            kv.Stats // zero if the engine has none, or is down
}

// Stats returns the current statistics. If the engine does not answer within a second, its part is the last known one.
func (s *Store) Stats() Stats {
	n := &s.counters
	stats := Stats{
		SessionsLoaded: n.sessions.Load(), Enqueued: n.enqueued.Load(), Dequeued: n.dequeued.Load(),
		SharedBodies: n.bodies.Load(), SharedDeleted: n.bodiesDeleted.Load(), TrackedReferences: s.tracker.held.Load(),
		SweepPasses: s.sweep.passes.Load(), SweepExamined: s.sweep.examined.Load(), SweepDeleted: s.sweep.deleted.Load(),
		Corruptions: n.corruptions.Load(), Committer: s.committer.Stats(), Full: s.fullness.full.Load(),
	}
	stats.Durability, stats.Engine = s.Durability(), n.engine.Get(s.engineStats)
	return stats
}

func (s *Store) engineStats() (stats kv.Stats) {
	_ = s.committer.With(func(store kv.KV) { // a store that is down has none
		if engine, ok := store.(kv.Stater); ok {
			stats = engine.Stats()
		}
	})
	return stats
}
