package mqtt

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"
)

// Before a stand-in is merged it tells its heir, in a bequest, where its client stands with QoS 1 and 2. That must be
// there before the client is, so it does not wait in the member's queue, and the client's CONNECT waits for it.

const (
	// topicBequest says yes and has a part of one as JSON. It says no once on each link, when the heirs of all
	// stand-ins that there were know of them.
	topicBequest = "$SYS/member/bequest"
	// bequestPart is how many bytes of identities one part has.
	bequestPart = 8 << 10
	// bequestPatience is how long a bequest waits for the store to take what the client has published.
	bequestPatience = time.Second
)

type bequest struct {
	address
	Had []byte `json:"had,omitempty"` // identities

	// Only in the last part.
	Bequest  uint64          `json:"bequest,omitempty"`  // tells it from other bequests; a new link brings it again
	HeardAt  int64           `json:"heard_at,omitempty"` // the client's last packet, in microseconds since 1970
	Received []uint16        `json:"received,omitempty"` // of its PUBLISHes that wait for PUBREL
	Flows    []*flow         `json:"flows,omitempty"`
	Will     *bequeathedWill `json:"will,omitempty"`
	Extra    extraRoom       `json:"extra,omitzero"` // what the merge may add to the target session's queue
	// ConnectedAt is the client's last CONNECT, in microseconds since 1970; 0 from release 0.3.0.
	ConnectedAt int64 `json:"connected_at,omitempty"`
	// Subscribes has the CONNECT wait for the parcel with the subscriptions, too. That comes soon from a member
	// that leaves, and behind the messages that must be first.
	Subscribes bool `json:"subscribes,omitempty"`
}

// isBefore reports whether the provisional session's last CONNECT is known to be earlier than a time.
func (x *bequest) isBefore(at int64) bool { return x.ConnectedAt != 0 && x.ConnectedAt < at }

// bequests is what a link has for them. It is guarded by Members.mu.
type bequests struct {
	due  []*doubt      // the merges whose heirs are still to be told on this link
	wake chan struct{} // holds one
	idle bool          // sendBequests has sent all that it has taken from due

	awaited map[string]chan struct{} // by ClientID; closed when the member's bequest has come
	known   chan struct{}            // closed when all its stand-ins are known here; then nil
}

// oweBequest holds a merge back until its heir has been told, again if need be. Members.mu is held.
func (l *link) oweBequest(d *doubt) {
	d.bequeathedOn, d.owedSince = nil, l.members.server.clock.now()
	l.bequests.due = append(l.bequests.due, d)
	signal(l.bequests.wake)
}

// sendBequests does so until the link is over.
func (l *link) sendBequests() {
	m := l.members
	m.mu.Lock()
	for _, d := range m.merging {
		if d.Member == l.name {
			l.oweBequest(d)
		}
	}
	m.mu.Unlock()
	var due []*doubt
	for known := false; ; {
		m.mu.Lock()
		due, l.bequests.due, l.bequests.idle = append(due, l.bequests.due...), nil, false
		m.mu.Unlock()
		due = slices.DeleteFunc(due, l.bequeath)
		m.mu.Lock()
		l.bequests.idle = len(due) == 0
		m.mu.Unlock()
		signal(l.wake) // for flagSettled
		if !known && l.allRuled() {
			known = true
			l.say(topicBequest, false, nil)
		}
		l.client.flush()
		var again <-chan time.Time
		if len(due) > 0 || !known {
			again = time.After(mergePause)
		}
		select {
		case <-l.over:
			return
		case <-l.bequests.wake:
		case <-again:
		}
	}
}

// allRuled reports whether there is no doubt about the member.
func (l *link) allRuled() bool {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	return l.doubts.len() == 0
}

