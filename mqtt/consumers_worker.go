package mqtt

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
	"github.com/linnetmq/linnet/packets"
)

// worker is one connection's part in a consumer group. A loan is a message of the group that is in its session's window.
type worker struct {
	queue    *groupQueue
	session  *session
	client   *Client
	ready    atomic.Bool // it may have room
	gone     atomic.Bool // its session has lost the connection; set under session.mu
	timedOut atomic.Bool // it was disconnected because of AckTimeout

	// session.mu guards these.
	loans        map[uint16]*heldMessage // by packet identifier
	completed    int64
	oldestSeq    uint64 // of its oldest unacknowledged message at the last check; 0 if there was none
	waitingSince instant
	spanStart    uint64 // see consumers_clean_ids.go
	position     uint64
	rejection    string // the Reason String of its last negative acknowledgment

	// The dispatcher owns these.
	sub     *subscription // nil if it has left the group
	ids     []uint32      // sub.ids()
	written bool          // its connection must be flushed
	dispatch.Worker
}

// workerOf returns the worker that embeds w.
func workerOf(w *dispatch.Worker) *worker {
	outer, _ := w.Connection.(*worker)
	return outer
}

// maximumMoved limits the QoS 2 messages that wait in a worker's queue for their move to be stored.
const maximumMoved = 64

// addWorker registers a worker with its session.
func (q *groupQueue) addWorker(s *session, c *Client) *worker {
	w := &worker{queue: q, session: s, client: c, loans: make(map[uint16]*heldMessage)}
	w.ID, w.Connection = s.clientID, w
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.gone.Store(s.online.Load() != c); !w.gone.Load() {
		list := append(slices.Clone(s.workerList()), w)
		s.workers.Store(&list)
	}
	return w
}

// retire is the inverse of addWorker. It returns false if the worker still has a message.
func (w *worker) retire() bool {
	s := w.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.gone.Load() {
		return true
	}
	if n, _ := w.unacknowledged(); n > 0 {
		return false
	}
	if list := slices.DeleteFunc(slices.Clone(s.workerList()), func(other *worker) bool { return other == w }); len(list) > 0 {
		s.workers.Store(&list)
	} else {
		s.workers.Store(nil)
	}
	return true
}

func (s *session) workerList() []*worker {
	if list := s.workers.Load(); list != nil {
		return *list
	}
	return nil
}

// serveGroups tells the session's consumer groups that it may have room or results. r may be nil. The caller must hold
// no lock.
func (s *session) serveGroups(r *router) {
	for _, w := range s.workerList() {
		w.markReady()
		w.queue.dispatch(r)
	}
}

func (w *worker) markReady() {
	if !w.ready.Load() {
		w.ready.Store(true)
	}
}

// Ready implements dispatch.Connection.
func (w *worker) Ready() bool { return w.sub != nil && w.ready.Load() }

// Accepts implements dispatch.Connection.
func (w *worker) Accepts(m *dispatch.Message) (allowed, fits bool) {
	allowed = w.sub != nil && w.sub.delivers(m.Topic)
	return allowed, allowed && w.fits(heldOf(m))
}

// Send implements dispatch.Connection.
func (w *worker) Send(m *dispatch.Message) (qos byte, sent bool) {
	held := heldOf(m)
	qos = w.qosFor(held)
	sent = w.take(w.queue.router, held, qos)
	if sent && qos == 0 {
		w.queue.countCompleted()
	}
	return qos, sent
}

// Move implements dispatch.Connection.
func (w *worker) Move(m *dispatch.Message) { w.queue.moveToWorker(heldOf(m), w.sub) }

// fits reports whether a message is within the worker's Maximum Packet Size.
func (w *worker) fits(m *heldMessage) bool {
	c := w.client
	if c.maximumPacketSize == 0 {
		return true
	}
	d := w.deliveryOf(m, w.qosFor(m))
	out := d.outgoing(1)
	return c.ns != nil && !c.ns.localize(&out) || !c.refusesSize(&out)
}

// qosFor returns the QoS at which the worker gets a message [MQTT-3.8.4-8]. See session.grantShared for QoS 2, which may
// have been granted before the group was declared.
func (w *worker) qosFor(m *heldMessage) byte {
	if qos := min(w.queue.qosOf(m), w.sub.qos); qos < 2 || (w.session.canHoldQoS2() && !m.IsKeyed()) {
		return qos
	}
	return 1
}

