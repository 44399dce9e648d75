package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/retry"
)

// Keys of the log's store: an entry by its index, and what a machine notes about itself.
const (
	entryPrefix = 'e'
	notePrefix  = 'n'
)

// entryHeader is the term and the type of an entry, which its data follow.
const entryHeader = 9

// logStore is Raft's log and its notes, in a store of their own.
type logStore struct {
	db *pebble.Store

	// failed is called with the reason when the log becomes unusable. Raft panics on some of
	// these errors, so once running is set, its goroutine ends here first.
	failed  func(error)
	running atomic.Bool
	stop    <-chan struct{} // closed when nobody waits for room any more

	mu          sync.Mutex
	first, last uint64
	bytes       uint64              // stored since the process began
	cut         bool                // entries at the end were removed, and none has followed yet
	writing     map[*time.Time]bool // when the writes that are under way began
}

func newLogStore(db *pebble.Store, stop <-chan struct{}, failed func(error)) (*logStore, error) {
	s := &logStore{db: db, stop: stop, failed: failed, writing: map[*time.Time]bool{}}
	return s, s.findEnds()
}

// findEnds looks for the first and the last entry. s.mu is held, or s is not shared yet.
func (s *logStore) findEnds() (err error) {
	if s.first, err = s.end(false); err == nil {
		s.last, err = s.end(true)
	}
	return err
}

// end returns the index of the first or last entry, 0 if there is none.
func (s *logStore) end(last bool) (index uint64, err error) {
	err = s.db.Range([]byte{entryPrefix}, []byte{entryPrefix + 1}, last, func(k, _ []byte) bool {
		index = binary.BigEndian.Uint64(k[1:])
		return false
	})
	return index, err
}

func entryKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{entryPrefix}, index)
}

func noteKey(name []byte) []byte { return append([]byte{notePrefix}, name...) }

// FirstIndex returns the index of the first entry, 0 if there is none.
func (s *logStore) FirstIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.first, nil
}

// LastIndex returns the index of the last entry, 0 if there is none.
func (s *logStore) LastIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, nil
}

// GetLog reads an entry.
func (s *logStore) GetLog(index uint64, entry *raft.Log) error {
	value, err := s.db.Get(entryKey(index), nil)
	if errors.Is(err, kv.ErrNotFound) {
		return raft.ErrLogNotFound
	}
	if err == nil && len(value) < entryHeader {
		err = fmt.Errorf("it has %d bytes", len(value))
	}
	if err != nil {
		return s.fail(fmt.Errorf("read log entry %d: %w", index, err))
	}
	*entry = raft.Log{
		Index: index, Term: binary.BigEndian.Uint64(value), Type: raft.LogType(value[entryHeader-1]), Data: value[entryHeader:],
	}
	return nil
}

