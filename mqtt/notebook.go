package mqtt

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
)

// Notebook is an ordered key-value bucket for the private records of a hook or the embedding program. If the
// server's Store is a NoteStore, as those of hooks/storage are, the records are stored there: they survive a
// restart, are included in backups and are replicated to all nodes of a cluster. Otherwise they are in
// memory. The server does not limit their number.
//
// Its methods may be called from any goroutine, from before Serve until the last hook has stopped.
type Notebook struct {
	name     string
	readOnly bool           // the server itself uses this name
	stored   NoteStore      // nil if the records are in memory
	memory   *bucket.Memory // nil if the records are stored
}

// Note is a record of a Notebook.
type Note struct {
	// Key has 1 to MaximumNoteKey arbitrary bytes.
	Key string
	// Value is copied by Write. nil deletes the record.
	Value []byte
}

// MaximumNoteKey is the maximum length in bytes of a Note's key and of a Notebook's name.
const MaximumNoteKey = 4 << 10

// NoteStore is a Store that supports Notebooks. Its transactions implement NoteTx.
type NoteStore interface {
	Store
	// Notes calls f for the records of a notebook with from <= key < to, in order, until f
	// returns false. An empty to means no upper bound. value is valid until f returns.
	Notes(notebook, from, to string, f func(key string, value []byte) bool) error
}

// NoteTx is a transaction of a NoteStore.
type NoteTx interface {
	StoreTx
	// PutNote writes or replaces a record, or deletes it if its Value is nil.
	PutNote(notebook string, note Note)
	// DeleteNotes removes the records with from <= key < to. An empty to means no
	// upper bound.
	DeleteNotes(notebook, from, to string)
}

// Notebook returns the notebook with the given name, which is empty until something is written to it. The
// server's internal notebooks are read-only: "delayed", "exclusive", "messages", "$tenants",
// "$workers", "$epoch", "$full", and those that begin with "members/".
func (s *Server) Notebook(name string) *Notebook {
	n := s.internalNotebook(name)
	n.readOnly = strings.HasPrefix(name, "members/") || name == EpochNotebook || name == sealedNotebook ||
		slices.Contains([]string{delayedNotebook, exclusiveNotebook, messagesNotebook, tenantsNotebook, reservationsNotebook}, name)
	return n
}

// checkWrite returns an error if the notebook is read-only or a key is invalid.
func (n *Notebook) checkWrite(notes []Note) error {
	if n.readOnly {
		return fmt.Errorf("write notebook %s: this name is reserved for the server; choose another", n.name)
	}
	for _, note := range notes {
		if note.Key == "" || len(note.Key) > MaximumNoteKey {
			return fmt.Errorf("write notebook %s: invalid key length %d; use 1 to %d bytes", n.name, len(note.Key), MaximumNoteKey)
		}
	}
	return nil
}

func (s *Server) internalNotebook(name string) *Notebook {
	if store, ok := s.options.Store.(NoteStore); ok {
		return &Notebook{name: name, stored: store}
	}
	return &Notebook{name: name, memory: s.notebooks.open(name)}
}

// Durable reports whether the records are in the Store, not in memory.
func (n *Notebook) Durable() bool { return n.stored != nil }

// Write stores the notes atomically, and returns when they and all earlier commits of the server are on disk.
// After an error that matches ErrStoreFull or ErrStoreDown, nothing has changed. After any other error, such
// as that of ctx, the notes may or may not have been stored.
func (n *Notebook) Write(ctx context.Context, notes ...Note) error {
	if err := n.checkWrite(notes); err != nil {
		return err
	}
	return n.bucket().Update(ctx, putNotes(notes))
}

func putNotes(notes []Note) func(bucket.Writer) {
	return func(w bucket.Writer) {
		for _, note := range notes {
			w.Put(note.Key, note.Value)
		}
	}
}

// DeleteRange deletes the records with from <= key < to; an empty to means no upper bound. Durability and
// errors are as for Write.
func (n *Notebook) DeleteRange(ctx context.Context, from, to string) error {
	if err := n.checkWrite(nil); err != nil {
		return err
	}
	return n.bucket().Update(ctx, func(w bucket.Writer) { w.DeleteRange(from, to) })
}

// Get returns a copy of the value for a key, or nil if there is none.
func (n *Notebook) Get(key string) (value []byte, err error) { return bucket.Get(n.bucket(), key) }

// Range calls f for the records with from <= key < to, in order, until f returns false. An empty
// to means no upper bound. value is valid until f returns, and must not be changed. f may read
// the notebook, but not change it.
func (n *Notebook) Range(from, to string, f func(key string, value []byte) bool) error {
	if n.stored == nil {
		return n.memory.Range(from, to, f)
	}
	if err := n.stored.Notes(n.name, from, to, f); err != nil {
		return fmt.Errorf("read notebook %s: %w", n.name, err)
	}
	return nil
}

func (n *Notebook) commit(ctx context.Context, fill func(NoteTx)) error {
	if len(n.name) > MaximumNoteKey {
		return fmt.Errorf("write notebook: the name of %d bytes exceeds the maximum of %d", len(n.name), MaximumNoteKey)
	}
	begun := n.stored.Begin()
	tx, ok := begun.(NoteTx)
	if !ok {
		begun.Discard()
		return fmt.Errorf("write notebook %s: the store's transaction type %T does not implement NoteTx", n.name, begun)
	}
	fill(tx)
	if err := commitSynced(ctx, tx); err != nil {
		return fmt.Errorf("write notebook %s: %w", n.name, err)
	}
	return nil
}

// bucket returns the notebook as a bucket, which is writable even if the notebook is read-only.
func (n *Notebook) bucket() bucket.Bucket {
	if n.stored == nil {
		return n.memory
	}
	return storedBucket{n}
}

// storedBucket adapts a notebook in the store to bucket.Bucket.
type storedBucket struct{ *Notebook }

func (b storedBucket) Update(ctx context.Context, f func(bucket.Writer)) error {
	return b.commit(ctx, func(tx NoteTx) { f(noteWriter{tx, b.name}) })
}

// noteWriter adapts one notebook's part of a transaction to bucket.Writer.
type noteWriter struct {
	tx       NoteTx
	notebook string
}

func (w noteWriter) Put(key string, value []byte) {
	w.tx.PutNote(w.notebook, Note{Key: key, Value: value})
}

func (w noteWriter) DeleteRange(from, to string) { w.tx.DeleteNotes(w.notebook, from, to) }

// memoryNotebooks holds the notebooks of a server without a NoteStore.
type memoryNotebooks struct {
	mu     sync.Mutex
	byName map[string]*bucket.Memory
}

func (b *memoryNotebooks) open(name string) *bucket.Memory {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byName == nil {
		b.byName = make(map[string]*bucket.Memory)
	}
	if b.byName[name] == nil {
		b.byName[name] = new(bucket.Memory)
	}
	return b.byName[name]
}
