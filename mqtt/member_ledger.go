package mqtt

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"math/rand/v2"

	"github.com/linnetmq/linnet/packets"
)

// While a client may have two sessions, both may get the same message, and a merge may move one twice. So each of
// them keeps a ledger of the messages of QoS 1 and 2 that the client has acknowledged, and neither queues nor sends those again.

const (
	// maximumInLedgers bounds the identities in all ledgers of a member. QoS 1 messages are added only up to half of
	// it, so that they leave room for QoS 2.
	maximumInLedgers = 8_000_000
	// ledgersNotebook has the ledgers of stored sessions. A key is the session's number, a kind, and what tells
	// notes of that kind apart.
	ledgersNotebook = "members/ledgers"
)

// The kinds of notes in a ledger.
const (
	headNote = iota // ledgerHead as JSON
	hadNote         // identities; the key ends with the first
	flowNote        // a flow as JSON; the key ends with its turn
)

// identity is the same for all copies of a message, at all members. It is 0 for a message without an ID: those of
// QoS 0, and those of QoS 1 that were published while there was no session conflict.
type identity uint64

// identify gives a message its stamp for queues; a random one for 0.
func (pub *publication) identify(st stamp) {
	if retained := pub.asMessage(); retained.stamp() != 0 {
		queued := *retained
		pub.message = &queued
	}
	if st == 0 {
		st = stamp(rand.Uint64N(1<<(2*halfBits)-1) + 1)
	}
	pub.message.setStamp(st)
}

// queuedStamp is that for a message which a member has retained with a stamp, or 0 without one. Another
// member may retain another message with the same.
func queuedStamp(member string, retained stamp) stamp {
	if retained == 0 {
		return 0
	}
	return retained ^ stamp(commonHash(member)>>16)
}

// stamp is that of the message, but for what a session rightly gets besides: by a shared subscription, and
// as a retained message.
func (d *delivery) stamp() stamp {
	st := d.msg.stamp()
	switch {
	case d.qos == 0 || d.fromRetained || st == 0:
		return 0
	case d.group != nil:
		return st ^ stamp(d.group.id)
	}
	return st
}

// identity takes the topic too: the retained messages of two topics may have one stamp.
func (d *delivery) identity() identity {
	st := d.stamp()
	if st == 0 {
		return 0
	}
	return identity(mixBits(commonHash(d.msg.Topic)+uint64(st)) | 1)
}

// ledger is guarded by session.mu.
type ledger struct {
	ledgerHead
	had     map[identity]struct{} // PUBACK or PUBREC has come for them
	sending map[identity]uint16   // the packet identifiers of those that wait for it
	flows   []*flow               // that the client has not finished at the stand-in, in order
	heardAt instant               // the client's last packet on an earlier connection
	stored  bool                  // the head is
	unnoted extraRoom             // acknowledged messages that are not in had, and may come again

	// Of an heir; see tendLedger.
	echoes uint64 // Members.echoes when it last heard of a stand-in
	calm   bool   // all that its stand-ins had is here
	until  uint64 // no second copy has this place or a later one; 0: unknown
}

type ledgerHead struct {
	ClientID string `json:"client_id"`
	Owner    string `json:"owner,omitempty"`
	Heir     bool   `json:"heir,omitempty"`
	Bequest  uint64 `json:"bequest,omitempty"` // the number of the last one

	Extra extraRoom `json:"extra,omitzero"`
}

// extraRoom is how far the queue of a merge's target may exceed its limits while it has a ledger: by what the provisional
// session held, and by the duplicates that it may have queued. So neither displaces a message that the client has not had.
type extraRoom struct {
	Messages int   `json:"messages,omitempty"`
	Bytes    int64 `json:"bytes,omitempty"`
}

func (x *extraRoom) add(messages int, bytes int64) {
	x.Messages += min(max(0, messages), math.MaxInt-x.Messages)
	x.Bytes += min(max(0, bytes), math.MaxInt64-x.Bytes)
}

