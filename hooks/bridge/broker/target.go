package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// Target is an MQTT client with its own session state, so that QoS 1 and 2 flows survive a reconnect. The run
// goroutine reconnects with backoff; each connection has a reader and a writer. All state is guarded by
// Target.mu, and done callbacks are called outside of it.
//
//   - connect.go chooses an address and negotiates the protocol version; conn.go runs the connection.
//   - session.go resumes the remote session; subscribe.go subscribes; subscriptions.go combines nested filters.
//   - send.go, outbox.go, confirm.go and rate.go handle outbound messages and flow control.
//   - receive.go and backlog.go handle inbound messages; replacement.go reports those that a new store loses.
//   - keepalive.go tells a slow link from a dead one.
//   - priority.go and bytewindow.go send urgent topics first; aliases.go shortens topics.
//   - health.go detects missing acknowledgments; offline.go discards messages between connections.
//   - sync.go, values.go and notes.go synchronize retained messages; retained.go keeps resent ones in order.
//   - restore.go and crossed.go decide which values cross again; sync_status.go reports whether the brokers agree.
//   - readback.go reads outbound values back; topology.go tells a cluster from separate brokers.
//   - leftover.go recognizes the rest of an interrupted replay.
//   - echo.go finds out whether the remote session echoes as requested.
//   - mapping.go translates topics; upgrade.go converts the notes of release 0.5.

// Target is a bridge.Target that connects to another MQTT broker. Create one with New.
type Target struct {
	o       Options
	servers []client.Target
	out, in []mapping
	mark    string // see bridge.Passed; it survives a restart if there is a queue
	link    bridge.Link
	lane    lane
	twoWay  bool // some inbound mapping receives what the bridge sends

	offline bridge.OfflineState  // nil if OfflineFilter was not called, as for the target of a rule
	queue   bridge.RetainedQueue // the same object; if nil, retained messages are not synchronized
	notes   *notes
	topics  atomic.Pointer[topicTable] // that of the last connection

	last         int         // the address tried last; owned by run
	served       bool        // the remote broker has acknowledged a message; owned by run
	uncounted    bool        // syncState.Uncounted, as the previous Target left it
	warnedUnread bool        // see verify; owned by synchronize
	handshakes   []handshake // by address; owned by the goroutine that connects
	stop         context.CancelFunc
	running      sync.WaitGroup
	connected    atomic.Bool // for OfflineFilter
	marking      atomic.Bool // see KeepsMarks
	looped       atomic.Bool // MQTT 5.0 is tried, see EndLoop

	carriedOver []*packets.Publish // the QoS 0 messages that compareAddresses has left for the next connection's reader

	formerOut []mapping // see former.go; set by Open

	// See replacement.go. These change only while no connection is read.
	neverConnected bool
	reportUntil    time.Time

	mu       sync.Mutex
	changed  *sync.Cond // uses mu; wakes Send, Close and waitForDemand
	closed   bool       // nothing more is accepted, in either direction
	waiting  int        // the number of blocked Send calls
	conn     *conn      // nil while disconnected
	outbox   outbox
	storing  int                 // incoming QoS 1 and 2 messages that the bridge has not stored yet
	arrived  uint64              // the total number of incoming QoS 1 and 2 messages
	backlogs map[string]*backlog // by topic
	results  []outcome           // to be passed to done, outside of mu
	sessions []*session          // by address
	replays  []*replay           // those that may still be arriving; see leftover.go
	session  *session            // that of the last connection
	refusal  error               // why a subscription is missing; nil if none is
	overdue  *outbound           // the message whose missing acknowledgment closed a connection

	pacer         pacer
	fruitless     int      // see maxFruitless
	formerFilters []string // the inbound filters of earlier configurations

	report []packets.UserProperty // see Report
}

var _ bridge.Target = (*Target)(nil)

// outcome is a message's result and the callback to pass it to.
type outcome struct {
	done func(error)
	err  error
}

// New returns a Target, or an error naming the invalid option.
func New(o Options) (*Target, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	t := &Target{o: o, notes: newNotes(), last: -1, outbox: newOutbox(o.Inflight), backlogs: make(map[string]*backlog)}
	t.setMark(rand.Text())
	t.lane.target = t
	t.changed = sync.NewCond(&t.mu)
	if t.servers, err = o.parseURLs(); err != nil {
		return nil, err
	}
	if t.out, t.in, err = mappings(o.Topics); err != nil {
		return nil, err
	}
	for range t.servers {
		t.sessions = append(t.sessions, newSession())
	}
	t.handshakes, t.twoWay = make([]handshake, len(t.servers)), slices.ContainsFunc(t.in, t.isTwoWay)
	return t, nil
}

