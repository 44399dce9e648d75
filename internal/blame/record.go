package blame

import (
	"maps"
	"sync"
	"sync/atomic"
)

// maxDestinations bounds the memory and the store, since clients may choose the names. Further destinations count as new.
const maxDestinations = 100_000

// Record has the hashes of the destinations that have accepted a message from a bridge. It outlives the bridge's targets,
// and the bridge stores it. The zero value is empty. It is safe for concurrent use.
type Record struct {
	bridge atomic.Pointer[Bridge]

	mu       sync.Mutex
	accepted map[uint64]uint64 // the highest position of a message, or 1 if it is unknown
	unsaved  map[uint64]bool   // true if it was added, false if it was removed; nil unless the Record is stored
}

// Holder is implemented by a bridge's link. A type that wraps a link must implement it too.
type Holder interface{ Destinations() *Record }

// Of returns the Record of a link, or nil.
func Of(link any) *Record {
	if h, ok := link.(Holder); ok {
		return h.Destinations()
	}
	return nil
}

// SetBridge declares that the bridge holds the messages that fail with a Refusal.
func (r *Record) SetBridge(b *Bridge) {
	r.bridge.Store(b)
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.accepted {
		r.accepted[id] = 1 // the positions begin again
	}
}

// Load sets the stored destinations, and starts to track changes for Save.
func (r *Record) Load(ids []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.accepted, r.unsaved = make(map[uint64]uint64, len(ids)), map[uint64]bool{}
	for _, id := range ids {
		r.accepted[id] = 1
	}
}

// Save passes the changes since the last successful call to write, if there are any: true for an added destination, and
// false for a removed one.
func (r *Record) Save(write func(changes map[uint64]bool) error) error {
	r.mu.Lock()
	changes := maps.Clone(r.unsaved)
	r.mu.Unlock()
	if len(changes) == 0 {
		return nil
	}
	if err := write(changes); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.unsaved, func(id uint64, added bool) bool {
		saved, is := changes[id]
		return is && saved == added
	})
	return nil
}

func (r *Record) last(id uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accepted[id]
}

func (r *Record) add(id, position uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.accepted[id]
	if n == 0 && len(r.accepted) >= maxDestinations {
		return
	}
	if r.accepted == nil {
		r.accepted = map[uint64]uint64{}
	}
	if r.accepted[id] = max(n, position, 1); n == 0 && r.unsaved != nil {
		r.unsaved[id] = true
	}
}
