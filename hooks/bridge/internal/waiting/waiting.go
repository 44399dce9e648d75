// Package waiting decides when a bridge retries the messages that its target has refused, and which of them become dead
// letters. It is a state machine without locks, clocks or I/O.
//
// A destination with a refused message has a line, which its later messages join. A closed line is tested with one message
// at a time: its oldest ones, and then the newest. The first that is accepted opens it, and it is then sent in order. If
// that message was not the oldest, it is the proof that the destination works, and earlier ones that are refused again are dead.
//
// Together with deferred.go in package bridge, it promises the following, which TestRefusalHistories checks:
//
//   - Loss: a message arrives, stays queued, or is dead-lettered. A valid one is dead-lettered only if a later one for its
//     destination arrived before the bridge had heard of one of its refusals: the destination was repaired among the
//     messages in flight, or broke again right after a repair.
//   - Order and repeats: the last arrivals of a destination's messages are in order. Without a restart or a poison
//     message, only a message that was accepted early arrives twice.
//   - Recovery: a minute after a repair, a valid message waits only if it has Tries bad ones before it, and a bad one is
//     the newest.
//   - Load: about 100 scheduled retries are refused in five seconds, and destinations take turns. Outside an outage, each
//     of a destination's first Tries messages causes an extra retry, so that a lone bad message causes no pause.
//   - Status: the bridge is degraded and names a refusal if, and only if, messages wait. A waiting message has no
//     outcome, counts in a purge, and delays Barrier.
package waiting

import (
	"cmp"
	"container/list"
	"math"
	"slices"
	"time"
)

const (
	// Pause is the time between two tests of a line, and the length of a round.
	Pause = 5 * time.Second
	// budget is how many scheduled retries may be refused in a round.
	budget = 100
	// probed is line.from after a Probe. Only Probe then adds to the pass, and a message is early if it passes any other.
	probed = math.MaxUint64
)

// Options are the limits of Lines.
type Options struct {
	Tries  int // how many of a line's oldest messages a test sends
	Window int // how many messages may join the lines in a row before that counts as an outage
	// Beyond these numbers of waiting messages or lines, a refusal makes a dead letter, except in an outage.
	Messages, Destinations int
}

// Message identifies a message.
type Message struct {
	Destination uint64
	Position    uint64 // in the bridge's queue, from 1
	Retried     bool   // it came from Next or Probe, and has had no result since
}

// Progress counts the bridge's messages other than retries, which are numbered in order. The target has been sent those
// before Sent, and has finished those before Settled.
type Progress struct{ Sent, Settled uint64 }

// Refusal is a message with the target's explanation.
type Refusal struct {
	Position uint64
	Err      error
}

// Lines has the messages that wait. Create it with New.
type Lines struct {
	// Dead has the messages that have left their lines to become dead letters. The caller removes them.
	Dead []Refusal

	options Options
	lines   map[uint64]*line
	count   int       // of the messages in the lines
	inRow   int       // how many have joined since the target last accepted one
	ready   []*line   // those that may have something to send
	resting list.List // the closed lines between tests, in the order of due
	budget  int       // what is left in this round
	round   time.Time // when the next begins
}

type line struct {
	destination uint64
	queue       []uint64 // positions, including those that are out
	err         error    // the last refusal; nil once a message has been accepted
	since       time.Time
	isMissing   bool
	isOpen      bool
	isReady     bool
	barrier     uint64 // Progress.Sent at the last refusal
	behind      uint64 // Progress.Sent at the last retry
	proof       uint64 // the message that was accepted early, or 0

	// A pass lasts until nothing is out.
	out        int
	from, sent uint64    // the positions of its first and last message
	window     int       // the limit for out, which grows with each result
	refused    []Refusal // those that nothing has overtaken yet
	halt       uint64    // the first message that came back unsent, or 0; later ones must not overtake it

	// The test of a closed line.
	isTesting  bool
	step, skip int // the index of its next message, and where it goes on after the oldest
	tried      int // how many of the oldest messages have been refused
	credit     int // what it has taken from the budget and not used
	due        time.Time
	rest       *list.Element
}

// New returns empty Lines.
func New(o Options) *Lines { return &Lines{options: o, lines: map[uint64]*line{}} }

// IsEmpty reports whether nothing is left to do.
func (s *Lines) IsEmpty() bool { return len(s.lines)+len(s.Dead) == 0 }

// IsFull reports whether the limits are exceeded by a tenth. The caller must then read no further messages.
func (s *Lines) IsFull() bool {
	return s.count+len(s.Dead) >= s.options.Messages*11/10 || len(s.lines) >= s.options.Destinations*11/10
}

func (s *Lines) isOutage() bool { return s.inRow >= s.options.Window }

// Has reports whether a destination has a line.
func (s *Lines) Has(destination uint64) bool { return s.lines[destination] != nil }

