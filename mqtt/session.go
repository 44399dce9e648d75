package mqtt

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/packets"
)

// session is the state of a client that may survive its Network Connection. A
// new connection attaches to the same session, under its lock; nothing is copied.
type session struct {
	server   *Server
	key      uint64 // identifies it in the topic index
	clientID string
	username string // its owner, "" until a connection has a name; changed by attach, with the registry's lock too

	// online mirrors client for readers without the lock, from startSending on.
	online atomic.Pointer[Client]
	// qos0Waits reports whether QoS 0 messages are in the queue or on their way from
	// there: later ones must not overtake them.
	qos0Waits atomic.Bool
	// queueLevel mirrors how much waits, from unlock on.
	queueLevel atomic.Uint32

	mu               sync.Mutex
	version          packets.Version // of the last connection
	ending           bool            // it ends with the connection that just left; nobody may attach
	ended            bool
	offlineCounted   bool // it is among the offline sessions in Stats
	runningCallbacks bool // a goroutine is running the calls in after
	retainedNext     bool
	streamPaused     bool          // sending retained messages
	pubrelsSentEarly bool          // the PUBRELs in resend were sent before their turn
	warnedFull       bool          // the log says that the queue is full
	expiry           atomic.Uint32 // Session Expiry Interval in seconds; changes under mu
	client           *Client       // the current Network Connection, nil when offline
	subscriptions    subscriptionSet
	queue            queue
	window           window
	inflightBytes    int64                    // of what is in the window
	outstanding      int                      // of the window, all that need not be sent again on this connection
	resend           []uint16                 // identifiers to send again on this connection, in order
	received         map[uint16]receipt       // by packet identifier, of the client's QoS 2 PUBLISHes awaiting PUBREL
	failedAttempts   map[uint16]failedAttempt // by packet identifier, of those that could not be stored
	cursors          []*retainedCursor        // retained messages still to be sent
	pace             retainedPace
	replays          *replayQueue // nil until it asks for history
	will             *delayedWill // waits for its Will Delay Interval
	callbacks        []func()     // calls of hooks, made by unlock
	tally            tally

	hookCache atomic.Pointer[hookSet] // like a Client's, for when there is none
	backlog   *backlog                // of a durable session in the store, else nil; never changes

	collector *Collector // the collector that owns the session, nil for a client's; never changes
	dedup     *dedupSet  // nil unless its client may have a second session at another member
	peer      *peer      // the other member that it is for, nil for a client's; never changes

	deadline       deadline               // session expiry or will delay, whichever is first
	expiresAt      instant                // when the offline session expires, 0 never
	disconnectedAt instant                // when its last connection ended, 0 while there was none
	lost           atomic.Pointer[losses] // nil while it has lost nothing
	// connectedAt is the time of its last CONNECT, in microseconds since 1970. Only members keep it across a restart.
	connectedAt int64
	// deliveryTime is how long messages take to be acknowledged, a moving average.
	deliveryTime instant
	ackedAt      instant // when the client acknowledged a message last
}

func (s *Server) newSession(clientID, username string) *session {
	sess := &session{server: s, key: s.nextKey(), clientID: clientID, username: username, peer: s.members.peerOf(clientID)}
	if sess.peer == nil {
		sess.collector = s.collectorOf(clientID)
	}
	sess.deadline.owner = sess
	return sess
}

// later schedules f to be called by unlock, after the lock is released, in order.
// s.mu is held.
func (s *session) later(f func()) { s.callbacks = append(s.callbacks, f) }

// unlock releases the lock and makes the calls that were put off, one caller
// at a time, so that their order is that of the events. The connection is
// flushed after them.
func (s *session) unlock() { s.unlockFor(nil) }

// unlockFor is unlock for a router, which flushes at the end of its batch:
// packets that hooks have seen sent wait for that flush too, instead of getting
// their own write.
func (s *session) unlockFor(r *router) {
	if s.backlog != nil && s.backlog.tx != nil {
		s.commitLocked()
	}
	s.updateQueueLevel()
	s.flushTally()
	if s.runningCallbacks {
		s.mu.Unlock()
		return
	}
	if len(s.callbacks) == 0 {
		s.resumeDirectQoS0()
		s.mu.Unlock()
		return
	}
	s.runningCallbacks = true
	for len(s.callbacks) > 0 {
		calls, c := s.callbacks, s.client
		s.callbacks = nil
		s.mu.Unlock()
		for _, call := range calls {
			if !s.server.guard(call) && c != nil {
				c.kill(errHookPanic)
			}
		}
		switch {
		case c == nil:
		case r != nil:
			r.flushIfLarge(c)
		default:
			c.flush()
		}
		s.mu.Lock()
	}
	s.runningCallbacks = false
	s.resumeDirectQoS0()
	s.mu.Unlock()
}

// resumeDirectQoS0 lets QoS 0 messages bypass the session again, once those that waited
// are in the outbound queue and not only out of the session's. s.mu is held.
func (s *session) resumeDirectQoS0() {
	if s.queue.qos0 == 0 && s.qos0Waits.Load() {
		s.qos0Waits.Store(false)
	}
}

var errHookPanic = errors.New("a hook panicked")

// durable reports whether the session outlives its connection.
func (s *session) durable() bool { return s.expiry.Load() > 0 }

// discardLocked drops a delivery that left the queue.
func (s *session) discardLocked(d delivery, reason DropReason) {
	s.countQueued(-1, d)
	s.discardUncounted(d, reason)
}

// discardUncounted drops a delivery: one of a shared subscription whose member
// is gone is given to another, all others are counted and reported to
// observers.
func (s *session) discardUncounted(d delivery, reason DropReason) {
	if d.group != nil && reason == DropSessionEnded && !s.sentEarlier(&d) {
		if s.isStored(&d) {
			s.reassign(d)
		} else {
			m := &move{delivery: d, from: s, connected: !s.ended && !s.ending}
			s.later(func() { s.server.move(m) })
		}
		return
	}
	if reason == DropQueueFull {
		s.warnFull()
	}
	s.collector.countDropped(reason)
	s.server.stats.undelivered(reason, 1, s)
	s.server.watches.lost(d.msg, reason)
	s.notifyDropped(d, reason)
}

func (s *session) notifyDropped(d delivery, reason DropReason) {
	notify := s.hooks().onPublishDropped
	if notify == nil || d.msg == zeroCopyPlaceholder {
		return
	}
	c, gone := s.observedClient(), d // a copy of its own: without hooks d stays off the heap
	s.later(func() {
		for _, f := range notify {
			f(c, gone.packet(s.server.clock.now()), reason)
		}
	})
}

// notify notifies the observers of a QoS flow.
func (s *session) notify(d delivery, notify []func(*Client, *packets.Publish)) {
	if notify == nil || d.msg == zeroCopyPlaceholder {
		return
	}
	c, copied := s.observedClient(), d // a copy of its own: without hooks d stays off the heap
	s.later(func() {
		for _, f := range notify {
			f(c, copied.packet(s.server.clock.now()))
		}
	})
}

// observedClient is the client hooks are told about: the current one, or one
// without a connection that has the session's identity. s.mu is held.
func (s *session) observedClient() *Client {
	if s.client != nil {
		return s.client
	}
	return s.offlineClient()
}

func (s *session) offlineClient() *Client {
	c := &Client{server: s.server, clientID: s.clientID, username: s.username, version: s.version, isCollector: s.collector != nil, inline: s.collector != nil || s.peer != nil}
	c.session.Store(s)
	c.out.closed = true
	return c
}
