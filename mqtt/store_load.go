package mqtt

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// What the server as a whole has in its store.

// storeRefusal is the answer to what could not be stored: 0x97 if there is no
// space, else 0x80.
func storeRefusal(err error) error {
	if errors.Is(err, ErrStoreFull) {
		return protocolErrorf(packets.ErrQuotaExceeded, "the server's storage is full")
	}
	return protocolErrorf(packets.ErrUnspecified, "the server could not store it")
}

// storeUnavailable refuses a durable session. What is wrong with the store, and
// where it is, goes only to the log.
func storeUnavailable(err error) error {
	if errors.Is(err, ErrStoreFull) {
		return protocolErrorf(packets.ErrServerUnavailable, "the server has no space for sessions now")
	}
	return protocolErrorf(packets.ErrServerUnavailable, "the server cannot store sessions now")
}

// storeSession returns when the store has the CONNECT's changes to sessions. With an
// error the client must be refused; it has no session then. A session that the store
// has already needs no space to be resumed: what changed in its record is written
// later. changes has what ended already.
func (s *Server) storeSession(c *Client, a *attachment, changes *storeChanges) error {
	waits := a.session.backlog != nil || a.ended != nil && a.ended.backlog != nil
	if !a.present && s.retryErase(c.clientID, changes) { // else an earlier one may come back
		waits = true
	}
	if !waits {
		return nil
	}
	a.session.mu.Lock()
	err := a.session.openQueueLocked()
	a.session.saveConnectTime()
	a.session.save(changes)
	a.session.unlock()
	if err == nil {
		err = s.await(changes, c.durability())
	}
	if err == nil || a.present && errors.Is(err, ErrStoreFull) {
		return nil
	}
	if a.present {
		a.session.setExpiry(c, a.expiry)
	}
	if a.will != nil {
		a.will.client.will.Store(a.will.will) // takeOver has withdrawn it
	}
	if held, end := a.session.detach(c, a.will); held && (end || !a.present) {
		s.registry.remove(a.session)
		s.endSession(a.session, nil)
	}
	return storeUnavailable(err)
}

// closeStore writes the last totals and closes the store.
func (s *Server) closeStore() {
	if s.options.Store == nil {
		return
	}
	if s.storeLoaded.Load() { // else the store knows better
		s.completeRemaining()
		s.storeTotals()
	}
	if err := s.options.Store.Close(); err != nil && s.storeLost() == nil {
		s.log.Error("close the store", "err", err)
	}
}

// completeRemaining removes from the store what was acknowledged before its commit was over:
// the next run would send it again. Nothing else runs any more.
func (s *Server) completeRemaining() {
	if s.await(new(storeChanges), DurabilityOS) == nil {
		s.complete(s.completer.take(nil))
	}
}

// lastSeen is the time stored for a running server, or for the end of its connections. All
// connections that the server ends itself share one timestamp, by which the next run recognizes
// them.
func (s *Server) lastSeen() time.Time {
	select {
	case <-s.stopping:
		return s.stoppingAt
	default:
		return s.clock.wallNow()
	}
}

// storeTotals tells the store that the server is alive, and its totals.
func (s *Server) storeTotals() {
	tx := s.options.Store.Begin()
	var totals Stats
	s.stats.fill(&totals)
	tx.PutTotals(s.lastSeen(), &totals)
	s.commitLazily(tx)
}

// deferredLoad is what an earlier run left to be done, which waits for Serve since it concerns
// hooks.
type deferredLoad struct {
	expired []*session // their time ran out while the server was down
	ended   []*session // others are to get some of their messages
}