func (x *extraRoom) raise(limits queueLimits) queueLimits {
	sum := *x
	sum.add(limits.messages, limits.bytes)
	limits.messages, limits.bytes = sum.Messages, sum.Bytes
	return limits
}

// keepLedger has the session keep one, if it is durable.
func (s *session) keepLedger(asHeir bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.durable() && !s.ended {
		s.openLedger(asHeir)
	}
}

// openLedger returns the session's ledger, which it makes if need be. What was received before the session had
// an owner does not count, as with deeds. s.mu is held.
func (s *session) openLedger(asHeir bool) *ledger {
	m, x := s.server.members, s.ledger
	if x == nil {
		x = &ledger{ledgerHead: ledgerHead{ClientID: s.clientID, Owner: s.username}, heardAt: s.leftAt}
		s.ledger = x
		s.window.all(x.noteSending)
	}
	if x.Owner != s.username {
		s.emptyLedger()
		x.Owner = s.username
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ledgers[s] = struct{}{}
	if asHeir {
		x.Heir, x.echoes, x.calm, x.until = true, m.echoes, false, 0
	}
	return x
}

// emptyLedger removes what the client has, and all notes. s.mu is held.
func (s *session) emptyLedger() {
	x := s.ledger
	if x.stored {
		if tx, ok := s.changing().(NoteTx); ok {
			deleteLedger(tx, s.backlog.number, len(x.had)+len(x.flows) > 0)
		}
	}
	s.server.members.inLedgers.Add(-int64(len(x.had)))
	x.had, x.flows, x.stored = nil, nil, false
}

// deleteLedger spares the store a range if there is only the head, as for all clients that acknowledged nothing.
func deleteLedger(tx NoteTx, session uint64, hasMore bool) {
	if hasMore {
		tx.DeleteNotes(ledgersNotebook, ledgerKey(session, headNote, 0), ledgerKey(session+1, headNote, 0))
	} else {
		tx.PutNote(ledgersNotebook, Note{Key: ledgerKey(session, headNote, 0)})
	}
}

func (x *ledger) noteSending(d *delivery) {
	if id := d.identity(); id != 0 && (d.state == awaitAck || d.state == unsent) {
		if x.sending == nil {
			x.sending = make(map[identity]uint16)
		}
		x.sending[id] = d.packetID
	}
}

// skipsCopy ends a delivery that is about to be sent if the client has its message or is getting it, and reports
// whether it has done so. s.mu is held.
func (s *session) skipsCopy(c *Client, d *delivery, dup bool) bool {
	x, id := s.ledger, d.identity()
	if id == 0 {
		return false
	}
	if _, had := x.had[id]; !had {
		if first := s.window.find(x.sending[id]); first == nil || first == d || first.identity() != id {
			x.noteSending(d)
			return false
		}
	}
	if dup && d.qos == 2 { // the client may hold its packet identifier, until a PUBREL comes
		s.advanceLocked(c, packets.TypePubrec, d.packetID, packets.CodeSuccess)
		return true
	}
	s.withdrawUnsent(d)
	s.tally.completed++
	return true
}

// skipsAcked completes a new delivery without queuing it if the client has acknowledged its message, and reports whether
// it did. s.mu is held.
func (s *session) skipsAcked(d *delivery) bool {
	if _, had := s.ledger.had[d.identity()]; !had || d.group != nil { // a shared subscription's may be moving between queues
		return false
	}
	s.tally.completed++
	return true
}

// noteAcked notes the PUBACK or PUBREC for a delivery. s.mu is held.
func (s *session) noteAcked(d *delivery) {
	x, id := s.ledger, d.identity()
	if delete(x.sending, id); id != 0 && (d.qos == 2 || s.ledgerHasRoom(maximumInLedgers/2)) {
		s.noteHad(id)
	}
	if _, had := x.had[id]; !had && !d.fromRetained {
		x.unnoted.add(1, d.msg.size())
	}
}

// noteHad notes messages that the client has, in the transaction of their acknowledgement. s.mu is held.
func (s *session) noteHad(all ...identity) {
	var added []byte
	for _, id := range all {
		if delete(s.ledger.sending, id); s.enterHad(id) {
			added = binary.BigEndian.AppendUint64(added, uint64(id))
		}
	}
	if added != nil {
		s.storeInLedger(hadNote, binary.BigEndian.Uint64(added), added)
	}
}

// enterHad reports whether an identity is new, and there is room for it. s.mu is held.
func (s *session) enterHad(id identity) bool {
	x, server := s.ledger, s.server
	if _, known := x.had[id]; known || id == 0 || !s.ledgerHasRoom(maximumInLedgers) {
		return false
	}
	if x.had == nil {
		x.had = make(map[identity]struct{})
	}
	x.had[id] = struct{}{}
	server.members.inLedgers.Add(1)
	return true
}

// ledgerHasRoom reports whether all ledgers together are below a limit, and logs it if they are not.
func (s *session) ledgerHasRoom(limit int64) bool {
	server := s.server
	noted := server.members.inLedgers.Load()
	if noted < limit && !server.memoryTight.Load() {
		return true
	}
	if server.limitedWarnings.allows() {
		server.log.Warn("no room to record more acknowledged messages while a member is unreachable: clients with a session there may get them twice",
			"client_id", s.clientID, "noted", noted)
	}
	return false
}

func ledgerKey(session uint64, kind byte, number uint64) string {
	return string(binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, session), kind), number))
}

