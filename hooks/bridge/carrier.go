package bridge

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// carrier carries messages between a bridge's session and its target while the target is open. Its
// goroutines read the session (run), give messages to the target (send), store those it refuses (keep),
// report the outcomes of the target's own messages to it (settle), and wait for the server to stop. It
// is the target's Link.
type carrier struct {
	bridge  *Bridge
	target  Target
	window  int
	hops    int         // see Options.Hops
	other   otherBroker // the target if it is a broker, else nil
	refused RefusedOptions

	inbox    *inbox // at most a window of messages, and as many of QoS 0
	brought  brought
	leaving  chan struct{} // closed when the target gets nothing more
	sent     chan struct{} // closed when send has ended
	over     chan struct{} // closed when run has ended
	cancel   context.CancelFunc
	closing  sync.Once
	routines sync.WaitGroup

	// Used by send, see suspect.go.
	given    uint64
	inquiry  inquiry
	held     atomic.Int64             // messages that the target has not finished
	drained  chan struct{}            // signal: held may be 0
	recalled atomic.Bool              // see Message.Recalled
	lone     atomic.Pointer[underway] // see Message.Alone
	stalled  atomic.Bool              // the target fails every attempt, whatever state it reports
	refusing atomic.Bool              // the cause of that is errRefusesAll
	widened  atomic.Bool              // see reach

	// Used by keep, see aside.go.
	refusals   chan struct{} // signal: aside may not be empty
	closed     chan struct{} // closed when the target is
	kept       chan struct{} // closed when keep has ended
	toldAt     time.Time     // when discarded messages were last logged
	announcing retry.State

	mu       sync.Mutex
	session  *session    // the connection, nil while there is none
	back     []*underway // messages that the target finished during a recall
	aside    []aside
	reserved amount // for suspects that are not on the shelf yet
	admitted amount // the same for refused messages, see admit
}

// underway is a message that the target has, or is about to get.
type underway struct {
	carrier *carrier
	session *session
	id      uint16 // 0 for QoS 0
	message *Message
	came    time.Time   // when it arrived from the session
	place   uint64      // position among the session's messages
	number  uint64      // position among those given to the target
	over    atomic.Bool // the target has called done since it last got the message
	err     error       // the error passed to done, if that was not final
	arrived bool        // it ended up at the target
	doubts  *doubts     // nil for most
	parts   partOutcomes

	admitted  amount    // its share of carrier.admitted
	discard   bool      // it is Malformed, and the dead-letter queue has no room for it
	delivered delivered // empty unless it is a resent dead letter
}

func newCarrier(b *Bridge, o *Options) *carrier {
	c := &carrier{
		bridge: b, target: o.Target, window: o.Window, hops: o.Hops, refused: o.Refused, inbox: newInbox(),
		leaving: make(chan struct{}), sent: make(chan struct{}), over: make(chan struct{}),
		drained: make(chan struct{}, 1), refusals: make(chan struct{}, 1), closed: make(chan struct{}), kept: make(chan struct{}),
	}
	c.other, _ = o.Target.(otherBroker)
	c.brought.init()
	return c
}

func (c *carrier) start() {
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.routines.Go(func() { c.run(ctx) })
	c.routines.Go(c.send)
	c.routines.Go(func() { c.keep(ctx) })
	c.routines.Go(c.settle)
	c.routines.Go(func() {
		select {
		case <-c.bridge.collector.Stopping():
			c.close()
		case <-c.leaving:
		}
	})
}

// run keeps a connection to the session, until ctx ends or the server stops.
func (c *carrier) run(ctx context.Context) {
	defer close(c.over)
	var state retry.State // of the session
	first := true
	for {
		conn, err := c.bridge.collector.Connect(ctx)
		if err != nil {
			return // nobody is there any more
		}
		s := newSession(conn, c.reach())
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // so that reading ends
		err = s.handshake(first)
		if err == nil {
			state.Up()
			first = false
			c.attach(s)
			err = s.read(c)
			c.attach(nil)
		}
		stop()
		s.close()
		c.forget()
		select {
		case <-c.leaving:
			return
		case <-c.bridge.collector.Stopping():
			return
		default:
		}
		if s.window != c.reach() {
			continue // it was left for that
		}
		if state.Down(err) {
			c.bridge.log.Warn("a bridge has no session, and tries to take it up again", "err", err)
		}
		retry.Wait(ctx.Done(), retryTime)
	}
}

