package bridge

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/internal/waiting"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
)

// This file applies the decisions of package waiting to the messages that wait for a destination; see Defer. They stay in the
// bridge's queue (mqtt.Deferral), so nothing is written for them. After a restart, the target refuses the first one again.

const (
	// The limits bound the memory: a message takes 32 bytes, and a destination about 500.
	maxDeferred     = 1_000_000
	maxDestinations = 100_000
	maxRetriedBytes = 4 << 20
	// deferralGrace is how long a destination may wait before the status reports it, which a lone bad message does not.
	deferralGrace = time.Second
)

// deferrals is the state of one connection to the session.
type deferrals struct {
	queue   *mqtt.Deferral
	active  atomic.Bool   // lines is not empty
	sentEnd atomic.Uint64 // above the seq of every message that has been sent
	timer   *time.Timer   // wakes sendLoop
	logging retry.State

	mu     sync.Mutex
	lines  *waiting.Lines
	parts  map[uint64][]partOutcome // by position: those that have accepted a message
	isFull bool
	stuck  error     // why the first dead letter cannot be stored
	retry  time.Time // when to try that again
}

func (d *deferrals) init(c *forwarder) {
	d.timer = time.AfterFunc(0, func() { wakeup.Signal(c.inbox.wake) })
	d.queue, d.parts = c.bridge.collector.Deferral(), map[uint64][]partOutcome{}
	d.lines = waiting.New(waiting.Options{Tries: c.refused.Tries, Window: max(c.window, minProbeWindow), Messages: maxDeferred, Destinations: maxDestinations})
}

// unlock ends a change of the lines.
func (d *deferrals) unlock() {
	if d.active.Store(!d.lines.IsEmpty()); d.isFull != d.lines.IsFull() {
		d.isFull = !d.isFull
		d.queue.SetFull(d.isFull)
	}
	d.mu.Unlock()
}

var destinationSeed = maphash.MakeSeed()

// inLine identifies a message for package waiting. Only a retried one has a position.
func (u *inflight) inLine() waiting.Message {
	switch {
	case u.retry.Retried:
		return u.retry
	case u.destination != "": // it differs from the topic with that name
		return waiting.Message{Destination: ^maphash.String(destinationSeed, u.destination)}
	}
	return waiting.Message{Destination: maphash.String(destinationSeed, u.message.Topic)}
}

// setAside leaves a message in the queue, and passes it to record. The caller holds deferrals.mu.
func (u *inflight) setAside(record func(waiting.Message)) {
	m, queue := u.inLine(), u.session.deferrals.queue
	if u.deferred.Store(true); m.Retried {
		queue.Return(m.Position)
	} else {
		if m.Position = queue.Defer(u.id); m.Position == 0 {
			return // the next connection redelivers it
		}
		u.session.oldest.end(u.seq)
	}
	u.session.deferrals.keepParts(u, m.Position)
	record(m)
	wakeup.Signal(u.forwarder.inbox.wake)
}

// keepParts remembers which parts have a message that waits. The caller holds d.mu.
func (d *deferrals) keepParts(u *inflight, position uint64) {
	if parts := u.parts.forgetRefusals(); len(parts) > 0 && !u.accepted { // one that is early must arrive again
		d.parts[position] = parts
	}
}

// holdBack defers a message if it would overtake one that waits, and reports whether it is deferred. With isLate, any line counts.
func (u *inflight) holdBack(isLate bool) bool {
	d := &u.session.deferrals
	if !d.active.Load() || u.isTransient() {
		return u.deferred.Load()
	}
	d.mu.Lock()
	defer d.unlock()
	m := u.inLine()
	isLate = isLate || !m.Retried && u.forwarder.solo.Load() == u // a probe can pass the retries in the inbox
	if !u.deferred.Load() && (d.lines.Holds(m, u.seq) || isLate && d.lines.Has(m.Destination)) {
		u.setAside(d.lines.Hold)
	}
	return u.deferred.Load()
}

// deferRefused makes a refused message wait.
func (u *inflight) deferRefused(err error, missing bool) {
	d, b := &u.session.deferrals, u.forwarder.bridge
	d.mu.Lock()
	u.setAside(func(m waiting.Message) { d.lines.Refuse(m, err, missing, d.sentEnd.Load(), time.Now()) })
	d.unlock()
	if b.stats.target.RecordError(err); u.retry.Retried {
		return
	}
	if _, isNews := d.logging.Refuse(err); isNews {
		b.log.Warn("target refused message; it waits with later ones for its destination", "topic", u.message.Topic, "client_id", u.message.ClientID, "err", err)
	}
}

