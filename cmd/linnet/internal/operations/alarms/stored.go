package alarms

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

const (
	stateKey    = "state"         // in Options.Notebook
	saveTimeout = 3 * time.Second // the store itself may be the problem
)

// state is what a List passes to its successor, through the store or in memory.
type state struct {
	At       time.Time          `json:"at"`     // the time of the last poll
	All      []entry            `json:"alarms"` // in the order in which they began
	Outboxes map[string]*outbox `json:"outboxes,omitempty"`
	Mutes    []mute             `json:"mutes,omitempty"`
}

func loadState(bucket *mqtt.Notebook) (stored state, err error) {
	text, err := bucket.Get(stateKey)
	if text != nil {
		err = json.Unmarshal(text, &stored)
	}
	return stored, err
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
	stored, err := loadState(l.bucket)
	switch {
	case err != nil:
		l.log.Warn("cannot load alarm history", "err", err)
	case stored.At.After(l.At):
		l.state = stored
	default:
		l.unsaved = len(l.All) > 0
	}
}

func (l *List) copyState() state {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := state{At: l.At, All: slices.Clone(l.All), Mutes: slices.Clone(l.Mutes), Outboxes: make(map[string]*outbox)}
	for name, o := range l.Outboxes {
		s.Outboxes[name] = &outbox{Waiting: slices.Clone(o.Waiting), Sent: slices.Clone(o.Sent), failingSince: o.failingSince}
	}
	return s
}

// Adopt takes over the alarms and unsent notifications of another list, which may be nil.
func (l *List) Adopt(other *List) {
	if other == nil {
		return
	}
	s := other.copyState()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.All, l.unsaved = append(l.All, s.All...), l.unsaved || len(s.All) > 0
	for name, theirs := range s.Outboxes {
		if o := l.Outboxes[name]; o != nil {
			o.Waiting, o.Sent = append(o.Waiting, theirs.Waiting...), append(o.Sent, theirs.Sent...)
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
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	text, err := json.Marshal(l.copyState())
	if err == nil {
		err = l.bucket.Write(ctx, mqtt.Note{Key: stateKey, Value: text})
	}
	if err != nil { // a store that refuses writes has its own alarm
		l.mu.Lock()
		defer l.mu.Unlock()
		l.unsaved = true
	}
}
