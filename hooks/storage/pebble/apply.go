package pebble

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Apply implements kv.KV. It also allows concurrent callers, which take turns.
func (s *Store) Apply(b *kv.Batch, durable bool) error {
	if err := b.Err(); err != nil {
		return err
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.fence.err(); err != nil { // the previous caller has failed, and left no batch
		return err
	}
	if !s.opts.Replica {
		if err := s.space.Refuse(b); err != nil {
			return err
		}
	}
	if s.events.flushed.Swap(false) {
		if err := s.mergeSmallTables(); err != nil {
			return err
		}
		if err := s.releaseOutgrownBuffers(); err != nil {
			return err
		}
	}
	return s.applyLocked(b, durable)
}

// applyLocked commits a batch that has been admitted. The caller holds s.mu.
func (s *Store) applyLocked(b *kv.Batch, durable bool) error {
	batch, err := s.fillBatch(b)
	if err != nil {
		return s.abandonBatch(fmt.Errorf("fill batch: %w", err))
	}
	if batch.Empty() {
		return nil
	}
	if err := s.commit(batch, durable); err != nil {
		s.batch, s.indexed = nil, nil // the writer may still read it, and nobody writes again
		return err
	}
	if batch == s.indexed && !s.opts.Sequential {
		s.dead.add(b)
	}
	if s.opts.Replica {
		s.space.Applied(b)
	}
	batch.Reset()
	return nil
}

// abandonBatch fails the handle with err, because there is no way to reliably empty a batch.
func (s *Store) abandonBatch(err error) error {
	s.fence.fail(err)
	s.batch, s.indexed = nil, nil
	return s.fence.err()
}

// fillBatch converts b to a Pebble batch, an indexed one if that is needed.
func (s *Store) fillBatch(b *kv.Batch) (batch *pebble.Batch, err error) {
	batch = s.batch
	for op := range b.Ops() {
		switch op.Kind {
		case kv.DeleteRange:
			if batch != s.indexed { // to see what has been put so far
				err = s.indexed.Apply(batch, nil)
				batch.Reset()
				batch = s.indexed
			}
			if err == nil {
				err = s.lanes.flush(batch)
			}
			if err == nil {
				err = deleteRange(batch, op.Key, op.Value)
			}
		default:
			err = s.lanes.add(batch, op)
		}
		if err != nil {
			return nil, err
		}
	}
	return batch, s.lanes.flush(batch)
}

// add adds a Put or a Delete.
func add(batch *pebble.Batch, op kv.Op) error {
	if op.Kind == kv.Delete {
		return batch.Delete(op.Key, nil)
	}
	return batch.Set(op.Key, op.Value, nil)
}

// A range with more keys or bytes than these is deleted with a single record, without reading the rest.
const (
	rangeKeys  = 1000
	rangeBytes = 4 << 20
)

// deleteRange deletes key by key unless there are too many: each range deletion
// in the write buffer makes reads slower, and a hundred thousand of them that
// overlap make one read take minutes.
func deleteRange(batch *pebble.Batch, from, to []byte) error {
	it, err := batch.NewIter(bounds(from, to))
	if err != nil {
		return err
	}
	var keys []byte
	var ends []int
	size, large := 0, false
	for ok := it.First(); ok && !large; ok = it.Next() {
		keys = append(keys, it.Key()...)
		ends = append(ends, len(keys))
		value := it.LazyValue()
		size += value.Len()
		large = len(ends) > rangeKeys || size > rangeBytes
	}
	if it.Close() != nil || large { // a damaged range can still be deleted
		return batch.DeleteRange(from, to, nil)
	}
	start := 0
	for _, end := range ends {
		if err := batch.Delete(keys[start:end], nil); err != nil {
			return err
		}
		start = end
	}
	return nil
}

// commit hands the batch to the writer, which may never return. Pebble returns
// nil from a commit that went wrong once Fatalf has returned, so the fence has
// the last word.
func (s *Store) commit(batch *pebble.Batch, durable bool) error {
	s.fence.relaxed.Store(!durable)
	defer s.fence.relaxed.Store(false)
	select {
	case s.work <- batch:
	case <-s.fence.down:
		return s.fence.err()
	}
	var err error
	select {
	case err = <-s.results:
	case <-s.fence.down:
		return s.fence.err()
	}
	if err != nil {
		s.fence.fail(fmt.Errorf("commit to store %s: %w", s.opts.Dir, err))
	}
	return s.fence.err()
}

// write is started by Open and stopped by Close, unless the fence blocks it. It owns a batch between
// receiving it and sending the result.
func (s *Store) write() {
	defer close(s.writer)
	level := pebble.Sync // even if the caller needs no sync: fence.relaxed then makes logFile skip it
	if s.opts.Replica {
		level = pebble.NoSync
	}
	for batch := range s.work {
		s.results <- s.db.Apply(batch, level)
	}
}