// forget empties the inbox when a session's connection has ended: its messages are redelivered, except
// those of QoS 0.
func (c *carrier) forget() {
	for u := c.inbox.take(); u != nil; u = c.inbox.take() {
		if u.id == 0 {
			c.bridge.figures.overrun.Add(1)
		}
	}
}

// attach switches to a new connection, or to none.
func (c *carrier) attach(s *session) {
	c.mu.Lock()
	c.session = s
	c.mu.Unlock()
	c.brought.attach(s)
}

// received takes a message from the session.
func (c *carrier) received(s *session, pk *packets.Publish) error {
	m, skipped, err := messageOf(pk)
	if err != nil {
		return err
	}
	u := &underway{carrier: c, session: s, id: pk.PacketID, message: m, came: time.Now(), delivered: skipped}
	m.way = u
	if pk.QoS > 0 {
		u.place = s.oldest.begin(m.At)
	} else if c.inbox.size() >= c.window { // the remaining room is for QoS 1 and 2, which the window bounds
		c.bridge.figures.overrun.Add(1)
		return nil
	}
	c.inbox.put(u) // blocking here would delay the acknowledgements of Publish
	return nil
}

// send gives the messages to the target, in their order.
func (c *carrier) send() {
	defer close(c.sent)
	for {
		select {
		case <-c.leaving:
			return
		case <-c.inbox.wake:
		}
		for c.next() {
		}
	}
}

// next gives the target the next message, and reports whether there may be another.
func (c *carrier) next() bool {
	if c.recalled.Load() {
		c.sortOut()
		return !isClosed(c.leaving)
	}
	u := c.inbox.take()
	switch {
	case u == nil || !c.mayGive():
		return false
	case u.session.isClosed(): // it will be redelivered
	case c.widened.Load() && c.held.Load() >= int64(c.window):
		c.inbox.putBack(u)
		return c.drain()
	case u.isEarly():
		c.catchUp(u)
	default:
		c.give(u)
	}
	return true
}

// mayGive waits while the bridge is paused, and reports whether the carrier goes on.
func (c *carrier) mayGive() bool {
	if gate := c.bridge.gate(); !isClosed(gate) {
		select {
		case <-c.leaving:
		case <-gate:
		}
	}
	return !isClosed(c.leaving)
}

// give gives a message to the target, with what is left of its Message Expiry Interval.
func (c *carrier) give(u *underway) {
	m, isFirst := u.message, u.number == 0
	c.given++
	u.number = c.given
	u.over.Store(false)
	c.held.Add(1)
	if m.Properties.MessageExpiryInterval > 0 {
		waited := time.Since(u.came).Truncate(time.Second)
		if u.came = u.came.Add(waited); !m.age(waited) {
			u.done(ErrExpired)
			return
		}
	}
	if isFirst && c.other != nil && m.ClientID != "" {
		c.watch(m.ClientID, m.Topic, m.Payload, hops(m.Properties.User, &mqtt.Collected{}))
	}
	c.target.Send(m, u.done)
}

// watch breaks a loop, or at least reports it, see circle. marks is how many other bridges have marked
// the message.
func (c *carrier) watch(from, topic string, payload []byte, marks int) {
	x := &c.bridge.circle
	if marks > 0 && c.other.KeepsMarks() || marks == 0 && !x.mayClose(from) || !x.closes(topic, payload) {
		return
	}
	c.bridge.figures.target.Note(errCircle)
	c.bridge.log.Warn("a message may go round in a loop", "topic", topic, "client_id", from, "err", errCircle)
	c.other.EndLoop()
}