// leaveLine records the final result of any message. It reports false if the message was accepted early, and still waits.
func (u *inflight) leaveLine(err error) bool {
	d := &u.session.deferrals
	if !d.active.Load() || u.isTransient() || (!u.retry.Retried && (err != nil || u.unconfirmed.Load())) {
		return true
	}
	defer wakeup.Signal(u.forwarder.inbox.wake)
	d.mu.Lock()
	defer d.unlock()
	m := u.inLine()
	if !m.Retried && d.lines.Has(m.Destination) {
		m.Position = d.queue.Position(u.id)
	}
	switch {
	case err != nil:
		d.lines.Remove(m)
	case d.lines.PassedMissing(m):
		u.setAside(d.lines.Hold)
	case d.lines.Accept(m):
		u.setAside(func(waiting.Message) {})
	}
	return !u.deferred.Load()
}

// retryDeferred sends the next retry or stores the next dead letter, and reports whether there was one. It runs in sendLoop.
func (c *forwarder) retryDeferred() bool {
	s := c.session.Load()
	if s == nil || !s.deferrals.active.Load() || !c.waitUnpaused() {
		return false
	}
	if c.buryDeferred(s) {
		return true
	}
	if c.outstanding.Load() >= int64(c.window) {
		return false
	}
	p := waiting.Progress{Sent: s.deferrals.sentEnd.Load()}
	p.Settled, _ = s.oldest.span()
	u, more := c.nextRetry(s, func(lines *waiting.Lines) waiting.Message { return lines.Next(time.Now(), p) })
	if u != nil {
		c.send(u)
	}
	return more
}

// nextRetry reads the message that next selects. u is nil if there is none to send; more reports whether to ask again.
func (c *forwarder) nextRetry(s *session, next func(*waiting.Lines) waiting.Message) (u *inflight, more bool) {
	d := &s.deferrals
	if d.queue.Usage().BorrowedBytes >= maxRetriedBytes || s.isClosed() {
		return nil, false
	}
	d.mu.Lock()
	m, due := next(d.lines), d.lines.Due()
	if d.stuck != nil && (due.IsZero() || d.retry.Before(due)) {
		due = d.retry
	}
	d.unlock()
	if m.Position == 0 {
		if !due.IsZero() {
			d.timer.Reset(time.Until(due))
		}
		return nil, false
	}
	switch u = c.borrow(s, m); {
	case u != nil && !m.Retried:
		c.bridge.stats.forwarded.Add(1)
		u.acknowledge(nil)
		return nil, true
	case u == nil && m.Retried:
		d.mu.Lock()
		d.lines.Remove(m)
		d.unlock()
	}
	return u, true
}

// borrow reads a deferred message, or returns nil if it has left the queue. After an error, the next connection starts over.
func (c *forwarder) borrow(s *session, m waiting.Message) *inflight {
	pk, err := s.deferrals.queue.Borrow(c.ctx, m.Position)
	var u *inflight
	if pk != nil {
		pk.PacketID = 0
		u, err = c.newInflight(s, pk)
	}
	s.deferrals.mu.Lock()
	parts := s.deferrals.parts[m.Position]
	delete(s.deferrals.parts, m.Position)
	s.deferrals.mu.Unlock()
	if err != nil {
		c.bridge.log.Warn("cannot read a message that waits for its destination", "err", err)
		s.disconnectAndWait(c.ctx) // so that no later message takes its place
	} else if u != nil {
		u.retry, u.parts.all = m, parts
	}
	return u
}

// buryDeferred dead-letters the next message that has lost its place in a line, and reports whether there was one. It stays
// queued while the dead-letter queue is full.
func (c *forwarder) buryDeferred(s *session) bool {
	d := &s.deferrals
	d.mu.Lock()
	dead, isStuck := d.lines.Dead, d.stuck != nil && time.Now().Before(d.retry)
	d.mu.Unlock()
	if len(dead) == 0 || isStuck || d.queue.Usage().BorrowedBytes >= maxRetriedBytes {
		return false
	}
	why := dead[0].Err
	u := c.borrow(s, waiting.Message{Position: dead[0].Position})
	d.mu.Lock()
	if u != nil && !c.reserve(newPendingDeadLetter(u, why, why)) {
		d.stuck, d.retry = fmt.Errorf("%w; %w", why, errDeadLettersFull), time.Now().Add(waiting.Pause)
		d.keepParts(u, dead[0].Position)
		d.mu.Unlock()
		d.queue.Return(dead[0].Position)
		return false
	}
	d.lines.Dead, d.stuck = d.lines.Dead[1:], nil
	if d.unlock(); u != nil {
		c.refuse(newPendingDeadLetter(u, why, why))
	}
	return true
}

