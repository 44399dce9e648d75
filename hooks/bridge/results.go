package bridge

import (
	"errors"
	"slices"
	"sync"
)

// Refuse marks err as a permanent rejection: the message is too large, malformed or not allowed. The bridge
// dead-letters it at once (see Bridge.Refused), unless the dead-letter queue is full (see RefusedOptions).
func Refuse(err error) error { return unlessNil(err, &refusedError{error: err}) }

// Malformed is like Refuse, for a message that cannot even be converted to the remote system's format. That
// is no evidence of a problem in the remote system, so by default such messages do not stall the bridge.
func Malformed(err error) error { return unlessNil(err, &refusedError{error: err, malformed: true}) }

// Defer marks err as a refusal that may be due to the message or to the remote system, such as HTTP 400. The message
// waits in the queue with the later ones for its destination (see Message.SetDestination), and is retried every five seconds,
// while other destinations continue. It is dead-lettered only if it is refused although a later one for its destination is
// accepted. So the target must report the results for one destination in order.
func Defer(err error) error { return unlessNil(err, &refusedError{error: err, waits: true}) }

// Missing is like Defer, for a destination that does not exist or is forbidden, whatever the message. Only its oldest
// message is retried, and none is dead-lettered for it.
func Missing(err error) error {
	return unlessNil(err, &refusedError{error: err, waits: true, missing: true})
}

func unlessNil(err, marked error) error {
	if err == nil {
		return nil
	}
	return marked
}

type refusedError struct {
	error
	malformed, waits, missing bool
}

// refusalOf returns the outermost mark of Refuse, Malformed, Defer or Missing, or nil.
func refusalOf(err error) *refusedError {
	e, _ := errors.AsType[*refusedError](err)
	return e
}

// IsDeferred reports whether Defer or Missing has marked an error.
func IsDeferred(err error) bool {
	e := refusalOf(err)
	return e != nil && e.waits
}

// isMalformed reports whether Malformed has marked an error, or every error that it joins.
func isMalformed(err error) bool {
	if joined, is := err.(joinedErrors); is { // the results of several targets
		return !slices.ContainsFunc(joined.Unwrap(), func(err error) bool { return !isMalformed(err) })
	}
	e := refusalOf(err)
	return e != nil && e.malformed
}

func (e *refusedError) Unwrap() error { return e.error }

// Suspect marks a message as a possible poison message. Use it when the message failed on its own, not as
// part of a batch, and the target cannot determine whether the message or the remote system is at fault. The
// bridge retries the message, sends others as probes, and dead-letters it only if it keeps failing while a
// probe succeeds.
//
// To preserve order, the target must return the messages that it holds behind the suspect; see
// Message.Recalled.
func Suspect(err error) error { return unlessNil(err, &suspectError{error: err}) }

// SuspectOrAway is like Suspect, for an error that usually means that the remote system is down or full, such
// as a timeout. The bridge takes longer to decide, and sends much less meanwhile.
func SuspectOrAway(err error) error { return unlessNil(err, &suspectError{error: err, orDown: true}) }

type suspectError struct {
	error
	orDown bool
}

// mayBeDown reports whether SuspectOrAway has marked an error.
func mayBeDown(err error) bool {
	e, is := errors.AsType[*suspectError](err)
	return is && e.orDown
}

func (e *suspectError) Unwrap() error { return e.error }

// IsSuspect reports whether Suspect or SuspectOrAway has marked an error.
func IsSuspect(err error) bool {
	_, is := errors.AsType[*suspectError](err)
	return is
}

// ErrRecalled is passed to done by a target that returns a message unsent. The message is redelivered, in
// order.
var ErrRecalled = errors.New("the message was returned to the bridge's queue")

// isRedelivered reports whether err returns a message to the bridge for redelivery.
func isRedelivered(err error) bool {
	return err != nil && (IsSuspect(err) || errors.Is(err, ErrRecalled))
}

