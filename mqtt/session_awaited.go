package mqtt

import (
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// A session is awaited if its stored record names a connection that another node may still hold; see client_keep.go. It
// is offline, but it queues QoS 0 messages too, does not expire, and does not publish its Will Message. The wait ends for
// all sessions together, when no connection has been resumed for a while.

const (
	// maximumAwaitTime is that while, unless WillRestartDelay is shorter. Nodes resume a connection as soon as the server answers.
	maximumAwaitTime = 30 * time.Second
	// maximumLeaderGap is how long the store may have been without a server for its sessions to be awaited.
	maximumLeaderGap = 2 * time.Minute
)

// awaitedSessions is the state of the wait.
type awaitedSessions struct {
	server *Server
	open   atomic.Bool  // connections may be resumed
	until  atomic.Int64 // an instant

	// Set before the server is serving.
	sessions  []*session
	wills     []*Client         // of the clean sessions among them; they are in pendingWills
	position  *retainedPosition // of the stored retained messages
	willsFrom instant           // when WillRestartDelay began
}

// awaitedConnection returns the number of the connection that may resume a stored session, or 0. lived is as for loadSession.
func (s *Server) awaitedConnection(from *StoredSession, lived time.Time) uint64 {
	if !namesConnection(from) || !s.keepsConnections() || !lived.IsZero() && s.clock.WallNow().Sub(lived) > maximumLeaderGap {
		return 0
	}
	return from.SentBefore
}

// loadAwaited creates an awaited session from its record. A clean session ends before its Will Message is due, so that
// waits in pendingWills.
func (s *Server) loadAwaited(from *StoredSession, connection uint64) *session {
	b := newBacklog(from.Session)
	b.restoreSent(^uint64(0))
	b.disconnectedAt, b.connection = s.clock.WallNow(), connection
	b.opened.Store(false)
	b.resumable.Store(true)
	stored := &StoredClient{
		ClientID: from.ClientID, Username: from.Username, Version: from.Version, SessionExpiryInterval: from.SessionExpiryInterval,
		Will: from.Will, Listener: from.Listener, Remote: from.Remote,
	}
	if from.willOutlivesSession() {
		stored.Will = nil
		s.pendingWills.loadAwaited(from)
	}
	b.queuesQoS0.Store(true)
	return s.restoreOffline(stored, b, true)
}

// isAwaited reports whether the session is awaited. s.mu is held.
func (s *session) isAwaited() bool {
	return s.client == nil && s.backlog != nil && s.backlog.connection != 0
}

// isOffline reports whether the client has no connection, here or at another node. s.mu is held.
func (s *session) isOffline() bool { return s.client == nil && !s.isAwaited() }

// awaitsResume reports whether a session that is not online is awaited, or is being resumed. It takes no lock.
func (s *session) awaitsResume() bool { return s.backlog != nil && s.backlog.queuesQoS0.Load() }

// awaits reports whether a connection may resume the session. s may be nil.
func (s *session) awaits(connection uint64) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isAwaited() && s.backlog.connection == connection && s.mayBeResumed()
}

func (s *session) mayBeResumed() bool {
	return !s.backlog.refused && !s.ended && s.server.awaited.open.Load()
}

// refuseResume has the connection of an awaited session closed instead of resumed, and reports whether there is one. The
// session's timers still start when the wait ends. s.mu is held.
func (s *session) refuseResume() bool {
	if !s.isAwaited() || !s.mayBeResumed() {
		return false
	}
	s.backlog.refused = true
	s.server.pendingWills.storeAwaited(s.clientID)
	s.save(nil)
	return true
}

// setConnection records the stored session's connection, which is nil if it has none. s.mu is held.
func (s *session) setConnection(c *Client) {
	if s.isAwaited() && (c == nil || !c.Resumed()) && !s.server.current.Load().Capabilities.QueueQoS0Messages {
		for s.queue.qos0 > 0 {
			s.discardLocked(s.queue.takeQoS0(), DropNotConnected)
		}
	}
	b := s.backlog
	if b.resumed { // to the next connection, the resumed one is an earlier one too
		b.setSentBefore(b.sent)
		b.resumed = false
	}
	b.connection, b.refused = c.connectionNumber(), false
	b.queuesQoS0.Store(c != nil && c.Resumed()) // it is not online yet
	s.forgetEarlierAcks()
}

