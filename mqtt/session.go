package mqtt

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// A session holds a client's subscriptions and the QoS 1 and 2 state in both directions. A message for it is
// a delivery, which is first queued and then in flight until the client acknowledges it. One mutex,
// session.mu, guards all of that. Hooks must not run under it, so code that holds it defers them with later,
// and unlock runs them in order.
//
//	session_registry.go       finding or creating the session for a ClientID
//	session_attach.go         attaching and detaching connections; expiry
//	session_subscriptions.go  subscriptions and the topic index
//	session_deliver.go        accepting a delivery from a publisher
//	session_queue.go          the in-memory queue (for the stored one, see durable.go)
//	session_limits.go         queue limits and flow control
//	session_full.go           ending a session that is full
//	session_qos0.go           QoS 0 messages in the queue
//	session_line.go           the order of outgoing messages
//	session_send.go           sending and resending
//	session_window.go         the in-flight window
//	session_window_limit.go   its size, for a client without a Receive Maximum
//	session_inflight.go       the in-flight counters
//	session_acks.go           acknowledgements from the client
//	session_qos2.go           QoS 2 messages from the client
//	session_leave.go          how a delivery leaves the session
//	session_end.go            ending a session

// session is the state of a client that may survive its Network Connection. A
// new connection attaches to the same session, under its lock; nothing is copied.
type session struct {
	server   *Server
	key      uint64 // identifies the session in the topic index
	clientID string
	username string // its owner, "" until a connection has a username; attach changes it, also holding the registry's lock

	collector *Collector // the collector that owns the session, or nil; never changes

	// online mirrors client for lock-free readers. It is set by startSending, after the CONNACK.
	online atomic.Pointer[Client]
	// qos0Waits reports whether all QoS 0 messages must join the line, and retainedWaits whether those with RETAIN must.
	qos0Waits, retainedWaits atomic.Bool
	// queueLevel approximates the queue length for lock-free readers. unlock updates it.
	queueLevel atomic.Uint32
	// visitsLater reports whether the session is in redistributor.later.
	visitsLater atomic.Bool
	// predatesGroup reports whether it may have messages from before a consumer group was declared.
	predatesGroup atomic.Bool

	mu               sync.Mutex
	version          packets.Version // of the last connection
	ending           bool            // it ends with the connection that just detached; nobody may attach
	deletedOnline    bool            // deleteSession has closed its connection, whose OnDisconnect reports the end
	ended            bool
	offlineCounted   bool // it is counted as offline in Stats
	runningCallbacks bool // a goroutine is running callbacks
	streamPaused     bool // pausing between bursts of retained messages
	pubrelsSentEarly bool // the PUBRELs in resend have been sent ahead of blocked PUBLISH packets
	warnedFull       bool // the warning about a full queue has been logged
	seal             sealState
	expiry           atomic.Uint32 // Session Expiry Interval in seconds; changes under mu
	client           *Client       // the current Network Connection, nil when offline
	subscriptions    subscriptionSet
	queue            queue
	window           window
	windowLimit      *windowLimit
	inflightBytes    int64    // total size of the deliveries in the window
	outstanding      int      // deliveries in the window that count against this connection's Receive Maximum
	resend           []uint16 // packet identifiers to resend on this connection, in order
	qos2             incomingQoS2
	check            *deliveryCheck // for resends and the backlog, which predate the connection's permissions; nil allows all
	cursors          cursorQueue    // retained messages still to be sent
	replays          *replayQueue   // nil until the session requests history
	will             *delayedWill   // waits for its Will Delay Interval
	callbacks        []func()       // deferred hook calls, run by unlock
	tally            tally

	hookCache atomic.Pointer[hookSet] // like Client.hookCache, for when the session is offline
	backlog   *backlog                // nil unless the session is in the store; never changes

	workers atomic.Pointer[[]*worker] // the connection's parts in consumer groups, or nil; replaced under mu

	tenancy *tenancy // nil unless it belongs to a tenant; the pointer never changes

	deadline       clock.Timer            // session expiry or Will delay, whichever is first
	expiresAt      instant                // when the offline session expires; 0 means never
	disconnectedAt instant                // when its last connection ended; 0 if it never had one
	lost           atomic.Pointer[losses] // nil until a message is dropped
	latency        ackLatency
}

func (s *Server) newSession(clientID, username string) *session {
	sess := &session{server: s, key: s.nextKey(), clientID: clientID, username: username, collector: s.collectors.get(clientID)}
	if t := s.tenants.ofClient(strings.TrimPrefix(clientID, ConsumerGroupPrefix)); t != nil {
		sess.tenancy = &tenancy{tenant: t}
	}
	sess.deadline.Owner = sess
	return sess
}

// later schedules f to be called by unlock, after the lock is released, in order.
// s.mu is held.
func (s *session) later(f func()) { s.callbacks = append(s.callbacks, f) }

// unlock commits pending changes, releases the lock and runs the deferred callbacks. Only one goroutine runs
// callbacks at a time, so that they run in the order of the events. The connection is flushed afterward.
func (s *session) unlock() { s.unlockFor(nil) }

// unlockFor is unlock for a router, which flushes at the end of its batch. Packets that the callbacks append
// then wait for that flush instead of getting their own write.
func (s *session) unlockFor(r *router) {
	if s.backlog != nil && s.backlog.tx != nil {
		s.commitLocked()
	}
	if s.seal == sealStored {
		s.endIfDelivered()
	}
	s.updateQueueLevel()
	s.flushTally()
	if s.tenancy != nil {
		s.updateTenancy()
	}
	if s.runningCallbacks {
		s.mu.Unlock()
		return
	}
	if len(s.callbacks) == 0 {
		s.updateBypass()
		s.mu.Unlock()
		return
	}
	s.runningCallbacks = true
	s.retainedWaits.Store(true) // the callbacks may send messages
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
	s.updateBypass()
	s.mu.Unlock()
}

var errHookPanic = errors.New("a hook panicked")

// belongsToClient reports whether the session is not the queue of a bridge, rule or consumer group.
func (s *session) belongsToClient() bool { return s.collector == nil }

// durable reports whether the session outlives its connection.
func (s *session) durable() bool { return s.expiry.Load() > 0 }

// notify schedules calls to the given hooks for a delivery.
func (s *session) notify(d delivery, notify []func(*Client, *packets.Publish)) {
	if notify == nil || d.msg == zeroCopyPlaceholder {
		return
	}
	c, copied := s.observedClient(), d // copy d, so that it escapes to the heap only if there are hooks
	s.later(func() {
		for _, f := range notify {
			f(c, copied.packet(s.server.clock.Now()))
		}
	})
}

// observedClient returns the client to pass to hooks: the current one, or a client without a connection that
// has the session's identity. s.mu is held.
func (s *session) observedClient() *Client {
	if s.client != nil {
		return s.client
	}
	return s.offlineClient()
}

func (s *session) offlineClient() *Client {
	c := &Client{server: s.server, clientID: s.clientID, username: s.username, version: s.version, isCollector: s.collector != nil, inline: s.collector != nil}
	if t := s.tenant(); t != nil {
		c.ns = &t.ns
	}
	c.session.Store(s)
	c.out.closed = true
	return c
}
