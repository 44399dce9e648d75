package mqtt

import (
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/hookext"
)

// storeEpoch identifies a period in which the session records have covered everything that was sent. Each queued message
// has its epoch's ID, and a purge removes only those of the current one.
//
// The next server continues the epoch if it finds the ID in the store. So the ID is withdrawn from there whenever a client
// could be sent messages without a durable record of its connection.
type storeEpoch struct {
	id     uint64        // set by loadStore
	stored atomic.Uint64 // what the store has: id, epochWithdrawn or epochUnknown
}

const (
	epochKey       = "id"
	epochWithdrawn = 0
	epochUnknown   = 1 // a write is pending or has failed

	// An ID is random, because a restore would rewind a counter. It takes four bytes as a varint.
	firstEpochID = 1 << 21
	epochIDCount = 1<<28 - firstEpochID
)

// loadEpoch continues the stored epoch, or begins a new one.
func (s *Server) loadEpoch() error {
	value, err := s.internalNotebook(hookext.EpochNotebook).Get(epochKey)
	id, _ := binary.Uvarint(value)
	s.epoch.stored.Store(id)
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
		s.writeEpoch(epochWithdrawn, StoreSynced)
	}
}

// confirmEpoch stores the ID, unless a session record may have been lost.
func (s *Server) confirmEpoch() {
	if s.repair.isClean() {
		s.writeEpoch(s.epoch.id, StoreLazy)
	}
}

// awaitEpochWithdrawal makes a CONNECT wait if the durability has just been lowered, and the store may still have the ID.
func (s *Server) awaitEpochWithdrawal() {
	if s.epoch.stored.Load() != epochWithdrawn && !s.syncsSessionRecords() {
		s.writeEpoch(epochWithdrawn, StoreSynced)
		_ = s.await(new(storeChanges), DurabilityOS) // after a failure, updateEpoch tries again
	}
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
	notes.PutNote(hookext.EpochNotebook, Note{Key: epochKey, Value: binary.AppendUvarint(nil, value)})
	s.epoch.stored.Store(epochUnknown)
	tx.Commit(level, func(err error) {
		if err != nil {
			value = epochUnknown
		}
		s.epoch.stored.Store(value)
	})
}
