package storage

import (
	"encoding/binary"
	"errors"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// Queue implements mqtt.Store.
func (s *Store) Queue(session, from, to uint64, f func(*mqtt.StoredDelivery) bool) error {
	var failed error
	bodies := bodyReader{store: s}
	err := s.records.scan(appendReferenceKey(nil, session, from), appendReferenceKey(nil, session, to), func(key []byte, d decoder) (bool, error) {
		if len(key) != referenceKeySize {
			return true, errKeyShape
		}
		delivery := &mqtt.StoredDelivery{Reference: mqtt.StoredReference{Session: session, Place: seqIn(key)}}
		id, err := d.delivery(delivery)
		if err != nil {
			return true, err
		}
		if id != 0 {
			var found bool
			if found, failed = bodies.read(key, id, &delivery.Body); failed != nil {
				return false, nil
			}
			if !found {
				return true, nil
			}
		}
		_, delivery.Body.Properties = cutStamp(delivery.Body.Properties)
		return f(delivery), nil
	})
	if err == nil {
		err = failed
	}
	return err
}

// QueueEnds implements mqtt.Store.
func (s *Store) QueueEnds(session uint64) (first, last mqtt.StoredReference, err error) {
	from, to := appendNumberKey(nil, prefixReference, session), appendEnd(nil, prefixReference, session)
	err = s.records.scan(from, to, func(key []byte, d decoder) (bool, error) {
		err := d.queueEnd(key, &first)
		return err != nil, err
	})
	if err != nil || first.Place == 0 && first.Session == 0 {
		return first, first, err
	}
	err = s.committer.Range(from, to, true, func(key, value []byte) bool {
		d, bad := openRecord(value)
		if bad == nil {
			bad = d.queueEnd(key, &last)
		}
		return bad != nil
	})
	if _, damaged := errors.AsType[*kv.CorruptError](err); damaged {
		err = s.records.scan(from, to, func(key []byte, d decoder) (bool, error) { return true, d.queueEnd(key, &last) })
	}
	return first, last, err
}

var _ mqtt.QueueCounter = (*Store)(nil)

// CountQueue counts up to limit of a session's first deliveries without reading shared bodies, and returns the place of
// the last one counted. The server uses it to find gaps in a queue after a restart.
func (s *Store) CountQueue(session uint64, limit int) (count int, last uint64, err error) {
	err = s.committer.Range(appendNumberKey(nil, prefixReference, session), appendEnd(nil, prefixReference, session), false, func(key, _ []byte) bool {
		if len(key) == referenceKeySize {
			count, last = count+1, seqIn(key)
		}
		return count < limit
	})
	return count, last, err
}

var _ mqtt.QueueLister = (*Store)(nil)

// ListQueues calls f with the session of each stored delivery, in ascending order, and reports whether f has seen them
// all. The server uses it to skip empty queues after a restart. It stops when f returns false, and at an error or damage,
// which it leaves to QueueEnds to report. It lists nothing unless store is s itself: a type that embeds s inherits this
// method, but may keep its queues elsewhere.
func (s *Store) ListQueues(store any, f func(session uint64) bool) (complete bool) {
	if store != s {
		return false
	}
	complete = true
	from, to := prefixRange(prefixReference)
	err := s.committer.Range(from, to, false, func(key, _ []byte) bool {
		complete = len(key) == referenceKeySize && s.committer.Err() == nil && f(numberIn(key)) // a failed store reopens only without readers
		return complete
	})
	return complete && err == nil
}

// queueEnd decodes the reference at key, without its message.
func (d *decoder) queueEnd(key []byte, r *mqtt.StoredReference) error {
	if len(key) != referenceKeySize {
		return errKeyShape
	}
	var got mqtt.StoredReference
	if _, err := d.reference(&got); err != nil {
		return err
	}
	got.Session, got.Place = numberIn(key), seqIn(key)
	*r = got
	return nil
}

// seqIn returns the sequence number in the key of a reference.
func seqIn(key []byte) uint64 { return binary.BigEndian.Uint64(key[numberKeySize:]) }

// bodyReader reads the shared bodies for one call of Queue.
type bodyReader struct {
	store      *Store
	key, value []byte
}

// read fills in body. A body that is missing or damaged is reported, unless the
// reference has been removed meanwhile; found is false then. An error means that
// the store cannot be read at all.
func (r *bodyReader) read(reference []byte, id uint64, body *mqtt.StoredBody) (found bool, err error) {
	if r.store.bodies.find(id, body) {
		return true, nil
	}
	r.key = appendNumberKey(r.key[:0], prefixBody, id)
	r.value, err = r.store.committer.Get(r.key, r.value[:0])
	if err == nil {
		var d decoder
		if d, err = openRecord(r.value); err == nil {
			err = d.body(body)
		}
		if err != nil {
			r.store.damaged(r.key, err)
			return false, nil
		}
		r.store.bodies.add(id, body)
		return true, nil
	}
	_, damaged := errors.AsType[*kv.CorruptError](err)
	if !damaged && !errors.Is(err, kv.ErrNotFound) {
		return false, err
	}
	if _, gone := r.store.committer.Get(reference, nil); !errors.Is(gone, kv.ErrNotFound) {
		r.store.damaged(r.key, err)
	}
	return false, nil
}
