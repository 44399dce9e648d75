package bridge

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/internal/waiting"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// This file implements the forwarding path. A bridge is an MQTT client of its own broker: its queue is a
// durable session (an mqtt.Collector), which it reads over an in-process connection. An outbound message
// takes these steps:
//
//   - The broker queues the message in the session, and delivers up to Options.Window messages at a time.
//   - The run goroutine reads it (session.go) and appends it to the inbox (inbox.go).
//   - The sendLoop goroutine passes it to Target.Send, in order.
//   - The target calls inflight.done. On success the message is acknowledged, which removes it from the
//     queue. A permanent error dead-letters it (dead_letter.go). An error from Suspect recalls all in-flight
//     messages and starts poison message detection (poison.go). One from Defer makes it wait (deferred.go).
//
// A message is acknowledged only when its outcome is final, so delivery is at least once: after a crash or a
// reconnect, the session redelivers the rest. Inbound messages use the same connection in the other direction
// (inbound.go). Bridge (hook.go) owns the state that outlives a forwarder.

// forwarder moves messages between a bridge's session and its target while the target is open, and is the
// target's Link. Its goroutines read the session (run), send messages to the target (sendLoop), store dead
// letters (deadLetterLoop), report the results of inbound messages (inboundResultLoop), and wait for the
// server to stop.
type forwarder struct {
	templates sync.Map // the set of *Template that have lacked a value

	bridge   *Bridge
	target   Target
	queue    *queueControl
	window   int
	hops     int          // see Options.Hops
	broker   BrokerTarget // the target if it is a broker, else nil
	opened   atomic.Bool  // the target's Open has returned
	refused  RefusedOptions
	progress progress

	inbox        *inbox // at most a window of messages, and as many of QoS 0
	inbound      inbound
	stopping     chan struct{} // closed when no more messages will be sent to the target
	sendLoopDone chan struct{} // closed when sendLoop has returned
	runDone      chan struct{} // closed when run has returned
	ctx          context.Context
	cancel       context.CancelFunc
	session      atomic.Pointer[session] // the current connection; nil while disconnected
	closing      sync.Once
	routines     sync.WaitGroup

	// Owned by sendLoop; see poison.go.
	sendCount   uint64
	poison      poisonState
	outstanding atomic.Int64             // the number of messages that the target has not finished
	drained     chan struct{}            // signaled when outstanding may have reached 0
	recalled    atomic.Bool              // see Message.Recalled
	solo        atomic.Pointer[inflight] // see Message.Alone
	stalled     atomic.Bool              // the target fails every attempt, whatever state it reports
	widened     atomic.Bool              // see receiveWindow

	// Used by deadLetterLoop; see dead_letter.go.
	deadLetterWake     chan struct{} // signaled when pendingDead may be non-empty
	targetClosed       chan struct{} // closed once the target is closed
	deadLetterLoopDone chan struct{} // closed when deadLetterLoop has returned
	loggedAt           time.Time     // when discarded messages were last logged
	announcing         retry.State

	mu          sync.Mutex
	returned    []*inflight // messages that the target returned during a recall
	pendingDead []pendingDeadLetter
	reserved    usage // dead-letter queue space for messages that are not stored yet
}

// inflight is a message that has been read from the session and not yet acknowledged.
type inflight struct {
	forwarder  *forwarder
	session    *session
	id         uint16 // 0 for QoS 0, and for a message that has waited
	message    *Message
	receivedAt time.Time   // when it arrived from the session
	deadline   time.Time   // when it expires in the inbox, whose lock guards the field; zero if it does not
	seq        uint64      // position among the session's messages
	sendSeq    uint64      // position among the messages sent to the target
	doneCalled atomic.Bool // the target has called done since it last got the message
	err        error       // the error passed to done, if the result was not final
	accepted   bool        // the target has accepted it
	expired    bool        // it was discarded with ErrExpired
	probe      *probeState // nil for most messages
	parts      partOutcomes
	valueless  atomic.Bool // it deletes a retained message, so it has none of the values that the target needs

	// See deferred.go.
	retry       waiting.Message // zero unless it has waited
	destination string          // see Message.SetDestination
	deferred    atomic.Bool     // it waits, and this inflight has ended
	unconfirmed atomic.Bool     // see Message.SetUnconfirmed

	isShared  bool      // it goes to several parts
	reserved  usage     // its share of forwarder.reserved
	discard   bool      // it is transient, or Malformed with QoS 0, and the dead-letter queue has no room for it
	delivered delivered // empty unless it is a resent dead letter
}

