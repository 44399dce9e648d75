package mqtt

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/packets"
)

// A connection that the server side has interrupted says nothing about its client, so its Will Message waits for
// WillRestartDelay; see mayReturn. This file has the cases in which the interruption or the return is not obvious.

// interruptedKey marks a connection that the client's side has closed because of the server.
type interruptedKey struct{}

// markIfInterrupted marks a connection that was lost while the server was shutting down. Load
// balancers close the connections of a server that fails its health check.
func (c *Client) markIfInterrupted() {
	if c.will.Load() == nil {
		return
	}
	s, reason := c.server, c.endingReason()
	code, deliberate := errors.AsType[packets.Code](reason)
	lost := !errors.Is(reason, errDisconnected) && (!deliberate || code == packets.ErrKeepAliveTimeout)
	if lost && (c.Value(gaveUpKey{}) != nil || s.isRestarting()) {
		c.SetValue(interruptedKey{}, true)
	}
	if c.mayReturn() {
		c.SetValue(interruptionKey{}, s.retained.position())
	}
}

// isRestarting reports whether the server is shutting down, and can leave Will Messages to its successor.
func (s *Server) isRestarting() bool {
	select {
	case <-s.stopping:
		return s.options.Store != nil
	default:
		return false
	}
}

// slowConnect is the time after which a client may have given up waiting for its CONNACK.
const slowConnect = time.Second

// gaveUpKey marks a connection that was closed before its CONNACK, because the server took too long.
type gaveUpKey struct{}

var errSuperseded = protocolErrorf(packets.ErrServerUnavailable, "the client stopped waiting for the CONNACK, and has connected again")

// checkGaveUp keeps an attempt to connect that the client has given up from causing a Will Message. It returns an error
// if the attempt would take over a later one. After a restart, a CONNECT may also have waited in the listen backlog.
func (c *Client) checkGaveUp() error {
	s := c.server
	if c.will.Load() == nil || !hangup.Detected(c.conn) {
		return nil
	}
	waited := time.Since(c.connectedAt) >= slowConnect || s.pendingWills.has(c.clientID)
	if sess := s.registry.find(c.clientID); sess != nil {
		if holder := sess.current(); waited && holder != nil && holder.connectedAt.After(c.connectedAt) {
			return errSuperseded
		}
		waited = waited || sess.interruptedClient() != nil
	}
	if waited {
		c.SetValue(gaveUpKey{}, true)
	}
	return nil
}

// interruptedClient returns the interrupted connection whose Will Message the session holds, or nil.
func (s *session) interruptedClient() *Client {
	s.mu.Lock()
	will := s.will
	s.mu.Unlock()
	if will == nil || !will.client.mayReturn() {
		return nil
	}
	return will.client
}

// willIdentity recognizes a client that returns with another ClientID.
type willIdentity struct {
	username, topic, payload string
	retain                   bool
}

// willIdentity returns the zero value if c has no Will Message.
func (c *Client) willIdentity() willIdentity {
	will := c.will.Load()
	if will == nil {
		return willIdentity{}
	}
	return willIdentity{c.username, will.Topic, string(will.Payload), will.Retain}
}

// takeIdentical removes and returns one client whose pending Will is the same as that of c, or nil. Devices with fixed
// ClientIDs may share a Will, so c must have an assigned one, or the Will must be retained, as a device's status is.
func (pw *pendingWills) takeIdentical(c *Client, assignedID bool) *Client {
	identity := c.willIdentity()
	if identity.topic == "" || !assignedID && !identity.retain {
		return nil
	}
	pw.mu.Lock()
	defer pw.mu.Unlock()
	for clientID := range pw.byWill[identity] {
		return pw.removeLocked(clientID)
	}
	return nil
}

// interruptionKey holds the retainedPosition at which a connection was interrupted, or the server started again.
type interruptionKey struct{}

// retainedPosition separates older retained messages from newer ones.
type retainedPosition struct{ seq uint64 }

func (r *retained) position() *retainedPosition {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return &retainedPosition{r.seq}
}

// markRestart records the interruption of the connections whose Will Messages were loaded from the store. Those
// of durable sessions are postponed until due, since their clients could not reconnect while the store was loading.
func (s *Server) markRestart(due instant) {
	position := s.retained.position()
	for _, c := range s.pendingWills.overdue(0) {
		c.SetValue(interruptionKey{}, position)
	}
	onAllCores(int(s.stats.offline.Load()), func(part, parts uint64) {
		var list []*session
		for shard := part; shard < registryShards; shard += parts {
			list = s.registry.appendShard(list[:0], int(shard))
			for _, sess := range list {
				if c := sess.interruptedClient(); c != nil {
					c.SetValue(interruptionKey{}, position)
					sess.postponeWill(due)
				}
			}
		}
	})
}

// postponeWill is for markRestart. The session's timer reschedules itself when it fires too early.
func (s *session) postponeWill(due instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.will != nil {
		s.will.due = max(s.will.due, due)
		s.setWill(s.will)
	}
}

// hasNewerRetained reports whether a topic's retained message was published after c was interrupted. Without the delay,
// that message would have replaced the Will Message.
func (c *Client) hasNewerRetained(topic string) bool {
	since, interrupted := c.Value(interruptionKey{}).(*retainedPosition)
	if !interrupted {
		return false
	}
	r := &c.server.retained
	r.mu.RLock()
	defer r.mu.RUnlock()
	e := r.tree.get(topic)
	return e != nil && e.seq.Load() > since.seq
}
