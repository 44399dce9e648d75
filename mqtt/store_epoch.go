package mqtt

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// storeEpoch identifies a period in which the session records have covered everything that was sent. Each queued message
// has its epoch's ID, and a purge removes only those of the current one.
//
// The next server continues the epoch if it finds the ID in the store. So the ID is withdrawn from there whenever a client
// could be sent messages without a durable record of its connection. If even that cannot be written, the store's marker
// has the next server ignore the ID.
type storeEpoch struct {
	id     uint64        // set by loadStore
	stored atomic.Uint64 // what the store has: id, epochWithdrawn or epochUnknown plus changes
	marked atomic.Bool   // this server has set the marker

	mu      sync.Mutex // orders the decisions to write
	last    uint64     // the value of the last write
	changes uint64     // how often that has changed
}

const (
	epochKey       = "id"
	epochWithdrawn = 0
	epochUnknown   = 1 << 63 // a write is pending or has failed

	// An ID is random, because a restore would rewind a counter.
	epochIDBits  = 28
	firstEpochID = 1 << 21
	epochIDCount = 1<<epochIDBits - firstEpochID

	// retransmittedID replaces the ID in a queued message that was published with DUP.
	retransmittedID = 1
)

// queuedSeq returns the StoredBody.Seq of a message that is queued now: the Unix time, followed by the epoch's ID.
func queuedSeq(epoch uint64) uint64 {
	return uint64(max(0, time.Now().Unix()))<<epochIDBits | epoch //arch:ok a stored date
}

// splitQueuedSeq is the inverse of queuedSeq. The time is zero for a message that was queued without one.
func splitQueuedSeq(seq uint64) (epoch uint64, queuedAt time.Time) {
	if seconds := seq >> epochIDBits; seconds != 0 {
		queuedAt = clock.FromUnix(int64(seconds), 0)
	}
	return seq & (1<<epochIDBits - 1), queuedAt
}

// loadEpoch continues the stored epoch, or begins a new one.
func (s *Server) loadEpoch() error {
	value, err := s.internalNotebook(EpochNotebook).Get(epochKey)
	id, _ := binary.Uvarint(value)
	s.epoch.stored.Store(id)
	if err == nil && s.hasMarker() {
		id = epochWithdrawn
		if s.awaitEpochWithdrawal() {
			_ = s.setMarker(false) // if it stays, the next server begins a new epoch too
		}
	}
	if id == epochWithdrawn {
		id = firstEpochID + rand.Uint64N(epochIDCount)
	}
	s.epoch.id = id
	return err
}

// updateEpoch stores or withdraws the ID. A store that has reached its reserve still replaces records, but may soon refuse
// even that, so this is the last chance to withdraw it.
func (s *Server) updateEpoch() {
	if s.syncsSessionRecords() && !s.storeRefuses() {
		s.confirmEpoch()
	} else {
		s.withdrawEpoch()
	}
}

// confirmEpoch stores the ID, unless a session record may have been lost.
func (s *Server) confirmEpoch() {
	s.epoch.mu.Lock()
	defer s.epoch.mu.Unlock()
	if s.repair.isClean() {
		s.writeEpoch(s.epoch.id, StoreLazy)
	}
}

// withdrawEpoch starts to delete the ID, and reports whether the store is known to be without it already.
func (s *Server) withdrawEpoch() bool {
	s.epoch.mu.Lock()
	defer s.epoch.mu.Unlock()
	s.writeEpoch(epochWithdrawn, StoreSynced)
	return s.epoch.stored.Load() == epochWithdrawn
}

// awaitEpochWithdrawal deletes the ID, and reports whether that has succeeded.
func (s *Server) awaitEpochWithdrawal() bool {
	if s.withdrawEpoch() {
		return true
	}
	_ = s.await(new(storeChanges), DurabilityOS) // the deletion records its own result
	return s.epoch.stored.Load() == epochWithdrawn
}

// endEpoch makes sure that the next server begins a new epoch, unless all records are complete again by then. It must
// succeed before queued messages are sent on a connection that has no durable record.
func (s *Server) endEpoch() bool {
	if s.epoch.marked.Load() || s.awaitEpochWithdrawal() {
		return true
	}
	if err := s.setMarker(true); err != nil {
		return false
	}
	s.epoch.marked.Store(true)
	return true
}

// syncsSessionRecords reports whether the records of all clients' connections survive a power failure.
func (s *Server) syncsSessionRecords() bool {
	o := s.current.Load()
	weakest := o.Durability
	for _, d := range o.ListenerDurability {
		weakest = max(weakest, d)
	}
	return s.options.effectiveDurability(weakest) == DurabilityFsync
}

// writeEpoch starts to store an ID, or to delete it. s.epoch.mu is held.
func (s *Server) writeEpoch(value uint64, level StoreLevel) {
	store, hasNotes := s.options.Store.(NoteStore)
	if !hasNotes || s.epoch.stored.Load() == value {
		return
	}
	tx := store.Begin()
	notes, ok := tx.(NoteTx)
	if !ok {
		tx.Discard()
		return
	}
	note := Note{Key: epochKey}
	if value != epochWithdrawn {
		note.Value = binary.AppendUvarint(nil, value)
	}
	notes.PutNote(EpochNotebook, note)
	if value != s.epoch.last {
		s.epoch.last = value
		s.epoch.changes++
	}
	pending := epochUnknown + s.epoch.changes
	s.epoch.stored.Store(pending)
	tx.Commit(level, func(err error) {
		if err == nil {
			s.epoch.stored.CompareAndSwap(pending, value) // unless a different write has followed
		}
	})
}

// EpochNotebook is the notebook in which a server confirms that its store knows which queued messages may have been sent.
// A restore deletes it.
const EpochNotebook = "$epoch"

func (s *Server) hasMarker() bool {
	store, ok := s.options.Store.(MarkerStore)
	return ok && store.HasMarker()
}

func (s *Server) setMarker(set bool) error {
	if store, ok := s.options.Store.(MarkerStore); ok {
		return store.SetMarker(set)
	}
	return errors.ErrUnsupported
}
