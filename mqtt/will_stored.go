package mqtt

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// This file persists the Will Messages of connections without a durable session. Otherwise a server crash
// would leave a retained "online" status for clients that never reconnect. The CONNECT does not wait for that
// commit. After a restart, the Wills of clients that do not reconnect in time are published, as MQTT 5.0,
// 3.1.2.5 allows.

// willRecord identifies a Will Message's record in the store. It is kept among the client's values, since
// most clients have none.
type willRecord struct {
	mu     sync.Mutex
	number uint64 // 0 once it has been deleted
}

type willRecordKey struct{}

func (c *Client) willRecord() *willRecord {
	r, _ := c.Value(willRecordKey{}).(*willRecord) // nil if there is none
	return r
}

// storeWill stores the Will Message of an accepted connection without a durable session.
func (s *Server) storeWill(c *Client) {
	if s.options.Store == nil || c.sessionExpiry > 0 || c.kept() != nil || c.storableWill(c.will.Load()) == nil {
		return
	}
	s.addWillRecord(c)
}

func (s *Server) addWillRecord(c *Client) {
	c.SetValue(willRecordKey{}, &willRecord{number: s.lastSessionID.Add(1)})
	s.writeWill(c)
}

// writeWill writes the Will record of c, if it has one. It is stored as a session with a Session Expiry
// Interval of 0.
func (s *Server) writeWill(c *Client) {
	r, will := c.willRecord(), c.will.Load()
	if r == nil || will == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.number == 0 {
		return
	}
	tx := s.options.Store.Begin()
	tx.PutSession(&StoredSession{
		Session: r.number, ClientID: c.clientID, Username: c.username, Version: c.version,
		Will: will, Listener: c.listener, Remote: c.Remote(),
	})
	if s.storesConnectTime(c.clientID) {
		putNumber(tx, connectsNotebook, r.number, clock.Microseconds(c.connectedAt))
	}
	s.commitLazily(tx)
}

// IsWillRecord reports whether the record holds only a Will Message, which no durable session holds. A Store must keep an
// earlier session with the same ClientID, which may still have messages.
func (r *StoredSession) IsWillRecord() bool { return r.willOutlivesSession() && r.SentBefore == 0 }

// willOutlivesSession is true for a Will's record, and for the session of a kept connection that ends with that connection.
func (r *StoredSession) willOutlivesSession() bool {
	return r.ClientID != "" && r.SessionExpiryInterval == 0 && r.DisconnectedAt.IsZero() && r.Will != nil
}

// deleteWill deletes the record, if there is one, once the Will Message has been published or canceled.
func (s *Server) deleteWill(c *Client) {
	r := c.willRecord()
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.number != 0 {
		s.removeWillRecord(r.number)
		r.number = 0
	}
}

func (s *Server) removeWillRecord(number uint64) {
	tx := s.options.Store.Begin()
	tx.DeleteSession(number)
	if s.tenants != nil {
		putNumber(tx, connectsNotebook, number, 0)
	}
	tx.Commit(StoreLazy, func(err error) {
		if err != nil { // a canceled Will must not reappear after a restart
			s.repair.addWillRecord(number)
		}
	})
}

// pendingWills holds the Will Messages that wait for a client without a session to reconnect: clients that
// were connected when the server last stopped, or whose proxy was interrupted.
type pendingWills struct {
	server   *Server
	nonEmpty atomic.Bool // lets CONNECTs skip the lock when there are none
	mu       sync.Mutex
	byID     map[string]pendingWill               // by ClientID
	byWill   map[willIdentity]map[string]struct{} // the keys of byID
	// watched reports whether run is running or about to start.
	watched bool
	wake    chan struct{} // capacity 1; makes run check again
	next    instant       // when it will next check by itself
}

type pendingWill struct {
	client   *Client
	identity willIdentity
	due      instant // 0 for a Will loaded from the store, until the server is serving
}

func (pw *pendingWills) add(c *Client, due instant) {
	if pw.byID == nil {
		pw.byID, pw.byWill = make(map[string]pendingWill), make(map[willIdentity]map[string]struct{})
	}
	pw.removeLocked(c.clientID)
	identity := c.willIdentity()
	if pw.byWill[identity] == nil {
		pw.byWill[identity] = make(map[string]struct{})
	}
	pw.byID[c.clientID], pw.byWill[identity][c.clientID] = pendingWill{client: c, identity: identity, due: due}, struct{}{}
	pw.nonEmpty.Store(true)
}

// removeLocked removes and returns the client with a ClientID, or nil. pw.mu is held.
func (pw *pendingWills) removeLocked(clientID string) *Client {
	p := pw.byID[clientID]
	delete(pw.byID, clientID)
	if delete(pw.byWill[p.identity], clientID); len(pw.byWill[p.identity]) == 0 {
		delete(pw.byWill, p.identity)
	}
	return p.client
}

func (pw *pendingWills) has(clientID string) bool {
	pw.mu.Lock()
	defer pw.mu.Unlock()
	return pw.byID[clientID].client != nil
}

// load adds a Will Message loaded from the store. One from a session's record gets its own in startRestartDelay.
func (pw *pendingWills) load(from *StoredSession) {
	c := pw.server.storedWillClient(from)
	if from.IsWillRecord() {
		c.SetValue(willRecordKey{}, &willRecord{number: from.Session})
	}
	pw.mu.Lock()
	defer pw.mu.Unlock()
	pw.add(c, 0)
}

