package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// entryVersion is the first byte of an entry's data; the batch follows. Any value other than
// this or entryFile means that a later release has written something else.
const entryVersion = 1

// errVersion is returned for what a later release has sent or written.
var errVersion = errors.New("this release does not support the data format; upgrade this node to the release that the other nodes run")

// state is the Raft FSM: this node's replica of the store. Log entries are applied in order, and may be
// applied again after a restart. That is safe, because entries only put and delete keys.
type state struct {
	dir    string // contains the directories listed below
	opts   pebble.Options
	failed func(error) // called with the reason when the replica becomes unusable

	mu     sync.RWMutex // held while the replica is replaced
	store  *pebble.Store
	broken error // set once an entry could not be applied

	fileChanges atomic.Uint64 // see files.go
	clusterID   atomic.Value  // a string; see loadClusterID
	checksums   checksummer
	free        atomic.Pointer[uint64]     // see freeSpace
	membership  atomic.Pointer[membership] // the last one that was applied since the start, or nil

	installs slowness.Meter // the disk writes for a snapshot from the leader, during which the log is idle
}

// Directories of a node.
const (
	logDir      = "log"
	stateDir    = "state"
	incomingDir = "incoming" // a replica from the leader, complete
	partSuffix  = ".part"    // marks a replica that is being received or sent
)

// Replica returns where the replica is in a node's directory. A store that is there before
// the cluster is founded becomes the initial state of all nodes.
func Replica(dir string) string { return filepath.Join(dir, stateDir) }

// Bootstrapped reports whether the node in dir belongs to a bootstrapped cluster. Until then, any store in dir is
// only a copy.
func Bootstrapped(dir string) (begun bool, err error) {
	dir = filepath.Join(dir, logDir)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	db, err := pebble.Open(pebble.Options{Dir: dir, Reserve: -1})
	if err != nil {
		return false, fmt.Errorf("open this node's Raft log: %w", err)
	}
	log := &logStore{db: db}
	if err = log.findEnds(); err == nil {
		begun, err = log.bootstrapped()
	}
	return begun, errors.Join(err, db.Close())
}

// HasJoined reports whether the node in dir has a cluster's data. Unlike Bootstrapped, it opens nothing, so the node
// may be running.
func HasJoined(dir string) bool {
	_, err := os.Stat(filepath.Join(Replica(dir), filePrefix+settingsKey))
	return err == nil
}

func openState(dir string, opts pebble.Options, failed func(error)) (*state, error) {
	opts.Replica, opts.Dir = true, Replica(dir)
	s := &state{dir: dir, opts: opts, failed: failed}
	store, err := pebble.Open(s.opts)
	s.store = store
	if err == nil {
		err = s.loadClusterID()
	}
	return s, err
}

// current returns the replica. If it is replaced later, its methods return kv.ErrClosed.
func (s *state) current() *pebble.Store {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.store
}

// freeSpace returns the free bytes on the replica's disk. While the replica is being replaced, it returns the last result
// instead of waiting, so that the node does not appear unreachable.
func (s *state) freeSpace() (free uint64, known bool) {
	if s.mu.TryRLock() {
		store := s.store
		s.mu.RUnlock()
		free, err := store.FreeSpace()
		if err != nil {
			return 0, false
		}
		s.free.Store(&free)
	}
	if last := s.free.Load(); last != nil {
		return *last, true
	}
	return 0, false
}

// hasData reports whether the replica has anything, or cannot be read.
func (s *state) hasData() (any bool) {
	err := s.current().Range(nil, nil, false, func(_, _ []byte) bool { any = true; return false })
	return any || err != nil
}

// Apply applies a committed entry. It cannot reject one, so any error is fatal for this node.
func (s *state) Apply(entry *raft.Log) any {
	err := s.broken
	if err == nil {
		err = s.apply(entry)
	}
	if err != nil && s.broken == nil {
		s.broken = fmt.Errorf("apply log entry %d: %w", entry.Index, err)
		s.failed(s.broken)
	}
	return s.broken
}

func (s *state) apply(entry *raft.Log) error {
	data := entry.Data
	if len(data) > 0 && data[0] == entryFile {
		return s.putFile(entry.Index, data[1:])
	}
	if len(data) == 0 || data[0] != entryVersion {
		return errVersion
	}
	b := getScratch()
	defer scratches.Put(b)
	if err := b.UnmarshalBatch(data[1:]); err != nil {
		return err
	}
	return s.current().Apply(&b.Batch, false)
}

// membership is a committed list of nodes.
type membership struct {
	index uint64
	nodes raft.Configuration
}

// StoreConfiguration applies a membership entry. It also makes Raft count those as applied, so that a snapshot may follow one.
func (s *state) StoreConfiguration(index uint64, nodes raft.Configuration) {
	s.membership.Store(&membership{index, nodes})
}

// Snapshot starts a snapshot, after which the log up to this point can be discarded.
func (s *state) Snapshot() (raft.FSMSnapshot, error) {
	return (*flush)(s), s.broken
}

// flush implements raft.FSMSnapshot. The replica itself is the snapshot, once it is flushed to disk.
type flush state

// Persist writes what is in memory to the replica's files.
func (f *flush) Persist(sink raft.SnapshotSink) error {
	if err := (*state)(f).current().Flush(); err != nil {
		return err
	}
	return sink.Close()
}

// Release has nothing to release.
func (*flush) Release() {}

// Restore replaces the replica with the one received from the leader. It ignores the reader, because sink has
// already unpacked the data into incomingDir.
func (s *state) Restore(io.ReadCloser) error {
	err := s.replace()
	if err == nil {
		err = s.loadClusterID()
	}
	if err != nil {
		err = fmt.Errorf("replace replica: %w", err)
		s.failed(err)
	}
	return err
}

func (s *state) replace() error {
	defer s.installs.Begin().End()
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.store.Close()
	if err == nil {
		err = install(s.dir)
	}
	s.fileChanges.Add(1)
	if err != nil {
		return err
	}
	received, err := pebble.Open(s.opts)
	if err == nil { // otherwise the closed one stays, for those who call current
		s.store = received
	}
	return err
}

// install replaces the replica in dir with the received one, if there is one.
func install(dir string) error {
	incoming, present := filepath.Join(dir, incomingDir), filepath.Join(dir, stateDir)
	if _, err := os.Stat(incoming); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.RemoveAll(present); err != nil {
		return err
	}
	if err := os.Rename(incoming, present); err != nil {
		return err
	}
	return wholefile.SyncDir(dir)
}

func (s *state) close() error {
	s.checksums.wg.Wait()
	return s.current().Close()
}

var (
	_ raft.FSM                = (*state)(nil)
	_ raft.ConfigurationStore = (*state)(nil)
)
