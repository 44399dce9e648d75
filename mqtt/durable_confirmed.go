package mqtt

import (
	"errors"

	"github.com/linnetmq/linnet/packets"
)

// A client that resumes its session and repeats its subscriptions often changes nothing that must survive a crash. The
// records are still written, but CONNACK and SUBACK do not wait for them. This file decides when that is safe;
// docs/dev/store.md lists what each wait protects.

// confirmation tracks how durable a session's record and subscriptions are known to be. session.mu guards it.
type confirmation struct {
	record     recordSummary // of the last record that was written
	revision   uint32        // counts the changes that an acknowledgment must wait for
	durability Durability    // what this revision has reached; DurabilityNone if that is unknown
}

// recordSummary has the parts of a session's record that decide what becomes of the session after a crash.
type recordSummary struct {
	keptAs   uint64 // see backlog.connection
	expiry   uint32
	version  packets.Version
	owned    bool // it has a username, which never changes afterward
	hasWill  bool
	expiring bool // the session is offline, and will expire
}

// invalidate makes the next acknowledgment wait. The change must be committed before session.mu is released.
func (cf *confirmation) invalidate() {
	cf.revision++
	cf.durability = DurabilityNone
}

// trackRecord is called with each record that save writes. s.mu is held.
func (s *session) trackRecord(r *StoredSession) {
	summary := recordSummary{
		expiry: r.SessionExpiryInterval, version: r.Version, owned: r.Username != "", hasWill: r.Will != nil,
		expiring: s.client == nil && s.expiresAt != 0, keptAs: s.backlog.connection,
	}
	if cf := &s.backlog.confirmed; summary != cf.record || summary.hasWill { // a Will is stored with its connection's address
		cf.record = summary
		cf.invalidate()
	}
}

// awaitSession is like await for changes to the record or the subscriptions of a session. It does not wait if the store
// already has everything that matters after a crash.
func (s *Server) awaitSession(sess *session, changes *storeChanges, d Durability) (waited bool, err error) {
	if sess.backlog == nil || d == DurabilityNone {
		return true, s.await(changes, d)
	}
	cf := &sess.backlog.confirmed
	sess.mu.Lock()
	revision, confirmed := cf.revision, cf.durability <= d && !sess.ended
	sess.mu.Unlock()
	if confirmed && s.repair.isClean() && s.options.checkLease() == nil { // a former leader's commit fails
		return false, nil
	}
	err = s.await(changes, d)
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if err == nil && cf.revision == revision && s.repair.isClean() { // otherwise a change that nobody waited for may have failed
		cf.durability = min(cf.durability, d)
	}
	return true, err
}

// stopIfUnstored disconnects a client whose CONNACK did not wait for changes, if their result would have rejected it.
// Otherwise it could receive messages after the store has recovered, while its stored session is still offline.
func (s *Server) stopIfUnstored(c *Client, changes *storeChanges) {
	s.options.Store.Begin().Commit(StoreLazy, func(error) {
		if err := changes.err; err != nil && !errors.Is(err, ErrStoreFull) && s.options.storeLost() == nil {
			s.spawn(func() { c.stop(storeRefusal(err)) })
		}
	})
}
