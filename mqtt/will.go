package mqtt

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/packets"
)

// A Will Message is published by whoever comes first, while the client's handling lock is
// held: the connection's reader at its end, before it detaches from the session; the
// connection that replaces it, before its CONNACK; or the end of the Will Delay Interval,
// while the session still has the Will. Client.will is nil from then on. So whoever finds
// the client in a session and locks it knows that a Will that is due has been published.

// delayedWill is a Will Message on its way: its publisher's connection is gone.
type delayedWill struct {
	client *Client // whose will it is
	will   *packets.Will
	due    instant
}

// offlineWill is that of a connection which this run has not had.
func (s *session) offlineWill(will *packets.Will, listener string, remote Remote, due instant) *delayedWill {
	c := s.offlineClient()
	c.listener = listener
	c.SetValue(remoteKey{}, remote)
	c.will.Store(will)
	return &delayedWill{client: c, will: will, due: max(1, due)}
}

// leave takes c, whose connection is over, from its session. The results are detach's.
func (c *Client) leave(sess *session) (held, ends bool) {
	c.handling.Lock()
	defer c.handling.Unlock()
	c.markIfSuspended()
	ends = sess.beginDetach(c)
	if ends && c.mayReturn() {
		c.server.awaitReturn(c)
		return sess.detach(c, nil)
	}
	held, ends = sess.detach(c, c.resolveWill(ends))
	if !held && sess.hasEnded() { // perhaps only just now
		c.resolveWill(true)
	}
	return held, ends
}

// awaitHandled waits until c, which was stopped or is gone, has handled its last packet, and
// until its Will Message is published if that is due. A delayed one is withdrawn and
// returned. A hook of c must not call it.
func (c *Client) awaitHandled(due bool) *delayedWill {
	c.handling.Lock()
	defer c.handling.Unlock()
	delayed := c.resolveWill(due)
	c.will.Store(nil)
	return delayed
}

// resolveWill publishes the Will Message of a connection that ended without a DISCONNECT
// that removes it [MQTT-3.1.2-8] [MQTT-3.1.2-10]. One with a Will Delay Interval is
// returned, unless it is due already. c.handling is held.
func (c *Client) resolveWill(due bool) *delayedWill {
	will := c.will.Load()
	if will == nil || c.session.Load() == nil { // the CONNECT was refused
		return nil
	}
	if delay := c.server.willDelay(will, c.mayReturn()); delay > 0 && !due {
		return &delayedWill{client: c, will: will, due: c.server.clock.after(delay)}
	}
	c.will.Store(nil)
	c.server.publishWill(c, will)
	return nil
}

// ErrInterrupted is only for programs that run a cluster. The Read of a connection that is
// relayed by another machine returns it when the relay, not the client, has ended. Its Will
// Message waits for at least Options.WillRestartDelay.
var ErrInterrupted = hangup.ErrInterrupted

// mayReturn reports whether the connection has ended through no doing of the client, who
// is about to connect again. A server without a store cannot wait for that when it stops.
func (c *Client) mayReturn() bool {
	reason := c.endingReason()
	return errors.Is(reason, ErrInterrupted) || errors.Is(reason, errMerging) || c.Value(suspendedKey{}) != nil ||
		c.server.options.Store != nil && (errors.Is(reason, packets.ErrServerShuttingDown) || errors.Is(reason, ErrServerClosed))
}

// willDelay is how long a Will Message waits for its client to return: as long as the client says,
// and at least the restart delay if a restart cut its connection.
func (s *Server) willDelay(will *packets.Will, mayReturn bool) time.Duration {
	delay := time.Duration(will.Properties.WillDelayInterval) * time.Second
	if mayReturn {
		return max(delay, s.options.WillRestartDelay)
	}
	return delay
}

// storableWill is a client's Will as the store keeps it. After a restart there is no
// connection, so rules about the connection are also checked when the Will arrives.
func (c *Client) storableWill(will *packets.Will) *packets.Will {
	if c.willDenied {
		return nil
	}
	return will
}

// publishWill publishes a Will Message as if its client had sent it: access
// rules and hooks apply. A hook that panics stops the Will and nothing else,
// since it may run on another client's goroutine.
func (s *Server) publishWill(c *Client, will *packets.Will) {
	s.guard(func() { s.runWill(c, will) })
}

func (s *Server) runWill(c *Client, will *packets.Will) {
	set := c.hooks()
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
	pk.Properties.Unset(packets.PropWillDelayInterval)
	if _, err := s.publishFor(c, set, pk); err != nil {
		if s.limitedInfo.allows() {
			s.log.Info("will refused", "client_id", c.clientID, "topic", pk.Topic, "err", err)
		}
		return
	}
	for _, notify := range set.onWillSent {
		notify(c, pk)
	}
}