func (t *Target) setMark(random string) { t.mark = random[:10] }

// Filters returns the local Topic Filters of the outbound messages.
func (t *Target) Filters() []string {
	var all []string
	for _, p := range t.out {
		all = append(all, p.filter)
	}
	return all
}

// Open starts connecting.
func (t *Target) Open(link bridge.Link) error {
	t.link = link
	ctx, stop := context.WithCancel(context.Background())
	t.stop = stop
	if t.queue != nil {
		if err := t.loadNotes(); err != nil {
			link.Down(fmt.Errorf("cannot read which retained messages the remote broker lacks: %w", err))
		}
		t.running.Go(func() { t.notes.saveLoop(ctx, t.collectNotes) })
	}
	t.running.Go(func() { t.run(ctx) })
	return nil
}

// Send sends a message. It blocks while disconnected and while the in-flight window is full, or until the message expires.
func (t *Target) Send(m *bridge.Message, done func(error)) { t.send(m, false, done) }

func (t *Target) send(m *bridge.Message, fromLane bool, done func(error)) {
	given := time.Now()
	wakeup.Signal(t.notes.wake) // see recoverOverflow
	t.mu.Lock()
	hasExpired := t.awaitRoom(m, fromLane, given)
	if hasExpired {
		t.mu.Unlock()
		done(bridge.ErrExpired) // there may be no connection whose writer would report it
		return
	}
	if t.isClosed(fromLane) {
		t.mu.Unlock()
		return
	}
	p, topic := t.findQueued(m.Topic)
	m.SetDestination(topic)
	defer t.mu.Unlock()
	switch {
	case m.Recalled():
		t.finish(done, bridge.ErrRecalled)
	case p == nil:
		t.finish(done, errNoMapping)
	case t.hasCrossed(m, topic):
		t.conn.recordResult(m, false)
		t.finish(done, errCrossed)
	case t.conn.isConfirmed(m) && t.outbox.retained[topic] == nil:
		t.conn.recordResult(m, false)
		t.finish(done, bridge.ErrNoNews)
	default:
		f := t.outboundFor(m, fromLane)
		t.outbox.count++
		f.done, f.queuedAt, f.topic, f.qos, f.seq = done, given, topic, p.qos, t.outbox.count
		f.urgent, f.fromLane = p.urgent, fromLane
		f.outdated = f.outdated || t.isSuperseded(f)
		t.outbox.trackRetained(f)
		f.risky = m.Alone() || isRisky(topic, &m.Properties)
		t.transmit(f)
	}
}

// wakeWaiters makes those who wait for t.changed notice a deadline.
func (t *Target) wakeWaiters() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changed.Broadcast()
}

// isClosed reports whether the main queue or the lane accepts no more messages. The caller holds t.mu.
func (t *Target) isClosed(fromLane bool) bool { return t.closed || (fromLane && t.lane.closing) }

// awaitRoom waits until m can be sent, the Target is closed, or m has expired. The caller holds t.mu.
func (t *Target) awaitRoom(m *bridge.Message, fromLane bool, given time.Time) (hasExpired bool) {
	t.waiting++
	defer func() { t.waiting-- }()
	if t.conn == nil && t.o.Idle > 0 {
		t.changed.Broadcast() // triggers an on-demand connection
	}
	mustWait := func() bool { return !t.isClosed(fromLane) && (!t.hasRoom(fromLane) || t.isHeld(m)) }
	if !mustWait() {
		return false
	}
	if fromLane {
		t.lane.waiting++
		defer func() {
			t.lane.waiting--
			t.changed.Broadcast()
		}()
	}
	lifetime := time.Duration(m.Properties.MessageExpiryInterval) * time.Second
	mayExpire := lifetime > 0 && t.outbox.parked[m] == nil // transmit ends the flow of a parked message
	if mayExpire {
		defer time.AfterFunc(lifetime, t.wakeWaiters).Stop()
	}
	for mustWait() {
		if mayExpire && time.Since(given) >= lifetime {
			return true
		}
		t.changed.Wait()
	}
	return false
}

// outboundFor assigns an outbox slot to a message, or returns its previous slot if it is parked. The caller
// holds t.mu.
func (t *Target) outboundFor(m *bridge.Message, fromLane bool) *outbound {
	b := &t.outbox
	if f := b.parked[m]; f != nil {
		delete(b.parked, m)
		f.parked = false
		return f
	}
	noSlot := len(b.free) == 0
	for _, f := range b.parked {
		if noSlot || (f.fromLane == fromLane && !m.Alone()) { // the remaining parked messages of this queue will not be redelivered
			t.abandon(f)
			b.remove(f)
			delete(b.parked, f.message)
		}
	}
	f := &outbound{message: m}
	b.put(f)
	return f
}

