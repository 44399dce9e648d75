package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

// Layout. Every record has a one-byte key prefix for its kind (keys.go), and its value carries a format byte
// and a checksum (codec.go). A session's queue is a series of references, keyed by session number and
// sequence number. A message for one session, or a small one for a few, is stored inside its references. Any other
// is stored once, as a shared body, together with a list of its receivers.
//
// Commit path.
//
//   - A tx (tx.go) encodes each operation into a kv.Batch.
//   - Commit adds what follows from the operations: the deletion of shared bodies that lose their last
//     reference (tracker.go), and a new high-water mark for session numbers.
//   - The kv.Committer joins the batch with others, applies them in one write, and syncs if any of them
//     requires it.
//   - tx.finished runs on the committer's goroutine, in commit order, and calls the server's callback.
//
// Cleanup is asynchronous. Deleting a session writes a tombstone, and purge.go removes its records later.
// sweep.go collects the shared bodies that the tracker has missed.
//
// Reads (load.go, queue.go) go directly to the engine. They skip and count damaged records instead of failing
// (damage.go). check.go, salvage.go and backup.go serve the offline tools.

// Store is an mqtt.Store on one engine. After the engine has failed and been reopened, each transaction whose
// commit returned an error is in the store either completely or not at all. The server must rewrite whatever
// of that it still holds, and may reuse the same numbers.
type Store struct {
	opts      Options
	log       *slog.Logger
	committer *kv.Committer
	records   walker
	pool      sync.Pool // of *tx
	tracker   tracker
	counters  counters
	damage    damageLog
	purge     purge
	sweep     sweep
	fullness  fullness
	bodies    bodyCache

	space atomic.Pointer[kv.SpaceReporter] // the engine that was opened last, if it is one

	rangeDeletes bool          // DeleteRange is cheap
	raised       atomic.Bool   // formatVersion is known to be stored
	nextBody     atomic.Uint64 // the last number given to a body

	markMu      sync.Mutex
	highestMark uint64        // the highest session mark ever written
	sessionMark atomic.Uint64 // the stored high-water mark; session numbers below it may be used

	stateMu sync.Mutex
	failure error
	watch   func(error)

	stop chan struct{} // closed by Close
	once sync.Once
	wg   sync.WaitGroup
}

// New opens an engine with open and returns a Store over it. open is called
// again whenever the engine has failed. The error may match what open
// returned, kv.ErrLocked among them, and kv.ErrFormat for a store from
// another release.
func New(open func() (kv.KV, error), o Options) (*Store, error) {
	o = o.fill()
	s := &Store{opts: o, log: o.Logger.With("store", o.Name), stop: make(chan struct{})}
	s.tracker.limit = o.TrackedReferences / 2
	s.purge.wake = make(chan struct{}, 1)
	s.sweep.wake = make(chan struct{}, 1)
	commit := o.Commit
	commit.OnState = s.onState
	var err error
	if s.committer, err = kv.NewCommitter(s.trackSpace(sameStore(open)), commit); err != nil {
		return nil, err
	}
	s.records = walker{name: o.Name, from: s.committer, damaged: s.damaged}
	if err := s.prepare(); err != nil {
		return nil, errors.Join(err, s.committer.Close())
	}
	s.wg.Go(s.runPurge)
	s.wg.Go(s.runSweep)
	return s, nil
}

// sameStore makes open fail permanently if a later call finds a different, empty store: the
// files have been moved away, or the disk with them.
func sameStore(open func() (kv.KV, error)) func() (kv.KV, error) {
	opened := false
	return func() (kv.KV, error) {
		store, err := open()
		if err != nil || !opened {
			opened = opened || err == nil
			return store, err
		}
		if _, err := store.Get(keyVersion, nil); errors.Is(err, kv.ErrNotFound) {
			return nil, errors.Join(fmt.Errorf("%w: the data is gone and the store is now empty", kv.ErrFenced), store.Close())
		}
		return store, nil
	}
}

// prepare checks the format and finds the numbers to continue from.
func (s *Store) prepare() error {
	if err := s.checkVersion(); err != nil {
		return err
	}
	if err := s.committer.With(func(store kv.KV) { s.rangeDeletes = kv.DeletesRanges(store) }); err != nil {
		return err
	}
	// Body numbers are ordered by time, and above any that an earlier run has used.
	last := uint64(time.Now().UnixMicro())
	for _, prefix := range []byte{prefixBody, prefixReceivers} {
		from, to := prefixRange(prefix)
		key, err := s.records.lastKey(from, to)
		if err != nil {
			return err
		}
		if len(key) == numberKeySize {
			last = max(last, numberIn(key))
		}
	}
	s.nextBody.Store(last)
	return nil
}