func (w *worker) deliveryOf(m *heldMessage, qos byte) delivery {
	return delivery{msg: m.msg, subscriptionIDs: w.ids, qos: qos, retain: m.msg.Retain && w.sub.retainAsPublished, receivedAt: m.arrivalTime()}
}

// take sends a message at QoS 0 or 1, or agrees to have it moved for QoS 2. It returns false, and the worker is no longer
// ready, if there is no room.
func (w *worker) take(r *router, m *heldMessage, qos byte) bool {
	s := w.session
	s.mu.Lock()
	defer s.unlockFor(r)
	if !w.hasRoom(qos) {
		w.ready.Store(false)
		return false
	}
	if qos == 2 {
		return true
	}
	s.countQueued(-1, m.delivery)
	w.written = true
	d := w.deliveryOf(m, qos)
	if qos == 0 {
		w.completed++
		s.transmit(w.client, &d, false, nil)
		return true
	}
	d.state = awaitAck
	var slot *delivery
	if b := s.backlog; b != nil { // it needs a sequence number, but is not stored here
		d.seq = b.takeSeq()
		b.finishCommit(d.seq)
		b.advanceFrom()
		slot, _ = s.enterWindow(d)
	} else {
		slot = s.window.put(d, w.takeLoanID())
	}
	s.beginFlight(d.msg)
	w.loans[slot.packetID] = m
	s.transmit(w.client, slot, false, nil)
	return true
}

// hasRoom reports whether the worker can be given a message now. Its session's own messages come first. s.mu is held.
func (w *worker) hasRoom(qos byte) bool {
	s, c := w.session, w.client
	switch {
	case w.queue.group.Load() == nil: // the group was purged or removed during this pass
		return false
	case w.gone.Load() || !s.subscriptions.has(w.sub) || len(s.resend) > 0:
		return false
	case qos == 2:
		r := &s.server.repair
		return s.queued() < min(maximumMoved, min(dispatch.MaximumLoans, int(c.receiveMaximum))-s.outstanding) && s.hasRoom(c) && r.isClean() && !r.wasFull.Load()
	case !s.lineIsEmpty():
		return false
	case qos == 0:
		return c.hasRoom()
	case len(w.loans) == dispatch.MaximumLoans || int(s.window.used) == packetIDCount || !s.hasRoom(c):
		return false
	case s.backlog == nil:
		return w.findLoanID()
	}
	return s.reserveSeq() && s.window.hasFree(packetIDFor(s.backlog.next))
}

func (w *worker) flush(r *router) {
	switch {
	case !w.written:
	case r != nil:
		r.flushIfLarge(w.client)
	default:
		w.client.flush()
	}
	w.written = false
}

// endLoan reports the outcome of a delivery that has left the window to its group, and returns false if it was not a
// loan. s.mu is held.
func (s *session) endLoan(id uint16, why deadLetterCause) bool {
	for _, w := range s.workerList() {
		m := w.loans[id]
		if m == nil {
			continue
		}
		delete(w.loans, id)
		if why == notDead {
			w.completed++
			w.queue.report(dispatch.Result{Message: &m.Message, Worker: &w.Worker, Outcome: dispatch.Acknowledged}) // the reader dispatches next
			return true
		}
		s.countQueued(1, m.delivery)
		m.rejection = new(s.rejectionFor(why))
		w.queue.report(dispatch.Result{Message: &m.Message, Worker: &w.Worker, Outcome: dispatch.Rejected, Cause: why})
		w.queue.resume()
		return true
	}
	return false
}

// completeForGroup handles the client's answer to a delivery that has left the window. It reports whether a consumer group
// takes care of the stored message, and of a rejection. s.mu is held.
func (s *session) completeForGroup(d *delivery, code packets.Code) bool {
	if code.Failed() {
		return s.endLoan(d.packetID, deadLetterCause(code)) || s.returnDeadLetter(*d, deadLetterCause(code))
	}
	if q := d.group.declaredQueue(); q != nil {
		q.countCompleted()
		if i := slices.IndexFunc(s.workerList(), func(w *worker) bool { return w.queue == q }); i >= 0 {
			s.workerList()[i].completed++
		}
	}
	return s.endLoan(d.packetID, notDead)
}