// storeInLedger writes a note, or deletes it. A full store gets none: that would hold up the PUBREL. s.mu is held.
func (s *session) storeInLedger(kind byte, number uint64, value []byte) {
	if s.backlog == nil || s.ended || value != nil && s.server.storeRefuses() {
		return
	}
	tx, ok := s.changing().(NoteTx)
	if !ok {
		return
	}
	if x := s.ledger; !x.stored && kind != headNote {
		s.storeInLedger(headNote, 0, asJSON(&x.ledgerHead))
	}
	s.ledger.stored = true
	tx.PutNote(ledgersNotebook, Note{Key: ledgerKey(s.backlog.number, kind, number), Value: value})
}

// identitiesIn is the inverse of what noteHad stores.
func identitiesIn(b []byte) []identity {
	all := make([]identity, len(b)/8)
	for i := range all {
		all[i] = identity(binary.BigEndian.Uint64(b[8*i:]))
	}
	return all
}

// loadLedgers reads those of an earlier run, and deletes those whose sessions have ended.
func (m *Members) loadLedgers() {
	var sess *session
	ended := make(map[uint64]struct{})
	err := m.server.Notebook(ledgersNotebook).Range("", "", func(key string, value []byte) bool {
		if len(key) != len(ledgerKey(0, 0, 0)) {
			return true
		}
		number, kind := binary.BigEndian.Uint64([]byte(key)), key[8]
		if head := new(ledgerHead); kind == headNote && json.Unmarshal(value, head) == nil {
			sess = m.server.registry.find(head.ClientID)
		}
		if sess != nil && sess.backlog != nil && sess.backlog.number == number {
			sess.loadLedgerNote(kind, value)
		} else {
			ended[number] = struct{}{}
		}
		return true
	})
	if err != nil {
		m.server.log.Error("cannot read which messages clients got while a member was away: they may get them twice", "err", err)
	}
	for number := range ended {
		tx := m.server.options.Store.Begin()
		if notes, ok := tx.(NoteTx); ok {
			deleteLedger(notes, number, true)
		}
		m.server.commitLazily(tx)
	}
}

func (s *session) loadLedgerNote(kind byte, value []byte) {
	s.mu.Lock()
	defer s.unlock()
	x := s.ledger
	if x == nil {
		x = s.openLedger(false)
	}
	switch x.stored = true; kind {
	case headNote:
		_ = json.Unmarshal(value, &x.ledgerHead) // it was read once before
	case hadNote:
		for _, id := range identitiesIn(value) {
			s.enterHad(id)
		}
	case flowNote:
		if f := new(flow); json.Unmarshal(value, f) == nil {
			x.flows = append(x.flows, f)
		}
	}
}
