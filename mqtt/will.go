package mqtt

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/packets"
)

// A Will Message is published under the client's handling lock, by whichever comes first: the connection's
// reader when it stops, before it detaches from the session; the connection that takes over, before its
// CONNACK; or the timer of the Will Delay Interval, while the session still holds the Will. Client.will is
// nil from then on. So any goroutine that finds the client in a session and takes that lock knows that a due
// Will has been published.

// delayedWill is a Will Message that waits for its delay after the connection has ended.
type delayedWill struct {
	client     *Client // the client that set it
	will       *packets.Will
	due        instant // see dueAt
	sessionEnd instant // when its session expires; 0 for never
}

// isDue reports whether a client that reconnects now is too late to cancel the Will. If the timer is long overdue, the
// process was paused, and the client has returned within the grace period.
func (w *delayedWill) isDue(now instant) bool {
	due := w.dueAt()
	return due <= now && pause.Grace(time.Now().Add(time.Duration(due-now))) == 0
}

// stored returns the Will to store. If it waits for WillRestartDelay instead of its own, shorter interval, that is left out,
// which tells restoreOffline that the connection was interrupted.
func (w *delayedWill) stored() *packets.Will {
	o := w.client.server.current.Load()
	if own := o.willDelay(w.will, false); own == 0 || own > o.WillRestartDelay || !w.client.mayReturn() {
		return w.will
	}
	will := new(*w.will)
	will.Properties.Unset(packets.PropWillDelayInterval)
	return will
}

// offlineWill returns the delayedWill of a connection from before the restart.
func (s *session) offlineWill(will *packets.Will, listener string, remote Remote, due instant) *delayedWill {
	c := s.offlineClient()
	c.listener = listener
	c.SetValue(remoteKey{}, remote)
	c.will.Store(will)
	return &delayedWill{client: c, will: will, due: max(1, due)}
}

// willInfo returns SessionInfo.Will. s.mu is held.
func (s *session) willInfo() WillInfo {
	var w *packets.Will
	if s.client != nil {
		w = s.client.will.Load()
	} else if s.will != nil {
		w = s.will.client.will.Load()
	}
	if w == nil {
		return WillInfo{}
	}
	return WillInfo{w.Topic, w.QoS, w.Retain, len(w.Payload), s.server.current.Load().willDelay(w, false)}
}

// leave detaches c, whose connection has ended, from its session. The results are those of detach.
func (c *Client) leave(sess *session) (held, ends bool) {
	c.handling.Lock()
	defer c.handling.Unlock()
	c.markIfInterrupted()
	ends = sess.beginDetach(c)
	if ends && c.mayReturn() {
		c.server.pendingWills.awaitReturn(c)
		return sess.detach(c, nil)
	}
	held, ends = sess.detach(c, c.resolveWill(ends))
	if !held && sess.hasEnded() { // it may have ended just now
		c.resolveWill(true)
	}
	return held, ends
}

// awaitHandled waits until c, which is stopped or gone, has handled its last packet, and publishes its Will
// Message if that is due. A delayed Will is canceled and returned. A hook of c must not call it.
func (c *Client) awaitHandled(due bool) *delayedWill {
	c.handling.Lock()
	defer c.handling.Unlock()
	will := c.resolveWill(due)
	c.will.Store(nil)
	return will
}

// resolveWill publishes the Will Message of a connection that ended without a normal DISCONNECT
// [MQTT-3.1.2-8] [MQTT-3.1.2-10]. A Will with a delay is returned instead, unless due is set. c.handling is
// held.
func (c *Client) resolveWill(due bool) *delayedWill {
	will := c.will.Load()
	if will == nil || c.session.Load() == nil { // the CONNECT was rejected
		return nil
	}
	if delay := c.server.current.Load().willDelay(will, c.mayReturn()); delay > 0 && !due {
		return &delayedWill{client: c, will: will, due: c.server.clock.After(delay)}
	}
	leads := c.revokeTicket()
	if c.will.Store(nil); leads { // otherwise the next leader has the Will
		c.server.publishWill(c, will)
	}
	return nil
}

