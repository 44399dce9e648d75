package mqtt

import (
	"slices"
	"time"
)

// An undeclared group has no queue of its own, so a message is assigned when it is published. This file lets the
// redistributor correct that assignment, as far as the strategy allows:
//
//   - With RoundRobin and Random, an idle subscriber takes over what is queued for one that has fallen behind.
//   - With HashClient and HashTopic, new messages queue up behind the backlog of an offline subscriber until it has been moved.

// rebalanceAfter is how long a message may wait for a connected subscriber that is not busy, while another one is idle.
const rebalanceAfter = time.Second

// rebalances reports whether messages that are queued for a connected subscriber may move.
func (g *shareGroup) rebalances(s *Server) bool {
	strategy := s.current.Load().SharedStrategy
	return (strategy == RoundRobin || strategy == Random) && g.subscribers.len.Load() > 1 && g.peers.Load() == 0 &&
		g.queue.Load() == nil && s.hooks.Load().onSelectSubscribers == nil
}

// scheduleRebalance has the redistributor watch a connected subscriber that has a queue.
func (sub *subscription) scheduleRebalance() {
	s := sub.session
	if s.queueLevel.Load() != levelEmpty && !s.watchedForRebalance.Load() && sub.group.rebalances(s.server) && !s.watchedForRebalance.Swap(true) {
		s.server.redistributor.add(s, true)
	}
}

// rebalance moves part of a connected session's queue to idle subscribers. more reports whether it must be called again.
func (s *session) rebalance() (moved, more bool) {
	s.watchedForRebalance.Store(false)
	var groups []*shareGroup
	s.mu.Lock()
	s.subscriptions.all(func(sub *subscription) {
		if sub.group != nil && s.peer == nil && sub.group.rebalances(s.server) {
			groups = append(groups, sub.group)
		}
	})
	s.mu.Unlock()
	for _, g := range groups {
		if !g.hasOnlineSubscriber(s) {
			continue
		}
		waits, behind := s.backlogOf(g)
		if more = more || waits; !behind {
			continue
		}
		if to := g.idleSubscriber(s); to != nil {
			moved = s.moveQueued(g, to) || moved
		}
	}
	if moved {
		s.sendWaiting() // loads more from the store
	}
	if more {
		s.watchedForRebalance.Store(true)
	}
	return moved, more
}

// queueInMemory returns the oldest part of the session's queue of QoS 1 and 2 messages. s.mu is held.
func (s *session) queueInMemory() *queue {
	if s.backlog != nil {
		return &s.backlog.loaded
	}
	return &s.queue
}

// backlogOf reports whether messages of a group may be queued for the session, and whether they have waited too long.
func (s *session) backlogOf(g *shareGroup) (waits, behind bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.queueInMemory().find(func(d *delivery) bool { return d.group == g }); d != nil {
		at := d.arrivalTime() // unknown for one that was read from the store
		return true, s.queueLevel.Load() == levelBusy || at == 0 || time.Duration(s.server.clock.Now()-at) >= rebalanceAfter
	}
	return s.backlog != nil && s.backlog.spilled > 0 && s.backlog.shared > 0, false
}

// idleSubscriber returns a connected subscriber that could be sent a message at once, or nil. What is stored for except
// must stay stored.
func (g *shareGroup) idleSubscriber(except *session) *subscription {
	slots := g.connected(&except.server.shares)
	return roundRobin(slots, g.nextHere.Add(1), len(slots), func(m *subscription) bool {
		s := m.session
		if s == except || m.qos == 0 || except.backlog != nil && !m.hasBacklog() || s.queueLevel.Load() != levelEmpty {
			return false
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		c := s.online.Load()
		return c != nil && len(s.resend) == 0 && s.hasRoom(c)
	})
}

// moveQueued moves up to half of the session's queue to another subscriber, and reports whether it moved anything.
func (s *session) moveQueued(g *shareGroup, to *subscription) (moved bool) {
	s.mu.Lock()
	defer s.unlock()
	busy, now := s.server.current.Load().busyThreshold, s.server.clock.Now()
	messages, bytes := min(s.queued()+1, busy.messages+1)/2, busy.bytes/2
	return s.online.Load() != nil && s.moveLoaded(to.session, func(d *delivery) bool {
		if messages == 0 || bytes < 0 || d.group != g || d.msg.expired(now) || !to.fitsPacketSize(d.msg.size()) || !to.delivers(d.msg.Topic) {
			return false
		}
		messages, bytes = messages-1, bytes-d.msg.size()
		return true
	})
}

// beginDrain makes new messages follow the backlog of offline subscribers, if the strategy keeps keys together. The
// redistributor must visit the group afterward.
func (g *shareGroup) beginDrain(s *Server, at instant) (drains bool) {
	strategy := s.current.Load().SharedStrategy
	if drains = (strategy == HashClient || strategy == HashTopic) && s.members == nil && g.queue.Load() == nil; drains {
		g.drainingSince.CompareAndSwap(0, int64(max(1, at)))
	}
	return drains
}

// drainShared begins the drains for a session that goes offline. s.mu is held.
func (s *session) drainShared(now instant) {
	if s.queued() == 0 && s.window.used == 0 {
		return
	}
	var groups []*shareGroup
	s.subscriptions.all(func(sub *subscription) {
		if sub.group != nil && sub.group.subscribers.len.Load() > 1 && sub.group.beginDrain(s.server, now) {
			groups = append(groups, sub.group)
		}
	})
	if len(groups) > 0 {
		s.later(func() { s.server.redistributor.addGroups(groups) })
	}
}

// formerSubscriber returns the subscriber that got a key's messages before the drain began, if it is offline and may still
// have some; otherwise nil.
func (g *shareGroup) formerSubscriber(c *choice, able func(*subscription) bool) *subscription {
	since, key := instant(g.drainingSince.Load()), c.origin
	if c.server.current.Load().SharedStrategy == HashTopic {
		key = c.topic
	}
	m := rendezvous(c.server.shares.seed, g.subscribers.slots(), key, func(m *subscription) bool {
		return (m.session.mayHaveShared() || m.isConnected() && m.since < since) && able(m)
	})
	if m == nil || m.isConnected() {
		return nil
	}
	return m
}

// endDrain ends the drain unless an offline subscriber's messages still wait for room, and reports whether it is over.
func (g *shareGroup) endDrain(r *redistributor, stalled map[*session]struct{}) bool {
	if g.drainingSince.Load() == 0 {
		return true
	}
	offline := slices.DeleteFunc(g.subscribers.all(), func(m *subscription) bool { return !m.session.mayHaveShared() })
	if slices.ContainsFunc(offline, func(m *subscription) bool { _, waits := stalled[m.session]; return waits }) {
		return false
	}
	g.drainingSince.Store(0)
	for _, m := range offline { // for the messages that have followed the backlog since the last visit
		r.add(m.session, false)
	}
	return true
}