// withdrawForGroup gives back a delivery that cannot be sent, and returns false if it is not a consumer group's. s.mu is held.
func (s *session) withdrawForGroup(d *delivery, reason DropReason) bool {
	cause := dispatch.CauseUndeliverable
	if reason == DropTooLarge {
		cause = dispatch.CauseTooLarge
	}
	returned := d.qos == 1 && s.endLoan(d.packetID, cause) || s.backlog.isStored(d) && s.returnDeadLetter(*d, dispatch.CauseUndeliverable)
	if !returned {
		return false
	}
	s.removeLoan(d)
	return true
}

// returnLoan gives a loan back that the ACL has withheld from its worker. s.mu is held.
func (s *session) returnLoan(d *delivery) {
	id := d.packetID
	s.removeLoan(d)
	for _, w := range s.workerList() {
		if m := w.loans[id]; m != nil {
			delete(w.loans, id)
			s.countQueued(1, m.delivery)
			w.queue.report(dispatch.Result{Message: &m.Message, Worker: &w.Worker, Outcome: dispatch.Withheld})
			w.queue.resume()
		}
	}
}

func (s *session) removeLoan(d *delivery) {
	s.endFlight(d.msg)
	s.window.remove(d)
}

// recallLoans gives all loans back when the session loses its connection. s.mu is held.
func (s *session) recallLoans() {
	for _, w := range s.workerList() {
		outcome := dispatch.Disconnected
		if w.timedOut.Load() {
			outcome = dispatch.TimedOut
		}
		results := make([]dispatch.Result, 0, len(w.loans))
		for id, m := range w.loans {
			s.removeLoan(s.window.find(id))
			s.countQueued(1, m.delivery)
			results = append(results, dispatch.Result{Message: &m.Message, Worker: &w.Worker, Outcome: outcome})
		}
		if s.backlog != nil {
			s.rememberNextID()
		}
		clear(w.loans)
		w.gone.Store(true)
		w.queue.report(results...)
		w.queue.findWorkers()
	}
	s.workers.Store(nil)
}

// unacknowledged returns the number of the group's messages that the worker has not answered, and the sequence number of
// the oldest. s.mu is held.
func (w *worker) unacknowledged() (n int, oldest uint64) {
	w.session.window.all(func(d *delivery) {
		if d.state == awaitAck && (w.loans[d.packetID] != nil || d.group.declaredQueue() == w.queue) {
			if n++; n == 1 || d.seq < oldest {
				oldest = d.seq
			}
		}
	})
	return n, oldest
}

// stalledFor returns how long the same message has been seen as the worker's oldest unacknowledged one.
func (w *worker) stalledFor(now instant) time.Duration {
	s := w.session
	s.mu.Lock()
	defer s.mu.Unlock()
	n, oldest := w.unacknowledged()
	if n == 0 && !w.ready.Load() && !w.client.hasRoom() { // it does not read its QoS 0 messages
		n, oldest = 1, ^uint64(w.completed)
	}
	if n == 0 || oldest != w.oldestSeq || w.gone.Load() {
		w.oldestSeq, w.waitingSince = oldest, now
	}
	return time.Duration(now - w.waitingSince)
}

// disconnectStalled disconnects the workers that make no progress, so that others get their messages.
func (q *groupQueue) disconnectStalled() {
	g, timeout, now := q.group.Load(), q.options.Load().AckTimeout, q.server.clock.Now()
	for _, w := range q.listedWorkers() {
		if stalled := w.stalledFor(now); g == nil || timeout < 0 || stalled < timeout || w.client.Ending() {
			continue
		}
		g.timeouts.Add(1)
		w.timedOut.Store(true)
		if q.server.limitedWarnings.allows() {
			q.server.log.Warn("disconnecting a worker that does not acknowledge; raise ack_timeout if it needs longer for one message",
				"client_id", w.client.clientID, "filter", g.filter(), "ack_timeout", timeout)
		}
		w.client.stop(protocolErrorf(packets.ErrAdministrativeAction, "a message of consumer group %s was not acknowledged within %s", g.name, timeout))
	}
}

// hasLoan reports whether a packet identifier belongs to a consumer group's message. s.mu is held.
func (s *session) hasLoan(id uint16) bool {
	return slices.ContainsFunc(s.workerList(), func(w *worker) bool { return w.loans[id] != nil })
}
