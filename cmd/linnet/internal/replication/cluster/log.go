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
	"github.com/linnetmq/linnet/internal/slowness"
)

// Key prefixes in the log's store: log entries by index, and this node's local metadata.
const (
	entryPrefix = 'e'
	metaPrefix  = 'n'
)

// entryHeader is the size of the term and type that precede an entry's data.
const entryHeader = 9

// logStore implements Raft's LogStore and StableStore on a separate Pebble store.
type logStore struct {
	db *pebble.Store

	failed  func(error)     // called with the reason when the log becomes unusable
	running atomic.Bool     // Raft has started; see abort
	stop    <-chan struct{} // closed to stop waiting for disk space
	writes  slowness.Meter

	mu          sync.Mutex
	first, last uint64
	bytes       uint64              // stored since the process began
	truncated   bool                // the tail was truncated, and nothing has been appended since
	writing     map[*time.Time]bool // the start times of the writes in progress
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

func metaKey(name []byte) []byte { return append([]byte{metaPrefix}, name...) }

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
		return s.lastOfSnapshot(index, entry)
	}
	if err == nil && len(value) < entryHeader {
		err = fmt.Errorf("the entry is truncated (%d bytes)", len(value))
	}
	if err != nil {
		return s.abort(fmt.Errorf("read log entry %d: %w", index, err))
	}
	*entry = raft.Log{
		Index: index, Term: binary.BigEndian.Uint64(value), Type: raft.LogType(value[entryHeader-1]), Data: value[entryHeader:],
	}
	return nil
}

// lastOfSnapshot answers for the last entry of the snapshot, which a log lacks after that was installed. Raft accepts entries
// only if their predecessor is its last entry or is in the log (appendEntries in raft.go). So if the reply to the first entries
// after a snapshot was lost, it would refuse them forever. A leader could send the placeholder only after the entry before it,
// so there is none while the log has earlier entries.
func (s *logStore) lastOfSnapshot(index uint64, entry *raft.Log) error {
	if first, _ := s.FirstIndex(); first != 0 && first <= index {
		return raft.ErrLogNotFound
	}
	meta, err := (&snapshots{log: s}).last()
	if err != nil {
		return s.abort(fmt.Errorf("read the snapshot's metadata: %w", err))
	}
	if meta == nil || meta.Index != index {
		return raft.ErrLogNotFound
	}
	*entry = raft.Log{Index: index, Term: meta.Term, Type: raft.LogNoop}
	return nil
}

// scratch is a pooled buffer for an entry that is written to the log or the replica, both of which copy it.
type scratch struct {
	kv.Batch

	value []byte
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

func getScratch() *scratch {
	b, _ := scratches.Get().(*scratch)
	b.Reset()
	return b
}

// StoreLog appends an entry.
func (s *logStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries and syncs them to disk. The leader has already checked that there is space for
// their data (see Node.checkSpace), so they may use the space reserved for deletions; otherwise deletions
// would be stuck behind the last entries from before the disk filled up. After a truncation it waits for
// space, as Set does: if it failed instead, Raft would still count the truncated entries.
func (s *logStore) StoreLogs(entries []*raft.Log) error {
	b := getScratch()
	defer scratches.Put(b)
	for _, e := range entries {
		b.value = binary.BigEndian.AppendUint64(b.value[:0], e.Term)
		b.value = append(append(b.value, byte(e.Type)), e.Data...)
		b.Note(entryKey(e.Index), b.value)
	}
	err := s.apply(&b.Batch)
	for errors.Is(err, kv.ErrNoSpace) && s.wasTruncated() && !s.stopped() {
		err = s.apply(&b.Batch)
	}
	if err != nil {
		return fmt.Errorf("append to Raft log: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.truncated = false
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
		return fmt.Errorf("compact Raft log: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.truncated = s.truncated || from > s.first && to >= s.last
	return s.findEnds()
}

func (s *logStore) wasTruncated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.truncated
}

// Set stores a metadata value.
func (s *logStore) Set(name, value []byte) error {
	if err := s.setWith(new(kv.Batch), name, value); err != nil {
		return s.abort(err)
	}
	return nil
}

// setWith stores a metadata value atomically with b. If the disk is full it waits for space, which suspends
// this node's participation.
func (s *logStore) setWith(b *kv.Batch, name, value []byte) error {
	b.Note(metaKey(name), value)
	err := s.apply(b)
	for errors.Is(err, kv.ErrNoSpace) && !s.stopped() {
		err = s.apply(b)
	}
	if err != nil {
		return fmt.Errorf("write Raft metadata %s: %w", name, err)
	}
	return nil
}

// spaceRetryInterval is the time between retries on a full disk.
const spaceRetryInterval = 100 * time.Millisecond

// stopped sleeps for spaceRetryInterval and reports whether the Node is shutting down.
func (s *logStore) stopped() bool {
	return !retry.Wait(s.stop, spaceRetryInterval)
}

// errKeyNotFound has the exact text by which Raft recognizes a missing key.
var errKeyNotFound = errors.New("not found")

// Get returns a metadata value.
func (s *logStore) Get(name []byte) ([]byte, error) {
	value, err := s.db.Get(metaKey(name), nil)
	if errors.Is(err, kv.ErrNotFound) {
		return nil, errKeyNotFound
	}
	return value, err
}

// termKey is the key under which Raft stores its current term.
const termKey = "CurrentTerm"

// bootstrapped reports whether the log has ever had an entry.
func (s *logStore) bootstrapped() (bool, error) {
	_, err := s.Get([]byte(snapshotKey))
	if errors.Is(err, errKeyNotFound) {
		return s.last > 0, nil
	}
	return err == nil, err
}

// undoBootstrap resets this node to empty if the process exited during bootstrap, before the first entry.
// Otherwise it could neither bootstrap a cluster nor join one.
func (s *logStore) undoBootstrap() error {
	if begun, err := s.bootstrapped(); begun || err != nil {
		return err
	}
	if _, err := s.Get([]byte(bootstrapKey)); errors.Is(err, errKeyNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	var b kv.Batch
	for _, name := range []string{memberKey, bootstrapKey, termKey} {
		b.Delete(metaKey([]byte(name)))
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
		err = fmt.Errorf("damaged Raft metadata %s", name)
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
	if took := time.Since(began); took < diskHangThreshold { // a longer one was reported while it lasted
		s.writes.Observe(took)
	}
	s.mu.Lock()
	delete(s.writing, &began)
	s.mu.Unlock()
	if err != nil && !kv.Refused(err) {
		s.failed(err)
	}
	return err
}

// abort reports an error on which Raft would panic, and ends Raft's goroutine instead. That leaves its futures
// unanswered (see Node.await), so any other error must be returned.
func (s *logStore) abort(err error) error {
	s.failed(err)
	if s.running.Load() {
		runtime.Goexit()
	}
	return err
}

// checkSpace returns an error if the log cannot accept an entry now.
func (s *logStore) checkSpace() error {
	var b kv.Batch
	b.Note([]byte{entryPrefix}, nil)
	return s.db.Room(&b)
}

// oldestWriteAge returns how long the oldest pending write has been running.
func (s *logStore) oldestWriteAge() (longest time.Duration) {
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
