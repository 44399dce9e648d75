// Package blame tells a bridge that a destination, such as a Kafka topic or a routing key, is missing or forbidden, and
// whether it has ever accepted a message. All targets whose messages choose the destination use it. The bridge holds those
// messages, so that the target can serve the other destinations, and decides which of them are at fault.
package blame

import "errors"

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

// Accepted records that the remote system has confirmed a *bridge.Message for a destination. Only that shows that it works.
func (d *Destinations) Accepted(name string, message any) {
	if d == nil {
		return
	}
	var position uint64
	if bridge := d.record.bridge.Load(); bridge != nil {
		position = bridge.Confirm(message)
	}
	d.record.add(hash(d.scope, name), position)
}

// hasWorked reports whether a destination has ever accepted a message.
func (d *Destinations) hasWorked(name string) bool {
	return d != nil && d.record.last(hash(d.scope, name)) > 0
}

// Judge returns what to do with a message that a destination has refused. Without a bridge, nothing can hold it, so it is
// at fault if it has chosen a destination that has never worked.
func (d *Destinations) Judge(name string) Verdict {
	switch {
	case d != nil && d.record.bridge.Load() != nil:
		return Hold
	case d == nil || d.hasWorked(name):
		return Outage
	}
	return MessageFault
}

// Refusal is the error of a message that the bridge holds until its destination works again.
type Refusal struct {
	Err         error
	Destination uint64
	Accepted    uint64 // the highest position of a message that the destination has accepted; see Bridge
	Worked      bool   // the destination has accepted a message before
	ByContent   bool   // see Destinations
	Unsent      bool   // the message only waits behind others
}

func (r *Refusal) Error() string { return r.Err.Error() }

func (r *Refusal) Unwrap() error { return r.Err }

// RefusalOf returns the Refusal in an error, or nil.
func RefusalOf(err error) *Refusal {
	r, _ := errors.AsType[*Refusal](err)
	return r
}

// Refusal returns the error for the verdict Hold.
func (d *Destinations) Refusal(name string, err error) error {
	id := hash(d.scope, name)
	accepted := d.record.last(id)
	return &Refusal{Err: err, Destination: id, Accepted: accepted, Worked: accepted > 0, ByContent: d.ByContent}
}

// Bridge is the bridge's side of Behind and Accepted.
type Bridge struct {
	Behind func(message any, destination uint64) error
	// Confirm returns the message's position among those that this Bridge has sent, from 1.
	Confirm func(message any) uint64
}

// Behind returns the error with which a target returns a *bridge.Message unsent, because the bridge holds earlier ones for its
// destination. It returns nil if the message can be sent.
func (d *Destinations) Behind(name string, message any) error {
	if d == nil {
		return nil
	}
	bridge := d.record.bridge.Load()
	if bridge == nil {
		return nil
	}
	err := bridge.Behind(message, hash(d.scope, name))
	if r := RefusalOf(err); r != nil {
		r.Worked = d.hasWorked(name) // a message that was in flight at the refusal may have been accepted
	}
	return err
}

// hash is FNV-1a. Its values are stored, so it must not change.
func hash(h uint64, text string) uint64 {
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 1099511628211
	}
	return h
}

const hashSeed = 14695981039346656037
