package mqtt

import (
	"errors"

	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
	"github.com/linnetmq/linnet/packets"
)

// disconnected detaches the client from its session after the connection is over.
func (s *Server) disconnected(c *Client, reason error) {
	s.registry.beginLeave(c)
	defer s.registry.endLeave(c)
	s.stats.connected.Add(-1) // before it detaches: a reconnecting client must find either its old connection or a free slot
	sess := c.session.Load()
	held, ends := c.leave(sess)
	if ends {
		s.registry.remove(sess)
		s.endSession(sess, nil)
	}
	if c.will.Load() == nil { // otherwise the Will is waiting for the client to reconnect
		s.deleteWill(c)
	}
	sess.mu.Lock()
	ends = ends || sess.deletedOnline || !held && sess.ended
	sess.mu.Unlock()
	if errors.Is(reason, errDisconnected) {
		reason = nil
	}
	for _, notify := range c.hooks().onDisconnect {
		notify(c, reason, ends)
	}
}

func (s *session) hasEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended
}

// endSession ends a session that has been removed from the registry. Its connection, if any, is closed as
// taken over, and its delayed Will Message is published [MQTT-3.1.2-8]. It returns that connection, or the
// one that left the Will, or nil. The change is committed to the store; changes, if not nil, receives the
// result.
func (s *Server) endSession(sess *session, changes *storeChanges) *Client {
	c, will := sess.end(changes)
	if c != nil {
		c.stop(protocolErrorf(packets.ErrSessionTakenOver, "another connection started a new session"))
	}
	if will == nil {
		return c
	}
	if will.client.will.Load() != nil { // otherwise it is being published, and one of its hooks may be ending the session
		will.client.awaitHandled(true)
	}
	return will.client
}

// sessionExpired ends a session whose Session Expiry Interval has passed
// [MQTT-3.1.2-23] [MQTT-4.1.0-2].
func (s *Server) sessionExpired(sess *session) {
	if !s.registry.removeOffline(sess) {
		return
	}
	s.endSession(sess, nil)
	s.stats.expired.Add(1)
	sess.notifyExpired()
}

func (s *session) notifyExpired() {
	c := s.offlineClient()
	for _, notify := range c.hooks().onClientExpired {
		notify(c)
	}
}

// end permanently empties the session. It returns its connection and its delayed Will Message, either of
// which may be nil. Its messages from shared subscriptions go to other subscribers.
//
// Publishers that still have the session in a cached route wait for its lock, so a large session is emptied
// in small steps.
func (s *session) end(changes *storeChanges) (c *Client, will *delayedWill) {
	c, will, subscriptions, first := s.markEnded()
	if !first {
		return nil, nil
	}
	subscriptions.all(s.server.removeSubscription) // before any message is reassigned
	s.notifyUnsubscribed(&subscriptions)
	s.handOverEnded()
	s.dropSpilledOrDrain()
	for s.dropSome() {
	}
	s.eraseEmptied(changes)
	s.groupQueue().sessionEnded()
	return c, will
}

// notifyUnsubscribed reports the subscriptions that ended with the session to hooks.
func (s *session) notifyUnsubscribed(gone *subscriptionSet) {
	set := s.server.hooks.Load()
	if set.onUnsubscribed == nil || gone.len() == 0 {
		return
	}
	c, pk := s.offlineClient(), &packets.Unsubscribe{}
	gone.all(func(sub *subscription) { pk.Filters = append(pk.Filters, sub.filter) })
	for _, notify := range c.hooks().onUnsubscribed {
		notify(c, pk)
	}
}

// markEnded marks the session as ended, so that nothing more is added to it. first is false if it was already
// marked. Its connection may still be handling a packet, so received is kept.
func (s *session) markEnded() (c *Client, will *delayedWill, subs subscriptionSet, first bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.ended {
		return nil, nil, subs, false
	}
	s.endDeferral()
	s.ended = true
	s.tenant().removeSession(s)
	s.server.stats.disown(s)
	if s.offlineCounted {
		s.server.stats.offline.Add(-1)
		s.offlineCounted = false
	}
	c, will = s.client, s.will
	s.client, s.will = nil, nil
	s.setOnline(nil)
	s.server.deadlines.Retire(&s.deadline)
	s.server.expirer.schedule.Forget(s)
	subs, s.subscriptions = s.subscriptions, subscriptionSet{}
	s.cursors, s.resend, s.replays = nil, nil, nil
	return c, will, subs, true
}

// dropSome drops a bounded part of an ended session's queue, and finally its in-flight messages. more reports
// whether it must be called again.
func (s *session) dropSome() (more bool) {
	s.mu.Lock()
	defer s.unlock()
	for range pumpBudget {
		if s.queue.len > 0 {
			s.discardLocked(s.queue.pop(), DropSessionEnded)
		} else if s.backlog != nil && s.backlog.loaded.len > 0 {
			d := s.backlog.loaded.pop()
			s.countQueued(-1, d)
			s.dropEnded(d)
		}
	}
	if s.queue.len > 0 || s.backlog != nil && s.backlog.loaded.len > 0 {
		return true
	}
	for _, d := range s.window.ordered() {
		gone := *d
		s.window.remove(d)
		s.countInflight(-1, gone.msg)
		s.server.stats.inflightDropped.Add(1)
		s.notify(gone, s.hooks().onQosDropped)
		if gone.qos == 2 { // already sent to this subscriber, so it must go to no other [MQTT-4.8.2-5]
			if (gone.state == awaitAck || gone.state == unsent) && s.returnDeadLetter(gone, dispatch.CauseSessionEnded) {
				continue
			}
			gone.group = nil
		}
		s.dropEnded(gone)
	}
	return false
}
