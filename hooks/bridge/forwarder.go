package bridge

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/internal/blame"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/retry"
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
//     messages and starts poison message detection (poison.go), unless only its destination is refused (held.go).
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
	cancel       context.CancelFunc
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
	refusing    atomic.Bool              // the cause of that is errRefusesAll
	widened     atomic.Bool              // see receiveWindow

	// See held.go.
	held      atomic.Pointer[heldMessages] // of the current connection
	targetUp  atomic.Bool                  // the target's last report, which held messages override
	reporting sync.Mutex                   // held by reportHeld

	// Used by deadLetterLoop; see dead_letter.go.
	deadLetterWake     chan struct{} // signaled when pendingDead may be non-empty
	targetClosed       chan struct{} // closed once the target is closed
	deadLetterLoopDone chan struct{} // closed when deadLetterLoop has returned
	loggedAt           time.Time     // when discarded messages were last logged
	announcing         retry.State

	mu          sync.Mutex
	session     *session    // the current connection; nil while disconnected
	returned    []*inflight // messages that the target returned during a recall
	pendingDead []pendingDeadLetter
	reserved    usage // dead-letter queue space for messages that are not stored yet
}

// inflight is a message that has been read from the session and not yet acknowledged.
type inflight struct {
	forwarder  *forwarder
	session    *session
	id         uint16 // 0 for QoS 0
	message    *Message
	receivedAt time.Time   // when it arrived from the session
	deadline   time.Time   // when it expires in the inbox, whose lock guards the field; zero if it does not
	seq        uint64      // position among the session's messages
	arrival    uint64      // the same, including those of QoS 0
	sendSeq    uint64      // position among the messages sent to the target
	doneCalled atomic.Bool // the target has called done since it last got the message
	err        error       // the error passed to done, if the result was not final
	accepted   bool        // the target has accepted it
	expired    bool        // it was discarded with ErrExpired
	probe      *probeState // nil for most messages
	parts      partOutcomes
	held       heldState
	valueless  atomic.Bool // it deletes a retained message, so it has none of the values that the target needs

	reserved  usage     // its share of forwarder.reserved
	discard   bool      // it is Malformed and has QoS 0, and the dead-letter queue has no room for it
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
	c.Destinations().SetBridge(&blame.Bridge{Behind: waitsBehind, Confirm: confirm})
	c.progress.start, queue.forwarder = time.Now(), c
	return c
}

func (c *forwarder) start() {
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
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
			c.attach(s)
			err = s.read(c)
			c.attach(nil)
		}
		stop()
		s.close()
		c.clearInbox()
		select {
		case <-c.stopping:
			return
		case <-c.bridge.collector.Stopping():
			return
		default:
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
		if u.id == 0 {
			c.bridge.stats.overrun.Add(1)
		}
	}
	c.inbox.stopTimer()
}

// attach switches to a new connection, or to none.
func (c *forwarder) attach(s *session) {
	c.mu.Lock()
	c.session = s
	c.mu.Unlock()
	c.inbound.attach(s)
	if s == nil {
		return
	}
	if c.held.Swap(&s.held) != nil {
		c.reportHeld()
	}
}

// handlePublish adds a message from the session to the inbox.
func (c *forwarder) handlePublish(s *session, pk *packets.Publish) error {
	m, skipped, err := messageOf(pk)
	if err != nil {
		return err
	}
	u := &inflight{forwarder: c, session: s, id: pk.PacketID, message: m, receivedAt: time.Now(), delivered: skipped}
	s.arrivals++
	m.inflight, u.arrival = u, s.arrivals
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
		return !isClosed(c.stopping)
	}
	c.retryHeld()
	if c.inbox.size() == 0 || !c.waitUnpaused() { // a message can expire only while it is in the inbox
		return false
	}
	u := c.inbox.pop()
	switch {
	case u == nil:
		return false
	case u.session.isClosed(): // it will be redelivered
	case c.widened.Load() && c.outstanding.Load() >= int64(c.window):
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

// Destinations implements blame.Holder.
func (c *forwarder) Destinations() *blame.Record { return &c.bridge.persister.destinations }

// waitUnpaused blocks while the bridge is paused, and reports whether the forwarder is still running.
func (c *forwarder) waitUnpaused() bool {
	if gate := c.bridge.gate(); !isClosed(gate) {
		select {
		case <-c.stopping:
		case <-gate:
		}
	}
	return !isClosed(c.stopping)
}

// send passes a message to the target, with the remainder of its Message Expiry Interval.
func (c *forwarder) send(u *inflight) {
	m, isFirst := u.message, u.sendSeq == 0
	c.sendCount++
	u.sendSeq, u.held.accepted = c.sendCount, u.session.held.accepted.Load()
	u.held.sent.Store(u.sendSeq)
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
	refusal := blame.RefusalOf(err)
	if err != nil && u.valueless.Load() && (!isRedelivered(err) || refusal != nil && !refusal.Worked) && !errors.Is(err, ErrExpired) {
		err = ErrNoNews // resending it could never succeed
	}
	switch err = c.admitResult(u, err); {
	case c.solo.Load() == u:
		u.err = err
	case err != nil && blame.RefusalOf(err) != nil:
		c.hold(u, refusal)
	case err == nil && u.session.held.holdOvertaking(u):
	case isRedelivered(err), err == nil && u.message.Retain && c.recalled.Load():
		u.err = err
		c.mu.Lock()
		c.returned = append(c.returned, u)
		c.mu.Unlock()
		c.recalled.Store(true)
		notify(c.inbox.wake)
	default:
		u.finish(err)
	}
	if c.outstanding.Add(-1) == 0 {
		notify(c.drained)
	}
}

// finish applies the final result of a message.
func (u *inflight) finish(err error) {
	c := u.forwarder
	f := &c.bridge.stats
	c.finishHeld(u, err)
	_, isCounted := errors.AsType[*countedError](err)
	switch {
	case err == nil:
		u.accepted = true
		c.recovered()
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
	if u.id != 0 {
		u.session.acknowledge(u, err)
	}
}

// notify wakes the goroutine that waits on a channel of capacity one, without blocking.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Up reports that the remote system is reachable.
func (c *forwarder) Up() {
	c.targetUp.Store(true)
	switch {
	case c.stalled.Load() || c.heldCause() != nil || !c.bridge.stats.target.Up():
	case c.broker == nil && !c.opened.Load(): // a target without a connection reports Up before its first request
		c.bridge.log.Info("forwarding started")
	default:
		c.bridge.log.Info("target reachable")
	}
}

// Down reports why the remote system is unreachable.
func (c *forwarder) Down(err error) {
	c.targetUp.Store(false)
	c.reportDown(err)
}

// isConnected reports whether the target has a connection, although some messages may not be forwarded.
func (c *forwarder) isConnected() bool {
	return c.queue.connected.Load() || c.heldCause() != nil && c.targetUp.Load()
}

// reportDown records and logs why messages are not forwarded.
func (c *forwarder) reportDown(err error) {
	c.queue.failReload()
	c.refusing.Store(false)
	isNews := c.bridge.stats.target.Down(err)
	switch {
	case !isNews:
	case err == nil:
		c.bridge.log.Info("idle bridge disconnected")
	case c.broker == nil && IsPassing(err): // a target that publishes in this broker, as rules do
		c.bridge.log.Warn("broker temporarily cannot accept message; it stays queued for retry", "err", err)
	case c.isConnected():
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
		c.mu.Lock()
		s := c.session
		c.mu.Unlock()
		if s != nil {
			s.disconnectAndWait(ctx)
		}
		c.cancel()
		c.inbound.close()
	})
}