// done records the target's result for a message, once.
func (u *underway) done(err error) {
	if u.over.Swap(true) {
		return
	}
	c := u.carrier
	switch err = c.followStreak(u, err); {
	case c.lone.Load() == u:
		u.err = err
	case comesAgain(err), err == nil && u.message.Retain && c.recalled.Load():
		u.err = err
		c.mu.Lock()
		c.back = append(c.back, u)
		c.mu.Unlock()
		c.recalled.Store(true)
		nudge(c.inbox.wake)
	default:
		u.finish(err)
	}
	if c.held.Add(-1) == 0 {
		nudge(c.drained)
	}
}

// finish completes a message for good.
func (u *underway) finish(err error) {
	c := u.carrier
	f := &c.bridge.figures
	_, isCounted := errors.AsType[*counted](err)
	switch {
	case err == nil:
		u.arrived = true
		c.recovered()
		f.forwarded.Add(1)
	case isCounted:
		c.putAside(newAside(u, err, nil))
		return
	case errors.Is(err, ErrExpired):
		f.expired.Add(1)
	case errors.Is(err, ErrNoNews):
	default:
		c.refuse(newAside(u, err, err))
		return
	}
	u.acknowledge(nil)
}

// refuse reports a message that the target does not accept, and puts it aside.
func (c *carrier) refuse(a *aside) {
	if refused, isNews := c.bridge.figures.target.Refuse(a.ack); isNews {
		c.bridge.log.Warn("the target of a bridge refuses a message, which is put aside",
			"topic", a.Message.Topic, "client_id", a.Message.ClientID, "refused", refused, "err", a.ack)
	}
	c.putAside(a)
}

// acknowledge takes a message out of the queue. With an error it counts as refused there.
func (u *underway) acknowledge(err error) {
	if u.id != 0 {
		u.session.acknowledge(u, err)
	}
}

// nudge wakes the goroutine that waits on a channel of capacity one.
func nudge(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Up reports that the other side is reachable.
func (c *carrier) Up() {
	if !c.stalled.Load() && c.bridge.figures.target.Up() {
		c.bridge.log.Info("the target of a bridge answers")
	}
}

// Down reports why the other side is unreachable.
func (c *carrier) Down(err error) {
	c.refusing.Store(false)
	isNews := c.bridge.figures.target.Down(err)
	switch {
	case !isNews:
	case err == nil:
		c.bridge.log.Info("a bridge has disconnected, as there is nothing to send")
	case c.other == nil && IsPassing(err): // a target that publishes in this broker, as rules do
		c.bridge.log.Warn("the broker cannot accept a message now; it stays queued and is retried", "err", err)
	default:
		c.bridge.log.Warn("the target of a bridge does not answer; messages for it wait", "err", err)
	}
}

// close closes the target, then the connection to the session, which keeps unfinished messages.
func (c *carrier) close() {
	c.closing.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), farewellTime)
		defer cancel()
		c.routines.Go(func() { // without a session nothing is worth waiting for
			select {
			case <-c.over:
				cancel()
			case <-ctx.Done():
			}
			c.brought.close() // the target may wait in Publish
		})
		close(c.leaving)
		finish, stop := context.WithCancel(ctx)
		defer stop()
		// An unreachable target would finish nothing. Another broker may still be connected, with a full queue
		// on either side; its target does its own waiting, and only if it is connected.
		if c.other == nil && !c.bridge.figures.target.Standing().Answers {
			stop()
		}
		if err := c.target.Close(finish); err != nil {
			c.bridge.log.Warn("close the target of a bridge", "err", err)
		}
		<-c.sent
		close(c.closed)
		select {
		case <-c.kept:
		case <-ctx.Done():
		}
		c.mu.Lock()
		s := c.session
		c.mu.Unlock()
		if s != nil {
			s.leave(ctx)
		}
		c.cancel()
		c.brought.close()
	})
}
