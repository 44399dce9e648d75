package mqtt

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Will Messages of connections whose sessions are not durable. The store has them while
// the connection lasts, else a crash of the server would leave a retained "online" of
// clients that never come back. No CONNECT waits for that. After a restart they are
// published when their clients have not returned in time, as MQTT 5.0, 3.1.2.5 allows.

// willRecord is the record of a Will Message in the store, kept as a value of its client:
// most clients have none.
type willRecord struct {
	mu     sync.Mutex
	number uint64 // 0 when it is removed
}

type willRecordKey struct{}

func (c *Client) willRecord() *willRecord {
	r, _ := c.Value(willRecordKey{}).(*willRecord) // nil if there is none
	return r
}

// storeWill has the store keep the Will Message of a connection that was accepted.
func (s *Server) storeWill(c *Client) {
	if s.options.Store == nil || c.sessionExpiry > 0 || c.storableWill(c.will.Load()) == nil {
		return
	}
	s.addWillRecord(c)
}

func (s *Server) addWillRecord(c *Client) {
	c.SetValue(willRecordKey{}, &willRecord{number: s.lastSessionID.Add(1)})
	s.writeWill(c)
}

// writeWill writes the record of c, if it has one. It looks like that of a session that
// ends with its connection.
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
	s.members.putConnectTime(tx, r.number, microsecondsOf(c.connectedAt))
	s.commitLazily(tx)
}

// isWillRecord reports whether a record is one that storeWill has written.
func isWillRecord(from *StoredSession) bool {
	return from.ClientID != "" && from.SessionExpiryInterval == 0 && from.DisconnectedAt.IsZero() && from.Will != nil
}

// deleteWill removes the record, if there is one, when the Will Message is published or
// withdrawn.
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
	s.members.putConnectTime(tx, number, 0)
	tx.Commit(StoreLazy, func(err error) {
		if err != nil { // a Will Message that was withdrawn must not come back
			s.repair.addWillRecord(number)
		}
	})
}

// pendingWills are clients whose sessions and connections are over, and whose Will Messages wait for
// their return: those that were connected when an earlier run ended, or whose relay was interrupted.
type pendingWills struct {
	nonEmpty atomic.Bool // there are any
	mu       sync.Mutex
	byID     map[string]pendingWill // by ClientID
	// watched reports whether publishPendingWills runs, or is about to.
	watched bool
	wake    chan struct{} // capacity 1; makes publishPendingWills check again
	next    instant       // when it will check otherwise
}

type pendingWill struct {
	client    *Client
	due       instant // 0 for one from the store, until the server serves
	postponed bool    // see expectReturn
}

func (a *pendingWills) add(c *Client, due instant) {
	if a.byID == nil {
		a.byID = make(map[string]pendingWill)
	}
	a.byID[c.clientID] = pendingWill{client: c, due: due}
	a.nonEmpty.Store(true)
}

// addPendingWill notes a client from its record.
func (s *Server) addPendingWill(from *StoredSession) {
	sess := s.newSession(from.ClientID, from.Username)
	sess.version = from.Version
	c := sess.offlineClient()
	c.listener = from.Listener
	c.SetValue(remoteKey{}, from.Remote)
	c.SetValue(willRecordKey{}, &willRecord{number: from.Session})
	c.will.Store(from.Will)
	s.pendingWills.mu.Lock()
	defer s.pendingWills.mu.Unlock()
	s.pendingWills.add(c, 0)
}

// awaitReturn notes a client whose session ends with its connection.
func (s *Server) awaitReturn(c *Client) {
	if c.will.Load() != nil {
		s.publishWillAt(c, s.clock.after(s.options.WillRestartDelay))
	}
}

// publishWillAt publishes a client's Will Message at the given time, unless the client returns before.
func (s *Server) publishWillAt(c *Client, due instant) {
	a := &s.pendingWills
	a.mu.Lock()
	defer a.mu.Unlock()
	a.add(c, max(1, due))
	if s.watchPendingWillsLocked(); due < a.next {
		signal(a.wake)
	}
}

// startRestartDelay starts the time that the clients of an earlier run have to return.
func (s *Server) startRestartDelay() {
	a, due := &s.pendingWills, s.clock.after(s.options.WillRestartDelay)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.byID {
		if p.due == 0 {
			a.add(p.client, due)
		}
	}
	s.watchPendingWillsLocked()
}

// watchPendingWillsLocked makes sure that the Will Messages are published on time.
// s.pendingWills.mu is held.
func (s *Server) watchPendingWillsLocked() {
	if a := &s.pendingWills; len(a.byID) > 0 && !a.watched {
		a.wake = make(chan struct{}, 1)
		a.watched = s.spawn(s.publishPendingWills)
	}
}

// resolvePendingWill withdraws the Will Message that an earlier connection of the client has left
// in the store, or publishes it if another user had that connection. If it is being published,
// it waits for that to finish.
func (s *Server) resolvePendingWill(c *Client) {
	if !s.pendingWills.nonEmpty.Load() {
		return
	}
	earlier := s.pendingWills.take(c.clientID, func(*Client) bool { return true })
	switch {
	case earlier == nil:
		return
	case earlier.username == "" || earlier.username == c.username:
		earlier.withdrawWill()
	default:
		earlier.publishLastWill()
	}
	s.deleteWill(earlier)
}

// willBatch is how many clients the other members are asked about at a time.
const willBatch = 256

// publishPendingWills publishes the Will Messages of clients that do not return in time.
// Those that are left when the server stops wait for its next start.
func (s *Server) publishPendingWills() {
	for s.awaitPendingWill() {
		if s.members.awaitsReports() {
			if !s.wait(reportPoll) {
				return
			}
			continue
		}
		published := 0
		for clients := range slices.Chunk(s.pendingWills.overdue(s.clock.now()), willBatch) {
			s.members.cancelReturned(clients)
			for _, c := range clients {
				if c.will.Load() != nil {
					published++
				}
				c.publishLastWill()
				s.deleteWill(c)
				s.pendingWills.take(c.clientID, func(other *Client) bool { return other == c })
			}
		}
		if published > 0 {
			s.log.Info("published the wills of clients that have not returned", "clients", published, "after", s.options.WillRestartDelay)
		}
	}
}

// overdue returns the clients that have not returned in time.
func (a *pendingWills) overdue(now instant) (clients []*Client) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.byID {
		if p.due <= now {
			clients = append(clients, p.client)
		}
	}
	return clients
}

// take removes and returns the client with a ClientID if it matches, else nil.
func (a *pendingWills) take(clientID string, matches func(*Client) bool) *Client {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.byID[clientID].client
	if c == nil || !matches(c) {
		return nil
	}
	delete(a.byID, clientID)
	return c
}

// awaitPendingWill waits until a Will Message may be due. It returns false if there is none, or the server has stopped.
func (s *Server) awaitPendingWill() bool {
	a := &s.pendingWills
	a.mu.Lock()
	if len(a.byID) == 0 {
		a.watched = false
		a.nonEmpty.Store(false)
		a.mu.Unlock()
		return false
	}
	a.next = instant(forever)
	for _, p := range a.byID {
		a.next = min(a.next, p.due)
	}
	timer, wake := time.NewTimer(time.Duration(a.next-s.clock.now())), a.wake
	a.mu.Unlock()
	defer timer.Stop()
	select {
	case <-s.done:
		return false
	case <-wake:
	case <-timer.C:
	}
	return true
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

// addWillRecord notes a record that the store may still have.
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
