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

// shelf keeps the refused messages of a bridge in a notebook of its own. Each key is the message's ID in
// eight bytes; the note of ID 0 holds the last key assigned.
type shelf struct {
	notebook  *mqtt.Notebook
	turn      chan struct{}         // holds a value while the notebook is being changed
	isKnown   bool                  // whether last is accurate; guarded by turn
	last      atomic.Pointer[tally] // nil until the notebook was read
	discarded atomic.Int64          // for lack of room
}

// tally is what is on a shelf.
type tally struct {
	amount
	lastID   uint64
	suspects amount // a subset of the total
	searched uint64 // up to this ID there are only suspects
}

// amount is a number of records and their size.
type amount struct {
	messages int
	bytes    int64
}

func (a amount) plus(b amount) amount { return amount{a.messages + b.messages, a.bytes + b.bytes} }

func (a amount) minus(b amount) amount { return amount{a.messages - b.messages, a.bytes - b.bytes} }

func (a amount) fits(o *RefusedOptions) bool {
	return a.messages <= o.MaximumMessages && a.bytes <= o.MaximumBytes
}

func (t *tally) add(record []byte) { t.count(record, amount{1, int64(len(record))}) }

func (t *tally) remove(record []byte) { t.count(record, amount{-1, -int64(len(record))}) }

func (t *tally) count(record []byte, a amount) {
	if t.amount = t.plus(a); holdsSuspect(record) {
		t.suspects = t.suspects.plus(a)
	}
}

// note returns the note of ID 0.
func (t *tally) note() mqtt.Note { return mqtt.Note{Key: keyOf(0), Value: []byte(keyOf(t.lastID))} }

func keyOf(id uint64) string { return string(binary.BigEndian.AppendUint64(nil, id)) }

// idOf returns 0 for an invalid key.
func idOf(key string) uint64 {
	if len(key) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64([]byte(key))
}

// open loads what earlier runs left. If the store cannot be read now, the first change does so.
func (s *shelf) open(server *mqtt.Server, name string) error {
	s.notebook, s.turn = server.Notebook("refused:"+name), make(chan struct{}, 1)
	return s.count()
}

func (s *shelf) count() error {
	var t tally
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
		s.last.Store(&t)
	}
	return err
}

// recount counts again once any write with an unknown outcome has settled.
func (s *shelf) recount(ctx context.Context) error {
	if err := s.notebook.Write(ctx); err != nil { // behind all earlier ones
		return err
	}
	return s.count()
}

// change writes the notes that f returns, and adopts the tally as f leaves it.
func (s *shelf) change(ctx context.Context, f func(*tally) ([]mqtt.Note, error)) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !s.isKnown {
		if err := s.recount(ctx); err != nil {
			return err
		}
	}
	t := *s.last.Load()
	notes, err := f(&t)
	if err != nil || len(notes) == 0 {
		return err
	}
	if err = s.notebook.Write(ctx, notes...); err == nil {
		s.last.Store(&t)
	}
	s.isKnown = err == nil || errors.Is(err, mqtt.ErrStoreFull) || errors.Is(err, mqtt.ErrStoreDown) // otherwise the write may still succeed
	return err
}

// put stores records, discards the oldest if there is no room, and returns how many it discarded. It
// never discards a suspect: see carrier.reserve for what bounds those.
func (s *shelf) put(ctx context.Context, records [][]byte, o *RefusedOptions) (discarded int, err error) {
	err = s.change(ctx, func(t *tally) (notes []mqtt.Note, err error) {
		var added []mqtt.Note
		for _, record := range records {
			if !holdsSuspect(record) && !t.suspects.plus(amount{1, int64(len(record))}).fits(o) { // it would push out all others, and then itself
				discarded++
				continue
			}
			t.lastID++
			t.add(record)
			added = append(added, mqtt.Note{Key: keyOf(t.lastID), Value: record})
		}
		discard := func(record []byte) bool {
			if t.fits(o) || holdsSuspect(record) {
				return false
			}
			t.remove(record)
			discarded++
			return true
		}
		err = s.notebook.Range(keyOf(t.searched+1), "", func(key string, record []byte) bool {
			if t.fits(o) {
				return false
			}
			if t.searched = idOf(key); discard(record) {
				notes = append(notes, mqtt.Note{Key: key})
			}
			return true
		})
		added = slices.DeleteFunc(added, func(n mqtt.Note) bool { return discard(n.Value) })
		return append(append(notes, added...), t.note()), err
	})
	if err != nil {
		return 0, err
	}
	s.discarded.Add(int64(discarded))
	return discarded, nil
}