// Holds reports whether a message would overtake another one, and must be passed to Hold instead of being sent. A retried
// message needs its Position, and any other its number; see Progress.
func (s *Lines) Holds(m Message, number uint64) bool {
	l := s.lines[m.Destination]
	switch {
	case l == nil:
		return false
	case m.Retried:
		return l.halt != 0 && l.halt < m.Position || len(l.refused) > 0 && l.refused[0].Position < m.Position
	}
	isLast := l.isOpen && !l.isHalted() && l.out == len(l.queue) && number >= l.behind
	return !isLast // or a busy destination would never lose its line
}

func (l *line) isHalted() bool { return l.halt != 0 || len(l.refused) > 0 }

// Hold puts a message into its line without a verdict.
func (s *Lines) Hold(m Message) {
	if s.take(m); m.Retried {
		s.Halt(m)
	}
}

// Halt keeps later messages from overtaking a retried one that is delayed.
func (s *Lines) Halt(m Message) {
	l := s.lines[m.Destination]
	l.halt = min(cmp.Or(l.halt, m.Position), m.Position)
}

// take records that a message is in its line, and not with the target.
func (s *Lines) take(m Message) *line {
	l := s.lines[m.Destination]
	if l == nil {
		l = &line{destination: m.Destination}
		s.lines[m.Destination] = l
	}
	if s.wake(l); m.Retried {
		l.out--
		return l
	}
	i, _ := slices.BinarySearch(l.queue, m.Position)
	l.queue = slices.Insert(l.queue, i, m.Position)
	s.count++
	s.inRow++
	return l
}

// Refuse records a refusal. missing means that it says nothing about the message's content. The line is not retried until
// the messages that have been sent are settled, because they may overtake this one.
func (s *Lines) Refuse(m Message, err error, missing bool, sent uint64, now time.Time) {
	l := s.take(m)
	if l.err == nil {
		l.since = now
	}
	l.isMissing = missing || l.isMissing && len(l.refused) > 0 // for the whole pass, so that PassedMissing covers them all
	if l.err = err; missing {
		l.proof = 0
	}
	isCrowded := s.count > s.options.Messages || len(s.lines) > s.options.Destinations
	if m.Position < l.proof || isCrowded && !s.isOutage() {
		s.open(l)
		s.bury(l, Refusal{m.Position, err})
		return
	}
	l.refused, l.barrier = append(l.refused, Refusal{m.Position, err}), sent
	if !l.isTesting {
		l.tried = max(l.tried, 1)
		return
	}
	l.credit, l.tried = max(0, l.credit-1), max(l.tried, l.step+1)
	next := max(l.step+1, l.skip)
	l.isTesting, l.step = !missing && l.step < s.options.Tries && next < len(l.queue), next
}

// PassedMissing reports whether an accepted message has overtaken one whose destination was missing. It must then be passed
// to Hold instead of Accept, so that it arrives again in its place.
func (s *Lines) PassedMissing(m Message) bool {
	l := s.lines[m.Destination]
	return l != nil && l.isMissing && len(l.refused) > 0 && l.refused[0].Position < m.Position
}

// Accept records that the target has accepted any message. If it is early, it stays in its line.
func (s *Lines) Accept(m Message) (isEarly bool) {
	s.inRow = 0
	l := s.lines[m.Destination]
	if l == nil {
		return false
	}
	if m.Retried {
		s.open(s.take(m))
		if l.err, l.proof = nil, 0; l.queue[0] < min(l.from, m.Position) {
			l.proof = m.Position
			s.Halt(m)
			return true
		}
		s.remove(l, m.Position)
	}
	for len(l.refused) > 0 && l.refused[0].Position < m.Position { // they have been overtaken
		overtaken := l.refused[0]
		l.refused, l.err = l.refused[1:], nil
		s.open(l)
		s.bury(l, overtaken)
	}
	return false
}

// Remove records that a retried message has left the queue for another reason.
func (s *Lines) Remove(m Message) { s.remove(s.take(m), m.Position) }

func (s *Lines) bury(l *line, r Refusal) {
	s.Dead = append(s.Dead, r)
	s.remove(l, r.Position)
}

func (s *Lines) remove(l *line, position uint64) {
	if i, _ := slices.BinarySearch(l.queue, position); i < len(l.queue)/2 { // it is usually near the front of a long line
		copy(l.queue[1:], l.queue[:i])
		l.queue = l.queue[1:]
	} else {
		l.queue = slices.Delete(l.queue, i, i+1)
	}
	if s.count--; len(l.queue) == 0 {
		s.endTest(l)
		delete(s.lines, l.destination)
	}
	if s.count == 0 { // the caller need not call Accept now
		s.inRow = 0
	}
}

func (s *Lines) open(l *line) {
	s.endTest(l)
	l.isOpen, l.window, l.tried = true, l.window+1, 0
	s.wake(l)
}

func (s *Lines) endTest(l *line) {
	if l.rest != nil {
		s.resting.Remove(l.rest)
	}
	s.budget += l.credit
	l.isTesting, l.credit, l.rest = false, 0, nil
}

func (s *Lines) wake(l *line) {
	if !l.isReady {
		l.isReady, s.ready = true, append(s.ready, l)
	}
}