// start begins the wait, if any session is awaited. The store has been loaded.
func (a *awaitedSessions) start(s *Server) {
	if len(a.sessions) > 0 {
		a.server, a.position, a.willsFrom = s, s.retained.position(), s.clock.Now()
		a.recordResume()
		a.open.Store(true)
		s.goroutines.Go(a.run)
	}
}

// recordResume starts the time again.
func (a *awaitedSessions) recordResume() {
	a.until.Store(int64(a.server.clock.After(min(maximumAwaitTime, a.server.current.Load().WillRestartDelay))))
}

// run ends the wait. The records lose their connections before any Will Message is published, since the next leader could
// otherwise resume a client that others know to be offline.
func (a *awaitedSessions) run() {
	s := a.server
	for left := time.Duration(1); left > 0; left = time.Duration(instant(a.until.Load()) - s.clock.Now()) {
		if !pause.Sleep(left, nil, s.stopping) {
			return
		}
	}
	a.open.Store(false)
	sessions, wills := a.sessions, a.wills
	a.sessions, a.wills = nil, nil
	for _, c := range wills {
		s.pendingWills.storeAwaited(c.clientID)
	}
	missing := 0
	for _, sess := range sessions {
		if sess.saveIfAwaited() {
			missing++
		}
	}
	if _ = s.await(new(storeChanges), DurabilityFsync); s.options.storeLost() != nil { // other failures are repaired later
		return
	}
	for _, c := range wills {
		c.SetValue(interruptionKey{}, a.position)
		s.pendingWills.startAwaited(c, a.willsFrom+instant(s.current.Load().WillRestartDelay))
	}
	for _, sess := range sessions {
		sess.stopAwaiting()
	}
	if missing > 0 {
		s.log.Info("clients of the last leader have neither been resumed nor reconnected", "clients", missing)
	}
}

// saveIfAwaited stores an awaited session as offline, and reports whether it was awaited.
func (s *session) saveIfAwaited() bool {
	s.mu.Lock()
	defer s.unlock()
	if !s.isAwaited() || s.ended {
		return false
	}
	s.backlog.disconnectedAt = s.server.clock.WallNow()
	s.save(nil)
	return true
}

// stopAwaiting starts the timers of an awaited session. Its connection may have been open until now.
func (s *session) stopAwaiting() {
	s.mu.Lock()
	defer s.unlock()
	if !s.isAwaited() || s.ended {
		return
	}
	s.setConnection(nil)
	s.disconnectedAt = s.server.clock.Now()
	s.expiresAt = s.expiryFrom(s.disconnectedAt)
	s.setWill(s.will)
	s.scheduleLocked()
}

// notDue is later than any Will Message, and can still be extended.
const notDue = instant(forever / 2)

// loadAwaited adds the Will Message of an awaited clean session. It is not due until startAwaited.
func (pw *pendingWills) loadAwaited(from *StoredSession) {
	c := pw.server.storedWillClient(from)
	pw.mu.Lock()
	defer pw.mu.Unlock()
	pw.add(c, notDue)
	pw.server.awaited.wills = append(pw.server.awaited.wills, c)
}

// storeAwaited gives such a Will Message its own record, unless it has one or its client has returned.
func (pw *pendingWills) storeAwaited(clientID string) {
	pw.mu.Lock()
	defer pw.mu.Unlock()
	if p := pw.byID[clientID]; p.due == notDue && p.client.willRecord() == nil {
		pw.server.addWillRecord(p.client)
	}
}

// startAwaited sets the time for such a Will Message, unless its client has returned.
func (pw *pendingWills) startAwaited(c *Client, due instant) {
	pw.mu.Lock()
	defer pw.mu.Unlock()
	if pw.byID[c.clientID].client == c {
		pw.add(c, due)
		wakeup.Signal(pw.wake)
	}
}
