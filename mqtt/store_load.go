package mqtt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// This file loads and closes the store, and has the store operations that concern the server as a whole.

// storeRefusal returns the protocol error for a failed commit: 0x97 if the store is full, otherwise 0x80.
func storeRefusal(err error) error {
	if errors.Is(err, ErrStoreFull) {
		return errNoSpace
	}
	return protocolErrorf(packets.ErrUnspecified, "the server could not write to its store")
}

// storeUnavailable returns the protocol error that rejects a durable session. Details of the store failure go
// only to the log.
func storeUnavailable(err error) error {
	if errors.Is(err, ErrStoreFull) {
		return protocolErrorf(packets.ErrServerUnavailable, "the server has no storage space for sessions")
	}
	return protocolErrorf(packets.ErrServerUnavailable, "the server currently cannot store sessions")
}

// storeSession stores a CONNECT's changes to sessions and waits for the commit if necessary. On error the client has no
// session and must be rejected. A stored session can be resumed even if the store is full; its record is then
// updated later. changes already includes the sessions that the CONNECT ended.
func (s *Server) storeSession(c *Client, a *attachment, changes *storeChanges) error {
	if c.isCollector {
		a.session.expectRepeats()
	}
	waits := a.session.backlog != nil || a.ended != nil && a.ended.backlog != nil
	if !a.present && s.repair.retryErase(c.clientID, changes) { // otherwise an earlier session could reappear after a restart
		waits = true
	}
	if !waits {
		return nil
	}
	a.session.mu.Lock()
	err := a.session.openQueueLocked()
	a.session.saveConnectTime(c)
	a.session.save(changes)
	b := a.session.backlog
	hasUnsent := b != nil && b.sent < b.next
	if hasUnsent { // after a crash, only the new record shows that these may have been sent
		b.confirmed.invalidate()
	}
	a.session.unlock()
	var mayHideDeliveries bool
	if err == nil {
		c.setConnectWait(waiting) // in a reconnect storm, a slow disk is no fault of the client
		var waited bool
		if waited, err = s.awaitSession(a.session, changes, c.durability()); !waited {
			s.stopIfUnstored(c, changes)
		}
		isUnrecorded := errors.Is(err, ErrStoreFull) || (err == nil && !s.syncsSessionRecords())
		if isUnrecorded && a.session.belongsToClient() && !c.Resumed() {
			mayHideDeliveries = !s.endEpoch() && hasUnsent
		}
		c.setConnectWait(hasWaited)
	}
	mayConnect := err == nil || (a.present && errors.Is(err, ErrStoreFull) && !a.session.namesAnother(c))
	if mayConnect && !mayHideDeliveries {
		return nil
	}
	if a.present {
		a.session.setExpiry(c, a.expiry)
	}
	if a.will != nil {
		a.will.client.will.Store(a.will.will) // takeOver has canceled it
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
	if s.storeLoaded.Load() { // otherwise keep the stored totals
		s.completer.drain()
		s.outcomes.run()
		s.storeTotals()
		s.confirmEpoch() // nothing more is sent, and it follows all session records
	}
	if err := s.options.Store.Close(); err != nil && s.options.storeLost() == nil {
		s.log.Error("cannot close store", "err", err)
	}
}

// drain deletes deliveries that were acknowledged before their commit finished, which would
// otherwise be resent after the restart. All other goroutines have exited.
func (cp *completer) drain() {
	if cp.server.await(new(storeChanges), DurabilityOS) == nil {
		cp.complete(cp.take(nil))
	}
}

// lastSeen returns the time to store as the server's last sign of life, or as a session's disconnect time.
// All connections closed by a shutdown share one timestamp, by which they are recognized after the restart.
func (s *Server) lastSeen() time.Time {
	select {
	case <-s.stopping:
		return s.stoppingAt
	default:
		return s.clock.WallNow()
	}
}

// deferredLoad is cleanup work found by loadStore. It waits for Serve, because it calls hooks.
type deferredLoad struct {
	expired []*session // sessions that expired while the server was down
	ended   []*session // ended sessions that still have shared messages to reassign

	hasTotals bool
}

// loadStore loads the stored state once, for Serve or for the first publish or subscribe before it. Queues
// are opened on demand.
func (s *Server) loadStore() error {
	if s.options.Store == nil || s.storeLoaded.Load() { // checked before locking: a logger that publishes over MQTT reenters here
		return nil
	}
	s.loading.Lock()
	defer s.loading.Unlock()
	if s.storeLoaded.Load() {
		return nil
	}
	start := time.Now()
	s.options.Store.Watch(s.repair.storeChanged)
	connects, err := s.loadNumbers(connectsNotebook)
	reservations, reservationsErr := s.loadNumbers(reservationsNotebook)
	seals, sealsErr := s.loadNumbers(sealedNotebook)
	if err := errors.Join(err, reservationsErr, sealsErr, s.loadEpoch(), s.tenants.load(), s.histories.Load(), s.delayed.Load()); err != nil {
		return fmt.Errorf("load store: %w", err)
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
		return fmt.Errorf("load store: %w", err)
	}
	s.restoreConnectTimes(connects, sessions)
	s.restoreReservations(reservations, sessions)
	s.restoreSeals(seals, sessions)
	s.lastSessionID.Store(max(state.NextSession, 1) - 1)
	if state.Totals != nil && s.current.Load().Capabilities.Compatibilities.RestoreSysInfoOnRestart {
		s.stats.base = *state.Totals
	}
	for _, topic := range expiredTopics {
		s.retained.deleteStored(topic, nil)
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
	s.deferredLoad.hasTotals = !state.At.IsZero()
	restored, expired := len(state.Sessions)-len(s.pendingWills.byID), len(s.deferredLoad.expired) // Serve may change both from here on
	s.storeLoaded.Store(true)
	s.log.Info("restored", "sessions", restored, "expired", expired,
		"subscriptions", len(state.Subscriptions), "retained", retained, "took", time.Since(start).Round(time.Millisecond))
	return nil
}

// restoreSeals seals the sessions that were loaded, and deletes the records of those that are gone.
func (s *Server) restoreSeals(seals map[uint64]int64, sessions map[uint64]*session) {
	for number := range seals {
		sess := sessions[number]
		if sess == nil {
			tx := s.options.Store.Begin()
			putNumber(tx, sealedNotebook, number, 0)
			s.commitLazily(tx)
			continue
		}
		sess.mu.Lock()
		sess.seal = sealStored
		sess.queueLevel.Store(levelSealed)
		sess.mu.Unlock()
	}
}

// loadNumbers reads a notebook that has one number for each session, keyed by the session's number.
func (s *Server) loadNumbers(notebook string) (map[uint64]int64, error) {
	all := make(map[uint64]int64)
	err := s.internalNotebook(notebook).Range("", "", func(key string, value []byte) bool {
		if len(key) == 8 && len(value) == 8 {
			all[binary.BigEndian.Uint64([]byte(key))] = int64(binary.BigEndian.Uint64(value))
		}
		return true
	})
	return all, err
}

// putNumber adds a record for loadNumbers to a transaction, or its deletion if value is not positive.
func putNumber(tx StoreTx, notebook string, session uint64, value int64) {
	notes, ok := tx.(NoteTx)
	if !ok {
		return
	}
	note := Note{Key: string(binary.BigEndian.AppendUint64(nil, session))}
	if value > 0 {
		note.Value = binary.BigEndian.AppendUint64(nil, uint64(value))
	}
	notes.PutNote(notebook, note)
}

// loadForAccess lets an exported accessor see the stored state before Serve. Nothing that loadStore calls may use it.
func (s *Server) loadForAccess() error {
	if s.options.Store == nil || s.storeLoaded.Load() {
		return nil
	}
	if s.isClosed() {
		return ErrServerClosed
	}
	if s.invalid != nil {
		return s.invalid
	}
	return s.loadStore()
}

// loadOrLog is loadForAccess for accessors that cannot return an error. Serve and Publish try again, and return it.
func (s *Server) loadOrLog() {
	if err := s.loadForAccess(); err != nil && !errors.Is(err, ErrServerClosed) {
		s.log.Error("cannot read the stored state", "err", err)
	}
}

// finishLoad does the work that loadStore deferred to Serve.
func (s *Server) finishLoad() {
	if s.deferredLoad.hasTotals { // after a crash, the time of an earlier run must not count for the clients of this one
		s.storeTotals()
	}
	s.updateEpoch()
	s.pendingWills.startRestartDelay()
	left := s.deferredLoad
	s.deferredLoad = deferredLoad{}
	for _, sess := range left.expired {
		s.sessionExpired(sess)
	}
	for _, sess := range left.ended {
		s.spawn(func() { sess.end(nil) }) // it may have many messages to reassign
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

// onAllCores divides the work on a number of records into parts, calls f for each on its own goroutine, and waits for all.
func onAllCores(records int, f func(part, parts uint64)) {
	const minimumPart = 1024
	parts := uint64(min(records/minimumPart+1, runtime.GOMAXPROCS(0)))
	var wg sync.WaitGroup
	for part := range parts - 1 {
		wg.Go(func() { f(part, parts) })
	}
	f(parts-1, parts)
	wg.Wait()
}

// loadSessions returns the sessions by their numbers. The records of one ClientID, and the subscriptions of one session, are
// loaded in order.
func (s *Server) loadSessions(state *StoredState) map[uint64]*session {
	loaded := make([]*session, len(state.Sessions))
	onAllCores(len(loaded), func(part, parts uint64) {
		for i := range state.Sessions {
			if from := &state.Sessions[i]; s.registry.shardNumber(from.ClientID)%parts == part {
				loaded[i] = s.loadRecord(from, state.At)
			}
		}
	})
	sessions := make(map[uint64]*session, len(loaded))
	for i, sess := range loaded {
		if sess == nil {
			continue
		}
		if sessions[state.Sessions[i].Session] = sess; sess.awaitsResume() {
			s.awaited.sessions = append(s.awaited.sessions, sess)
		}
	}
	onAllCores(len(state.Subscriptions), func(part, parts uint64) {
		for i := range state.Subscriptions {
			if from := &state.Subscriptions[i]; from.Session%parts == part && sessions[from.Session] != nil {
				s.loadSubscription(sessions[from.Session], from)
			}
		}
	})
	for _, from := range state.Received {
		if sess := sessions[from.Session]; sess != nil {
			sess.qos2.add(from.PacketID, receipt{stored: true})
		}
	}
	return sessions
}

// loadRecord returns the session of a record, or nil if the record has none. lived is as for loadSession.
func (s *Server) loadRecord(from *StoredSession, lived time.Time) *session {
	switch connection := s.awaitedConnection(from, lived); {
	case from.ClientID == "": // it has ended
	case connection != 0:
		return s.loadAwaited(from, connection)
	case from.IsWillRecord():
		s.pendingWills.load(from)
	case from.willOutlivesSession(): // the session expires at once, which reports the outcomes of its messages
		s.pendingWills.load(from)
		withoutWill := *from
		withoutWill.Will = nil
		return s.loadSession(&withoutWill, lived)
	default:
		return s.loadSession(from, lived)
	}
	return nil
}

// unloadSessions undoes loadSessions, so that Serve can be retried.
func (s *Server) unloadSessions(sessions map[uint64]*session) {
	s.awaited.sessions, s.awaited.wills = nil, nil
	for _, sess := range sessions {
		s.registry.unload(sess)
		_, _, subscriptions, _ := sess.markEnded()
		subscriptions.all(s.removeSubscription)
	}
}

// loadSession creates an offline session from its record. A session that was connected when the server
// crashed is assumed to have disconnected when the server was last known to be alive (lived), and its whole
// queue may have been sent. One that a shutdown disconnected has the time of that shutdown.
func (s *Server) loadSession(from *StoredSession, lived time.Time) *session {
	since, sent := from.DisconnectedAt, from.SentBefore
	if since.IsZero() {
		since, sent = lived, ^uint64(0)
	}
	b := newBacklog(from.Session)
	b.restoreSent(sent)
	b.disconnectedAt = since
	b.crashed = from.DisconnectedAt.IsZero() && !lived.IsZero()
	b.opened.Store(false)
	return s.restoreOffline(&StoredClient{
		ClientID: from.ClientID, Username: from.Username, Version: from.Version,
		SessionExpiryInterval: from.SessionExpiryInterval, DisconnectedAt: since,
		Will: from.Will, Listener: from.Listener, Remote: from.Remote,
	}, b, since.Equal(lived))
}
