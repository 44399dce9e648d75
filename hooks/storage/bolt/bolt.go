// Package bolt is the kv engine over bbolt: one file, a simple and stable format, and half to a quarter of
// the default engine's speed. It is for stores that must be one file, or small. Only
// cmd/linnet/internal/serve and users of the library import it.
package bolt

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/linnetmq/linnet/hooks/storage/internal/gate"
	"github.com/linnetmq/linnet/hooks/storage/internal/health"
	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

const fileName = "linnet.bolt"

var bucketName = []byte("kv")

// Options configures a Store.
type Options struct {
	Dir string // required; created if missing. The store is one file in it.

	// Reserve is the free space to keep, on the disk and in the file. Below it, batches
	// that store anything are refused with kv.ErrNoSpace; below a quarter of it, so are
	// batches that only remove. Default 16 MiB; negative for none.
	Reserve int64
}

const defaultReserve = 16 << 20

// Store is a kv.KV in one bbolt file. Every Apply is durable: bbolt's commit
// without a sync could leave a damaged file behind, not only an older one.
type Store struct {
	path   string
	db     *bbolt.DB
	gate   gate.Gate
	health health.Health
	mu     sync.Mutex // one Apply at a time; guards space
	space  *space.Guard
}

// Open opens the store in o.Dir, or creates a new one. The error may match
// kv.ErrLocked, kv.ErrFormat, *kv.CorruptError and file system errors.
func Open(o Options) (*Store, error) {
	if o.Dir == "" {
		return nil, errors.New("bolt options: Dir is empty")
	}
	if err := os.MkdirAll(o.Dir, 0o750); err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	if o.Reserve == 0 {
		o.Reserve = defaultReserve
	}
	s := &Store{path: filepath.Join(o.Dir, fileName)}
	s.space = space.NewGuard(s.disk(uint64(max(o.Reserve, 0))))
	err := health.Guard(func() (err error) {
		s.db, err = bbolt.Open(s.path, 0o640, &bbolt.Options{Timeout: time.Millisecond, FreelistType: bbolt.FreelistMapType})
		if err != nil || s.hasBucket() {
			return err // an existing store opens even on a full disk
		}
		return s.db.Update(func(tx *bbolt.Tx) error {
			_, err := tx.CreateBucket(bucketName)
			return err
		})
	})
	if err != nil {
		if s.db != nil {
			err = errors.Join(err, s.db.Close())
		}
		return nil, s.openError(err)
	}
	return s, nil
}

func (s *Store) hasBucket() (there bool) {
	err := s.db.View(func(tx *bbolt.Tx) error {
		there = tx.Bucket(bucketName) != nil
		return nil
	})
	return err == nil && there
}

// disk describes the disk that the reserve is measured on. Deleting frees space in the file, not on the disk.
func (s *Store) disk(reserve uint64) space.Disk {
	return space.Disk{
		Store:   s.path,
		Reserve: func() (store, remove uint64) { return reserve, reserve / 4 },
		Free: func() (uint64, error) {
			free, err := space.Free(filepath.Dir(s.path))
			pages := s.db.Stats()
			return free + uint64(pages.FreePageN+pages.PendingPageN)*uint64(s.db.Info().PageSize), err
		},
	}
}

func (s *Store) openError(err error) error {
	if errors.Is(err, bolterrors.ErrTimeout) {
		return fmt.Errorf("open store: %s is in use by this or another linnet process; stop that process or choose another directory: %w", s.path, kv.ErrLocked)
	}
	if errors.Is(err, bolterrors.ErrVersionMismatch) {
		return fmt.Errorf("open store %s: %w: %w", s.path, kv.ErrFormat, err)
	}
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) {
		return fmt.Errorf("open store: %w", &kv.CorruptError{File: s.path, Err: err})
	}
	return fmt.Errorf("open store %s: %w", s.path, s.damage(nil, err))
}