// bequeath reports false if it must be called again.
func (l *link) bequeath(d *doubt) bool {
	m := l.members
	m.mu.Lock()
	goesOn, owedSince, number := m.merging[d.ClientID] == d, d.owedSince, d.Bequest
	m.mu.Unlock()
	if sess := m.server.registry.find(d.ClientID); sess != nil && goesOn {
		x := sess.bequest(d, m.server.clock.now()-owedSince >= instant(bequestPatience))
		if x == nil {
			return false
		}
		for x.Bequest = number; len(x.Had) > bequestPart; x.Had = x.Had[bequestPart:] {
			l.sendBequest(&bequest{address: x.address, Had: x.Had[:bequestPart]})
		}
		l.sendBequest(x)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if d.Bequest == number {
		d.bequeathedOn = l
		signal(l.merges)
	}
	return true
}

func (l *link) sendBequest(x *bequest) {
	l.sendBeside(&delivery{msg: &Message{Topic: topicBequest, Payload: append([]byte{1}, asJSON(x)...)}})
}

// bequest returns nil while the session has a client, or it is open whether a message of that will be stored. Once it
// is late, such a message is left out: the heir must not take it for known.
func (s *session) bequest(d *doubt, late bool) *bequest {
	if s.current() != nil {
		return nil
	}
	x := &bequest{Flows: s.unfinishedFlows()}
	s.mu.Lock()
	defer s.unlock()
	for packetID, r := range s.received {
		switch {
		case r.over:
		case r.stored || s.backlog == nil:
			x.Received = append(x.Received, packetID)
		case !late:
			return nil
		}
	}
	x.Will, x.Subscribes = s.bequeathWill(d), d.Leaves && s.subscriptions.len() > 0
	own := s.openLedger(false)
	x.address, x.HeardAt = d.Heir.addressFor(s.username), microsecondsOf(s.server.clock.wall(own.heardAt))
	x.Extra, x.ConnectedAt = own.unnoted, s.connectedAt
	x.Extra.add(int(s.window.used), s.inflightBytes)
	if !d.Leaves { // else the target session is new, and has as much room as this one
		x.Extra.add(s.queued(), s.queuedBytes())
	}
	for id := range own.had {
		x.Had = binary.BigEndian.AppendUint64(x.Had, uint64(id))
	}
	return x
}

// bequestCame handles a part of one, and ignores what has another form.
func (l *link) bequestCame(b []byte, isPart bool) {
	m, x := l.members, new(bequest)
	if !isPart {
		m.mu.Lock()
		defer m.mu.Unlock()
		l.bequests.noteKnown()
		m.wakeLinksLocked()
		return
	}
	if json.Unmarshal(b, x) != nil || slices.Contains(x.Flows, nil) {
		return
	}
	if sess := m.heirAt(x.address); sess != nil {
		sess.accept(x)
	}
	if x.Bequest == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !x.Subscribes {
		l.bequests.noteCame(x.ClientID)
	}
	if d := m.merging[x.ClientID]; d != nil { // its own heir must know, too
		d.Bequest = x.Bequest
		if p := m.byName[d.Member]; p != nil && p.link != nil {
			p.link.oweBequest(d)
		}
	}
}

// accept takes a part of a bequest. The flows that go on are those of the session which the client has used last. It may
// still hold the packet identifiers of the others.
func (s *session) accept(x *bequest) {
	s.mu.Lock()
	defer s.unlock()
	if s.ended {
		return
	}
	own, clock := s.openLedger(true), s.server.clock
	isNew := x.Bequest != 0 && x.Bequest != own.Bequest
	if isNew {
		own.Bequest = x.Bequest
		own.Extra.add(x.Extra.Messages, x.Extra.Bytes)
		if had := len(own.had) + len(x.Had)/8; had > 0 && s.openQueueLocked() == nil { // some may be queued here already
			own.Extra.add(min(had, s.queued()), s.queuedBytes())
		}
	}
	s.storeInLedger(headNote, 0, asJSON(&own.ledgerHead))
	s.noteHad(identitiesIn(x.Had)...)
	if x.isBefore(s.connectedAt) && s.client == nil {
		x.Will = nil // the client has connected since, here or at a third member
	}
	switch c, heardAt := s.client, clock.atMicroseconds(x.HeardAt); {
	case !isNew:
	case c != nil && (clock.at(c.connectedAt) >= heardAt || x.isBefore(microsecondsOf(c.connectedAt))):
		s.replaceFlows(releasesOf(slices.DeleteFunc(x.Flows, func(f *flow) bool { return s.window.find(f.PacketID) != nil })))
		s.later(s.sendWaiting)
	case c == nil && own.heardAt > heardAt:
		// That may have been the end of a connection which the client had left long before. So all packet identifiers
		// are freed: one that only one side holds would swallow a message.
		s.replaceFlows(releasesOf(x.Flows))
		s.replaceReceived(nil)
		if s.will == nil {
			s.takeWill(x.Will, x.ConnectedAt)
		}
	default:
		own.heardAt = max(own.heardAt, heardAt)
		s.supersede()
		s.replaceFlows(x.Flows)
		s.replaceReceived(x.Received)
		s.takeWill(x.Will, x.ConnectedAt)
	}
}

// replaceReceived sets the packet identifiers of the client's PUBLISHes that wait for PUBREL. s.mu is held.
func (s *session) replaceReceived(all []uint16) {
	for packetID := range s.received {
		if delete(s.received, packetID); s.backlog != nil {
			s.changing().DeleteReceived(s.backlog.number, packetID)
		}
	}
	for _, packetID := range all {
		if s.noteReceived(packetID, receipt{stored: true}); s.backlog != nil {
			s.changing().PutReceived(s.backlog.number, packetID)
		}
	}
}

func (x *bequests) expect(clientID string) {
	if x.awaited == nil {
		x.awaited = make(map[string]chan struct{})
	}
	if x.awaited[clientID] == nil {
		x.awaited[clientID] = make(chan struct{})
	}
}

func (x *bequests) noteCame(clientID string) {
	if came := x.awaited[clientID]; came != nil {
		close(came)
		delete(x.awaited, clientID)
	}
}

func (x *bequests) noteKnown() {
	if x.known != nil {
		close(x.known)
		x.known = nil
	}
}

// giveUp lets all CONNECTs go on.
func (x *bequests) giveUp() {
	x.noteKnown()
	for clientID := range x.awaited {
		x.noteCame(clientID)
	}
}

// awaitBequests has a CONNECT wait, for askTime at most, while a linked member may have one for its session.
func (m *Members) awaitBequests(clientID string) {
	var late <-chan time.Time
	for next := m.awaitedFor(clientID); next != nil; next = m.awaitedFor(clientID) {
		if late == nil {
			late = time.After(askTime)
		}
		select {
		case <-next:
		case <-late:
			return
		}
	}
}

// awaitedFor returns nil if there is nothing to wait for.
func (m *Members) awaitedFor(clientID string) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range *m.peers.Load() {
		switch l := p.link; {
		case l == nil:
		case l.bequests.awaited[clientID] != nil:
			return l.bequests.awaited[clientID]
		case l.bequests.known != nil:
			return l.bequests.known
		}
	}
	return nil
}