// ErrInterrupted is only for programs that run a cluster. Read on a connection that another node proxies
// returns it when the proxy, not the client, has failed. The client's Will Message is then delayed by at
// least Options.WillRestartDelay.
var ErrInterrupted = hangup.ErrInterrupted

// mayReturn reports whether the server side ended the connection, so that the client is expected to
// reconnect. A server without a store cannot wait for that when it shuts down.
func (c *Client) mayReturn() bool {
	reason := c.endingReason()
	return errors.Is(reason, ErrInterrupted) || c.Value(interruptedKey{}) != nil ||
		c.server.options.Store != nil && (errors.Is(reason, packets.ErrServerShuttingDown) || errors.Is(reason, ErrServerClosed))
}

// willDelay returns how long a Will Message waits for its client to reconnect: the Will Delay Interval, and
// at least WillRestartDelay if mayReturn is set.
func (o *Options) willDelay(will *packets.Will, mayReturn bool) time.Duration {
	delay := time.Duration(will.Properties.WillDelayInterval) * time.Second
	if mayReturn {
		return max(delay, o.WillRestartDelay)
	}
	return delay
}

// storableWill returns the Will to store, or nil if the ACL denied it at CONNECT. It is checked that early
// because rules about the connection cannot be evaluated after a restart.
func (c *Client) storableWill(will *packets.Will) *packets.Will {
	if c.willDenied {
		return nil
	}
	return will
}

// publishWill publishes a Will Message as if its client had sent it, so ACLs and hooks apply. A hook that
// panics cancels only the Will, since it may run on another client's goroutine.
func (s *Server) publishWill(c *Client, will *packets.Will) {
	s.guard(func() { s.runWill(c, will) })
}

// isWillForDeletedTenant reports whether an operator's Will may be meant for a tenant that has been deleted. Release 0.7.0
// stores a Will without its age. A Will that is older than the first tenant with a name is published.
func (c *Client) isWillForDeletedTenant(will *packets.Will) bool {
	tenants := c.server.tenants
	if tenants == nil || c.tenant() != nil {
		return false
	}
	topic := c.server.Prefixes().ParseName(will.Topic).Topic
	wasEverDeleted := tenants.DeletedSince(topic, time.Time{})
	return wasEverDeleted && tenants.DeletedSince(topic, c.connectedAt)
}

func (s *Server) runWill(c *Client, will *packets.Will) {
	if c.conn == nil && c.restoreNamespace() != nil {
		s.stats.drop(DropNotAuthorized, c.session.Load())
		return
	}
	if c.isWillForDeletedTenant(will) {
		s.stats.drop(DropNotAuthorized, c.session.Load())
		if s.limitedInfo.allows() {
			s.log.Info("will refused: it may be older than the deletion of its topic's tenant", "client_id", c.clientID, "topic", will.Topic)
		}
		return
	}
	set := c.hooks()
	if set.onWill != nil {
		will = new(*will) // hooks may modify it while willInfo reads the original
	}
	for _, change := range set.onWill {
		changed, err := change(c, will)
		if err != nil {
			s.stats.drop(DropByHook, c.session.Load())
			return
		}
		if changed != nil {
			will = changed
		}
	}
	pk := &packets.Publish{Topic: will.Topic, Payload: will.Payload, QoS: will.QoS, Retain: will.Retain, Properties: will.Properties}
	pk.Retain = pk.Retain && !c.hasNewerRetained(pk.Topic)
	pk.Dup = c.conn == nil && pk.QoS > 0 // it is from the store, and the last server may have published it
	pk.Properties.Unset(packets.PropWillDelayInterval)
	if _, err := s.publishFor(c, set, pk, true); err != nil {
		if s.limitedInfo.allows() {
			s.log.Info("will refused", "client_id", c.clientID, "topic", pk.Topic, "err", err)
		}
		return
	}
	for _, notify := range set.onWillSent {
		notify(c, pk)
	}
}
