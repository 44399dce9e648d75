package mqtt

import "github.com/linnetmq/linnet/mqtt/internal/clock"

// With tenants, the time of an operator's CONNECT decides whether its Will is older than its topic's tenant.
// A session's record has no room for it, so it is stored beside the record.

// connectsNotebook stores the time of the latest CONNECT, in microseconds since 1970, keyed by the number of a session
// or of a Will's record. Its name is part of the stored format.
const connectsNotebook = "members/connects"

// storesConnectTime reports whether the store may have the time of a client's CONNECT.
func (s *Server) storesConnectTime(clientID string) bool {
	return s.tenants != nil && s.tenants.ofClient(clientID) == nil
}

// saveConnectTime stores when c connected. It has its own transaction, so that a full store refuses nothing else
// because of it. s.mu is held.
func (s *session) saveConnectTime(c *Client) {
	server := s.server
	isNeeded := s.backlog != nil && s.backlog.will != nil && server.storesConnectTime(s.clientID)
	if isNeeded && !s.ended && !server.storeRefuses() {
		tx := server.options.Store.Begin()
		putNumber(tx, connectsNotebook, s.backlog.sessionID, clock.Microseconds(c.connectedAt))
		server.commitLazily(tx)
	}
}

// restoreConnectTimes gives the times to the sessions and pending Wills that were loaded, and deletes the others.
func (s *Server) restoreConnectTimes(all map[uint64]int64, sessions map[uint64]*session) {
	if len(all) == 0 {
		return
	}
	var inSessions []*Client // their Wills were in the records of their sessions
	s.pendingWills.mu.Lock()
	for _, p := range s.pendingWills.byID {
		if r := p.client.willRecord(); r != nil && all[r.number] != 0 {
			p.client.connectedAt = clock.FromMicroseconds(all[r.number])
			delete(all, r.number)
		} else if r == nil {
			inSessions = append(inSessions, p.client)
		}
	}
	s.pendingWills.mu.Unlock()
	for _, c := range inSessions {
		if sess := s.registry.find(c.clientID); sess != nil && sess.backlog != nil {
			c.connectedAt = clock.FromMicroseconds(all[sess.backlog.sessionID])
		}
	}
	for number, at := range all {
		if sess := sessions[number]; sess != nil {
			sess.restoreConnectTime(at)
			continue
		}
		tx := s.options.Store.Begin()
		putNumber(tx, connectsNotebook, number, 0)
		s.commitLazily(tx)
	}
}

func (s *session) restoreConnectTime(at int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.will != nil {
		s.will.client.connectedAt = clock.FromMicroseconds(at)
	}
}
