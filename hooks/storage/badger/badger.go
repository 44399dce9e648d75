// Package badger is the kv engine over Badger: an alternative to the default one
// for those who already run and back up Badger. It takes more memory, and on an
// internal inconsistency Badger exits the process, which cannot be prevented.
// Only cmd/linnet/internal/serve and users of the library import it.
package badger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/linnetmq/linnet/hooks/storage/internal/gate"
	"github.com/linnetmq/linnet/hooks/storage/internal/health"
	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/syserr"
)

// Badger refuses keys with a prefix of its own, so all of ours get one too.
const (
	dataPrefix = 'd'
	redoPrefix = 'r'
)

var redoKey = []byte{redoPrefix}

// collectEvery is how often the value log is garbage collected.
const collectEvery = 5 * time.Minute

// Options configures a Store. Zero fields mean the default.
type Options struct {
	Dir       string // required; created if missing
	CacheSize int64  // block cache in bytes; 16 MiB

	// Reserve is the free space to keep in addition to what Badger needs to write its
	// tables (up to a few hundred MiB). Below it, batches that store anything are
	// refused with kv.ErrNoSpace; below a quarter of it, so are batches that only
	// remove. Default 32 MiB, minimum 8 MiB.
	Reserve int64

	Logger *slog.Logger // nil: none
}

// Store is a kv.KV in a Badger directory. Every Apply is durable: Badger's own
// sync does not cover what it has moved to another write buffer.
//
// A batch with more operations than one Badger transaction holds (a few hundred
// thousand, or 9 MiB not counting values above 1 MiB) is written whole first and
// then applied in pieces: a crash cannot split it, but a reader may see it half
// done.
type Store struct {
	dir     string
	db      *badger.DB
	gate    gate.Gate
	health  health.Health
	log     *slog.Logger
	mu      sync.Mutex // one Apply at a time; guards space
	space   *space.Guard
	copying atomic.Uint64       // bytes that Snapshot may still write
	ctx     context.Context     // canceled by Close
	stop    *context.CancelFunc // behind a pointer, to keep Store comparable
	wg      sync.WaitGroup

	reclaimLogged time.Time // when reclaim last logged an error; only it uses this
}

