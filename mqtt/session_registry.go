package mqtt

import (
	"hash/maphash"
	"sync"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/packets"
)

// registry maps ClientIDs to sessions. It decides, under the shard's lock, whether a CONNECT resumes,
// replaces or creates a session.
type registry struct {
	seed   maphash.Seed
	shards [registryShards]registryShard
}

// registryShards is high enough that a page of a listing scans few more sessions
// than it returns, even with a million.
const registryShards = 1024

type registryShard struct {
	mu       sync.Mutex
	sessions map[string]*session
	tickets  map[string]*connectTicket // by ClientID, the last CONNECT in its wait queue
	leaving  map[string]*Client        // by ClientID, a connection whose end is being reported to hooks
}

func newRegistry() *registry { return &registry{seed: maphash.MakeSeed()} }

func (r *registry) shard(clientID string) *registryShard { return &r.shards[r.shardNumber(clientID)] }

func (r *registry) shardNumber(clientID string) uint64 {
	return maphash.String(r.seed, clientID) % registryShards
}

// find returns the session of a ClientID, nil if there is none.
func (r *registry) find(clientID string) *session {
	sh := r.shard(clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.sessions[clientID]
}

// attachment is the result of registry.attach.
type attachment struct {
	session *session // nil if the CONNECT must wait
	holder  *Client  // the connection to wait for; nil if it only has to queue behind other CONNECTs
	present bool     // the session existed and is resumed
	ended   *session // the session that Clean Start discards, nil if none
	owner   string   // the other user whose session has caused an error
	replaced
}

// replaced is what a session had before a connection attached to it.
type replaced struct {
	old    *Client      // its connection, nil if none
	expiry uint32       // in seconds
	will   *delayedWill // the delayed Will that the new connection cancels, or nil
}

// attach gives c the session for its ClientID. That is the existing one [MQTT-3.1.2-5], unless Clean Start is
// set [MQTT-3.1.2-4] or the session ends with the connection that c replaces [MQTT-3.1.2-23]; otherwise it is
// a new one [MQTT-3.1.2-6]. The caller ends the discarded session and the replaced connection, without
// holding a lock. The first attempt passes no ticket. If it returns no session, the caller gets a ticket and
// waits for the holder before retrying. Another user's session is an error, except that an offline one of
// formerOwner is discarded.
func (r *registry) attach(s *Server, c *Client, cleanStart bool, formerOwner string, at *connectTicket) (attachment, error) {
	tenant := c.tenant()
	if tenant != nil {
		tenant.attaching.Lock()
		defer tenant.attaching.Unlock()
	}
	sh := r.shard(c.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	var a attachment
	existing := sh.sessions[c.clientID]
	if existing != nil && existing.isEnding() {
		existing = nil
	}
	if c.Resumed() && !existing.awaits(c.connectionNumber()) { // it never takes over, and never creates a session
		return a, resume.SessionChanged
	}
	// A session created without a username has no owner. The first user to resume it becomes the owner.
	if existing != nil && existing.username != "" && existing.username != c.username && !s.current.Load().SessionsOpenToAnyUser {
		if a.holder = existing.current(); a.holder != nil || existing.username != formerOwner {
			a.owner = existing.username
			return a, protocolErrorf(packets.ErrNotAuthorized, "the session with this client ID belongs to another user; delete the session, or allow any user to resume it")
		}
		cleanStart = true
	}
	if leaving := sh.leaving[c.clientID]; leaving != nil && !at.isTimedOut() || at == nil && sh.tickets[c.clientID] != nil {
		return attachment{holder: leaving}, nil
	}
	if err := s.collectors.checkAttach(c); err != nil {
		return a, err
	}
	if tenant != nil {
		if err := tenant.checkAttach(existing); err != nil {
			return a, err
		}
	}
	if existing != nil {
		if holder := existing.current(); holder != nil && !at.hasAwaited(holder) {
			return attachment{holder: holder}, nil
		}
		if !c.Resumed() && (cleanStart || !existing.durable()) {
			if existing.backlog != nil && s.options.Store.Err() != nil { // it cannot be deleted, and would reappear after a restart
				return a, storeUnavailable(s.options.Store.Err())
			}
			a.ended = existing
		} else {
			a.session, a.present = existing, true
		}
	}
	if a.session == nil {
		a.session = s.newSession(c.clientID, c.username)
		if c.sessionExpiry > 0 && s.options.Store != nil || c.kept() != nil {
			a.session.backlog = newBacklog(s.lastSessionID.Add(1))
		}
		if sh.sessions == nil {
			sh.sessions = make(map[string]*session)
		}
		sh.sessions[c.clientID].releaseClientID()
		sh.sessions[c.clientID] = a.session
		tenant.addSession(a.session)
	}
	a.replaced = a.session.attach(c, c.sessionExpiry)
	return a, nil
}

// connectTicket is a CONNECT's position in the wait queue for its ClientID, which it joins if it must wait
// for another connection. Only the head of the queue may attach.
type connectTicket struct {
	shard    *registryShard
	clientID string
	done     chan struct{} // closed when the next CONNECT may proceed
	awaited  *Client       // the connection whose input it has waited for
	timedOut bool          // it has waited long enough
}

// awaitTurn joins the wait queue for a ClientID, and returns when all earlier CONNECTs have left it.
func (r *registry) awaitTurn(clientID string) *connectTicket {
	p := &connectTicket{shard: r.shard(clientID), clientID: clientID, done: make(chan struct{})}
	p.shard.mu.Lock()
	before := p.shard.tickets[clientID]
	if p.shard.tickets == nil {
		p.shard.tickets = make(map[string]*connectTicket)
	}
	p.shard.tickets[clientID] = p
	p.shard.mu.Unlock()
	if before != nil {
		<-before.done
	}
	return p
}

func (p *connectTicket) leave() {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	if p.shard.tickets[p.clientID] == p {
		delete(p.shard.tickets, p.clientID)
	}
	close(p.done)
}

func (p *connectTicket) isTimedOut() bool { return p != nil && p.timedOut }

func (p *connectTicket) hasAwaited(c *Client) bool { return p != nil && (p.awaited == c || p.timedOut) }

// beginLeave records a connection that is about to detach from its session. The next CONNECT with its
// ClientID waits until endLeave, when hooks have been notified.
func (r *registry) beginLeave(c *Client) {
	sh := r.shard(c.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.leaving == nil {
		sh.leaving = make(map[string]*Client)
	}
	sh.leaving[c.clientID] = c
}

func (r *registry) endLeave(c *Client) {
	sh := r.shard(c.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.leaving[c.clientID] == c {
		delete(sh.leaving, c.clientID)
	}
}

// add inserts a restored session, unless its ClientID already has one.
func (r *registry) add(sess *session) bool {
	sh := r.shard(sess.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.sessions[sess.clientID] != nil {
		return false
	}
	if sh.sessions == nil {
		sh.sessions = make(map[string]*session)
	}
	sh.sessions[sess.clientID] = sess
	sess.tenant().addSession(sess)
	return true
}

// remove removes a session that is about to end, unless it has already been replaced.
func (r *registry) remove(sess *session) {
	sh := r.shard(sess.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.sessions[sess.clientID] == sess {
		delete(sh.sessions, sess.clientID)
		sess.releaseClientID()
	}
}

// unload undoes add. The session stays in the store.
func (r *registry) unload(sess *session) {
	sh := r.shard(sess.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	delete(sh.sessions, sess.clientID)
}

// removeOffline removes a session if it is still registered and has expired. It rechecks the expiry, since a
// client may have connected in the meantime. gone is false if the session stays.
func (r *registry) removeOffline(sess *session) (gone bool) {
	sh := r.shard(sess.clientID)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.sessions[sess.clientID] != sess {
		return false
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if sess.client != nil || sess.expiresAt == 0 || sess.expiresAt > sess.server.clock.Now() {
		return false
	}
	delete(sh.sessions, sess.clientID)
	sess.releaseClientID()
	return true
}

// isEnding reports whether the session is about to end and nobody may attach to it.
func (s *session) isEnding() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ending || s.ended
}

// each calls f for every session, without a lock held, until f returns false.
func (r *registry) each(f func(*session) bool) {
	var list []*session
	for i := range r.shards {
		list = r.appendShard(list[:0], i)
		for _, sess := range list {
			if !f(sess) {
				return
			}
		}
	}
}

// appendShard appends the sessions of one shard to list, locking it only for that.
func (r *registry) appendShard(list []*session, i int) []*session {
	sh := &r.shards[i]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, sess := range sh.sessions {
		list = append(list, sess)
	}
	return list
}