var _ bridge.BrokerTarget = (*Target)(nil)

// KeepsMarks reports whether the connection uses MQTT 5.0, in which messages carry the marks that prevent
// loops.
func (t *Target) KeepsMarks() bool { return t.marking.Load() }

// EndLoop is called when messages appear to be looping. An MQTT 3 connection is reopened with MQTT 5.0,
// regardless of Options.Version, so that messages carry marks and the loop stops. If the remote broker
// rejects that, the configured version is used again.
func (t *Target) EndLoop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.conn == nil || t.KeepsMarks() {
		return
	}
	t.looped.Store(true)
	t.conn.cancel(errLoop)
}

// finish queues a message's result for the writer to report. The caller holds t.mu.
func (t *Target) finish(done func(error), err error) {
	t.results = append(t.results, outcome{done, err})
	if t.conn != nil {
		t.conn.wakeUp()
	}
}

// Close waits for in-flight messages in both directions until ctx is done, and then disconnects.
func (t *Target) Close(ctx context.Context) error {
	if t.stop == nil {
		return nil // it was never opened
	}
	defer context.AfterFunc(ctx, t.wakeWaiters)()
	t.mu.Lock()
	t.closed = true
	t.changed.Broadcast()
	for ctx.Err() == nil && t.conn != nil && (!t.outbox.empty() || t.storing > 0) {
		t.changed.Wait()
	}
	t.mu.Unlock()
	t.stop()
	t.running.Wait()
	if t.queue != nil {
		t.collectNotes()
		if t.queue.IsFull() { // otherwise it does not matter, and needs no write
			t.notes.update(func(s *syncState) { s.Uncounted = false })
		}
		return t.notes.close(ctx)
	}
	return nil
}

// run connects and reconnects. It is started by Open and stopped by Close.
func (t *Target) run(ctx context.Context) {
	recovery := retry.Recovery{Report: t.reportDown, Backoff: t.pauses()}
	var next *conn
	if t.queue != nil {
		t.queue.Flush(ctx) // a connection needs the local retained messages
		if ctx.Err() == nil {
			t.convertHashes()
			t.recordLocalCopies()
			t.recoverOverflow()
		}
	}
	t.publishState(false)
	for ctx.Err() == nil && t.waitForDemand(ctx) {
		c, err := next, error(nil)
		if next = nil; c == nil {
			c, err = t.connect(ctx)
		}
		searching := false
		if err == nil {
			next, err = t.serve(ctx, c)
			searching = c.isolating && !t.o.Once
			if time.Since(c.since) >= t.o.RestartCap || c.progressed && hungUp(err) {
				recovery.Succeeded() // the connection was healthy, except perhaps for one message
			}
		}
		if ctx.Err() != nil || next != nil || errors.Is(err, errLoop) {
			continue
		}
		t.publishState(false)
		if searching {
			t.reportSearch(err)
			continue // reconnect at once: other messages are waiting, and the bridge applies the backoff
		}
		if errors.Is(err, errIdle) {
			t.reportDown(nil)
			continue
		}
		if t.o.Once {
			t.reportDown(err)
			return
		}
		recovery.Failed(ctx.Done(), err)
	}
	if next != nil {
		next.Close()
	}
	t.publishState(false)
}

// pauses returns a backoff with jitter, so that bridges that have lost the same broker do not reconnect
// together.
func (t *Target) pauses() retry.Backoff {
	return retry.Backoff{First: t.o.RestartBase, Longest: t.o.RestartCap, Random: true}
}

// waitForDemand blocks until there is something to send, if the Target connects on demand. It reports false
// if ctx is done first.
func (t *Target) waitForDemand(ctx context.Context) bool {
	if t.o.Idle == 0 {
		return true
	}
	defer context.AfterFunc(ctx, t.wakeWaiters)()
	t.mu.Lock()
	defer t.mu.Unlock()
	for ctx.Err() == nil && t.waiting == 0 && t.outbox.empty() {
		t.changed.Wait()
	}
	return ctx.Err() == nil
}

// publishState publishes the connection state on the local broker.
func (t *Target) publishState(up bool) {
	if !t.o.NoState {
		t.link.Publish(t.state(up), nil)
	}
}

// state returns the connection state message.
func (t *Target) state(up bool) *packets.Publish {
	pk := &packets.Publish{Topic: t.o.StateTopic, Payload: []byte("0"), Retain: true}
	if up {
		pk.Payload = []byte("1")
	}
	return pk
}
