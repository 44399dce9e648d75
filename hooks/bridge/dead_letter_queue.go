package bridge

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// deadLetterQueue stores the dead letters of a bridge in a dedicated mqtt.Notebook. Each key is a message's
// ID in eight bytes. The record with ID 0 holds the last key assigned.
type deadLetterQueue struct {
	notebook  *mqtt.Notebook
	sem       chan struct{}                    // a semaphore, held while the notebook is updated
	isKnown   bool                             // whether totals is accurate; guarded by sem
	totals    atomic.Pointer[deadLetterTotals] // nil until the notebook has been read
	discarded atomic.Int64                     // QoS 0 messages for which it had no room

	onResize func(bytes int64)         // may be nil
	resend   func(record []byte) error // nil unless it belongs to a consumer group
}

// deadLetterTotals summarizes the contents of a dead-letter queue.
type deadLetterTotals struct {
	usage
	lastID uint64
}

// usage is a number of records and their total size.
type usage struct {
	messages int
	bytes    int64
}

func (a usage) plus(b usage) usage { return usage{a.messages + b.messages, a.bytes + b.bytes} }

func (a usage) minus(b usage) usage { return usage{a.messages - b.messages, a.bytes - b.bytes} }

// fits reports whether a is within a limit. A single record always is.
func (a usage) fits(limit usage) bool {
	return a.messages == 1 || (a.messages <= limit.messages && a.bytes <= limit.bytes)
}

func (t *deadLetterTotals) add(record []byte) { t.usage = t.plus(usage{1, int64(len(record))}) }

func (t *deadLetterTotals) remove(record []byte) { t.usage = t.minus(usage{1, int64(len(record))}) }

// lastIDRecord returns the record with ID 0.
func (t *deadLetterTotals) lastIDRecord() mqtt.Note {
	return mqtt.Note{Key: keyOf(0), Value: []byte(keyOf(t.lastID))}
}

func keyOf(id uint64) string { return string(binary.BigEndian.AppendUint64(nil, id)) }

// idOf returns 0 for an invalid key.
func idOf(key string) uint64 {
	if len(key) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64([]byte(key))
}

// open counts the dead letters of earlier runs. If the store cannot be read now, the first update counts
// them.
func (s *deadLetterQueue) open(server *mqtt.Server, name string) error {
	s.notebook, s.sem = server.Notebook("refused:"+name), make(chan struct{}, 1)
	return s.count()
}

func (s *deadLetterQueue) count() error {
	var t deadLetterTotals
	err := s.notebook.Range("", "", func(key string, value []byte) bool {
		if key == keyOf(0) {
			key = string(value)
		} else if idOf(key) > 0 {
			t.add(value)
		}
		t.lastID = max(t.lastID, idOf(key))
		return true
	})
	if s.isKnown = err == nil; s.isKnown {
		s.setTotals(&t)
	}
	return err
}

func (s *deadLetterQueue) setTotals(t *deadLetterTotals) {
	if s.totals.Store(t); s.onResize != nil {
		s.onResize(t.bytes)
	}
}

// recount counts again once any write with an unknown outcome has settled.
func (s *deadLetterQueue) recount(ctx context.Context) error {
	if err := s.notebook.Write(ctx); err != nil { // a barrier: completes after all earlier writes
		return err
	}
	return s.count()
}

