package rules

import (
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Failure is a message that a rule could not be evaluated for.
type Failure struct {
	At    time.Time
	Topic string
	Err   error
	// Message is a copy of it, with at most 16 KiB of its payload. It must not be changed.
	Message *bridge.Message
	// Count is how many messages had failed with this error by then.
	Count int64
}

// mostKinds is how many different errors are told apart.
const mostKinds = 20

// failures are the messages that a rule could not be evaluated for.
type failures struct {
	tell func(Failure) // called for the first failure of each of the first kinds; may be nil

	mu    sync.Mutex
	count int64
	first *Failure
	kinds []Failure // the latest of each, give or take a second

	limited int64 // messages that reached a limit, whether or not they failed
	limit   error
	limitAt time.Time
}

// note counts a failure, and keeps its message now and then.
func (f *failures) note(m *bridge.Message, err error) {
	if limit := limitIn(err); limit != nil {
		f.noteLimit(limit)
	}
	text := err.Error()
	f.mu.Lock()
	f.count++
	i := slices.IndexFunc(f.kinds, func(k Failure) bool { return k.Err.Error() == text })
	isTold := i < 0 && len(f.kinds) < mostKinds
	var failure Failure
	switch {
	case isTold:
		failure = failureOf(m, err, 1)
		f.kinds = append(f.kinds, failure)
		if f.first == nil {
			f.first = new(failure)
		}
	case i < 0: // it takes the place of the oldest
		if f.sort(); m.At.Sub(f.kinds[mostKinds-1].At).Abs() >= time.Second {
			f.kinds[mostKinds-1] = failureOf(m, err, 1)
		}
	case m.At.Sub(f.kinds[i].At).Abs() >= time.Second:
		f.kinds[i] = failureOf(m, err, f.kinds[i].Count+1)
	default:
		f.kinds[i].Count++
	}
	f.mu.Unlock()
	if isTold && f.tell != nil {
		f.tell(failure)
	}
}

// noteLimit counts a message that has reached a limit.
func (f *failures) noteLimit(limit error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limited, f.limit, f.limitAt = f.limited+1, limit, time.Now()
}

func failureOf(m *bridge.Message, err error, count int64) Failure {
	head := *m
	head.Payload = m.Payload[:min(len(m.Payload), largestRecent)]
	head.Properties.User = m.Properties.User[:min(len(m.Properties.User), mostKinds)]
	if propertiesSize(&head) > largestRecent {
		head.OmitProperties()
	}
	head = cloned(&head)
	return Failure{At: m.At, Topic: head.Topic, Err: err, Message: &head, Count: count}
}

// sort puts the latest first. f.mu is held.
func (f *failures) sort() {
	slices.SortStableFunc(f.kinds, func(a, b Failure) int { return b.At.Compare(a.At) })
}

func (f *failures) list() []Failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sort()
	return slices.Clone(f.kinds)
}

func (f *failures) stats() Stats {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Stats{Failed: f.count, Failure: f.first, Limited: f.limited, LastLimit: f.limit, LastLimitAt: f.limitAt}
}