// Open opens the store in o.Dir, or creates a new one. The error may match
// kv.ErrLocked, *kv.CorruptError and file system errors.
func Open(o Options) (*Store, error) {
	if o.Dir == "" {
		return nil, errors.New("badger options: Dir is empty")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	db, err := openDB(o)
	if err != nil {
		return nil, openError(o.Dir, err)
	}
	s := &Store{dir: o.Dir, db: db, log: o.Logger}
	s.space = space.NewGuard(s.disk(o.Reserve))
	if err := s.redo(); err != nil {
		return nil, errors.Join(fmt.Errorf("open store %s: %w", o.Dir, err), db.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	s.ctx, s.stop = ctx, &stop
	s.wg.Go(s.collect)
	s.wg.Go(func() { s.space.Reclaim(s.ctx, s.reclaim) })
	return s, nil
}

func openDB(o Options) (db *badger.DB, err error) {
	if o.CacheSize <= 0 {
		o.CacheSize = 16 << 20
	}
	engine := badger.DefaultOptions(o.Dir).
		WithSyncWrites(true).
		WithDetectConflicts(false).
		WithMetricsEnabled(false).
		WithCompression(options.None).
		WithBlockCacheSize(o.CacheSize).
		WithNumCompactors(2).
		WithLogger(nil)
	if err := room(o.Dir, minReserve); err != nil {
		return nil, err
	}
	err = health.Guard(func() error { db, err = badger.Open(engine); return err })
	return db, err
}

func openError(dir string, err error) error {
	if strings.Contains(err.Error(), "Another process is using") || strings.Contains(err.Error(), "directory lock") {
		return fmt.Errorf("open store: %s is in use by this or another linnet process; stop that process or choose another directory: %w", dir, kv.ErrLocked)
	}
	for _, cause := range []error{fs.ErrPermission, syserr.EROFS} { // Badger keeps only their text
		if before, found := strings.CutSuffix(err.Error(), cause.Error()); found {
			err = fmt.Errorf("%s%w", before, cause)
		}
	}
	return fmt.Errorf("open store %s: %w", dir, damage(dir, nil, err))
}

// damage converts Badger's corruption errors to a CorruptError. Badger does not
// name the file, so the directory is used instead.
func damage(dir string, key []byte, err error) error {
	if d, ok := errors.AsType[*kv.CorruptError](err); ok {
		return &kv.CorruptError{File: dir, Key: bytes.Clone(key), Err: d.Err}
	}
	if errors.Is(err, y.ErrChecksumMismatch) || strings.Contains(err.Error(), "checksum") || strings.Contains(err.Error(), "has bad magic") {
		return &kv.CorruptError{File: dir, Key: bytes.Clone(key), Err: err}
	}
	return err
}

// collect garbage collects the value log periodically. It is started by Open and stopped by Close.
func (s *Store) collect() {
	ticker := time.NewTicker(collectEvery)
	defer ticker.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-ticker.C:
		}
		s.collectValues(0.5)
	}
}

// Get implements kv.KV.
func (s *Store) Get(key, dst []byte) ([]byte, error) {
	if err := s.enter(); err != nil {
		return dst, err
	}
	defer s.gate.Leave()
	got := dst
	err := health.Guard(func() error {
		return s.db.View(func(txn *badger.Txn) error {
			item, err := txn.Get(dataKey(key))
			if err != nil {
				return err
			}
			return item.Value(func(v []byte) error { got = append(dst, v...); return nil })
		})
	})
	if errors.Is(err, badger.ErrKeyNotFound) {
		return dst, kv.ErrNotFound
	}
	if err != nil {
		return dst, fmt.Errorf("read store: %w", damage(s.dir, key, err))
	}
	return got, nil
}

// Range implements kv.KV; it sees the state as of the call.
func (s *Store) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	txn := s.db.NewTransaction(false)
	defer txn.Discard()
	o := badger.IteratorOptions{Reverse: reverse, PrefetchValues: true, PrefetchSize: 64}
	if !reverse { // Badger reads ahead to the next keys that exist, over all deleted ones, unless a prefix stops it
		o.Prefix = dataKey(commonPrefix(from, to))
	}
	it := txn.NewIterator(o)
	defer it.Close()
	advance := func() { seek(it, from, to, reverse) }
	var k, value []byte
	for {
		// Only Badger is guarded: a panic in fn is the caller's.
		err := health.Guard(func() (err error) {
			advance()
			if k = nil; it.Valid() {
				k = it.Item().Key()
				value, err = it.Item().ValueCopy(value[:0])
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("read store: %w", damage(s.dir, bytes.TrimPrefix(k, []byte{dataPrefix}), err))
		}
		if k == nil || k[0] != dataPrefix || !inside(k[1:], from, to) || !fn(k[1:], value) {
			return nil
		}
		advance = it.Next
	}
}

func dataKey(key []byte) []byte {
	return append(append(make([]byte, 0, len(key)+1), dataPrefix), key...)
}

// commonPrefix returns the prefix that all keys in [from, to) share.
func commonPrefix(from, to []byte) []byte {
	n := 0
	for n < min(len(from), len(to)) && from[n] == to[n] {
		n++
	}
	if n == len(to)-1 && n < len(from) && to[n] == from[n]+1 {
		n++ // to is the first key after those that have this byte too
	}
	return from[:n]
}

// seek puts the iterator on the first key of the range.
func seek(it *badger.Iterator, from, to []byte, reverse bool) {
	switch {
	case !reverse:
		it.Seek(dataKey(from))
	case len(to) == 0:
		it.Seek([]byte{dataPrefix + 1})
		if it.Valid() && it.Item().Key()[0] != dataPrefix {
			it.Next()
		}
	default:
		it.Seek(dataKey(to))
		if it.Valid() && bytes.Equal(it.Item().Key()[1:], to) {
			it.Next()
		}
	}
}

func inside(k, from, to []byte) bool {
	return bytes.Compare(k, from) >= 0 && (len(to) == 0 || bytes.Compare(k, to) < 0)
}

func (s *Store) enter() error { return s.gate.EnterUnless(s.health.Err) }

// Close implements kv.KV, except that after a failure Badger still tries to write
// what it holds in memory: it has no other way to release the directory. On a full
// disk that is left to the next Open, in another process.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return nil
	}
	(*s.stop)()
	s.wg.Wait()
	if err := room(s.dir, 0); err != nil {
		return fmt.Errorf("close store %s: %w", s.dir, err)
	}
	return health.Guard(s.db.Close)
}

// Snapshot implements kv.Snapshotter.
func (s *Store) Snapshot(dir string) error {
	if err := os.Mkdir(dir, 0o750); err != nil {
		return fmt.Errorf("snapshot store: %w", err)
	}
	target, err := openDB(Options{Dir: dir})
	if err != nil {
		return fmt.Errorf("snapshot store: %w", err)
	}
	batch := target.NewWriteBatch()
	defer batch.Cancel()
	defer s.copying.Store(0)
	var failed error
	unchecked := copyStep // check the free space right away
	err = s.Range(nil, nil, false, func(k, v []byte) bool {
		if unchecked += len(k) + len(v); unchecked > copyStep {
			if failed, unchecked = s.roomForCopy(target, dir), 0; failed != nil {
				return false
			}
		}
		failed = batch.Set(dataKey(k), bytes.Clone(v))
		return failed == nil
	})
	if err = errors.Join(err, failed); err == nil {
		err = batch.Flush()
	}
	if err = errors.Join(err, target.Close()); err != nil {
		return fmt.Errorf("snapshot store: %w", err)
	}
	return nil
}

// Stats implements kv.Stater.
func (s *Store) Stats() kv.Stats {
	if s.enter() != nil {
		return kv.Stats{}
	}
	defer s.gate.Leave()
	return kv.Stats{DiskBytes: space.Used(s.dir, "")}
}

var (
	_ kv.KV          = (*Store)(nil)
	_ kv.Snapshotter = (*Store)(nil)
	_ kv.Stater      = (*Store)(nil)
	_ kv.Compacter   = (*Store)(nil)
)
