package badger

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/linnetmq/linnet/hooks/storage/internal/health"
	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Badger writes its files through memory maps, and the system kills a process that does
// so on a full disk (SIGBUS). That cannot be caught in Badger's goroutines. So nothing
// may be written unless there is room for all that follows from it: a table for each
// log, and the tables that replace those of the first two levels.
const (
	defaultReserve = 32 << 20
	minReserve     = 8 << 20 // for files that grow in steps and are counted late
	copyStep       = 1 << 20 // a copy rechecks the free space after this many bytes
)

const logSuffix = ".mem"

// disk describes the disk that the reserve is measured on.
func (s *Store) disk(reserve int64) space.Disk {
	if reserve == 0 {
		reserve = defaultReserve
	}
	extra := uint64(max(reserve, minReserve))
	return space.Disk{
		Store:  s.dir,
		Copies: 3, // in a log, and twice if it is written in pieces
		Free:   func() (uint64, error) { return space.Free(s.dir) },
		Reserve: func() (store, remove uint64) {
			tables := s.toWrite()
			return tables + extra, tables + max(extra/4, minReserve)
		},
	}
}

// toWrite returns how many bytes Badger may write on its own, here and in a copy in
// progress.
func (s *Store) toWrite() uint64 { return toWrite(s.db, s.dir) + s.copying.Load() }

func toWrite(db *badger.DB, dir string) uint64 {
	bytes := space.Used(dir, logSuffix)
	for _, level := range db.Levels() {
		if level.Level == 0 || level.IsBaseLevel {
			bytes += uint64(level.Size)
		}
	}
	return bytes
}

// room returns an error unless the disk has space for a table for each log, which Badger writes when it is
// opened or closed, plus the given amount.
func room(dir string, extra uint64) error {
	return space.CheckFree(dir, space.Used(dir, logSuffix)+extra)
}

// roomForCopy aborts a copy in dir long before the store would have to refuse batches
// because of it.
func (s *Store) roomForCopy(db *badger.DB, dir string) error {
	copying := toWrite(db, dir)
	s.copying.Store(copying)
	return space.CheckFree(dir, s.toWrite()+copying+2*defaultReserve)
}

// collectValues reclaims the space of removed values in the value log, from files in
// which at least that share can be freed. The rest of the file is rewritten.
func (s *Store) collectValues(share float64) {
	for {
		free, err := space.Free(s.dir)
		if err == nil && free < s.toWrite()+minReserve+min(space.Used(s.dir, ".vlog"), 1<<30) {
			return
		}
		if s.db.RunValueLogGC(share) != nil { // nothing more to reclaim
			return
		}
	}
}

// reclaim frees space on a full disk.
func (s *Store) reclaim(context.Context) {
	if err := s.compact(); err != nil && time.Since(s.reclaimLogged) > time.Minute {
		s.reclaimLogged = time.Now()
		s.log.Error("cannot reclaim space from deleted records", "store", s.dir, "err", err)
	}
}

// Compact implements kv.Compacter, but blocks writers for part of the time.
func (s *Store) Compact() error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	return s.compact()
}

func (s *Store) compact() error {
	err := health.Guard(func() error {
		if free, err := space.Free(s.dir); err == nil && !s.canCompact(free) {
			return fmt.Errorf("%d free bytes are not enough to compact the store; delete more data, or free up disk space: %w", free, kv.ErrNoSpace)
		}
		return errors.Join(s.flush(), s.db.Flatten(1))
	})
	if err != nil {
		return fmt.Errorf("compact store %s: %w", s.dir, err)
	}
	s.collectValues(0.1)
	return nil
}

// entryOverhead is an upper bound on what a table needs for a key besides the key and its value.
const entryOverhead = 32

// canCompact reports whether free bytes are enough for compact. One small table may overlap all others,
// so a single step of Flatten may rewrite every live key before it deletes any file.
func (s *Store) canCompact(free uint64) bool {
	if free < s.toWrite()+minReserve {
		return false
	}
	needed := uint64(2 * minReserve) // the tables at both ends of a step may still have deleted keys
	if needed+space.Used(s.dir, ".sst")+space.Used(s.dir, logSuffix) <= free {
		return true
	}
	txn := s.db.NewTransaction(false)
	defer txn.Discard()
	it := txn.NewIterator(badger.IteratorOptions{})
	defer it.Close()
	threshold := s.db.Opts().ValueThreshold // larger values are in the value log
	for it.Rewind(); it.Valid() && needed <= free; it.Next() {
		needed += uint64(it.Item().KeySize()) + entryOverhead
		if size := it.Item().ValueSize(); size < threshold {
			needed += uint64(size)
		}
	}
	return needed <= free
}

// markPrefix is the prefix of the one key that flush writes and removes.
const markPrefix = 'f'

// flush makes Badger write the tables of its logs, and merge them with those of the
// next level. It does that only to remove a prefix, so there must be one.
func (s *Store) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	mark := []byte{markPrefix}
	if err := s.db.Update(func(txn *badger.Txn) error { return txn.Set(mark, nil) }); err != nil {
		return err
	}
	return s.db.DropPrefix(mark)
}

var _ kv.SpaceReporter = (*Store)(nil)

// SpaceLeft implements kv.SpaceReporter.
func (s *Store) SpaceLeft() (bytes int64, known bool) { return s.space.Left() }