// storedWillClient returns a client without a connection that has a record's Will Message.
func (s *Server) storedWillClient(from *StoredSession) *Client {
	sess := s.newSession(from.ClientID, from.Username)
	sess.version = from.Version
	c := sess.offlineClient()
	c.listener = from.Listener
	c.SetValue(remoteKey{}, from.Remote)
	c.will.Store(from.Will)
	return c
}

// awaitReturn delays the Will of a client whose session ends with its connection, by WillRestartDelay.
func (pw *pendingWills) awaitReturn(c *Client) {
	if c.will.Load() == nil {
		return
	}
	if c.kept() != nil && !c.willDenied { // it was in the record of the session
		pw.server.addWillRecord(c)
	}
	pw.publishAt(c, pw.server.clock.After(pw.server.current.Load().WillRestartDelay))
}

// publishAt publishes a client's Will Message at the given time, unless the client returns before.
func (pw *pendingWills) publishAt(c *Client, due instant) {
	pw.mu.Lock()
	defer pw.mu.Unlock()
	pw.add(c, max(1, due))
	if pw.watchLocked(); due < pw.next {
		wakeup.Signal(pw.wake)
	}
}

// startRestartDelay starts the WillRestartDelay for the Wills loaded from the store.
func (pw *pendingWills) startRestartDelay() {
	due := pw.server.clock.After(pw.server.current.Load().WillRestartDelay)
	pw.server.markRestart(due)
	pw.mu.Lock()
	defer pw.mu.Unlock()
	for clientID, p := range pw.byID {
		if p.due != 0 {
			continue
		}
		p.due = due
		pw.byID[clientID] = p
		if p.client.willRecord() == nil {
			pw.server.addWillRecord(p.client)
		}
	}
	pw.watchLocked()
}

// watchLocked starts run if needed. pw.mu is held.
func (pw *pendingWills) watchLocked() {
	if len(pw.byID) > 0 && !pw.watched {
		pw.wake = make(chan struct{}, 1)
		pw.watched = pw.server.spawn(pw.run)
	}
}

// resolve cancels the pending Will of an earlier connection with c's ClientID, or publishes it if
// that connection belonged to another user. If the Will is being published, it waits for that to finish. A client with
// a new ClientID may cancel an identical Will instead.
func (pw *pendingWills) resolve(c *Client, newID, assignedID bool) {
	if !pw.nonEmpty.Load() {
		return
	}
	earlier := pw.take(c.clientID, func(*Client) bool { return true })
	if earlier == nil && newID {
		earlier = pw.takeIdentical(c, assignedID)
	}
	switch {
	case earlier == nil:
		return
	case earlier.username == "" || earlier.username == c.username:
		earlier.withdrawWill()
		pw.server.recordReturn(earlier)
	default:
		earlier.publishLastWill()
	}
	pw.server.deleteWill(earlier)
}

// run publishes the Will Messages of clients that do not reconnect in time. Those still
// pending when the server stops stay stored for the next start.
func (pw *pendingWills) run() {
	s := pw.server
	for pw.awaitDue() {
		published := 0
		for _, c := range pw.overdue(s.clock.Now()) {
			if c.will.Load() != nil {
				published++
			}
			c.publishLastWill()
			s.deleteWill(c)
			pw.take(c.clientID, func(other *Client) bool { return other == c })
		}
		if published > 0 {
			s.log.Info("published wills of clients that did not reconnect", "clients", published, "after", s.current.Load().WillRestartDelay)
		}
	}
}

// overdue returns the clients that have not reconnected in time.
func (pw *pendingWills) overdue(now instant) (clients []*Client) {
	pw.mu.Lock()
	defer pw.mu.Unlock()
	for _, p := range pw.byID {
		if pw.server.willExtension.extend(p.due) <= now {
			clients = append(clients, p.client)
		}
	}
	return clients
}

// take removes and returns the client with a ClientID if it matches, else nil.
func (pw *pendingWills) take(clientID string, matches func(*Client) bool) *Client {
	pw.mu.Lock()
	defer pw.mu.Unlock()
	c := pw.byID[clientID].client
	if c == nil || !matches(c) {
		return nil
	}
	return pw.removeLocked(clientID)
}

// Finding the Will Messages that are due visits all of them, and blocks CONNECTs meanwhile. From manyWills on, there is
// a pause of willScanPause for each between two such scans.
const (
	manyWills     = 10_000
	willScanPause = 2 * time.Microsecond
)

// awaitDue waits until a Will Message may be due. It returns false if there is none, or the server has stopped.
func (pw *pendingWills) awaitDue() bool {
	pw.mu.Lock()
	if len(pw.byID) == 0 {
		pw.watched = false
		pw.nonEmpty.Store(false)
		pw.mu.Unlock()
		return false
	}
	pw.next = instant(forever)
	for _, p := range pw.byID {
		pw.next = min(pw.next, pw.server.willExtension.extend(p.due))
	}
	left, wake := time.Duration(pw.next-pw.server.clock.Now()), pw.wake
	if n := len(pw.byID); n >= manyWills {
		left = max(left, time.Duration(n)*willScanPause)
	}
	pw.mu.Unlock()
	return pause.Sleep(left, wake, pw.server.done)
}

func (c *Client) withdrawWill() {
	c.handling.Lock()
	defer c.handling.Unlock()
	c.will.Store(nil)
}

func (c *Client) publishLastWill() {
	c.handling.Lock()
	defer c.handling.Unlock()
	c.resolveWill(true)
}

// addWillRecord records a Will record whose deletion failed.
func (m *storeRepair) addWillRecord(number uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.willRecords = append(m.willRecords, number)
	m.dirty.Store(true)
}

func (m *storeRepair) takeWillRecords() (numbers []uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	numbers, m.willRecords = m.willRecords, nil
	return numbers
}