// Next returns the next message to retry, or one with Position 0. A message that is not Retried has left its line, because the
// target has accepted it earlier.
func (s *Lines) Next(now time.Time, p Progress) Message {
	if !now.Before(s.round) {
		s.round, s.budget = now.Add(Pause), budget+min(s.budget, 0)
	}
	for l := s.firstResting(); l != nil && !now.Before(l.due) && s.budget > 0; l = s.firstResting() {
		s.endTest(l)
		l.isTesting, l.step, l.skip, l.credit = true, 0, 0, min(len(l.queue), s.options.Tries+1)
		if l.isMissing {
			l.credit = 1
		}
		s.budget -= l.credit
		s.wake(l)
	}
	for len(s.ready) > 0 && (s.ready[0].barrier <= p.Settled || len(s.ready[0].queue) == 0) {
		l := s.ready[0]
		s.ready[0], s.ready, l.isReady = nil, s.ready[1:], false
		if len(l.queue) == 0 {
			continue
		}
		if m := s.advance(l, now); m.Position != 0 {
			l.behind = p.Sent
			s.wake(l)
			return m
		}
	}
	return Message{}
}

func (s *Lines) firstResting() *line {
	if s.resting.Len() == 0 {
		return nil
	}
	l, _ := s.resting.Front().Value.(*line)
	return l
}

// Due returns when Next may have a message without another event, or the zero time.
func (s *Lines) Due() time.Time {
	switch l := s.firstResting(); {
	case l == nil:
		return time.Time{}
	case s.budget <= 0 && l.due.Before(s.round):
		return s.round
	default:
		return l.due
	}
}

func (s *Lines) advance(l *line, now time.Time) Message {
	if l.out == 0 {
		if l.isHalted() {
			l.isOpen, l.window = l.isOpen && len(l.refused) == 0, 1
		}
		l.from, l.sent, l.refused, l.halt = 0, 0, nil, 0
		if l.proof == l.queue[0] {
			s.remove(l, l.proof)
			return Message{Position: l.proof}
		}
		if l.proof < l.queue[0] {
			l.proof = 0
		}
	}
	switch {
	case l.isOpen && !l.isHalted() && l.from != probed && l.out < l.window:
		return l.sendAfter(l.sent, cmp.Or(l.proof, math.MaxUint64))
	case l.isOpen || l.out > 0:
		return Message{}
	case !l.isTesting && !l.isMissing && !s.isOutage() && l.tried < min(s.options.Tries, len(l.queue)):
		l.isTesting, l.step, l.skip = true, 0, l.tried // so that a lone bad message causes no pause
	case !l.isTesting:
		if l.rest == nil {
			s.endTest(l)
			l.due, l.rest = now.Add(Pause), s.resting.PushBack(l)
		}
		return Message{}
	}
	i := len(l.queue) - 1
	if l.step < s.options.Tries {
		i = min(i, l.step)
	}
	return l.sendAfter(l.queue[i]-1, math.MaxUint64)
}

// sendAfter returns the first message between two positions, if there is one.
func (l *line) sendAfter(after, before uint64) Message {
	i, _ := slices.BinarySearch(l.queue, after+1)
	if i == len(l.queue) || l.queue[i] >= before {
		return Message{}
	}
	l.out, l.sent, l.from = l.out+1, l.queue[i], cmp.Or(l.from, l.queue[i])
	return Message{l.destination, l.sent, true}
}

// Probe returns another message from a line whose messages that are out all make the target fail, or one with Position 0.
// Without it, nothing might show whether they are poison messages. It goes round those of a test, beginning after failed.
func (s *Lines) Probe(failed Message, isOut func(position uint64) bool) Message {
	l := s.lines[failed.Destination]
	if l.from != probed || l.halt != 0 {
		l.sent = failed.Position
	}
	l.refused, l.halt, l.from = nil, 0, probed
	last := len(l.queue) - 1
	tested := slices.DeleteFunc(slices.Concat(l.queue[:min(last, s.options.Tries)], l.queue[last:]), isOut)
	if len(tested) == 0 {
		return Message{}
	}
	i, _ := slices.BinarySearch(tested, l.sent+1)
	l.out, l.sent = l.out+1, tested[i%len(tested)]
	return Message{l.destination, l.sent, true}
}

// Cause returns the refusal of the destination that has accepted nothing for the longest time, or nil.
func (s *Lines) Cause() (since time.Time, err error) {
	for _, l := range s.lines {
		if l.err != nil && (err == nil || l.since.Before(since)) {
			since, err = l.since, l.err
		}
	}
	return since, err
}

// List returns the messages from a position on, in no order, with the last refusal of their destinations, which may be nil.
func (s *Lines) List(from uint64) []Refusal {
	all := slices.DeleteFunc(slices.Clone(s.Dead), func(r Refusal) bool { return r.Position < from })
	for _, l := range s.lines {
		i, _ := slices.BinarySearch(l.queue, from)
		for _, position := range l.queue[i:] {
			all = append(all, Refusal{position, l.err})
		}
	}
	return all
}