// loadStore loads what the store has from an earlier run, once: for Serve, or for the
// first publish or subscribe before it. Queues are opened when they are needed.
func (s *Server) loadStore() error {
	if s.options.Store == nil || s.storeLoaded.Load() { // a logger that publishes over MQTT gets here with the log's last line
		return nil
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	if s.storeLoaded.Load() {
		return nil
	}
	start := time.Now()
	s.options.Store.Watch(s.storeChanged)
	connects, err := s.members.loadConnectTimes()
	if err := errors.Join(err, s.histories.load(), s.delayed.load()); err != nil {
		return fmt.Errorf("load the store: %w", err)
	}
	var state *StoredState
	var sessions map[uint64]*session
	retained := 0
	var expiredTopics []string
	err = loadParts(s.options.Store, func(rest *StoredState) {
		state, sessions = rest, s.loadSessions(rest)
	}, func(body *StoredBody) {
		retained++
		if s.retained.load(body) {
			expiredTopics = append(expiredTopics, body.Topic)
		}
	})
	if err != nil {
		s.unloadSessions(sessions)
		return fmt.Errorf("load the store: %w", err)
	}
	s.members.restoreConnectTimes(connects, sessions)
	s.lastSessionID.Store(max(state.NextSession, 1) - 1)
	if state.Totals != nil && s.options.Capabilities.Compatibilities.RestoreSysInfoOnRestart {
		s.stats.base = *state.Totals
	}
	for _, topic := range expiredTopics {
		s.deleteRetained(topic, nil)
		s.stats.drop(DropExpired, nil)
	}
	for _, sess := range sessions {
		if sess.ending {
			s.deferredLoad.expired = append(s.deferredLoad.expired, sess)
		}
	}
	for i := range state.Sessions {
		if state.Sessions[i].ClientID == "" {
			s.deferredLoad.ended = append(s.deferredLoad.ended, s.loadEnded(&state.Sessions[i]))
		}
	}
	s.storeLoaded.Store(true)
	s.log.Info("restored", "sessions", len(state.Sessions)-len(s.pendingWills.byID), "expired", len(s.deferredLoad.expired),
		"subscriptions", len(state.Subscriptions), "retained", retained, "took", time.Since(start).Round(time.Millisecond))
	return nil
}

// finishLoad does what loadStore left to Serve.
func (s *Server) finishLoad() {
	s.startRestartDelay()
	left := s.deferredLoad
	s.deferredLoad = deferredLoad{}
	for _, sess := range left.expired {
		s.sessionExpired(sess)
	}
	for _, sess := range left.ended {
		s.spawn(func() { sess.end(nil) }) // it may have much to leave
	}
}

// loadParts provides the behavior of StorePartsLoader for any store.
func loadParts(store Store, rest func(*StoredState), retained func(*StoredBody)) error {
	if s, can := store.(StorePartsLoader); can {
		return s.LoadParts(rest, retained)
	}
	state, err := store.Load()
	if err != nil {
		return err
	}
	rest(state)
	for i := range state.Retained {
		retained(&state.Retained[i])
	}
	return nil
}

func (s *Server) loadSessions(state *StoredState) map[uint64]*session {
	sessions := make(map[uint64]*session, len(state.Sessions))
	for i := range state.Sessions {
		if state.Sessions[i].ClientID == "" {
			continue // it has ended
		}
		if isWillRecord(&state.Sessions[i]) {
			s.addPendingWill(&state.Sessions[i])
			continue
		}
		if sess := s.loadSession(&state.Sessions[i], state.At); sess != nil {
			sessions[state.Sessions[i].Session] = sess
		}
	}
	for i := range state.Subscriptions {
		if sess := sessions[state.Subscriptions[i].Session]; sess != nil {
			s.loadSubscription(sess, &state.Subscriptions[i])
		}
	}
	for _, from := range state.Received {
		if sess := sessions[from.Session]; sess != nil {
			sess.addReceived(from.PacketID, receipt{stored: true})
		}
	}
	return sessions
}

// unloadSessions undoes loadSessions: Serve may be tried again.
func (s *Server) unloadSessions(sessions map[uint64]*session) {
	for _, sess := range sessions {
		s.registry.remove(sess)
		_, _, subscriptions, _ := sess.markEnded()
		subscriptions.all(s.removeSubscription)
	}
}

// loadSession makes an offline session of one in the store. One that had a connection when
// the server crashed is taken to have lost it when the server was last known to be alive,
// and may have been sent all of its queue. One that a stopping server ended has the time of
// the stop.
func (s *Server) loadSession(from *StoredSession, lived time.Time) *session {
	since, sent := from.DisconnectedAt, from.SentBefore
	if since.IsZero() {
		since, sent = lived, ^uint64(0)
	}
	if strings.HasPrefix(from.ClientID, MemberPrefix) { // a link does not wait for the store to learn of it
		sent = ^uint64(0)
	}
	b := newBacklog(from.Session)
	b.sent, b.sentBefore, b.disconnectedAt = sent, sent, since
	b.opened.Store(false)
	return s.restoreOffline(&StoredClient{
		ClientID: from.ClientID, Username: from.Username, Version: from.Version,
		SessionExpiryInterval: from.SessionExpiryInterval, DisconnectedAt: since,
		Will: from.Will, Listener: from.Listener, Remote: from.Remote,
	}, b, since.Equal(lived))
}

// maximumStorePending is how many bytes may be on their way to the store before
// readers wait.
const maximumStorePending = 64 << 20

// awaitPending makes a reader wait while too much is on its way to the store.
func (s *Server) awaitPending() {
	if s.options.Store == nil || s.options.Store.Pending() <= maximumStorePending {
		return
	}
	for s.options.Store.Pending() > maximumStorePending/2 && s.wait(time.Millisecond) {
	}
}
