package mqtt

import (
	"crypto/sha256"
	"encoding/json"
	"math/rand/v2"
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// A session that is made while a member cannot be asked leaves a doubt, which is put to that member when it is
// back. If the member has a session too, its ruling says which of the two stays.

const (
	// doubtWindow is how many doubts may be without a ruling.
	doubtWindow = 1024
	// doubtsNotebook has the doubts, as JSON.
	doubtsNotebook = "members/doubts"
)

// doubt is about one session here and one other member.
type doubt struct {
	Member   string `json:"member"`
	ClientID string `json:"client_id"`
	Since    int64  `json:"since,omitempty"`  // when the session was made, in microseconds since 1970; 0: unknown
	Leaves   bool   `json:"leaves,omitempty"` // this member does: the other is to make an heir
	// ConnectedAt is the time of the CONNECT that created this record, in microseconds since 1970; 0 from release 0.3.0.
	ConnectedAt int64 `json:"connected_at,omitempty"`
	// Heir is the member's session; nil before the ruling.
	Heir    *sessionFacts   `json:"heir,omitempty"`
	Merges  bool            `json:"merges,omitempty"`  // the session is being merged into that
	Bequest uint64          `json:"bequest,omitempty"` // its number
	Will    *bequeathedWill `json:"will,omitempty"`
	// Awaits are the third members whose messages are all that the merge still has to move.
	Awaits []string `json:"awaits,omitempty"`

	deeds

	stored bool
	said   bool // on this link

	owedSince    instant // the bequest
	bequeathedOn *link   // nil while it is owed
}

// sessionFacts are what one member tells another of a session.
type sessionFacts struct {
	ClientID string   `json:"client_id"`
	Number   uint64   `json:"number,omitempty"` // tells it from later sessions with its ClientID
	Owner    string   `json:"owner,omitempty"`
	Expiry   uint32   `json:"expiry,omitempty"`  // Session Expiry Interval
	Filters  []string `json:"filters,omitempty"` // only in a ruling: the queueingFilters that are older than the other session

	// Only in a doubt.
	Since        int64           `json:"since,omitempty"`
	Unsubscribed unsubscribed    `json:"unsubscribed,omitempty"`
	Leaves       bool            `json:"leaves,omitempty"`
	Version      packets.Version `json:"version,omitempty"`
	ConnectedAt  int64           `json:"connected_at,omitempty"` // the client's last CONNECT, in microseconds since 1970
	DiscardedAt  int64           `json:"discarded_at,omitempty"` // see deeds
	Ended        bool            `json:"ended,omitempty"`        // the session no longer exists
}

func (s *session) facts() *sessionFacts {
	return &sessionFacts{ClientID: s.clientID, Number: s.number(), Owner: s.owner(), Expiry: s.expiry.Load()}
}

func (s *session) number() uint64 {
	if s.backlog != nil {
		return s.backlog.number
	}
	return s.key
}

// asJSON encodes one of the plain structs that members exchange.
func asJSON(v any) []byte {
	b, _ := json.Marshal(v) // they have only strings and numbers
	return b
}

// doubts are those about one member, by ClientID. They are guarded by Members.mu.
type doubts struct {
	untold, told map[string]*doubt
	pruned       int // how many were left the last time
}

// get returns the latest doubt about a ClientID, nil if there is none.
func (x *doubts) get(clientID string) *doubt {
	if d := x.untold[clientID]; d != nil {
		return d
	}
	return x.told[clientID]
}

func (x *doubts) len() int { return len(x.untold) + len(x.told) }

func (x *doubts) tellAgain() {
	for clientID := range x.told {
		x.untold[clientID] = x.get(clientID)
		x.untold[clientID].said = false
	}
	clear(x.told)
}

// noteDoubts notes the doubts about the session that a client has just got, before that is stored. m may be nil.
func (m *Members) noteDoubts(c *Client, a *attachment, answers claimAnswers, changes *storeChanges) {
	if m == nil {
		return
	}
	unasked := answers.unanswered | answers.haveWills
	var crowded []*peer
	owner, doubted := a.session.owner(), false
	m.mu.Lock()
	resumed := m.merging[c.clientID]
	delete(m.merging, c.clientID)
	for _, p := range *m.peers.Load() {
		x := &p.doubts
		old := x.get(c.clientID)
		switch {
		case resumed != nil && resumed.Member == p.name:
			old = resumed
		case unasked&p.bit == 0 && (old == nil || a.present && old.Owner == owner):
			continue
		}
		d := &doubt{
			Member: p.name, ClientID: c.clientID, ConnectedAt: microsecondsOf(c.connectedAt),
			deeds: deeds{Owner: owner, Clean: c.cleanStart}, stored: m.server.options.Store != nil,
		}
		switch {
		case !a.present:
			d.Since, d.DiscardedAt = microsecondsOf(m.server.clock.lasting()), answers.discard.of(owner).DiscardedAt
			if c.cleanStart {
				d.DiscardedAt = d.ConnectedAt
			} else if old != nil {
				d.DiscardedAt = max(d.DiscardedAt, old.of(owner).DiscardedAt)
			}
		case old != nil:
			d.Since, d.deeds = old.Since, old.of(owner)
		}
		doubted = true
		m.storeDoubt(d, changes)
		if x.untold[c.clientID] = d; len(x.untold) > 2*x.pruned+doubtWindow {
			x.pruned, crowded = len(x.untold), append(crowded, p)
		}
	}
	if doubted {
		m.updateIdentifyingLocked()
		m.wakeLinksLocked()
	}
	m.mu.Unlock()
	if doubted {
		a.session.keepLedger(false)
		if !a.present {
			a.session.beginAsStandIn()
		}
	}
	for _, p := range crowded {
		p.pruneDoubts()
	}
}

// forgetDoubts drops the conflict records and unfinished merges of a member that was removed. Their sessions stay here.
func (p *peer) forgetDoubts() {
	m := p.members
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, all := range []map[string]*doubt{m.merging, p.doubts.untold, p.doubts.told} {
		for clientID, d := range all {
			if d.Member == p.name {
				delete(all, clientID)
				m.unstoreDoubt(d)
			}
		}
	}
	m.updateIdentifyingLocked()
}

// storeDoubt writes a doubt if there is a store. Members.mu is held.
func (m *Members) storeDoubt(d *doubt, changes *storeChanges) {
	if d.stored {
		m.putNote(doubtsNotebook, d.Member+"/"+d.ClientID, asJSON(d), changes)
	}
}

// unstoreDoubt undoes that; d may be nil. Members.mu is held.
func (m *Members) unstoreDoubt(d *doubt) {
	if d != nil && d.stored {
		m.putNote(doubtsNotebook, d.Member+"/"+d.ClientID, nil, nil)
	}
}

// putNote commits a note under the hash of a name, which may be longer than a key.
func (m *Members) putNote(notebook, name string, value []byte, changes *storeChanges) {
	tx := m.server.options.Store.Begin()
	if notes, ok := tx.(NoteTx); ok {
		key := sha256.Sum256([]byte(name))
		notes.PutNote(notebook, Note{Key: string(key[:16]), Value: value})
	}
	m.server.commitChange(tx, changes, nil)
}

// loadDoubts reads those of an earlier run, and forgets those about former members.
func (m *Members) loadDoubts() {
	var all []*doubt
	err := m.server.Notebook(doubtsNotebook).Range("", "", func(_ string, value []byte) bool {
		if d := (&doubt{stored: true}); json.Unmarshal(value, d) == nil {
			all = append(all, d)
		}
		return true
	})
	if err != nil {
		m.server.log.Error("cannot read which sessions were made while a member was away: two members may keep one client identifier", "err", err)
	}
	for _, d := range all {
		if sess := m.server.registry.find(d.ClientID); sess != nil {
			sess.keepLedger(false)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range all {
		switch p := m.byName[d.Member]; {
		case p == nil || !p.wanted:
			m.unstoreDoubt(d)
		case d.Merges && d.Heir != nil:
			m.merging[d.ClientID] = d
		default:
			p.doubts.untold[d.ClientID] = d
		}
	}
}

// tellDoubts asks the member for rulings, as far as it keeps up.
func (l *link) tellDoubts() {
	m, x := l.members, &l.doubts
	var next []*doubt
	m.mu.Lock()
	for clientID, d := range x.untold {
		if len(x.told) >= doubtWindow || l.link != l {
			break
		}
		if x.told[clientID] == nil {
			x.told[clientID], next = d, append(next, d)
			delete(x.untold, clientID)
		}
	}
	m.mu.Unlock()
	for _, d := range next {
		if sess := m.liveSession(d.ClientID); sess != nil {
			l.sayDoubt(d, sess.factsFor(d))
		} else if l.hasFlags && !d.Leaves { // an older release would take it for a session that exists
			l.sayDoubt(d, &sessionFacts{
				ClientID: d.ClientID, Owner: d.Owner, Since: d.Since, ConnectedAt: d.ConnectedAt, DiscardedAt: d.DiscardedAt, Ended: true,
			})
		} else {
			l.ruled(&sessionFacts{ClientID: d.ClientID}, false)
		}
	}
}

// sayDoubt queues a doubt, unless that is done or must wait for the ruling on an earlier one.
func (l *link) sayDoubt(d *doubt, facts *sessionFacts) {
	x, b := &l.doubts, asJSON(facts)
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	if x.told[d.ClientID] == nil && x.untold[d.ClientID] == d && l.link == l {
		x.told[d.ClientID] = d
		delete(x.untold, d.ClientID)
	}
	if x.told[d.ClientID] == d && !d.said && l.link == l {
		d.said = true
		l.say(topicDoubt, d.of(facts.Owner).Clean, b)
	}
}

// factsCame handles a doubt or a ruling, and ignores one of another form.
func factsCame(b []byte, yes bool, handle func(*sessionFacts, bool)) {
	if facts := new(sessionFacts); json.Unmarshal(b, facts) == nil {
		handle(facts, yes)
	}
}

func (l *link) doubtCame(theirs *sessionFacts, clean bool) {
	if theirs.Leaves && theirs.Expiry > 0 {
		l.takeOn(theirs)
	} else {
		l.judge(theirs, clean)
	}
}

// judge applies a client's connection at the peer to its Will and its session here, and answers with a ruling.
func (l *link) judge(theirs *sessionFacts, clean bool) {
	m := l.members
	sess := m.liveSession(theirs.ClientID)
	m.mu.Lock()
	own := l.doubts.get(theirs.ClientID)
	m.mu.Unlock()
	if own != nil && sess != nil {
		l.sayDoubt(own, sess.factsFor(own)) // before the ruling ends the member's doubt, so that it judges by the same rule
	}
	switch canceled := l.cancelWills(theirs); {
	case sess != nil && sess.isDiscardedBy(theirs, own != nil):
		l.ruleWhenStored(theirs.ClientID, l.evict(sess))
	case sess != nil && !theirs.Ended:
		l.resolve(sess, own, theirs, clean)
	case canceled:
		l.ruleWhenStored(theirs.ClientID, func() {})
	default:
		l.say(topicRuling, false, asJSON(&sessionFacts{ClientID: theirs.ClientID}))
	}
}

// resolve decides between a session that the member has made and one here. That here is the older one and
// stays if its client can resume it. If both were made in doubt, a durable one wins, or else the first name
// in the alphabet.
func (l *link) resolve(sess *session, own *doubt, theirs *sessionFacts, clean bool) {
	m, ours := l.members, sess.facts()
	open := m.isOpenTo(ours.Owner, theirs.Owner)
	stays := !clean && ours.Expiry > 0 || !open
	if own != nil {
		if stays = m.name < l.name; (ours.Expiry > 0) != (theirs.Expiry > 0) {
			stays = ours.Expiry > 0
		}
	}
	switch {
	case stays && open:
		sess.keepLedger(true) // while it knows when the client has left
		sess.renew(theirs)
		l.inherit(sess, theirs)
		if !sess.hasOverflowed() { // else it has not got all that its filters match, so the merge moves everything
			ours.Filters = sess.queueingFiltersSince(m.server.clock.atMicroseconds(theirs.Since))
		}
	case !stays && own == nil: // else the ruling on the doubt here follows
		l.yield(sess)
	}
	l.say(topicRuling, stays, asJSON(ours))
}

// ruleWhenStored makes a change, and rules that there is no conflicting session once the store has it. The peer drops its
// record then, so a crash must not bring back a discarded session or a canceled Will.
func (l *link) ruleWhenStored(clientID string, change func()) {
	s := l.members.server
	s.spawn(func() {
		s.guard(change)
		if s.options.Store != nil {
			_ = s.await(new(storeChanges), DurabilityFsync) // the store's repair repeats removals that have failed
		}
		l.say(topicRuling, false, asJSON(&sessionFacts{ClientID: clientID}))
		l.client.flush()
	})
}

// isOpenTo reports whether a user may have a session that has the given owner.
func (m *Members) isOpenTo(owner, user string) bool {
	return owner == "" || owner == user || m.server.options.SessionsOpenToAnyUser
}

// giveTo makes a user the owner of a session that has none, as the user's CONNECT would: a client that is
// connected without a user name gets no more messages, and is disconnected. It reports whether the session
// may have that user's subscriptions and messages. Those of nobody may go to any session.
func (s *session) giveTo(user string) bool {
	if user == "" {
		return true
	}
	sh := s.server.registry.shard(s.clientID)
	sh.mu.Lock()
	s.mu.Lock()
	defer s.unlock()
	if s.username != "" {
		sh.mu.Unlock()
		return s.username == user || s.server.options.SessionsOpenToAnyUser
	}
	s.username = user
	s.chosen.Store(nil)
	sh.mu.Unlock()
	s.dismiss()
	s.save(nil)
	return true
}

// dismiss disconnects the session's client, if it has one, as a connection at another member would have. s.mu is held.
func (s *session) dismiss() {
	if c := s.client; c != nil {
		s.setOnline(nil)
		s.later(func() { s.server.spawn(func() { c.stop(errSessionElsewhere) }) })
	}
}

// renew does to a session what the connection at another member would have done to it: it has an owner, and
// its time counts from now.
func (s *session) renew(by *sessionFacts) {
	if !s.giveTo(by.Owner) {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	s.connectedAt = max(s.connectedAt, by.ConnectedAt)
	s.saveConnectTime()
	if c := s.client; c != nil && c.username == "" && by.Owner != "" { // it is being disconnected
		s.expiry.Store(max(s.expiry.Load(), by.Expiry))
	}
	if s.client == nil && !s.ended && !s.over {
		s.expiry.Store(max(s.expiry.Load(), by.Expiry))
		s.leftAt = s.server.clock.now()
		s.endsAt = s.expiryFrom(s.leftAt)
		s.scheduleLocked()
		if s.backlog != nil {
			s.backlog.disconnectedAt = s.server.lastSeen()
			_ = s.openQueueLocked() // else the record says that all it will ever get may have been sent
		}
	}
	s.save(nil)
}

// ruled handles a ruling: whether the member keeps a session of its own.
func (l *link) ruled(theirs *sessionFacts, stays bool) {
	m, x := l.members, &l.doubts
	sess := m.liveSession(theirs.ClientID)
	stays = stays && sess != nil
	resumable := stays && theirs.Expiry > 0 && m.isOpenTo(theirs.Owner, sess.owner())
	merges := resumable && sess.durable()
	m.mu.Lock()
	d := x.told[theirs.ClientID]
	delete(x.told, theirs.ClientID)
	switch {
	case d == nil || x.untold[theirs.ClientID] != nil: // the client has connected since: the next ruling counts
		stays = false
	case merges && m.merging[d.ClientID] == nil:
		d.Merges, d.Heir, d.Bequest = true, theirs, rand.Uint64()|1
		m.merging[d.ClientID] = d
		m.storeDoubt(d, nil)
		l.oweBequest(d)
	default:
		m.unstoreDoubt(d)
	}
	m.mu.Unlock()
	signal(l.wake)
	switch {
	case !stays:
	case !merges:
		if resumable {
			l.forwardWill(sess, theirs)
		}
		l.yield(sess)
	default:
		if c := sess.current(); c != nil {
			m.server.spawn(func() { c.stop(errMerging) })
		}
	}
}

func (x *sessionFacts) has(filter string) bool {
	_, has := slices.BinarySearch(x.Filters, filter)
	return has
}

// errSessionElsewhere ends a connection, whose client connects again and is handed on.
var errSessionElsewhere = protocolErrorf(packets.ErrSessionTakenOver, "another member has a session with this client identifier")

// errMerging ends a connection whose session is merged into another member's. Its Will Message waits for the client's return.
var errMerging = protocolErrorf(packets.ErrSessionTakenOver, "the session moves to another member: connect again")

// yield ends a session in favor of the member's.
func (l *link) yield(sess *session) { l.members.server.spawn(l.evict(sess)) }

// evict makes a session unavailable to clients, and returns the function that ends it. That runs hooks, which may block.
func (l *link) evict(sess *session) (end func()) {
	s := l.members.server
	if s.limited.allows() {
		s.log.Info("session ended: another member has one with this client identifier", "client_id", sess.clientID, "member", l.name)
	}
	s.registry.remove(sess)
	return func() { s.deleteSession(sess, errSessionElsewhere) }
}