// Apply implements kv.KV, always durably.
func (s *Store) Apply(b *kv.Batch, _ bool) error {
	if err := b.Err(); err != nil {
		return err
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	if b.Len() == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.space.Refuse(b); err != nil {
		return err
	}
	err := health.Guard(func() error {
		return s.db.Update(func(tx *bbolt.Tx) error { return apply(tx.Bucket(bucketName), b) })
	})
	if err != nil {
		return s.health.Fail(fmt.Errorf("commit to store %s: %w", s.path, s.damage(nil, err)))
	}
	return nil
}

func apply(bucket *bbolt.Bucket, b *kv.Batch) (err error) {
	for op := range b.Ops() {
		switch op.Kind {
		case kv.Put:
			err = bucket.Put(op.Key, op.Value)
		case kv.Delete:
			err = bucket.Delete(op.Key)
		case kv.DeleteRange:
			err = deleteRange(bucket, op.Key, op.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteRange collects keys before it deletes them: deleting through a cursor skips keys.
func deleteRange(bucket *bbolt.Bucket, from, to []byte) error {
	for {
		var keys [][]byte
		c := bucket.Cursor()
		for k, _ := c.Seek(from); k != nil && bytes.Compare(k, to) < 0 && len(keys) < 4096; k, _ = c.Next() {
			keys = append(keys, bytes.Clone(k))
		}
		for _, k := range keys {
			if err := bucket.Delete(k); err != nil {
				return err
			}
		}
		if len(keys) < 4096 {
			return nil
		}
	}
}

// Get implements kv.KV.
func (s *Store) Get(key, dst []byte) ([]byte, error) {
	got, found := dst, false
	err := s.view(func(bucket *bbolt.Bucket) error {
		if len(key) == 0 {
			return nil
		}
		if v := bucket.Get(key); v != nil {
			got, found = append(dst, v...), true
		}
		return nil
	})
	if err != nil {
		return dst, s.damage(key, err)
	}
	if !found {
		return dst, kv.ErrNotFound
	}
	return got, nil
}

// Range implements kv.KV. It reads in chunks and calls fn between its transactions: one that is kept open
// would block the writer when the file grows, and a second one inside fn would then block forever.
func (s *Store) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	p := rangeChunk{from: bytes.Clone(from), to: bytes.Clone(to), reverse: reverse}
	for more := true; more; {
		p.reset()
		if err := s.view(func(bucket *bbolt.Bucket) error { more = p.read(bucket.Cursor()); return nil }); err != nil {
			return s.damage(nil, err)
		}
		if !p.visit(fn) {
			return nil
		}
	}
	return nil
}

func (s *Store) view(read func(*bbolt.Bucket) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	return health.Guard(func() error {
		return s.db.View(func(tx *bbolt.Tx) error { return read(tx.Bucket(bucketName)) })
	})
}

func (s *Store) enter() error { return s.gate.EnterUnless(s.health.Err) }

// damage names file and key in a CorruptError and leaves other errors alone.
func (s *Store) damage(key []byte, err error) error {
	if d, ok := errors.AsType[*kv.CorruptError](err); ok {
		return &kv.CorruptError{File: s.path, Key: bytes.Clone(key), Err: d.Err}
	}
	return err
}

// Close implements kv.KV.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return nil
	}
	return s.db.Close()
}

// Snapshot implements kv.Snapshotter.
func (s *Store) Snapshot(dir string) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	if err := space.CheckFree(filepath.Dir(dir), s.Stats().DiskBytes+defaultReserve); err != nil {
		return fmt.Errorf("snapshot store: %w", err)
	}
	if err := os.Mkdir(dir, 0o750); err != nil {
		return fmt.Errorf("snapshot store: %w", err)
	}
	return s.db.View(func(tx *bbolt.Tx) error { return copyFile(tx, filepath.Join(dir, fileName)) })
}

func copyFile(tx *bbolt.Tx, path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return fmt.Errorf("snapshot store: %w", err)
	}
	if _, err := tx.WriteTo(f); err != nil {
		return errors.Join(fmt.Errorf("snapshot store: %w", err), f.Close())
	}
	return errors.Join(f.Sync(), f.Close())
}

// Stats implements kv.Stater.
func (s *Store) Stats() kv.Stats {
	info, err := os.Stat(s.path)
	if err != nil {
		return kv.Stats{}
	}
	return kv.Stats{DiskBytes: uint64(info.Size())}
}

var (
	_ kv.KV          = (*Store)(nil)
	_ kv.Snapshotter = (*Store)(nil)
	_ kv.Stater      = (*Store)(nil)
)

var _ kv.SpaceReporter = (*Store)(nil)

// SpaceLeft implements kv.SpaceReporter.
func (s *Store) SpaceLeft() (bytes int64, known bool) { return s.space.Left() }
