// Package blame decides for all bridge targets whether a missing or forbidden destination, such as a Kafka topic or a
// routing key, is the fault of a message or an outage.
//
// It is the message's fault only if the message has chosen the destination, that destination has never accepted a message,
// and there is no sign of an outage. Otherwise someone has changed the remote system, and the messages wait until it is
// repaired. The bridge holds them, so that the target can serve the other destinations.
package blame

import (
	"errors"
	"sync/atomic"
)

// Verdict is what a target does with a message whose destination is missing or forbidden.
type Verdict int

// The verdicts.
const (
	Outage       Verdict = iota // keep it, and retry
	Unclear                     // return it as a bridge.Suspect, so that the bridge tries other messages
	MessageFault                // refuse it
	Hold                        // return Destinations.Refusal as a bridge.Suspect, and continue with other messages
)

// Destinations judges the refusals of one target. It is safe for concurrent use. It is nil for a target with a fixed
// destination, whose refusals are always an outage.
type Destinations struct {
	record *Record
	scope  uint64

	// ByContent is set before use if the remote system gives the same error for what a message contains.
	ByContent bool

	failing atomic.Bool // a destination that has worked has refused a message, and none has been accepted since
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
	d.record.add(hash(d.scope, name))
	d.failing.Store(false)
}

// Judge records that a destination has refused a message, and returns whose fault that is.
func (d *Destinations) Judge(name string) Verdict {
	if d == nil {
		return Outage
	}
	if d.record.count(hash(d.scope, name)) > 0 {
		d.failing.Store(true)
	} else if !d.failing.Load() {
		return MessageFault
	}
	if d.record.gate.Load() == nil { // there is no bridge to hold it
		return Outage
	}
	return Hold
}

// Refusal is the error of a message that the bridge holds until its destination works again.
type Refusal struct {
	Err         error
	Destination uint64
	Unsent      bool // the message only waits behind others

	accepted uint64 // how many messages the destination has accepted; 0 without ByContent
}

func (r *Refusal) Error() string { return r.Err.Error() }

func (r *Refusal) Unwrap() error { return r.Err }

// Blames reports whether a message's content is at fault, because its destination has accepted another one since the
// message's previous refusal, which may be nil.
func (r *Refusal) Blames(previous *Refusal) bool {
	return previous != nil && !r.Unsent && previous.Destination == r.Destination && previous.accepted != r.accepted
}

// RefusalOf returns the Refusal in an error, or nil.
func RefusalOf(err error) *Refusal {
	r, _ := errors.AsType[*Refusal](err)
	return r
}

// Refusal returns the error for the verdict Hold.
func (d *Destinations) Refusal(name string, err error) error {
	r := &Refusal{Err: err, Destination: hash(d.scope, name)}
	if d.ByContent {
		r.accepted = d.record.count(r.Destination)
	}
	return r
}

// Gate is the bridge's implementation of Behind. passRetries lets a held message be sent although an earlier one has just been refused.
type Gate func(message any, destination uint64, passRetries bool) error

// Behind returns the error with which a target returns a *bridge.Message unsent, because the bridge holds earlier ones for its
// destination. It returns nil if the message can be sent.
func (d *Destinations) Behind(name string, message any) error {
	if d == nil {
		return nil
	}
	if gate := d.record.gate.Load(); gate != nil {
		return (*gate)(message, hash(d.scope, name), d.ByContent)
	}
	return nil
}

// hash is FNV-1a. Its values are stored, so it must not change.
func hash(h uint64, text string) uint64 {
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 1099511628211
	}
	return h
}

const hashSeed = 14695981039346656037