// update writes the records that f returns and, on success, adopts f's changes to the totals.
func (s *deadLetterQueue) update(ctx context.Context, f func(*deadLetterTotals) ([]mqtt.Note, error)) error {
	select {
	case s.sem <- struct{}{}:
		defer func() { <-s.sem }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !s.isKnown {
		if err := s.recount(ctx); err != nil {
			return err
		}
	}
	t := *s.totals.Load()
	notes, err := f(&t)
	if err != nil || len(notes) == 0 {
		return err
	}
	if err = s.notebook.Write(ctx, notes...); err == nil {
		s.setTotals(&t)
	}
	s.isKnown = err == nil || errors.Is(err, mqtt.ErrStoreFull) || errors.Is(err, mqtt.ErrStoreDown) // otherwise the write may still succeed
	return err
}

// put stores records.
func (s *deadLetterQueue) put(ctx context.Context, records [][]byte) error {
	return s.update(ctx, func(t *deadLetterTotals) (notes []mqtt.Note, _ error) {
		for _, record := range records {
			t.lastID++
			t.add(record)
			notes = append(notes, mqtt.Note{Key: keyOf(t.lastID), Value: record})
		}
		return append(notes, t.lastIDRecord()), nil
	})
}

func (s *deadLetterQueue) each(from uint64, f func(*Refused) bool) error {
	var broken error
	err := s.notebook.Range(keyOf(max(from, 1)), "", func(key string, record []byte) bool {
		r, err := decodeRefused(record)
		if err != nil {
			broken = fmt.Errorf("dead-lettered message %d: %w", idOf(key), err)
			return false
		}
		r.ID = idOf(key)
		return f(r)
	})
	return errors.Join(err, broken)
}

// Limits on the number and approximate total size of the records removed in one step.
const (
	removeBatchMessages = 1000
	removeBatchBytes    = 4 << 20
)

// remove deletes the records with the given IDs, or all current records, and returns how many. If take is not
// nil, it first copies each record elsewhere in the store.
func (s *deadLetterQueue) remove(ctx context.Context, ids []uint64, take func(record []byte) error) (removed int, err error) {
	if ids, err = s.find(ids); err != nil {
		return 0, err
	}
	if take != nil && len(ids) > 0 {
		defer func() { _ = s.notebook.DeleteRange(ctx, keyOf(0)+"\x00", keyOf(1)) }() // the space checks; a failure is retried next time
		err = s.notebook.Write(ctx, spaceCheck())                                     // check first, or a full store would leave each message in both places
	}
	for len(ids) > 0 && err == nil {
		n := 0
		failure := s.update(ctx, func(t *deadLetterTotals) (notes []mqtt.Note, _ error) {
			notes, ids, err = s.removeBatch(t, ids, take) // records before an error are still removed
			if n = len(notes); n > 0 && take != nil {
				notes = append(notes, spaceCheck()) // if the store had no space for the copies, it must not delete the originals
			}
			return notes, nil
		})
		if failure != nil {
			return removed, failure
		}
		removed += n
	}
	return removed, err
}

// spaceCheck returns a new record whose key sorts between IDs 0 and 1. A full store still deletes and
// replaces records, but rejects any write that contains a new one.
func spaceCheck() mqtt.Note { return mqtt.Note{Key: keyOf(0) + rand.Text(), Value: []byte{}} }

// removeBatch returns the writes that delete the first batch of ids, and the remaining IDs.
func (s *deadLetterQueue) removeBatch(t *deadLetterTotals, ids []uint64, take func([]byte) error) (notes []mqtt.Note, rest []uint64, err error) {
	for before := t.bytes; len(ids) > 0 && len(notes) < removeBatchMessages && before-t.bytes < removeBatchBytes; ids = ids[1:] {
		record, err := s.notebook.Get(keyOf(ids[0]))
		if err == nil && record != nil && take != nil {
			err = take(record)
		}
		if err != nil {
			return notes, ids, err
		}
		if record != nil { // otherwise it has already been removed
			t.remove(record)
			notes = append(notes, mqtt.Note{Key: keyOf(ids[0])})
		}
	}
	return notes, ids, nil
}

// find returns ids sorted, or an error if one does not exist. Given no IDs, it returns all stored IDs.
func (s *deadLetterQueue) find(ids []uint64) (found []uint64, err error) {
	if len(ids) == 0 {
		err = s.notebook.Range(keyOf(1), "", func(key string, _ []byte) bool {
			found = append(found, idOf(key))
			return true
		})
		return found, err
	}
	for _, id := range ids {
		record, err := s.notebook.Get(keyOf(id))
		if err != nil {
			return nil, err
		}
		if record == nil || id == 0 {
			return nil, fmt.Errorf("%w: %d", ErrNotKept, id)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids))), nil
}

// recordHead is the first line of a record, in JSON. The message follows as an MQTT 5.0 PUBLISH, as it
// was in the queue.
type recordHead struct {
	RefusedAt time.Time `json:"refused_at"`
	Reason    string    `json:"reason"`
	ClientID  string    `json:"client_id,omitempty"`
	Username  string    `json:"username,omitempty"`
	At        time.Time `json:"at,omitzero"`
	QoS       byte      `json:"qos,omitempty"`
	Retain    bool      `json:"retain,omitempty"`
	Delivered delivered `json:"delivered,omitempty"`
}

func encodeRefused(r *Refused) ([]byte, error) {
	m := r.Message
	head, err := json.Marshal(recordHead{r.At, r.Reason, m.ClientID, m.Username, m.At, m.QoS, m.Retain, r.delivered})
	if err != nil {
		return nil, err
	}
	pk, err := m.toPublish()
	if err != nil {
		return nil, err
	}
	return pk.Append(append(head, '\n'), packets.V5)
}

func decodeRefused(record []byte) (*Refused, error) {
	line, rest, _ := bytes.Cut(record, []byte{'\n'})
	var h recordHead
	if err := json.Unmarshal(line, &h); err != nil {
		return nil, err
	}
	reader := packets.NewReader(bytes.NewReader(rest), 0)
	reader.SetVersion(packets.V5)
	read, err := reader.ReadPacket()
	if err != nil {
		return nil, err
	}
	pk, ok := read.(*packets.Publish)
	if !ok {
		return nil, fmt.Errorf("the record contains %s instead of PUBLISH", read.Type())
	}
	m, err := messageFrom(pk, &mqtt.Collected{ClientID: h.ClientID, Username: h.Username, At: h.At, QoS: h.QoS, Retain: h.Retain, Inside: true})
	return &Refused{At: h.RefusedAt, Reason: h.Reason, Message: m, delivered: h.Delivered}, err
}
