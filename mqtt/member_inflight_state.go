package mqtt

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// Before a provisional session is merged, its in-flight state is sent to the target session: the dedup set,
// the unfinished QoS 2 flows in both directions, and a delayed Will. This state must arrive before the client
// does, so it bypasses the peer's queue, and the client's CONNECT at the target waits for it.

const (
	// topicInflightState is the control topic for in-flight state. With true, the payload is one part as
	// JSON. With false, sent once per link, it means that all conflicts known at the start of the link have
	// been resolved.
	topicInflightState = "$SYS/member/bequest"
	// inflightStatePartBytes limits the dedup keys in one part.
	inflightStatePartBytes = 8 << 10
	// inflightStateTimeout is how long a transfer waits for the store to commit what the client has
	// published.
	inflightStateTimeout = time.Second
)

type bequest struct {
	targetAddress
	Acked []byte `json:"had,omitempty"` // dedup keys, 8 bytes each

	// Only in the last part.
	TransferID   uint64           `json:"bequest,omitempty"`  // identifies the transfer, which is repeated on each new link
	LastPacketAt int64            `json:"heard_at,omitempty"` // time of the client's last packet, in microseconds since 1970
	Received     []uint16         `json:"received,omitempty"` // packet identifiers of the client's PUBLISHes that await PUBREL
	Flows        []*flow          `json:"flows,omitempty"`
	Will         *transferredWill `json:"will,omitempty"`
	Extra        extraRoom        `json:"extra,omitzero"` // how much the merge may add to the target session's queue
	// ConnectedAt is the time of the client's last CONNECT, in microseconds since 1970. Release 0.3.0 sends
	// 0.
	ConnectedAt int64 `json:"connected_at,omitempty"`
	// Subscribes makes the CONNECT also wait for the transfer record with the subscriptions. A leaving member
	// sends that record promptly, after the messages that must be delivered first.
	Subscribes bool `json:"subscribes,omitempty"`
}

// isBefore reports whether the provisional session's last CONNECT is known to be earlier than a time.
func (x *bequest) isBefore(at int64) bool { return x.ConnectedAt != 0 && x.ConnectedAt < at }

// stateTransfers tracks the transfers of in-flight state on one link, in both directions. It is guarded by
// Members.mu.
type stateTransfers struct {
	due  []*conflict   // the merges whose state has yet to be sent on this link
	wake chan struct{} // capacity 1; wakes sendInflightStates
	idle bool          // sendInflightStates has sent everything that it took from due

	awaited  map[string]chan struct{} // by ClientID; closed when the state has arrived
	allKnown chan struct{}            // closed, then set to nil, when the peer has reported all its provisional sessions
}

// scheduleInflightState blocks a merge until its in-flight state has been sent, or sent again. Members.mu is
// held.
func (l *link) scheduleInflightState(d *conflict) {
	d.stateSentOn, d.stateDueSince = nil, l.members.server.clock.Now()
	l.stateTransfers.due = append(l.stateTransfers.due, d)
	signal(l.stateTransfers.wake)
}

// sendInflightStates sends the scheduled in-flight states until the link ends.
func (l *link) sendInflightStates() {
	m := l.members
	m.mu.Lock()
	for _, d := range m.merging {
		if d.Member == l.name {
			l.scheduleInflightState(d)
		}
	}
	m.mu.Unlock()
	var due []*conflict
	for known := false; ; {
		m.mu.Lock()
		due, l.stateTransfers.due, l.stateTransfers.idle = append(due, l.stateTransfers.due...), nil, false
		m.mu.Unlock()
		due = slices.DeleteFunc(due, l.transferInflightState)
		m.mu.Lock()
		l.stateTransfers.idle = len(due) == 0
		m.mu.Unlock()
		signal(l.wake) // for flagSettled
		if !known && l.allResolved() {
			known = true
			l.sendControl(topicInflightState, false, nil)
		}
		l.client.flush()
		var again <-chan time.Time
		if len(due) > 0 || !known {
			again = time.After(mergePollInterval)
		}
		select {
		case <-l.done:
			return
		case <-l.stateTransfers.wake:
		case <-again:
		}
	}
}

