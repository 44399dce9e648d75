package mqtt

// LimitedStore is a Store that reports when it has reached its size limit.
type LimitedStore interface{ Full() bool }

// PendingCounter is a Store that reports how many commits have not completed.
type PendingCounter interface{ PendingTransactions() int64 }

// SyncReporter is a Store that reports whether it can sync its writes to disk.
type SyncReporter interface{ Synced() bool }

// SettledReporter is a transaction that knows the state of its store.
type SettledReporter interface {
	// StoreIsSettled reports whether the store works, and all that was committed to it has reached a level.
	StoreIsSettled(StoreLevel) bool
}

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

// MarkerStore is a Store with one durable bit that can be set on a full disk. The server sets it if it cannot delete
// the ID in EpochNotebook.
type MarkerStore interface {
	SetMarker(set bool) error
	// HasMarker also returns true if the bit cannot be read.
	HasMarker() bool
}
