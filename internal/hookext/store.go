package hookext

import (
	"errors"

	"github.com/linnetmq/linnet/internal/accessext"
)

// LimitedStore is a Store that reports when it has reached its size limit.
type LimitedStore interface{ Full() bool }

// PendingCounter is a Store that reports how many commits have not completed.
type PendingCounter interface{ PendingTransactions() int64 }

// SyncReporter is a Store that reports whether it can sync its writes to disk.
type SyncReporter interface{ Synced() bool }

// SettledReporter is a transaction that knows the state of its store. Level is mqtt.StoreLevel.
type SettledReporter[Level any] interface {
	// StoreIsSettled reports whether the store works, and all that was committed to it has reached a level.
	StoreIsSettled(Level) bool
}

// RangeDeleter is the optional method of a storage engine that kv.DeletesRanges calls.
type RangeDeleter interface{ DeletesRanges() bool }

// DurabilityReporter is the optional method of a storage engine that kv.DurabilityOf calls. Level is kv.Durability.
type DurabilityReporter[Level any] interface{ Durability() Level }

// QueueCounter is a Store that can count deliveries without reading their messages.
type QueueCounter interface {
	// CountQueue counts up to limit of a session's first deliveries, and returns the place of the last one counted.
	CountQueue(session uint64, limit int) (count int, last uint64, err error)
}

// QueueLister is a Store that can find the queues that are not empty.
type QueueLister interface {
	// ListQueues calls f with the session of each stored delivery, in ascending order, until f returns false. It
	// reports whether f has seen them all. store is the Store that the server was given.
	ListQueues(store any, f func(session uint64) bool) (complete bool)
}

// EpochNotebook is the notebook in which a server confirms that its store knows which queued messages may have been sent.
// A restore deletes it.
const EpochNotebook = "$epoch"

// Marker is one durable bit that can be set on a full disk. The server sets it if it cannot delete the ID in EpochNotebook.
type Marker interface {
	Set(set bool) error
	// IsSet also returns true if the bit cannot be read.
	IsSet() bool
}

// MarkerHolder gives a Marker to the type that embeds it. Under an unexported alias, it adds nothing to the public API.
type MarkerHolder = accessext.Holder[Marker]

// MarkerStore is a Store or storage engine that embeds a MarkerHolder.
type MarkerStore = accessext.Holding[Marker]

// HoldMarker returns the MarkerHolder for m.
func HoldMarker(m Marker) MarkerHolder { return accessext.Hold(m) }

// SetMarker sets or clears the Marker of a Store or storage engine. Without one, it returns errors.ErrUnsupported.
func SetMarker(store any, set bool) error {
	if s, ok := store.(MarkerStore); ok {
		return accessext.Of(s).Set(set)
	}
	return errors.ErrUnsupported
}

// HasMarker reports whether a Store or storage engine has a Marker that is set.
func HasMarker(store any) bool {
	s, ok := store.(MarkerStore)
	return ok && accessext.Of(s).IsSet()
}
