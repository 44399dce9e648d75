package access

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// ownersNotebook holds an ownerRecord for each owner.
const ownersNotebook = "session-owners"

const (
	notesPerWrite = 4096
	writeTimeout  = 10 * time.Second // for a hung disk
)

// owner is a user as its sessions know it.
type owner struct{ tenant, name string }

func (o owner) key() string { return o.tenant + "\x00" + o.name }

// ownerRecord describes a user of a file who has had a durable session, or a removed user whose sessions have not ended
// yet. It is immutable.
type ownerRecord struct {
	Hash    string `json:"hash,omitempty"` // of the password in a password file
	Removed bool   `json:"removed,omitempty"`
	Version uint64 `json:"version,omitempty"` // of a user that the user database has deleted or moved

	missingSince time.Time // zero unless the sessions end after returnPeriod
}

func (r *ownerRecord) isDeleted() bool { return r.Version != 0 }

func (r *ownerRecord) note(o owner) mqtt.Note {
	n := mqtt.Note{Key: o.key()}
	if r != nil {
		n.Value, _ = json.Marshal(r) // its fields always encode
	}
	return n
}

// owners is the notebook's content in memory. The lock order is ending, saving, mu.
type owners struct {
	book   *mqtt.Notebook
	ending sync.Mutex // held while an owner's sessions are ended and its record is replaced
	saving sync.Mutex

	mu      sync.Mutex
	records map[owner]*ownerRecord
	unsaved map[owner]bool
	timer   *time.Timer // nil unless a sweep is scheduled
	closed  bool
}

func newOwners(server *mqtt.Server) *owners {
	return &owners{book: server.Notebook(ownersNotebook), records: map[owner]*ownerRecord{}, unsaved: map[owner]bool{}}
}

func (w *owners) load() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.book.Range("", "", func(key string, value []byte) bool {
		tenant, name, _ := strings.Cut(key, "\x00")
		if r := new(ownerRecord); json.Unmarshal(value, r) == nil { // a login replaces a damaged record
			w.records[owner{tenant, name}] = r
		}
		return true
	})
}

// get returns nil if there is no record.
func (w *owners) get(o owner) *ownerRecord {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.records[o]
}

// selected returns the matching records. match must not block.
func (w *owners) selected(match func(owner, *ownerRecord) bool) map[owner]*ownerRecord {
	w.mu.Lock()
	defer w.mu.Unlock()
	found := map[owner]*ownerRecord{}
	for o, r := range w.records {
		if match(o, r) {
			found[o] = r
		}
	}
	return found
}

// swap replaces a record in memory, unless it has changed since it was read. nil means that there is none.
func (w *owners) swap(o owner, old, next *ownerRecord) (swapped bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.records[o] != old {
		return false
	}
	if next == nil {
		delete(w.records, o)
	} else {
		w.records[o] = next
	}
	if len(o.key()) <= mqtt.MaximumNoteKey {
		w.unsaved[o] = true
	}
	return true
}

// save returns when all earlier changes are stored. Concurrent callers share a write. If the store is full, it stores
// only the deletions, because a login or a deletion must not fail for that reason.
func (w *owners) save() error {
	w.saving.Lock()
	defer w.saving.Unlock()
	w.mu.Lock()
	changed := maps.Clone(w.unsaved)
	clear(w.unsaved)
	notes := make([]mqtt.Note, 0, len(changed))
	for o := range changed {
		notes = append(notes, w.records[o].note(o))
	}
	w.mu.Unlock()
	err := w.write(notes)
	if errors.Is(err, mqtt.ErrStoreFull) {
		err = w.write(slices.DeleteFunc(notes, func(n mqtt.Note) bool { return n.Value != nil }))
	}
	if err != nil {
		w.mu.Lock()
		maps.Copy(w.unsaved, changed)
		w.mu.Unlock()
	}
	return err
}

func (w *owners) write(notes []mqtt.Note) error {
	for batch := range slices.Chunk(notes, notesPerWrite) {
		ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
		err := w.book.Write(ctx, batch...)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// schedule calls sweep after a while in a goroutine of tasks, unless that is already planned.
func (w *owners) schedule(tasks *sync.WaitGroup, sweep func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil || w.closed {
		return
	}
	w.timer = time.AfterFunc(time.Minute, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.timer = nil
		if !w.closed {
			tasks.Go(sweep)
		}
	})
}

func (w *owners) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	if w.timer != nil {
		w.timer.Stop()
	}
}
