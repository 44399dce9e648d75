package pebble

// Pebble's write buffer doubles up to 8 MiB, and the four or five outgrown ones are flushed together. Without cgo,
// their 8 MB are not freed then, because Pebble 2.1 only reslices its list of buffers (DB.flush1 in its compaction.go).
// That list has a capacity of eight, so it is reallocated four flushes later, which takes a quiet broker hours or days.
const outgrownBuffers, flushesToRelease = 4, 4

// releaseOutgrownBuffers starts the next of those flushes early. It is called after a flush, and returns an error only
// if the store has failed. The caller holds s.mu.
func (s *Store) releaseOutgrownBuffers() error {
	if !s.events.outgrown.Load() || s.earlyFlushes == flushesToRelease {
		return nil
	}
	s.earlyFlushes++
	if s.fence.compactions.outOfSpace() {
		return nil
	}
	return s.awaitFenced("flush", func() error {
		_, err := s.db.AsyncFlush()
		return err
	})
}