// Recalled reports whether the bridge wants the message back, because another one is a Suspect, or because an earlier one
// for its destination waits. A target asks as late as it can before it sends a message, and then calls done with ErrRecalled.
func (m *Message) Recalled() bool {
	u := m.inflight
	return u != nil && (!u.isShared && u.holdBack(false) || u.forwarder.recalled.Load())
}

// SetDestination names what the remote system accepts or refuses as a whole, such as a Kafka topic; see Defer. The default
// is the message's topic, which also applies to several parts (see Part). A target that calls it must call Recalled afterward.
func (m *Message) SetDestination(name string) {
	if u := m.inflight; u != nil && !u.isShared {
		u.destination = name
	}
}

// Retried reports whether the message has waited for its destination. The bridge may send the next only when it is done, so a
// target should not delay it to fill a batch, and must have the remote system confirm it.
func (m *Message) Retried() bool { return m.inflight != nil && m.inflight.retry.Retried }

// SetUnconfirmed declares that the remote system does not answer this message, as with QoS 0, so that its success says
// nothing about its destination.
func (m *Message) SetUnconfirmed() {
	if m.inflight != nil {
		m.inflight.unconfirmed.Store(true)
	}
}

// Alone reports whether the bridge sends nothing else until this message is done, so that a
// target need not wait for more to fill a batch.
func (m *Message) Alone() bool {
	return m.inflight != nil && m.inflight.forwarder.solo.Load() == m.inflight
}

// Part wraps t as one of several targets that each receive every message of a bridge. When the bridge retries
// a message for another of these targets, t does not receive a duplicate. It does receive a message that
// SendAgain requeues, unless t was returned by NamedPart.
func Part(t Target) Target {
	if target, is := t.(*partTarget); is {
		return target
	}
	return &partTarget{Target: t}
}

// NamedPart is like Part, but SendAgain also skips t for the messages that it has already accepted. The name
// identifies t across restarts and Change, and must differ from those of the bridge's other parts.
func NamedPart(name string, t Target) Target { return &partTarget{Target: t, id: partID(name)} }

type partTarget struct {
	Target
	id     string // "" if it has no name
	isSole bool   // the bridge has no other part
}

// Open implements Target.
func (target *partTarget) Open(link Link) error {
	_, target.isSole = link.(*forwarder)
	return target.Target.Open(link)
}

// Send implements Target.
func (target *partTarget) Send(m *Message, done func(error)) {
	u := m.inflight
	if u == nil {
		target.Target.Send(m, done)
		return
	}
	if u.delivered.has(target.id) {
		done(nil)
		return
	}
	if before, is := u.parts.find(target); is {
		done(before.err)
		return
	}
	if !target.isSole && !u.isShared { // only the first part writes it
		u.isShared = true
	}
	target.Target.Send(m, func(err error) {
		if !isRedelivered(err) {
			u.parts.add(partOutcome{target, err})
		} else if !m.Alone() && !u.deferred.Load() {
			u.forwarder.recalled.Store(true) // now, not when the slowest part has answered
		}
		done(err)
	})
}

// partOutcomes records a message's result at each part that has finished it.
type partOutcomes struct {
	mu  sync.Mutex
	all []partOutcome
}

type partOutcome struct {
	part *partTarget
	err  error
}

func (p *partOutcomes) add(o partOutcome) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = append(p.all, o)
}

// forgetRefusals clears the rejections, so that those parts receive the message again, and returns the rest.
func (p *partOutcomes) forgetRefusals() []partOutcome {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = slices.DeleteFunc(p.all, func(o partOutcome) bool { return o.err != nil })
	return p.all
}

// accepted returns list plus the named parts that have accepted the message.
func (p *partOutcomes) accepted(list delivered) delivered {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range p.all {
		if o.err == nil && o.part.id != "" {
			list = list.with(o.part.id)
		}
	}
	return list
}

func (p *partOutcomes) find(target *partTarget) (partOutcome, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range p.all {
		if o.part == target {
			return o, true
		}
	}
	return partOutcome{}, false
}

// joinedErrors is the result of errors.Join.
type joinedErrors interface{ Unwrap() []error }