// onState receives the engine's state from the committer.
func (s *Store) onState(err error) {
	if err != nil {
		// Their state may include writes that failed.
		s.tracker.reset()
		s.resetMark()
	}
	s.stateMu.Lock()
	before, watch := s.failure, s.watch
	if errors.Is(before, mqtt.ErrStoreLost) {
		s.stateMu.Unlock()
		return // that state is final
	}
	if errors.Is(err, kv.ErrFenced) {
		err = fmt.Errorf("%w: %w", mqtt.ErrStoreLost, err)
	}
	s.failure = err
	s.stateMu.Unlock()
	if s.opts.Commit.OnState != nil {
		s.opts.Commit.OnState(err)
	}
	again := err != nil && before != nil && err.Error() == before.Error() // another failed attempt to reopen it
	if watch != nil && !again {
		watch(err)
	}
}

// Watch implements mqtt.Store.
func (s *Store) Watch(f func(error)) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.watch = f
}

// Err implements mqtt.Store.
func (s *Store) Err() error {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	return s.failure
}

// Pending implements mqtt.Store.
func (s *Store) Pending() int64 { return s.committer.Pending() }

// PendingTransactions returns the number of commits that have not completed. Each holds memory besides its bytes.
func (s *Store) PendingTransactions() int64 { return s.committer.PendingSubmissions() }

// Waits returns how long the engine's current write has been running, 0 if there is none. A hung disk returns
// no error, and acknowledgments wait for it.
func (s *Store) Waits() time.Duration { return s.committer.Waits() }

var (
	_ mqtt.LimitedStore   = (*Store)(nil)
	_ mqtt.PendingCounter = (*Store)(nil)
	_ mqtt.SyncReporter   = (*Store)(nil)
)

// Full reports whether writes that need space are refused for lack of it.
func (s *Store) Full() bool { return s.fullness.full.Load() }

// Synced reports whether what is committed as synced survives a crash of the
// machine that the engine stores on.
func (s *Store) Synced() bool { return s.Durability() == kv.Disk }

// Durability returns what mqtt.StoreSynced currently guarantees with this engine: kv.Volatile for one that
// keeps nothing on disk.
func (s *Store) Durability() kv.Durability {
	d := kv.Volatile
	if err := s.committer.With(func(store kv.KV) { d = kv.DurabilityOf(store) }); err != nil {
		return kv.Volatile // it promises nothing while it is down
	}
	return d
}

// Snapshot writes a consistent copy of the live store into dir, which must not exist yet. It contains every
// transaction that completed before the call. The error matches errors.ErrUnsupported if the engine cannot
// make snapshots.
func (s *Store) Snapshot(dir string) error { return s.committer.Snapshot(dir) }

// Close implements mqtt.Store.
func (s *Store) Close() error {
	s.once.Do(func() { close(s.stop) })
	s.wg.Wait()
	return s.committer.Close()
}

// commitFailed translates the committer's error for the server.
func (s *Store) commitFailed(err error) error {
	s.tracker.reset()
	s.resetMark()
	if errors.Is(err, kv.ErrNoSpace) {
		s.markFull(err)
		s.sweep.hurry()
		return fmt.Errorf("%w: %w", mqtt.ErrStoreFull, err)
	}
	if errors.Is(err, kv.ErrNotTried) || errors.Is(err, kv.ErrClosed) {
		return fmt.Errorf("%w: %w", mqtt.ErrStoreDown, err)
	}
	return err
}

// resetMark makes the next session write store the high-water mark again. The lock makes it wait for a submit
// that has yet to publish the mark it wrote.
func (s *Store) resetMark() {
	s.markMu.Lock()
	defer s.markMu.Unlock()
	s.sessionMark.Store(0)
}

// await commits b and waits for the result.
func (s *Store) await(b *kv.Batch, level kv.Level) error {
	result := make(chan error, 1)
	s.committer.Submit(b, level, func(err error) { result <- err })
	return <-result
}

// pause waits and reports whether the store is still open then.
func (s *Store) pause(d time.Duration) bool {
	return retry.Wait(s.stop, d)
}

var (
	_ mqtt.Store            = (*Store)(nil)
	_ mqtt.StorePartsLoader = (*Store)(nil)
)