// allResolved reports whether there are no unresolved conflicts with the peer.
func (l *link) allResolved() bool {
	l.members.mu.Lock()
	defer l.members.mu.Unlock()
	return l.conflicts.len() == 0
}

// transferInflightState sends the state for one merge. It returns false if the state is not available yet.
func (l *link) transferInflightState(d *conflict) bool {
	m := l.members
	m.mu.Lock()
	goesOn, owedSince, number := m.merging[d.ClientID] == d, d.stateDueSince, d.TransferID
	m.mu.Unlock()
	if sess := m.server.registry.find(d.ClientID); sess != nil && goesOn {
		x := sess.exportInflightState(d, m.server.clock.Now()-owedSince >= instant(inflightStateTimeout))
		if x == nil {
			return false
		}
		for x.TransferID = number; len(x.Acked) > inflightStatePartBytes; x.Acked = x.Acked[inflightStatePartBytes:] {
			l.sendStatePart(&bequest{targetAddress: x.targetAddress, Acked: x.Acked[:inflightStatePartBytes]})
		}
		l.sendStatePart(x)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if d.TransferID == number {
		d.stateSentOn = l
		signal(l.merges)
	}
	return true
}

func (l *link) sendStatePart(x *bequest) {
	l.sendUnqueued(&delivery{msg: &Message{Topic: topicInflightState, Payload: append([]byte{1}, asJSON(x)...)}})
}

// exportInflightState returns nil while the session has a client, or while the commit of a message from that
// client is pending. If late is set, such a message is left out instead, so that the target does not treat it
// as received.
func (s *session) exportInflightState(d *conflict, late bool) *bequest {
	if s.current() != nil {
		return nil
	}
	x := &bequest{Flows: s.unfinishedFlows()}
	s.mu.Lock()
	defer s.unlock()
	for packetID, r := range s.received {
		switch {
		case r.released:
		case r.stored || s.backlog == nil:
			x.Received = append(x.Received, packetID)
		case !late:
			return nil
		}
	}
	x.Will, x.Subscribes = s.exportWill(d), d.Leaves && s.subscriptions.len() > 0
	own := s.openDedupSet(false)
	x.targetAddress, x.LastPacketAt = d.Target.addressFor(s.username), clock.Microseconds(s.server.clock.Wall(own.lastPacketAt))
	x.Extra, x.ConnectedAt = own.unrecorded, s.connectedAt
	x.Extra.add(int(s.window.used), s.inflightBytes)
	if !d.Leaves { // otherwise the target session is new, and has as much room as this one
		x.Extra.add(s.queued(), s.queuedBytes())
	}
	for id := range own.acked {
		x.Acked = binary.BigEndian.AppendUint64(x.Acked, uint64(id))
	}
	return x
}

// handleInflightState handles one part of an in-flight state. Malformed parts are ignored.
func (l *link) handleInflightState(b []byte, isPart bool) {
	m, x := l.members, new(bequest)
	if !isPart {
		m.mu.Lock()
		defer m.mu.Unlock()
		l.stateTransfers.markAllKnown()
		m.wakeLinksLocked()
		return
	}
	if json.Unmarshal(b, x) != nil || slices.Contains(x.Flows, nil) {
		return
	}
	if sess := m.findTarget(x.targetAddress); sess != nil {
		sess.importInflightState(x)
	}
	if x.TransferID == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !x.Subscribes {
		l.stateTransfers.markArrived(x.ClientID)
	}
	if d := m.merging[x.ClientID]; d != nil { // the target is being merged itself, so pass the state on
		d.TransferID = x.TransferID
		if p := m.byName[d.Member]; p != nil && p.link != nil {
			p.link.scheduleInflightState(d)
		}
	}
}

// importInflightState applies one part of an in-flight state. The flows of the session that the client used
// last are continued. The client may still hold the packet identifiers of the other session's flows.
func (s *session) importInflightState(x *bequest) {
	s.mu.Lock()
	defer s.unlock()
	if s.ended {
		return
	}
	own, clk := s.openDedupSet(true), s.server.clock
	isNew := x.TransferID != 0 && x.TransferID != own.TransferID
	if isNew {
		own.TransferID = x.TransferID
		own.Extra.add(x.Extra.Messages, x.Extra.Bytes)
		if had := len(own.acked) + len(x.Acked)/8; had > 0 && s.openQueueLocked() == nil { // some of those messages may already be queued here
			own.Extra.add(min(had, s.queued()), s.queuedBytes())
		}
	}
	s.storeDedupRecord(headerRecord, 0, asJSON(&own.dedupHeader))
	s.addAcked(decodeDedupKeys(x.Acked)...)
	if x.isBefore(s.connectedAt) && s.client == nil {
		x.Will = nil // the client has connected since, here or at a third member
	}
	switch c, heardAt := s.client, clk.AtMicroseconds(x.LastPacketAt); {
	case !isNew:
	case c != nil && (clk.At(c.connectedAt) >= heardAt || x.isBefore(clock.Microseconds(c.connectedAt))):
		s.replaceFlows(releasesOf(slices.DeleteFunc(x.Flows, func(f *flow) bool { return s.window.find(f.PacketID) != nil })))
		s.later(s.sendWaiting)
	case c == nil && own.lastPacketAt > heardAt:
		// The last packet here may have been the end of a connection that the client abandoned long before.
		// So all packet identifiers are released: an identifier that only one side holds would cause a
		// message to be discarded as a duplicate.
		s.replaceFlows(releasesOf(x.Flows))
		s.replaceReceived(nil)
		if s.will == nil {
			s.importWill(x.Will, x.ConnectedAt)
		}
	default:
		own.lastPacketAt = max(own.lastPacketAt, heardAt)
		s.supersede()
		s.replaceFlows(x.Flows)
		s.replaceReceived(x.Received)
		s.importWill(x.Will, x.ConnectedAt)
	}
}

// replaceReceived sets the packet identifiers of the client's PUBLISHes that await PUBREL. s.mu is held.
func (s *session) replaceReceived(all []uint16) {
	for packetID := range s.received {
		if delete(s.received, packetID); s.backlog != nil {
			s.lockedTx().DeleteReceived(s.backlog.sessionID, packetID)
		}
	}
	for _, packetID := range all {
		if s.addReceived(packetID, receipt{stored: true}); s.backlog != nil {
			s.lockedTx().PutReceived(s.backlog.sessionID, packetID)
		}
	}
}

func (x *stateTransfers) expect(clientID string) {
	if x.awaited == nil {
		x.awaited = make(map[string]chan struct{})
	}
	if x.awaited[clientID] == nil {
		x.awaited[clientID] = make(chan struct{})
	}
}

func (x *stateTransfers) markArrived(clientID string) {
	if came := x.awaited[clientID]; came != nil {
		close(came)
		delete(x.awaited, clientID)
	}
}

func (x *stateTransfers) markAllKnown() {
	if x.allKnown != nil {
		close(x.allKnown)
		x.allKnown = nil
	}
}

// releaseWaiters unblocks all waiting CONNECTs.
func (x *stateTransfers) releaseWaiters() {
	x.markAllKnown()
	for clientID := range x.awaited {
		x.markArrived(clientID)
	}
}

// awaitInflightState blocks a CONNECT, for at most claimTimeout, while a linked peer may have in-flight state
// for its session.
func (m *Members) awaitInflightState(clientID string) {
	var late <-chan time.Time
	for next := m.pendingTransfer(clientID); next != nil; next = m.pendingTransfer(clientID) {
		if late == nil {
			late = time.After(claimTimeout)
		}
		select {
		case <-next:
		case <-late:
			return
		}
	}
}

// pendingTransfer returns the channel that a CONNECT must wait for next, or nil.
func (m *Members) pendingTransfer(clientID string) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range *m.peers.Load() {
		switch l := p.link; {
		case l == nil:
		case l.stateTransfers.awaited[clientID] != nil:
			return l.stateTransfers.awaited[clientID]
		case l.stateTransfers.allKnown != nil:
			return l.stateTransfers.allKnown
		}
	}
	return nil
}
