package pebble

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage/internal/gate"
	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/waitlock"
)

// Store wraps Pebble so that a failing or full disk never takes the process down:
//
//   - Every file operation goes through the fence (fence.go), which blocks Pebble's goroutines forever at the
//     first write error. Any Pebble call that may write therefore runs on its own goroutine, while the caller
//     also watches fence.down (apply.go, runFenced).
//   - A space.Guard rejects writes before the disk is full. A ballast file keeps space for deletions
//     (ballast.go), and compactions stop short of the reserve (compaction_guard.go).
//   - The write-ahead log is preallocated (log.go), and checked at Open so that damage is not mistaken for a
//     torn tail (logchunks.go).
//
// salvage.go and rebuild.go recover a store that no longer opens. deadranges.go and trim.go release the space
// of deleted ranges early, and smalltables.go limits the number of files.

// Store is a kv.KV in a directory of its own.
type Store struct {
	opts   Options
	db     *pebble.DB
	fence  *fence
	events *events
	lock   *pebble.Lock
	gate   gate.Gate
	space  *space.Guard
	// ballast reserves space for when the disk is full.
	ballast *ballast

	mu      waitlock.Mutex // one Apply at a time; guards the batches
	batch   *pebble.Batch
	indexed *pebble.Batch      // for batches that delete ranges
	lanes   lanes              // see fillBatch
	work    chan *pebble.Batch // to writer; unbuffered
	results chan error         // from writer; capacity 1, in case the caller has gone
	writer  chan struct{}      // closed when the writer has returned

	earlyFlushes int // guarded by mu; see releaseOutgrownBuffers

	trimming sync.Mutex // one Trim at a time; taken before mu

	dead      deadRanges
	reclaimer chan struct{} // closed when reclaiming has ended
	stop      func()        // stops the reclaiming
}

// Open opens the store in o.Dir, or creates a new one. The error may match
// kv.ErrLocked, kv.ErrFormat, *kv.CorruptError with the damaged file, and file
// system errors.
func Open(o Options) (*Store, error) {
	o, err := o.fill()
	if err != nil {
		return nil, err
	}
	lock, err := prepare(o)
	if err != nil {
		return nil, err
	}
	s, err := openLocked(o, lock)
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return s, nil
}

// openLocked opens the store while the directory's lock is held.
func openLocked(o Options, lock *pebble.Lock) (*Store, error) {
	version, err := storeFormat(o)
	if err != nil {
		return nil, err
	}
	makeRoom(o)
	warnOfManifest(o)
	if err := checkLog(o); err != nil {
		return nil, err
	}
	s, err := openOnce(o, lock)
	if err != nil || version >= int(formatVersion) {
		return s, err
	}
	// Pebble begins its log before it raises the format, so this session's log
	// would lack what tells damage from a torn tail. The next one has it.
	if err := s.shut(); err != nil {
		return nil, openError(o, err)
	}
	return openOnce(o, lock)
}

func openOnce(o Options, lock *pebble.Lock) (*Store, error) {
	reserve := newBallast(o)
	f := newFence(o)
	f.FS = vfs.OnDiskFull(o.FS, func() { reserve.release() }) // the write is then retried
	e := &events{log: o.Logger, fence: f}
	db, err := openEngine(o, f, e)
	if err != nil {
		f.abandon()
		return nil, openError(o, err)
	}
	s := &Store{
		opts: o, db: db, fence: f, events: e, lock: lock, batch: db.NewBatch(), indexed: db.NewIndexedBatch(),
		work: make(chan *pebble.Batch), results: make(chan error, 1), writer: make(chan struct{}),
		ballast: reserve, reclaimer: make(chan struct{}),
		dead: deadRanges{wake: make(chan struct{}, 1), byRun: make(map[string]keySpan)},
	}
	s.space = space.NewGuard(s.disk())
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	go s.write() //arch:ok ends at Close, or is held by the fence: then Close does not wait
	go func() {  //arch:ok as above
		defer close(s.reclaimer)
		var dead sync.WaitGroup
		dead.Go(func() { s.compactDeadRanges(ctx) })
		s.space.Reclaim(ctx, s.reclaim)
		dead.Wait()
	}()
	return s, nil
}

// openEngine runs Pebble's Open on another goroutine, since the fence may block it forever.
func openEngine(o Options, f *fence, e *events) (*pebble.DB, error) {
	type opened struct {
		db  *pebble.DB
		err error
	}
	result := make(chan opened, 1)
	go func() { //arch:ok ends with pebble.Open, or is held by the fence
		db, err := pebble.Open(o.Dir, o.engine(f, e))
		result <- opened{db, err}
	}()
	select {
	case r := <-result:
		return r.db, r.err
	case <-f.down:
		return nil, f.err()
	}
}

// Get implements kv.KV.
func (s *Store) Get(key, dst []byte) ([]byte, error) {
	if err := s.enter(); err != nil {
		return dst, err
	}
	defer s.gate.Leave()
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return dst, kv.ErrNotFound
	}
	if err != nil {
		return dst, s.readError(bytes.Clone(key), err)
	}
	got := append(dst, value...)
	if err := closer.Close(); err != nil {
		return dst, s.readError(bytes.Clone(key), err)
	}
	return got, nil
}