func newForwarder(b *Bridge, o *Options, queue *queueControl) *forwarder {
	c := &forwarder{
		bridge: b, target: o.Target, queue: queue, window: o.Window, hops: o.Hops, refused: o.Refused, inbox: newInbox(),
		stopping: make(chan struct{}), sendLoopDone: make(chan struct{}), runDone: make(chan struct{}),
		drained: make(chan struct{}, 1), deadLetterWake: make(chan struct{}, 1), targetClosed: make(chan struct{}), deadLetterLoopDone: make(chan struct{}),
	}
	c.broker, _ = o.Target.(BrokerTarget)
	c.inbound.init()
	c.progress.start, queue.forwarder = time.Now(), c
	return c
}

func (c *forwarder) start() {
	ctx, cancel := context.WithCancel(context.Background())
	c.ctx, c.cancel = ctx, cancel
	c.routines.Go(func() { c.run(ctx) })
	c.routines.Go(c.sendLoop)
	c.routines.Go(func() { c.deadLetterLoop(ctx) })
	c.routines.Go(c.inboundResultLoop)
	c.routines.Go(func() {
		select {
		case <-c.bridge.collector.Stopping():
			c.close()
		case <-c.stopping:
		}
	})
}

// run maintains a connection to the session until ctx is canceled or the server stops.
func (c *forwarder) run(ctx context.Context) {
	defer close(c.runDone)
	var state retry.State // of the session
	first := true
	for {
		conn, err := c.bridge.collector.Connect(ctx)
		if err != nil {
			return // the forwarder or the server is stopping
		}
		s := newSession(conn, c.receiveWindow())
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // unblocks the read
		err = s.handshake(first)
		if err == nil {
			state.Up()
			if first {
				c.routines.Go(c.queue.setServing) // it may send to the session, which this goroutine must read
			}
			first = false
			s.deferrals.init(c)
			c.attach(s)
			err = s.read(c)
			c.attach(nil)
		}
		stop()
		s.close()
		c.clearInbox()
		if wakeup.IsClosed(c.stopping) || wakeup.IsClosed(c.bridge.collector.Stopping()) {
			return
		}
		if s.window != c.receiveWindow() {
			continue // disconnected on purpose, to change the window
		}
		if state.Down(err) {
			c.bridge.log.Warn("local session lost; reconnecting", "err", err)
		}
		retry.Wait(ctx.Done(), reconnectDelay)
	}
}

// clearInbox empties the inbox after the connection has closed. The session redelivers the messages, except
// those of QoS 0.
func (c *forwarder) clearInbox() {
	for u := c.inbox.pop(); u != nil; u = c.inbox.pop() {
		if u.isTransient() {
			c.bridge.stats.overrun.Add(1)
		}
	}
	c.inbox.stopTimer()
}

// attach switches to a new connection, or to none.
func (c *forwarder) attach(s *session) {
	c.session.Store(s)
	c.inbound.attach(s)
}

func (c *forwarder) newInflight(s *session, pk *packets.Publish) (*inflight, error) {
	m, skipped, err := messageOf(pk)
	if err != nil {
		return nil, err
	}
	m.inflight = &inflight{forwarder: c, session: s, id: pk.PacketID, message: m, receivedAt: time.Now(), delivered: skipped}
	return m.inflight, nil
}

// isTransient reports whether the message is not in the queue; see mqtt.CollectorOptions.TransientQoS0.
func (u *inflight) isTransient() bool { return u.id == 0 && u.retry.Position == 0 }

// handlePublish adds a message from the session to the inbox.
func (c *forwarder) handlePublish(s *session, pk *packets.Publish) error {
	u, err := c.newInflight(s, pk)
	if err != nil {
		return err
	}
	m := u.message
	if seconds := m.Properties.MessageExpiryInterval; seconds > 0 && c.broker != nil && pk.QoS > 0 { // its outcome must be on time
		u.deadline = u.receivedAt.Add(time.Duration(seconds) * time.Second)
	}
	if pk.QoS > 0 {
		u.seq = s.oldest.begin(m.At)
	} else if c.inbox.size() >= c.window { // the remaining room is for QoS 1 and 2, which the window bounds
		c.bridge.stats.overrun.Add(1)
		return nil
	}
	c.inbox.push(u) // blocking here would delay the acknowledgements of Publish
	return nil
}

