package payload

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"
)

// BirthStore persists the records of Births. docs/dev/store-format.md describes them.
type BirthStore interface {
	// Load calls f for each record, in the order of their keys. value is valid until f returns.
	Load(f func(key string, value []byte)) error
	// Save writes records atomically and in the order of the calls; a nil value deletes one. It must
	// not block, and reports the result to done, which does not block either.
	Save(records map[string][]byte, done func(error))
}

// The first byte of a record's key.
const (
	keyReceived = 'r' // a birth, dated by its arrival
	keyHistory  = 'h' // a birth, dated by the clock of the message histories
	keyClock    = 't' // the time of a recent data message
)

const (
	// clockInterval, in microseconds, is how often the time is stored while data messages arrive. It
	// shows after a restart whether the clock was set back.
	clockInterval = int64(10 * time.Second / time.Microsecond)
	// saveRetryInterval is the minimum time between two attempts to save after a failure.
	saveRetryInterval = time.Second
)

// journal tracks the changes that are not stored yet. Births.mu guards it.
type journal struct {
	store    BirthStore // nil: nothing is stored
	changed  map[birthKey]struct{}
	saving   []*pendingSave // oldest first
	failedAt time.Time

	clock, savedClock int64
}

type birthKey struct {
	timelineKey
	from int64
}

// pendingSave is one call of BirthStore.Save.
type pendingSave struct {
	keys   map[birthKey]struct{}
	result atomic.Pointer[error] // nil while it is in progress
}

func (k birthKey) String() string {
	kind := byte(keyReceived)
	if k.inHistory {
		kind = keyHistory
	}
	return string(binary.BigEndian.AppendUint64(append([]byte{kind}, k.device...), uint64(k.from)))
}

// Open loads the births of earlier runs from a store, which may be nil, and saves all changes there from
// now on. It must be called before Record. After an error no birth is known, since the missing one may be the latest.
func (s *Births) Open(store BirthStore, log *slog.Logger) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opened.Store(true)
	s.log, s.warned = log, map[string]time.Time{}
	if store == nil {
		return nil
	}
	var clock int64
	var loaded []birthKey
	err := store.Load(func(key string, value []byte) {
		if key == string(keyClock) && len(value) == 8 {
			clock = int64(binary.BigEndian.Uint64(value))
		} else if len(key) > 9 && (key[0] == keyReceived || key[0] == keyHistory) {
			k := birthKey{timelineKey{key[1 : len(key)-8], key[0] == keyHistory}, int64(binary.BigEndian.Uint64([]byte(key[len(key)-8:])))}
			s.insert(s.timeline(k.timelineKey), decodeBirth(k.from, value))
			loaded = append(loaded, k)
		}
	})
	s.journal = journal{store: store, changed: map[birthKey]struct{}{}, clock: clock, savedClock: clock}
	if err != nil {
		s.timelines, s.tenantsByName, s.size = nil, nil, 0
		return fmt.Errorf("load Sparkplug births: %w", err)
	}
	if clock > time.Now().UnixMicro() { // the clock was set back
		clock += clockInterval
	}
	for _, k := range loaded {
		if t := s.timelines[k.timelineKey]; !k.inHistory {
			t.latest = clock
		}
	}
	s.evict()
	return nil
}

// Flush retries saving any unsaved changes.
func (s *Births) Flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush(true)
}

// encode returns the value of a record: the end of the ambiguous time, then 1 and the layout if it is known.
func (b *birth) encode() []byte {
	value := binary.AppendUvarint(nil, uint64(b.ambiguous))
	if b.layout != nil {
		value = append(append(value, 1), b.layout.encoded...)
	}
	return value
}

// decodeBirth decodes a record. A corrupt record becomes an unknown birth, which still supersedes the
// previous one.
func decodeBirth(from int64, value []byte) birth {
	b := birth{from: from}
	if ambiguous, n := binary.Uvarint(value); n > 0 && n < len(value) && value[n] == 1 {
		b.ambiguous = int64(ambiguous)
		b.layout, _ = newLayout(slices.Clone(value[n+1:]))
	}
	return b
}

func (j *journal) markChanged(t *timeline, from int64) {
	if j.store != nil {
		j.changed[birthKey{t.timelineKey, from}] = struct{}{}
	}
}

func (j *journal) recordTime(at int64) {
	if at < j.clock-maxClockStep || at >= j.clock+clockInterval {
		j.clock = at
	}
}

// flush saves what has changed, and what earlier saves failed to store. The caller must hold s.mu.
func (s *Births) flush(force bool) {
	j := &s.journal
	if err := j.collect(); err != nil {
		s.warn("cannot store Sparkplug birth certificates; retrying", "err", err)
	}
	if j.store == nil || len(j.changed) == 0 && j.clock == j.savedClock || !force && !j.failedAt.IsZero() && time.Since(j.failedAt) < saveRetryInterval {
		return
	}
	records := map[string][]byte{string(keyClock): binary.BigEndian.AppendUint64(nil, uint64(j.clock))}
	for key := range j.changed {
		var value []byte
		if t := s.timelines[key.timelineKey]; t != nil {
			if i := t.index(key.from); i >= 0 && t.births[i].from == key.from {
				value = t.births[i].encode()
			}
		}
		records[key.String()] = value
	}
	pending := &pendingSave{keys: j.changed}
	j.saving, j.changed, j.savedClock = append(j.saving, pending), map[birthKey]struct{}{}, j.clock
	j.store.Save(records, func(err error) { pending.result.Store(&err) })
}

// collect removes the saves that have finished, and marks the records of failed ones as changed again.
func (j *journal) collect() (err error) {
	for len(j.saving) > 0 && j.saving[0].result.Load() != nil {
		pending := j.saving[0]
		j.saving = j.saving[1:]
		if failure := *pending.result.Load(); failure != nil {
			err, j.failedAt = cmp.Or(err, failure), time.Now()
			maps.Copy(j.changed, pending.keys)
		}
	}
	return err
}
