// Package blame decides for all bridge targets whether a missing or forbidden destination, such as a Kafka topic or a
// routing key, is the fault of a message or an outage.
//
// It is the message's fault only if the message has chosen the destination, and that destination has never accepted a
// message, or has refused them for ten minutes while the target accepts others. Otherwise someone has changed the remote
// system, and the messages wait until it is repaired. So neither a client that names a destination that does not exist,
// nor a destination that is deleted on purpose, blocks the others for long.
package blame

import (
	"cmp"
	"sync"
	"time"
)

// Verdict is what a target does with a message whose destination is missing or forbidden.
type Verdict int

// The verdicts.
const (
	Outage       Verdict = iota // keep it, and retry
	Unclear                     // return it as a bridge.Suspect, so that the bridge tries other messages
	MessageFault                // refuse it
)

const (
	// RepairTime is how long messages wait for a destination that has worked.
	RepairTime = 10 * time.Minute
	// MaxPause is the longest that a target may back off after Outage. After twice as long without a refusal, the outage is over.
	MaxPause = 30 * time.Second
)

// Destinations judges the refusals of one target. It is safe for concurrent use. It is nil for a target with a fixed
// destination, whose refusals are always an outage.
type Destinations struct {
	record *Record
	scope  uint64

	mu          sync.Mutex
	since, last time.Time // the first and the last refusal of this outage, which may concern many destinations
	refused     uint64    // the destination of the last refusal
	othersWork  bool      // a message has been accepted since then
}

// New returns the Destinations of a target, which share the Record of its link, if it has one. server identifies the
// remote system.
func New(link any, server ...string) *Destinations {
	d := &Destinations{record: Of(link), scope: hashSeed}
	if d.record == nil {
		d.record = new(Record)
	}
	for _, part := range server {
		d.scope = hash(d.scope, part+"\x00")
	}
	return d
}

// Accepted records that a destination has accepted a message.
func (d *Destinations) Accepted(name string) {
	if d == nil {
		return
	}
	id := hash(d.scope, name)
	d.record.add(id)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.othersWork = true; id == d.refused {
		d.last = time.Time{}
	}
}

// Judge records that a destination has refused a message, and returns whose fault that is.
func (d *Destinations) Judge(name string) Verdict {
	if d == nil {
		return Outage
	}
	id := hash(d.scope, name)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.record.count(id) == 0 {
		return MessageFault
	}
	now, othersWork := time.Now(), d.othersWork
	if now.Sub(d.last) > 2*MaxPause {
		d.since = now
	}
	d.last, d.refused, d.othersWork = now, id, false
	switch {
	case now.Sub(d.since) < cmp.Or(d.record.RepairTime, RepairTime):
		return Outage
	case !othersWork:
		return Unclear
	}
	d.record.remove(id)
	return MessageFault
}

// Attempt remembers a message's last refusal. The zero value means that there was none.
type Attempt struct{ accepted uint64 }

// JudgeAgain is like Judge, for a remote system that gives the same error for what a message contains. It also blames a
// message whose destination has accepted another one between two refusals.
func (d *Destinations) JudgeAgain(name string, a *Attempt) Verdict {
	before := a.accepted
	if a.accepted = d.record.count(hash(d.scope, name)); before != 0 && before != a.accepted {
		return MessageFault
	}
	return d.Judge(name)
}

// hash is FNV-1a. Its values are stored, so it must not change.
func hash(h uint64, text string) uint64 {
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 1099511628211
	}
	return h
}

const hashSeed = 14695981039346656037
