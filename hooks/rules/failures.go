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
	// Message is a copy of the message, with at most 16 KiB of its payload. It must not be modified.
	Message *bridge.Message
	// Count is how many messages had failed with this error by then.
	Count int64
}

// maxFailureKinds is how many distinct errors are tracked.
const maxFailureKinds = 20

// failures tracks the messages that a rule could not be evaluated for.
type failures struct {
	notify func(Failure) // called for the first failure of each of the first maxFailureKinds errors; may be nil

	mu    sync.Mutex
	count int64
	first *Failure
	kinds []Failure // the latest failure for each error, to within a second

	limited int64 // messages that reached a limit, whether or not they failed
	limit   error
	limitAt time.Time
}

// record counts a failure, and samples its message at most once a second.
func (f *failures) record(m *bridge.Message, err error) {
	if limit := limitIn(err); limit != nil {
		f.recordLimit(limit)
	}
	text := err.Error()
	f.mu.Lock()
	f.count++
	i := slices.IndexFunc(f.kinds, func(k Failure) bool { return k.Err.Error() == text })
	isNew := i < 0 && len(f.kinds) < maxFailureKinds
	var failure Failure
	switch {
	case isNew:
		failure = failureOf(m, err, 1)
		f.kinds = append(f.kinds, failure)
		if f.first == nil {
			f.first = new(failure)
		}
	case i < 0: // replace the oldest
		if f.sort(); m.At.Sub(f.kinds[maxFailureKinds-1].At).Abs() >= time.Second {
			f.kinds[maxFailureKinds-1] = failureOf(m, err, 1)
		}
	case m.At.Sub(f.kinds[i].At).Abs() >= time.Second:
		f.kinds[i] = failureOf(m, err, f.kinds[i].Count+1)
	default:
		f.kinds[i].Count++
	}
	f.mu.Unlock()
	if isNew && f.notify != nil {
		f.notify(failure)
	}
}

// recordLimit counts a message that has reached a limit.
func (f *failures) recordLimit(limit error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.limited, f.limit, f.limitAt = f.limited+1, limit, time.Now()
}

// deleteTenant deletes the samples of a tenant's messages.
func (f *failures) deleteTenant(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kinds = slices.DeleteFunc(f.kinds, func(k Failure) bool { return isUnder(k.Topic, name) })
	if f.first != nil && isUnder(f.first.Topic, name) {
		f.first = nil
	}
}

func failureOf(m *bridge.Message, err error, count int64) Failure {
	head := *m
	head.Payload = m.Payload[:min(len(m.Payload), maxSampleBytes)]
	head.Properties.User = m.Properties.User[:min(len(m.Properties.User), maxFailureKinds)]
	if propertiesSize(&head) > maxSampleBytes {
		head.OmitProperties()
	}
	head = cloned(&head)
	return Failure{At: m.At, Topic: head.Topic, Err: err, Message: &head, Count: count}
}

// sort puts the latest first. The caller holds f.mu.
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