// addProbes adds retries to the inbox, where they can serve as probes for a suspect: one for each line that is blocked by
// messages that have failed, and those that are due. The target has no message.
func (c *forwarder) addProbes(suspect *inflight) {
	s := suspect.session
	for s.deferrals.active.Load() && c.buryDeferred(s) {
	}
	out, hasUntried := map[uint64]bool{}, map[uint64]bool{}
	retries := slices.DeleteFunc(append([]*inflight{suspect}, c.inbox.all()...), func(u *inflight) bool { return u.session != s || !u.retry.Retried })
	for _, u := range retries {
		if out[u.retry.Position] = true; u != suspect && u.failures() == 0 && !u.isEarly() {
			hasUntried[u.retry.Destination] = true
		}
	}
	next := func(lines *waiting.Lines) waiting.Message {
		for ; len(retries) > 0; retries = retries[1:] {
			if failed := retries[0].retry; !hasUntried[failed.Destination] {
				hasUntried[failed.Destination] = true
				if m := lines.Probe(failed, func(position uint64) bool { return out[position] }); m.Position != 0 {
					return m
				}
			}
		}
		return lines.Next(time.Now(), waiting.Progress{Sent: s.deferrals.sentEnd.Load(), Settled: math.MaxUint64})
	}
	for more := s.deferrals.active.Load(); more && c.inbox.size() < c.receiveWindow()+minProbeWindow; {
		var u *inflight
		if u, more = c.nextRetry(s, next); u != nil {
			c.inbox.push(u)
		}
	}
}

// haltRetries keeps the lines from passing their retries that poison message detection has left in the inbox.
func (c *forwarder) haltRetries() {
	s := c.session.Load()
	if s == nil || !s.deferrals.active.Load() {
		return
	}
	s.deferrals.mu.Lock()
	defer s.deferrals.unlock()
	for _, u := range c.inbox.all() {
		if u.session == s && u.retry.Retried {
			s.deferrals.lines.Halt(u.retry)
		}
	}
}

// addToStatus completes a status that has the state of the target.
func (d *deferrals) addToStatus(st *Status) {
	if !d.active.Load() {
		return
	}
	usage := d.queue.Usage()
	if st.Deferred = usage.Messages; st.Deferred == 0 {
		return
	}
	if m := d.peek(usage.First); m != nil && !m.At.IsZero() && (st.Oldest.IsZero() || m.At.Before(st.Oldest)) {
		st.Oldest = m.At
	}
	d.mu.Lock()
	since, err := d.lines.Cause()
	err = cmp.Or(d.stuck, err)
	d.mu.Unlock()
	if err != nil && st.Connected && time.Since(since) >= deferralGrace {
		st.Connected, st.Degraded, st.Since, st.LastError = false, true, cmp.Or(since, st.Since), err.Error()
	}
}

// peek returns a deferred message, or nil if it cannot be read now.
func (d *deferrals) peek(position uint64) *Message {
	pk, _ := d.queue.Peek(position) // the next retry reports the error
	if pk == nil {
		return nil
	}
	m, _, _ := messageOf(pk) // it was decoded when it first arrived
	return m
}

var errBehind = errors.New("it follows earlier messages for its destination")

// Deferred is like Refused, for the messages that wait for their destination; see Defer. Their ID is their position in the
// bridge's queue, Reason is their destination's last refusal, and At is zero.
func (b *Bridge) Deferred(from uint64, f func(*Refused) bool) {
	var s *session
	why := errBehind
	if c := b.currentForwarder(); c != nil {
		if s = c.session.Load(); c.stalled.Load() { // they all wait for a suspect
			why = cmp.Or(b.stats.target.Snapshot().Err, why)
		}
	}
	if s == nil {
		return
	}
	s.deferrals.mu.Lock()
	all := s.deferrals.lines.List(from)
	s.deferrals.mu.Unlock()
	slices.SortFunc(all, func(x, y waiting.Refusal) int { return cmp.Compare(x.Position, y.Position) })
	for _, r := range all {
		if m := s.deferrals.peek(r.Position); m != nil && !f(&Refused{ID: r.Position, Reason: reasonOf(cmp.Or(r.Err, why)), Message: m}) {
			return
		}
	}
}