// Range implements kv.KV; it sees the state as of the call.
func (s *Store) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) (err error) {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	it, err := s.db.NewIter(bounds(from, to))
	if err != nil {
		return s.readError(nil, err)
	}
	var last []byte
	defer func() {
		if closed := it.Close(); err == nil && closed != nil {
			err = s.readError(last, closed)
		}
	}()
	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return s.readError(bytes.Clone(it.Key()), err)
		}
		if !fn(it.Key(), value) {
			return nil
		}
	}
	if err := it.Error(); err != nil {
		return s.readError(last, err)
	}
	return nil
}

func bounds(from, to []byte) *pebble.IterOptions {
	o := new(pebble.IterOptions)
	if len(from) > 0 {
		o.LowerBound = from
	}
	if len(to) > 0 {
		o.UpperBound = to
	}
	return o
}

// enter lets a reader in unless the store is closed or has failed.
func (s *Store) enter() error { return s.gate.EnterUnless(s.fence.err) }

// Err returns why the store has failed, or nil. That may happen between calls, as in a compaction.
func (s *Store) Err() error { return s.fence.err() }

// Close implements kv.KV. A store that has failed is abandoned rather than
// closed: nothing more is written, and the lock is released when calls in
// progress have returned from the operating system.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return nil
	}
	return errors.Join(s.shut(), s.lock.Close())
}

// shut closes or abandons the engine. No call is in progress, and the directory lock is held.
func (s *Store) shut() error {
	close(s.work) // nobody sends: the gate is closed
	close(s.fence.compactions.closing)
	s.stop()
	var err error
	if s.fence.err() == nil {
		err = s.closeEngine()
	}
	if s.fence.err() != nil {
		s.fence.abandon()
	} else {
		s.fence.end()
	}
	return err
}

// closeEngine closes Pebble on another goroutine, since the fence may block it forever.
func (s *Store) closeEngine() error {
	result := make(chan error, 1)
	go func() { //arch:ok ends with Pebble's Close, or is held by the fence
		<-s.writer
		<-s.reclaimer
		result <- errors.Join(s.batch.Close(), s.indexed.Close(), s.db.Close())
	}()
	select {
	case err := <-result:
		if err != nil {
			return fmt.Errorf("close store %s: %w", s.opts.Dir, err)
		}
		return nil
	case <-s.fence.down:
		return s.fence.err()
	}
}

// Snapshot implements kv.Snapshotter: files are linked where the file system
// can, copied where not.
func (s *Store) Snapshot(dir string) error {
	if s.fence.inside(dir) {
		return fmt.Errorf("snapshot store %s: %s is inside the store directory", s.opts.Dir, dir)
	}
	return s.runFenced("snapshot", func() error {
		if s.opts.Replica { // it has no log to copy
			if err := s.db.Flush(); err != nil {
				return err
			}
		}
		return s.db.Checkpoint(filepath.Clean(dir), pebble.WithFlushedWAL())
	})
}

// Compact implements kv.Compacter.
func (s *Store) Compact() error {
	return s.runFenced("compact", func() error { return s.compact(context.Background()) })
}

// Flush returns when all that was applied before is in tables on the disk. A store with
// a log never needs this.
func (s *Store) Flush() error { return s.runFenced("flush", s.db.Flush) }

// runFenced runs do on another goroutine, because it may take long or be blocked by the fence forever. It
// returns early if the store fails.
func (s *Store) runFenced(what string, do func() error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	return s.awaitFenced(what, do)
}

// awaitFenced is runFenced for a caller that has already entered the gate.
func (s *Store) awaitFenced(what string, do func() error) error {
	result := make(chan error, 1)
	go func() { result <- do() }() //arch:ok ends with do, or is held by the fence
	select {
	case err := <-result:
		if err != nil {
			return fmt.Errorf("%s store %s: %w", what, s.opts.Dir, err)
		}
		return nil
	case <-s.fence.down:
		return s.fence.err()
	}
}

// compact drops what was removed, in all tables.
func (s *Store) compact(ctx context.Context) error {
	return s.db.Compact(ctx, []byte{0}, bytes.Repeat([]byte{0xff}, 32), true)
}

// Stats implements kv.Stater.
func (s *Store) Stats() kv.Stats {
	var m *pebble.Metrics
	var queues uint64
	read := func() error { m, queues = s.db.Metrics(), s.queueBytes(); return nil } // it waits for a write, which may hang forever
	if s.runFenced("read statistics of", read) != nil {
		return kv.Stats{}
	}
	return kv.Stats{
		DiskBytes:        m.DiskSpaceUsage(),
		QueueBytes:       queues,
		MemoryBytes:      m.MemTable.Size + uint64(m.BlockCache.Size),
		Corruptions:      s.events.corruptions.Load(),
		BackgroundErrors: s.events.background.Load(),
	}
}

var _ kv.RangeDeleter = (*Store)(nil)

// DeletesRanges returns true: a range is one record until it is compacted.
func (s *Store) DeletesRanges() bool { return true }

// FreeSpace implements kv.FreeSpacer.
func (s *Store) FreeSpace() (uint64, error) {
	usage, err := s.opts.FS.GetDiskUsage(s.opts.Dir)
	if errors.Is(err, vfs.ErrUnsupported) {
		return 0, errors.ErrUnsupported
	}
	return usage.AvailBytes, err
}

var (
	_ kv.KV          = (*Store)(nil)
	_ kv.Snapshotter = (*Store)(nil)
	_ kv.Stater      = (*Store)(nil)
	_ kv.Compacter   = (*Store)(nil)
	_ kv.FreeSpacer  = (*Store)(nil)
)
