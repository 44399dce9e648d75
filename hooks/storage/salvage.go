package storage

import (
	"cmp"
	"fmt"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Salvage copies every intact record from one engine into another, which must be
// empty, and calls lost for each damaged one, and for each that is left out
// because its session or its message is lost. The copy can be opened as a store.
func Salvage(from, to kv.KV, name string, lost func(*Problem)) (copied *Inventory, err error) {
	s := salvager{from: from, to: to}
	version := uint64(formatVersion) // if its record is lost, no older release may open the copy
	if s.sessions, err = readableSessions(from, name); err != nil {
		return nil, fmt.Errorf("salvage store %s: %w", name, err)
	}
	if s.deleted, err = numbers(from, name, prefixDeleted); err != nil {
		return nil, fmt.Errorf("salvage store %s: %w", name, err)
	}
	err = Records(from, name, func(key, value []byte, r *Record, err error) bool {
		if err == nil && s.leftover(r) {
			return true
		}
		if err == nil {
			err = s.checkParents(r)
		}
		if err != nil {
			loss := "unknown"
			if len(key) > 0 && losses[key[0]] != "" {
				loss = losses[key[0]]
			}
			lost(&Problem{Key: append([]byte(nil), key...), Kind: r.Kind, Err: err, Loss: loss})
			return true
		}
		if r.Kind == KindVersion {
			version = r.Number
		} else {
			s.put(key, value)
		}
		return s.failed == nil
	})
	if err == nil {
		err = s.failed
	}
	if err == nil {
		s.flush()
		err = cmp.Or(s.failed, MarkRestored(to))
	}
	if err == nil { // write the version last, so that an incomplete copy does not open
		s.batch.Put(keyVersion, kv.SealFrom(versionRecord(version), 0))
		s.flush()
		err = s.failed
	}
	if err != nil {
		return nil, fmt.Errorf("salvage store %s: %w", name, err)
	}
	return Check(to, "salvaged from "+name, lost)
}

// leftover reports whether a record belongs to a deleted session: it was to be removed.
func (s *salvager) leftover(r *Record) bool {
	switch r.Kind {
	case KindSubscription, KindReceived, KindReference:
		return s.deleted[r.Number]
	default:
		return false
	}
}

// checkParents returns an error if the session or the body that a record refers to is lost.
func (s *salvager) checkParents(r *Record) error {
	switch r.Kind {
	case KindSubscription, KindReceived, KindReference:
		if !s.sessions[r.Number] {
			return fmt.Errorf("its session %d is lost", r.Number)
		}
	case KindReceivers:
		r.SharedBody = r.Number
	default:
	}
	if r.SharedBody == 0 {
		return nil
	}
	key := appendNumberKey(nil, prefixBody, r.SharedBody)
	value, err := s.from.Get(key, nil)
	if err == nil {
		_, err = DecodeRecord(key, value)
	}
	if err != nil {
		return fmt.Errorf("its message %d is lost: %w", r.SharedBody, err)
	}
	return nil
}

// readableSessions returns the numbers of the sessions that can be read.
func readableSessions(from kv.KV, name string) (map[uint64]bool, error) {
	known := map[uint64]bool{}
	first, end := prefixRange(prefixSession)
	w := walker{name: name, from: from, damaged: func([]byte, error) {}}
	err := w.walk(first, end, func(key, value []byte) bool {
		if r, err := DecodeRecord(key, value); err == nil {
			known[r.Number] = true
		}
		return true
	})
	return known, err
}

// salvager copies records in batches.
type salvager struct {
	from, to kv.KV
	sessions map[uint64]bool // that can be read
	deleted  map[uint64]bool // whose records are still being removed
	batch    kv.Batch
	failed   error
}

const salvageBatchSize = 1 << 20 // bytes

func (s *salvager) put(key, value []byte) {
	s.batch.Put(key, value)
	if s.batch.Size() >= salvageBatchSize {
		s.flush()
	}
}

func (s *salvager) flush() {
	s.failed = s.to.Apply(&s.batch, true)
	s.batch.Reset()
}
