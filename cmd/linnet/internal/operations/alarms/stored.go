package alarms

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

const (
	stateKey    = "state"         // in Options.Notebook
	saveTimeout = 3 * time.Second // the store itself may be the problem

	// Beyond maxInline entries, each has a record of its own, so that one change does not rewrite them all. The key is
	// entryPrefix, the channel or nothing for the list itself, a colon, and the ID.
	maxInline        = 500
	entryPrefix      = "entry/"
	entryEnd         = "entry0" // the first key after those with the prefix
	recordsPerCommit = 1000
)

// state is what a List passes to its successor, through the store or in memory.
type state struct {
	At       time.Time          `json:"at"`     // the time of the last poll
	All      []entry            `json:"alarms"` // in the order in which they began
	Outboxes map[string]*outbox `json:"outboxes,omitempty"`
	Mutes    []mute             `json:"mutes,omitempty"`
	Separate bool               `json:"separate,omitzero"` // in the store: the entries have records of their own
}

// loadState returns the stored state, and the keys of all entries' records, whether or not they belong to that state.
func loadState(bucket *mqtt.Notebook) (stored state, keys []string, err error) {
	text, err := bucket.Get(stateKey)
	if text != nil {
		err = json.Unmarshal(text, &stored)
	}
	if err != nil {
		return state{}, nil, err
	}
	err = bucket.Range(entryPrefix, entryEnd, func(key string, value []byte) bool {
		keys = append(keys, strings.Clone(key))
		channel, id := splitKey(key)
		e := entry{id: id}
		switch o := stored.Outboxes[channel]; {
		case !stored.Separate, json.Unmarshal(value, &e) != nil:
		case channel == "":
			stored.All = append(stored.All, e)
		case o != nil:
			o.Waiting = append(o.Waiting, e)
		}
		return true
	})
	stored.Separate = false
	return stored, keys, err
}

func entryKey(channel string, id uint64) string {
	return fmt.Sprintf("%s%s:%016x", entryPrefix, channel, id)
}

func splitKey(key string) (channel string, id uint64) {
	channel, digits, _ := strings.Cut(strings.TrimPrefix(key, entryPrefix), ":")
	id, _ = strconv.ParseUint(digits, 16, 64) // only entryKey creates such keys
	return channel, id
}

// each calls f for the entries of the outboxes, and then for those of the list, whose channel is "".
func (s *state) each(f func(channel string, e *entry)) {
	for channel, o := range s.Outboxes {
		for i := range o.Waiting {
			f(channel, &o.Waiting[i])
		}
	}
	for i := range s.All {
		f("", &s.All[i])
	}
}

// withoutWording returns the part of an entry whose change requires a write. Its wording may change with every reading.
func (e *entry) withoutWording() entry {
	bare := *e
	bare.Text, bare.Help = "", ""
	return bare
}

func (s *state) hasActive(name string) bool {
	return slices.ContainsFunc(s.All, func(e entry) bool { return e.Name == name && e.Ended.IsZero() })
}

// resume restores the previous list's state or the stored one, whichever is newer. The store may have
// rejected writes, or another node may have led in the meantime.
func (l *List) resume(before *List) {
	if before != nil {
		l.state = before.copyState()
	}
	if l.bucket == nil {
		return
	}
	stored, keys, err := loadState(l.bucket)
	l.records = make(map[string]entry, len(keys))
	for _, key := range keys {
		_, id := splitKey(key)
		l.records[key], l.lastID = entry{}, max(l.lastID, id)
	}
	switch {
	case err != nil:
		l.log.Warn("cannot load alarm history", "err", err)
	case stored.At.After(l.At):
		l.state = stored
		l.each(func(channel string, e *entry) {
			if e.id != 0 {
				l.records[entryKey(channel, e.id)] = e.withoutWording()
			}
		})
	default:
		l.unsaved = len(l.All) > 0
	}
	l.each(func(_ string, e *entry) { l.lastID = max(l.lastID, e.id) })
}

func (l *List) copyState() state {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.each(func(_ string, e *entry) {
		if e.id == 0 {
			l.lastID++
			e.id = l.lastID
		}
	})
	s := state{At: l.At, All: slices.Clone(l.All), Mutes: slices.Clone(l.Mutes), Outboxes: make(map[string]*outbox)}
	for name, o := range l.Outboxes {
		s.Outboxes[name] = &outbox{Waiting: slices.Clone(o.Waiting), Rested: o.Rested, failingSince: o.failingSince}
	}
	return s
}

// Adopt takes over the alarms and unsent notifications of another list, which may be nil.
func (l *List) Adopt(other *List) {
	if other == nil {
		return
	}
	s := other.copyState()
	s.each(func(_ string, e *entry) { e.id = 0 })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.All, l.unsaved = append(l.All, s.All...), l.unsaved || len(s.All) > 0
	for name, theirs := range s.Outboxes {
		if o := l.Outboxes[name]; o != nil {
			o.Waiting = append(o.Waiting, theirs.Waiting...)
		}
	}
}

// save writes the state if it has changed. After a failure the next call retries.
func (l *List) save(ctx context.Context) {
	l.saving.Lock()
	defer l.saving.Unlock()
	l.mu.Lock()
	unsaved := l.unsaved
	l.unsaved = false
	l.mu.Unlock()
	if !unsaved || l.bucket == nil {
		return
	}
	if err := l.write(ctx, l.copyState()); err != nil { // a store that refuses writes has its own alarm
		l.mu.Lock()
		defer l.mu.Unlock()
		l.unsaved = true
	}
}

// write stores a state, in several commits if many entries have changed. Queued notifications come first and deletions
// last, so that a crash between two commits repeats notifications rather than losing them. l.saving is held.
func (l *List) write(ctx context.Context, s state) error {
	var notes []mqtt.Note
	count, wanted := 0, map[string]entry{}
	s.each(func(string, *entry) { count++ })
	if s.Separate = count > maxInline; s.Separate {
		s.each(func(channel string, e *entry) {
			key := entryKey(channel, e.id)
			if wanted[key] = e.withoutWording(); wanted[key] != l.records[key] {
				value, _ := json.Marshal(e) // strings and recent times cannot fail
				notes = append(notes, mqtt.Note{Key: key, Value: value})
			}
		})
		s.All = nil
		for _, o := range s.Outboxes {
			o.Waiting = nil
		}
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	notes = append(notes, mqtt.Note{Key: stateKey, Value: text})
	for _, key := range slices.Sorted(maps.Keys(l.records)) {
		if _, ok := wanted[key]; !ok {
			notes = append(notes, mqtt.Note{Key: key})
		}
	}
	for commit := range slices.Chunk(notes, recordsPerCommit) {
		writing, cancel := context.WithTimeout(ctx, saveTimeout)
		err := l.bucket.Write(writing, commit...)
		cancel()
		for _, note := range commit {
			switch {
			case note.Key == stateKey:
			case err != nil:
				l.records[note.Key] = entry{} // the outcome is unknown
			case note.Value == nil:
				delete(l.records, note.Key)
			default:
				l.records[note.Key] = wanted[note.Key]
			}
		}
		if err != nil {
			return err
		}
	}
	l.records = wanted // frees the memory of a burst
	return nil
}