// sendLoop sends the messages in the inbox to the target, in order.
func (c *forwarder) sendLoop() {
	defer close(c.sendLoopDone)
	for {
		select {
		case <-c.stopping:
			return
		case <-c.inbox.wake:
		}
		for c.sendNext() {
		}
	}
}

// sendNext sends the next message to the target, and reports whether there may be another.
func (c *forwarder) sendNext() bool {
	if c.recalled.Load() {
		c.handleRecall()
		return !wakeup.IsClosed(c.stopping)
	}
	// Retries and new messages take turns. A message can expire only while it is in the inbox.
	if retried := c.retryDeferred(); c.inbox.size() == 0 || c.recalled.Load() || !c.waitUnpaused() {
		return retried && !wakeup.IsClosed(c.stopping)
	}
	u := c.inbox.pop()
	switch {
	case u == nil:
		return false
	case u.session.isClosed(): // it will be redelivered
	case c.outstanding.Load() >= int64(c.window) && (c.widened.Load() || u.session.deferrals.active.Load()):
		c.inbox.pushFront(u)
		return c.drain()
	case u.isEarly():
		c.finishEarly(u)
	default:
		c.send(u)
	}
	return true
}

// Lease implements lease.Holder.
func (c *forwarder) Lease() lease.Check { return c.bridge.lease }

// waitUnpaused blocks while the bridge is paused, and reports whether the forwarder is still running.
func (c *forwarder) waitUnpaused() bool {
	if gate := c.bridge.gate(); !wakeup.IsClosed(gate) {
		select {
		case <-c.stopping:
		case <-gate:
		}
	}
	return !wakeup.IsClosed(c.stopping)
}

// send passes a message to the target, with the remainder of its Message Expiry Interval.
func (c *forwarder) send(u *inflight) {
	if u.holdBack(false) {
		return
	}
	m, isFirst := u.message, u.sendSeq == 0 && !u.retry.Retried
	if end := &u.session.deferrals.sentEnd; u.id != 0 && u.seq >= end.Load() {
		end.Store(u.seq + 1)
	}
	c.sendCount++
	u.sendSeq = c.sendCount
	u.doneCalled.Store(false)
	if c.outstanding.Load() == 0 {
		c.progress.begin()
	}
	c.outstanding.Add(1)
	if m.Properties.MessageExpiryInterval > 0 {
		waited := time.Since(u.receivedAt).Truncate(time.Second)
		if u.receivedAt = u.receivedAt.Add(waited); !m.age(waited) {
			u.done(ErrExpired)
			return
		}
	}
	if isFirst && c.broker != nil && m.ClientID != "" {
		c.checkLoop(m.ClientID, m.Topic, m.Payload, countMarks(m.Properties.User))
	}
	if c.bridge.lease.Err() == nil { // otherwise the message stays queued, and the server is about to stop
		c.target.Send(m, u.done)
	}
}

// checkLoop breaks a message loop, or at least reports it; see loopDetector. marks is the number of other
// bridges that have marked the message.
func (c *forwarder) checkLoop(from, topic string, payload []byte, marks int) {
	x := &c.bridge.loops
	if marks > 0 && c.broker.KeepsMarks() || marks == 0 && !x.mayLoop(from) || !x.observe(topic, payload) {
		return
	}
	c.bridge.stats.target.RecordError(errLoop)
	c.bridge.log.Warn("possible message loop", "topic", topic, "client_id", from, "err", errLoop)
	c.broker.EndLoop()
}

// done records the target's result for a message. Only the first call after each send has an effect.
func (u *inflight) done(err error) {
	if u.doneCalled.Swap(true) {
		return
	}
	c := u.forwarder
	c.progress.finish(err)
	if err != nil && u.valueless.Load() && !isRedelivered(err) && !errors.Is(err, ErrExpired) {
		err = ErrNoNews // resending it could never succeed
	}
	err = c.admitResult(u, err)
	if refusal := refusalOf(err); refusal != nil && refusal.waits && !u.isTransient() && !u.deferred.Load() {
		u.deferRefused(err, refusal.missing)
	} else if err == nil && u.unconfirmed.Load() && !u.retry.Retried {
		u.holdBack(false) // it may have overtaken a message, or have been refused too
	}
	switch {
	case u.deferred.Load():
	case c.solo.Load() == u:
		u.err = err
	case isRedelivered(err), err == nil && u.message.Retain && c.recalled.Load():
		u.err = err
		c.mu.Lock()
		c.returned = append(c.returned, u)
		c.mu.Unlock()
		c.recalled.Store(true)
		wakeup.Signal(c.inbox.wake)
	default:
		u.finish(err)
	}
	if c.outstanding.Add(-1) == 0 {
		wakeup.Signal(c.drained)
	}
	if u.session.deferrals.active.Load() {
		wakeup.Signal(c.inbox.wake) // there may be room for a retry
	}
}

