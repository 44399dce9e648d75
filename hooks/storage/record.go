package storage

import (
	"encoding/hex"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// Kind is the type of a record, as named in the documentation.
type Kind string

// The kinds of records.
const (
	KindSession      Kind = "session"
	KindSubscription Kind = "subscription"
	KindReceived     Kind = "received"
	KindReference    Kind = "reference"
	KindBody         Kind = "body"
	KindReceivers    Kind = "receivers"
	KindRetained     Kind = "retained"
	KindDeleted      Kind = "deleted"
	KindTotals       Kind = "totals"
	KindVersion      Kind = "version"
	KindSessions     Kind = "sessions"
	KindNote         Kind = "note"
	KindUnknown      Kind = "unknown"
)

var kinds = map[byte]Kind{
	prefixSession: KindSession, prefixSubscription: KindSubscription, prefixReceived: KindReceived,
	prefixReference: KindReference, prefixBody: KindBody, prefixReceivers: KindReceivers, prefixRetained: KindRetained,
	prefixDeleted: KindDeleted, prefixTotals: KindTotals, prefixVersion: KindVersion, prefixSessions: KindSessions,
	prefixNote: KindNote,
}

// Record is a decoded record, for inspection tools. Only the fields of its kind are set.
type Record struct {
	Kind         Kind                     `json:"kind"`
	Key          string                   `json:"key"` // hexadecimal
	Bytes        int                      `json:"bytes"`
	Number       uint64                   `json:"number,omitempty"` // session number, body number, format version or high-water mark
	Place        uint64                   `json:"place,omitempty"`
	PacketID     uint16                   `json:"packet_id,omitempty"`
	Session      *mqtt.StoredSession      `json:"session,omitempty"`
	Subscription *mqtt.StoredSubscription `json:"subscription,omitempty"`
	Reference    *mqtt.StoredReference    `json:"reference,omitempty"`
	SharedBody   uint64                   `json:"shared_body,omitempty"`
	Released     bool                     `json:"released,omitempty"`
	Message      *mqtt.StoredBody         `json:"message,omitempty"`
	Receivers    []Receiver               `json:"receivers,omitempty"`
	At           *time.Time               `json:"at,omitempty"`
	Totals       *mqtt.Stats              `json:"totals,omitempty"`
	Note         *Note                    `json:"note,omitempty"`
}

// Receiver is a queue entry that refers to a shared body. Place is its sequence number in the session's
// queue.
type Receiver struct {
	Session uint64 `json:"session"`
	Place   uint64 `json:"place"`
}

// DecodeRecord parses a key and its value. The result's Kind and Key are set even on error.
func DecodeRecord(key, value []byte) (*Record, error) {
	r := &Record{Key: hex.EncodeToString(key)}
	return r, r.read(key, value, false)
}

// read fills in an empty record, except for its Key. With validateOnly it finds the same errors, but leaves
// out Message and Reference.
func (r *Record) read(key, value []byte, validateOnly bool) error {
	r.Kind, r.Bytes = KindUnknown, len(key)+len(value)
	if len(key) == 0 {
		return errKeyShape
	}
	kind, known := kinds[key[0]]
	if !known && ignorable(key) { // from a later release
		_, err := kv.Unseal(value)
		return err
	}
	if !known {
		return fmt.Errorf("unknown key type: %q", key)
	}
	r.Kind = kind
	if err := r.readKey(key); err != nil {
		return err
	}
	if kind == KindVersion {
		var err error
		r.Number, err = decodeVersion(value)
		return err
	}
	d, err := openRecord(value)
	if err != nil {
		return err
	}
	if kind == KindNote {
		r.Note, err = decodeNote(key, d.rest)
		return err
	}
	d.validateOnly = validateOnly
	return r.readContents(d)
}

// keySizes holds the lengths of fixed-length keys.
var keySizes = map[Kind]int{
	KindSession: numberKeySize, KindReceived: receivedKeySize, KindReference: referenceKeySize, KindBody: numberKeySize,
	KindReceivers: numberKeySize, KindDeleted: numberKeySize, KindTotals: 1, KindVersion: 1, KindSessions: 1,
}

func (r *Record) readKey(key []byte) error {
	size, fixed := keySizes[r.Kind]
	if fixed && len(key) != size || r.Kind == KindSubscription && len(key) < numberKeySize {
		return errKeyShape
	}
	if r.Kind != KindRetained && r.Kind != KindNote && len(key) >= numberKeySize {
		r.Number = numberIn(key)
	}
	switch r.Kind {
	case KindReference:
		r.Place = seqIn(key)
	case KindReceived:
		r.PacketID = packetIDIn(key)
	default:
	}
	return nil
}

func (r *Record) readContents(d decoder) (err error) {
	switch r.Kind {
	case KindSession:
		r.Session = &mqtt.StoredSession{Session: r.Number}
		return d.session(r.Session)
	case KindSubscription:
		r.Subscription = &mqtt.StoredSubscription{Session: r.Number}
		return d.subscription(r.Subscription)
	case KindReference:
		return r.readReference(d)
	case KindBody, KindRetained:
		if d.validateOnly {
			return d.body(new(mqtt.StoredBody))
		}
		r.Message = new(mqtt.StoredBody)
		return d.body(r.Message)
	case KindReceivers:
		return d.receivers(func(to receiver) bool {
			r.Receivers = append(r.Receivers, Receiver{to.session, to.seq})
			return true
		})
	case KindTotals:
		var at time.Time
		at, r.Totals, err = d.totals()
		r.At = &at
		return err
	case KindSessions:
		r.Number = d.uvarint()
	default:
	}
	return d.end()
}

func (r *Record) readReference(d decoder) (err error) {
	delivery := mqtt.StoredDelivery{Reference: mqtt.StoredReference{Session: r.Number, Place: r.Place}}
	if r.SharedBody, err = d.delivery(&delivery); err != nil {
		return err
	}
	if r.Released = delivery.Released; d.validateOnly {
		return nil
	}
	r.Reference = new(delivery.Reference)
	if !r.Released && r.SharedBody == 0 {
		r.Message = new(delivery.Body)
	}
	return nil
}

// Records calls f for every record of an engine in the order of the keys, until
// f returns false. For one that cannot be read, err says why and r has what is
// known; where a whole block is damaged, r stands for all its records. name
// identifies the store in errors.
func Records(store kv.KV, name string, f func(key, value []byte, r *Record, err error) bool) error {
	return records(store, name, DecodeRecord, f)
}

// validatingDecoder returns a variant of DecodeRecord that only validates, and reuses one Record. Otherwise
// the garbage from checking a backup would trigger collections of the broker's whole heap.
func validatingDecoder() func(key, value []byte) (*Record, error) {
	r := new(Record)
	return func(key, value []byte) (*Record, error) {
		*r = Record{}
		return r, r.read(key, value, true)
	}
}

func records(store kv.KV, name string, decode func(key, value []byte) (*Record, error), f func(key, value []byte, r *Record, err error) bool) error {
	ended := false
	report := func(key []byte, err error) {
		if r, _ := decode(key, nil); !ended {
			ended = !f(key, nil, r, err)
		}
	}
	w := walker{name: name, from: store, damaged: report}
	return w.walk(nil, nil, func(key, value []byte) bool {
		if !ended {
			r, err := decode(key, value)
			ended = !f(key, value, r, err)
		}
		return !ended
	})
}