func (s *shelf) each(from uint64, f func(*Refused) bool) error {
	var broken error
	err := s.notebook.Range(keyOf(max(from, 1)), "", func(key string, record []byte) bool {
		r, err := decodeRefused(record)
		if err != nil {
			broken = fmt.Errorf("refused message %d: %w", idOf(key), err)
			return false
		}
		r.ID = idOf(key)
		return f(r)
	})
	return errors.Join(err, broken)
}

// Limits on the number and approximate total size of the records removed in one step.
const (
	stepMessages = 1000
	stepBytes    = 4 << 20
)

// remove removes the records with the IDs, or all that are there now, and returns how many. take,
// unless it is nil, moves each to another place in the store first.
func (s *shelf) remove(ctx context.Context, ids []uint64, take func(record []byte) error) (removed int, err error) {
	if ids, err = s.find(ids); err != nil {
		return 0, err
	}
	if take != nil && len(ids) > 0 {
		defer func() { _ = s.notebook.DeleteRange(ctx, keyOf(0)+"\x00", keyOf(1)) }() // the probes; on failure, next time
		err = s.notebook.Write(ctx, probe())                                          // first, or a full store would leave each in both places
	}
	for len(ids) > 0 && err == nil {
		n := 0
		failure := s.change(ctx, func(t *tally) (notes []mqtt.Note, _ error) {
			notes, ids, err = s.step(t, ids, take) // those before an error are removed all the same
			if n = len(notes); n > 0 && take != nil {
				notes = append(notes, probe()) // a store that has had no room for the copies must not delete these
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

// probe returns a new note whose key is between those of IDs 0 and 1. A full store still deletes and
// replaces notes, but refuses a write that contains a probe.
func probe() mqtt.Note { return mqtt.Note{Key: keyOf(0) + rand.Text(), Value: []byte{}} }

// step returns the notes that delete the first of some records, and the IDs of the rest.
func (s *shelf) step(t *tally, ids []uint64, take func([]byte) error) (notes []mqtt.Note, rest []uint64, err error) {
	for before := t.bytes; len(ids) > 0 && len(notes) < stepMessages && before-t.bytes < stepBytes; ids = ids[1:] {
		record, err := s.notebook.Get(keyOf(ids[0]))
		if err == nil && record != nil && take != nil {
			err = take(record)
		}
		if err != nil {
			return notes, ids, err
		}
		if record != nil { // else it has gone meanwhile
			t.remove(record)
			notes = append(notes, mqtt.Note{Key: keyOf(ids[0])})
		}
	}
	return notes, ids, nil
}

// find returns ids in order if all of them are stored; given none, it returns all stored IDs.
func (s *shelf) find(ids []uint64) (found []uint64, err error) {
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
	Suspect   bool      `json:"suspect,omitempty"` // first, see holdsSuspect
	RefusedAt time.Time `json:"refused_at"`
	Reason    string    `json:"reason"`
	ClientID  string    `json:"client_id,omitempty"`
	Username  string    `json:"username,omitempty"`
	At        time.Time `json:"at,omitzero"`
	QoS       byte      `json:"qos,omitempty"`
	Retain    bool      `json:"retain,omitempty"`
	Delivered delivered `json:"delivered,omitempty"`
}

// holdsSuspect reports whether a record holds a message that the target has not definitely refused.
func holdsSuspect(record []byte) bool { return bytes.HasPrefix(record, []byte(`{"suspect":true`)) }

func encodeRefused(r *Refused, isSuspect bool) ([]byte, error) {
	m := r.Message
	head, err := json.Marshal(recordHead{isSuspect, r.At, r.Reason, m.ClientID, m.Username, m.At, m.QoS, m.Retain, r.delivered})
	if err != nil {
		return nil, err
	}
	pk, err := m.queued()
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
		return nil, fmt.Errorf("it holds %s, not PUBLISH", read.Type())
	}
	m, err := messageFrom(pk, &mqtt.Collected{ClientID: h.ClientID, Username: h.Username, At: h.At, QoS: h.QoS, Retain: h.Retain, Inside: true})
	return &Refused{At: h.RefusedAt, Reason: h.Reason, Message: m, delivered: h.Delivered}, err
}