// finish applies the final result of a message.
func (u *inflight) finish(err error) {
	c := u.forwarder
	f := &c.bridge.stats
	if u.accepted = err == nil; u.accepted {
		c.recovered()
	}
	_, isCounted := errors.AsType[*countedError](err)
	switch {
	case !u.leaveLine(err):
		return
	case err == nil:
		f.forwarded.Add(1)
	case isCounted:
		c.deadLetter(newPendingDeadLetter(u, err, nil))
		return
	case errors.Is(err, ErrExpired):
		u.expired = true
		f.expired.Add(1)
	case errors.Is(err, routemark.ErrLoop):
		c.bridge.recordLoop(u.message.Topic)
	case errors.Is(err, ErrNoNews):
	default:
		c.refuse(newPendingDeadLetter(u, err, err))
		return
	}
	u.acknowledge(nil)
}

// refuse counts and logs a message that the target does not accept, and dead-letters it.
func (c *forwarder) refuse(a *pendingDeadLetter) {
	if refused, isNews := c.bridge.stats.target.Refuse(a.ack); isNews {
		log := c.bridge.log.With("topic", a.Message.Topic, "client_id", a.Message.ClientID, "refused", refused, "err", a.ack)
		if isMalformed(a.ack) {
			log.Warn("cannot convert message for target; message dead-lettered")
		} else {
			log.Warn("target rejected message; message dead-lettered")
		}
	}
	c.deadLetter(a)
}

// acknowledge removes a message from the bridge's queue. With an error, the session counts it as refused.
func (u *inflight) acknowledge(err error) {
	if u.isTransient() {
		return
	}
	if u.session.acknowledge(u, err); u.session.deferrals.active.Load() {
		wakeup.Signal(u.forwarder.inbox.wake) // a retry may have waited for it
	}
}

// Up reports that the remote system is reachable.
func (c *forwarder) Up() {
	switch {
	case c.stalled.Load() || !c.bridge.stats.target.Up():
	case c.broker == nil && !c.opened.Load(): // a target without a connection reports Up before its first request
		c.bridge.log.Info("forwarding started")
	default:
		c.bridge.log.Info("target reachable")
	}
}

// Down reports why the remote system is unreachable.
func (c *forwarder) Down(err error) {
	c.queue.failReload()
	isNews := c.bridge.stats.target.Down(err)
	switch {
	case !isNews:
	case err == nil:
		c.bridge.log.Info("idle bridge disconnected")
	case c.broker == nil && IsPassing(err): // a target that publishes in this broker, as rules do
		c.bridge.log.Warn("broker temporarily cannot accept message; it stays queued for retry", "err", err)
	case c.queue.connected.Load():
		c.bridge.log.Warn("target connected, but some messages are not forwarded", "err", err)
	case c.queue.discards:
		c.bridge.log.Warn("target unreachable; discarding messages according to offline_queue", "err", err)
	default:
		c.bridge.log.Warn("target unreachable; queuing messages", "err", err)
	}
}

// close closes the target, then the connection to the session, which keeps unfinished messages.
func (c *forwarder) close() {
	c.closing.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		c.routines.Go(func() { // stop waiting as soon as the session is gone
			select {
			case <-c.runDone:
				cancel()
			case <-ctx.Done():
			}
			c.inbound.close() // the target may be blocked in Publish
		})
		close(c.stopping)
		finish, stop := context.WithCancel(ctx)
		defer stop()
		// An unreachable target would finish nothing. Another broker may still be connected, with a full queue
		// on either side; its target does its own waiting, and only if it is connected.
		if c.broker == nil && !c.bridge.stats.target.Snapshot().Reachable {
			stop()
		}
		if err := c.target.Close(finish); err != nil {
			c.bridge.log.Warn("cannot close target", "err", err)
		}
		<-c.sendLoopDone
		close(c.targetClosed)
		select {
		case <-c.deadLetterLoopDone:
		case <-ctx.Done():
		}
		if s := c.session.Load(); s != nil {
			s.disconnectAndWait(ctx)
		}
		c.cancel()
		c.inbound.close()
	})
}
