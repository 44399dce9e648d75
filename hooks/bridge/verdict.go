package bridge

import (
	"errors"
	"slices"
	"sync"
)

// Refuse marks the error of a message that the target will never take: it is too large,
// malformed or not allowed. The bridge puts it aside at once, see Bridge.Refused, unless the
// target refuses every message and there is no room for more, see RefusedOptions.
func Refuse(err error) error {
	if err == nil {
		return nil
	}
	return &refusedError{error: err}
}

// Malformed is like Refuse, for a message that cannot even be converted to what the other side expects.
// That says nothing about the other side, so such messages do not stop the bridge.
func Malformed(err error) error {
	if err == nil {
		return nil
	}
	return &refusedError{error: err, malformed: true}
}

type refusedError struct {
	error
	malformed bool
}

// isMalformed reports whether Malformed has marked an error, or every error that it joins.
func isMalformed(err error) bool {
	if joined, is := err.(interface{ Unwrap() []error }); is { // the results of several targets
		return !slices.ContainsFunc(joined.Unwrap(), func(err error) bool { return !isMalformed(err) })
	}
	e, is := errors.AsType[*refusedError](err)
	return is && e.malformed
}

func (e *refusedError) Unwrap() error { return e.error }

// Suspect marks the error of a message that failed on its own, not as part of a batch, when the target
// cannot tell whether the message or the other side is at fault. The bridge finds out: it sends the
// message again, then others, and puts it aside only if it keeps failing while another is accepted.
//
// To keep the order, the target hands back what it holds behind the suspect, see Message.Recalled.
func Suspect(err error) error {
	if err == nil {
		return nil
	}
	return &suspectError{error: err}
}

// SuspectOrAway is like Suspect, for an error that usually means that the other side is down or full,
// such as a timeout. The bridge takes longer to decide, and sends much less meanwhile.
func SuspectOrAway(err error) error {
	if err == nil {
		return nil
	}
	return &suspectError{error: err, orAway: true}
}

type suspectError struct {
	error
	orAway bool
}

// mayBeAway reports whether SuspectOrAway has marked an error.
func mayBeAway(err error) bool {
	e, is := errors.AsType[*suspectError](err)
	return is && e.orAway
}

func (e *suspectError) Unwrap() error { return e.error }

// IsSuspect reports whether Suspect or SuspectOrAway has marked an error.
func IsSuspect(err error) bool {
	_, is := errors.AsType[*suspectError](err)
	return is
}

// ErrRecalled is what a target passes to done when it hands a message back unsent. The message is
// redelivered, in order.
var ErrRecalled = errors.New("the message was handed back to its bridge")

// comesAgain reports whether an error hands a message back to the bridge.
func comesAgain(err error) bool { return err != nil && (IsSuspect(err) || errors.Is(err, ErrRecalled)) }

// Recalled reports whether the bridge wants the message back, because another one is a Suspect. A target
// that has not sent it yet calls done with ErrRecalled.
func (m *Message) Recalled() bool { return m.way != nil && m.way.carrier.recalled.Load() }

// Alone reports whether the bridge sends nothing else until this message is done, so that a
// target need not wait for more to fill a batch.
func (m *Message) Alone() bool { return m.way != nil && m.way.carrier.lone.Load() == m.way }

// Part wraps one of several targets that all get each message of a bridge. When the bridge repeats a
// message for another of these targets, t does not get it twice. It does get a message that
// SendAgain requeues, unless t was returned by NamedPart.
func Part(t Target) Target {
	if p, is := t.(*partTarget); is {
		return p
	}
	return &partTarget{Target: t}
}

// NamedPart is like Part, but SendAgain also skips t for the messages that it has already accepted. The name
// identifies t across restarts and Change, and must differ from those of the bridge's other parts.
func NamedPart(name string, t Target) Target { return &partTarget{t, partID(name)} }

type partTarget struct {
	Target
	id string // "" if it has no name
}

// Send implements Target.
func (p *partTarget) Send(m *Message, done func(error)) {
	u := m.way
	if u == nil {
		p.Target.Send(m, done)
		return
	}
	if u.delivered.has(p.id) {
		done(nil)
		return
	}
	if before, is := u.parts.find(p); is {
		done(before.err)
		return
	}
	p.Target.Send(m, func(err error) {
		if !comesAgain(err) {
			u.parts.add(partOutcome{p, err})
		} else if !m.Alone() {
			u.carrier.recalled.Store(true) // now, not when the slowest part has answered
		}
		done(err)
	})
}

// partOutcomes say what became of a message at the parts that are done with it.
type partOutcomes struct {
	mu  sync.Mutex
	all []partOutcome
}

type partOutcome struct {
	part *partTarget
	err  error
}

func (x *partOutcomes) add(o partOutcome) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.all = append(x.all, o)
}

// forgetRefusals makes the parts that have refused the message get it again.
func (x *partOutcomes) forgetRefusals() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.all = slices.DeleteFunc(x.all, func(o partOutcome) bool { return o.err != nil })
}

// accepted returns the list with the named parts added that have accepted the message.
func (x *partOutcomes) accepted(list delivered) delivered {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, o := range x.all {
		if o.err == nil && o.part.id != "" {
			list = list.with(o.part.id)
		}
	}
	return list
}

func (x *partOutcomes) find(p *partTarget) (partOutcome, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, o := range x.all {
		if o.part == p {
			return o, true
		}
	}
	return partOutcome{}, false
}