// scratch is memory for an entry on its way to the log or the replica, which both copy it.
type scratch struct {
	kv.Batch

	value []byte
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

func takeScratch() *scratch {
	b, _ := scratches.Get().(*scratch)
	b.Reset()
	return b
}

// StoreLog appends an entry.
func (s *logStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries, which are on disk when it returns. The leader has already checked that
// there is room for what they store (see Node.room), so here they may use the space reserved for
// removals; otherwise removals would wait behind the last entries from before a disk filled up. When
// entries replace others it waits for room as Set does: if they were refused, Raft would still count
// the removed ones.
func (s *logStore) StoreLogs(entries []*raft.Log) error {
	b := takeScratch()
	defer scratches.Put(b)
	for _, e := range entries {
		b.value = binary.BigEndian.AppendUint64(b.value[:0], e.Term)
		b.value = append(append(b.value, byte(e.Type)), e.Data...)
		b.Note(entryKey(e.Index), b.value)
	}
	err := s.apply(&b.Batch)
	for errors.Is(err, kv.ErrNoSpace) && s.wasCut() && !s.stopped() {
		err = s.apply(&b.Batch)
	}
	if err != nil {
		return fmt.Errorf("append to the log: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = false
	if s.first == 0 {
		s.first = entries[0].Index
	}
	s.last = entries[len(entries)-1].Index
	s.bytes += uint64(b.Size())
	return nil
}

// DeleteRange removes a range of entries: old ones, or those at the end which another
// leader has replaced.
func (s *logStore) DeleteRange(from, to uint64) error {
	if err := s.write(func() error { return s.db.Trim(entryKey(from), entryKey(to+1)) }); err != nil {
		return fmt.Errorf("shorten the log: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = s.cut || from > s.first && to >= s.last
	return s.findEnds()
}

func (s *logStore) wasCut() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut
}

// Set stores a note.
func (s *logStore) Set(name, value []byte) error { return s.setWith(new(kv.Batch), name, value) }

// setWith stores a note atomically with others. If the disk has no room even for that it waits, and
// this machine takes no part meanwhile.
func (s *logStore) setWith(b *kv.Batch, name, value []byte) error {
	b.Note(noteKey(name), value)
	err := s.apply(b)
	for errors.Is(err, kv.ErrNoSpace) && !s.stopped() {
		err = s.apply(b)
	}
	if err != nil {
		return s.fail(fmt.Errorf("note %s: %w", name, err))
	}
	return nil
}

// roomPause is the time between two checks for room.
const roomPause = 100 * time.Millisecond

// stopped reports after a pause whether nobody waits for room any more.
func (s *logStore) stopped() bool {
	return !retry.Wait(s.stop, roomPause)
}

// errNoNote is the error that Raft knows by its text.
var errNoNote = errors.New("not found")

// Get returns a note.
func (s *logStore) Get(name []byte) ([]byte, error) {
	value, err := s.db.Get(noteKey(name), nil)
	if errors.Is(err, kv.ErrNotFound) {
		return nil, errNoNote
	}
	return value, err
}

// termNote is where Raft keeps the number of its term.
const termNote = "CurrentTerm"

// begun reports whether the log has, or had, an entry.
func (s *logStore) begun() (bool, error) {
	_, err := s.Get([]byte(snapshotNote))
	if errors.Is(err, errNoNote) {
		return s.last > 0, nil
	}
	return err == nil, err
}

// undoFounding resets this machine to empty if the process ended while founding the cluster,
// before the first entry: otherwise it would neither found one nor be admitted to one.
func (s *logStore) undoFounding() error {
	if begun, err := s.begun(); begun || err != nil {
		return err
	}
	if _, err := s.Get([]byte(foundingNote)); errors.Is(err, errNoNote) {
		return nil
	} else if err != nil {
		return err
	}
	var b kv.Batch
	for _, name := range []string{memberNote, foundingNote, termNote} {
		b.Delete(noteKey([]byte(name)))
	}
	return s.apply(&b)
}

// SetUint64 stores a number.
func (s *logStore) SetUint64(name []byte, value uint64) error {
	return s.Set(name, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 returns a number.
func (s *logStore) GetUint64(name []byte) (uint64, error) {
	value, err := s.Get(name)
	if err == nil && len(value) != 8 {
		err = fmt.Errorf("note %s is damaged", name)
	}
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}

func (s *logStore) apply(b *kv.Batch) error {
	return s.write(func() error { return s.db.Apply(b, true) })
}

// write runs a change of the store, and reports it if the store has become unusable.
func (s *logStore) write(change func() error) error {
	began := time.Now()
	s.mu.Lock()
	s.writing[&began] = true
	s.mu.Unlock()
	err := change()
	s.mu.Lock()
	delete(s.writing, &began)
	s.mu.Unlock()
	if err != nil && !kv.Refused(err) {
		s.failed(err)
	}
	return err
}

func (s *logStore) fail(err error) error {
	s.failed(err)
	if s.running.Load() {
		runtime.Goexit()
	}
	return err
}

// room returns why the log takes no entry now, nil if it does.
func (s *logStore) room() error {
	var b kv.Batch
	b.Note([]byte{entryPrefix}, nil)
	return s.db.Room(&b)
}

// waits returns how long the oldest pending write has been running.
func (s *logStore) waits() (longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for since := range s.writing {
		longest = max(longest, time.Since(*since))
	}
	return longest
}

// written returns how many bytes were stored since the process began, and the last index.
func (s *logStore) written() (bytes, last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes, s.last
}

var (
	_ raft.LogStore    = (*logStore)(nil)
	_ raft.StableStore = (*logStore)(nil)
)
