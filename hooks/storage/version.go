package storage

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// The format versions of the store as a whole. A new store has oldestVersion, the oldest that this release
// reads, and is raised to formatVersion with the first record that needs it; see tx.RaiseFormat.
const (
	formatVersion = 2
	oldestVersion = 1
)

// checkVersion refuses a store of another format and marks an empty one with
// the oldest. A version that cannot be read is tolerated, since each record carries
// its own.
func (s *Store) checkVersion() error {
	value, err := s.committer.Get(keyVersion, nil)
	if errors.Is(err, kv.ErrNotFound) {
		return s.writeVersion()
	}
	if damage, ok := errors.AsType[*kv.CorruptError](err); ok {
		s.damaged(keyVersion, damage)
		return nil
	}
	if err != nil {
		return fmt.Errorf("open store %s: %w", s.opts.Name, err)
	}
	version, err := decodeVersion(value)
	switch {
	case err != nil:
		s.damaged(keyVersion, err)
	case version > formatVersion:
		return fmt.Errorf("open store %s: the store has format version %d, but this release reads versions %d to %d; run the release that wrote it, or a newer one: %w",
			s.opts.Name, version, oldestVersion, formatVersion, kv.ErrFormat)
	case version < oldestVersion:
		return fmt.Errorf("open store %s: the store has format version %d, but this release reads versions %d to %d; open it once with an older release that reads both: %w",
			s.opts.Name, version, oldestVersion, formatVersion, kv.ErrFormat)
	}
	s.raised.Store(version == formatVersion)
	return nil
}

// RaiseFormat implements mqtt.FormatTx. Every transaction that asks for it writes the version
// until one of them is done, so no record that needs it is ever stored without.
func (t *tx) RaiseFormat() {
	if t.raises || t.store.raised.Load() {
		return
	}
	t.raises = true
	t.batch.Put(keyVersion, kv.SealFrom(versionRecord(formatVersion), 0))
}

func (s *Store) markRaised() {
	if !s.raised.Swap(true) {
		s.log.Info("store format upgraded; releases that read only older formats can no longer open this store", "format", formatVersion)
	}
}

// writeVersion marks a store without a version, which must be empty.
func (s *Store) writeVersion() error {
	var found []byte
	err := s.committer.Range(nil, nil, false, func(k, _ []byte) bool {
		found = append(found, k...)
		return false
	})
	if err != nil {
		return fmt.Errorf("open store %s: %w", s.opts.Name, err)
	}
	if found != nil {
		return fmt.Errorf("open store %s: found the key %q but no version record, so the store belongs to another application or is damaged; choose another "+
			"location, or restore a backup: %w",
			s.opts.Name, found, kv.ErrFormat)
	}
	var b kv.Batch
	b.Put(keyVersion, kv.SealFrom(versionRecord(oldestVersion), 0))
	if err := s.await(&b, kv.Sync); err != nil {
		return fmt.Errorf("open store %s: %w", s.opts.Name, err)
	}
	return nil
}

// versionRecord returns the one record whose format never changes.
func versionRecord(version uint64) []byte {
	return append(binary.AppendUvarint([]byte{1}, version), "linnet store"...)
}

func decodeVersion(value []byte) (uint64, error) {
	record, err := kv.Unseal(value)
	if err != nil {
		return 0, err
	}
	d := decoder{rest: record}
	d.byte()
	version := d.uvarint()
	return version, d.err
}

// appendMark appends the record for prefixSessions, the high-water mark.
func appendMark(dst []byte, mark uint64) []byte {
	return binary.AppendUvarint(append(dst, format), mark)
}

var _ mqtt.FormatTx = (*tx)(nil)
