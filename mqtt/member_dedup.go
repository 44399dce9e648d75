package mqtt

import (
	"encoding/binary"
	"encoding/json"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/mqtt/internal/migration"
	"github.com/linnetmq/linnet/packets"
)

// While a client may have two sessions, both may receive the same message, and a merge may move a message
// twice. Each session therefore keeps a dedup set of the QoS 1 and 2 messages that the client has
// acknowledged, and neither queues nor sends those again.

const (
	// maximumDedupEntries limits the keys in all dedup sets of a member. QoS 1 messages are added only up to
	// half of it, to leave room for QoS 2.
	maximumDedupEntries = 8_000_000
	// dedupNotebook stores the dedup sets of stored sessions. A record's key is the session's number, the
	// record's kind, and a number that distinguishes records of that kind.
	dedupNotebook = "members/ledgers"
)

// The kinds of records in dedupNotebook.
const (
	headerRecord = iota // a dedupHeader as JSON
	ackedRecord         // dedup keys; the record's key ends with the first
	flowRecord          // a flow as JSON; the record's key ends with its Order
)

// dedupKey is the same for all copies of a message, at all members. It is 0 for a message without an ID: QoS
// 0, or QoS 1 published while there was no session conflict.
type dedupKey uint64

// assignID sets the ID that the message has in queues. If id is 0, it picks a random one.
func (pub *publication) assignID(version linkproto.VersionID) {
	if retained := pub.asMessage(); retained.versionID() != 0 {
		queued := *retained
		pub.message = &queued
	}
	if version == 0 {
		version = linkproto.RandomID()
	}
	pub.message.setVersionID(version)
}

// messageID returns the ID of the delivery's message. A session may legitimately receive a message again
// through a shared subscription or as a retained message, so those deliveries get a different ID or none.
func (d *delivery) messageID() linkproto.VersionID {
	version := d.msg.versionID()
	switch {
	case d.qos == 0 || d.fromRetained || version == 0:
		return 0
	case d.group != nil:
		return version ^ linkproto.VersionID(d.group.id)
	}
	return version
}

// dedupKey combines the ID with the topic, because the retained messages of two topics may have the same
// version.
func (d *delivery) dedupKey() dedupKey {
	version := d.messageID()
	if version == 0 {
		return 0
	}
	return dedupKey(linkproto.Mix(linkproto.Hash(d.msg.Topic)+uint64(version)) | 1)
}

// dedupSet is the deduplication state of a session that is provisional or the target of a merge. It is
// guarded by session.mu.
type dedupSet struct {
	dedupHeader
	session      *session
	acked        map[dedupKey]struct{} // messages for which PUBACK or PUBREC has arrived
	sending      map[dedupKey]uint16   // packet identifiers of the messages that await one
	flows        []*flow               // imported from the provisional session, in order
	lastPacketAt instant               // time of the client's last packet on an earlier connection
	stored       bool                  // the header is in the store
	unrecorded   migration.ExtraRoom   // acknowledged messages that are not in acked, and may arrive again

	// Only for a target session; see closeDedupSetIfDone.
	barrier   uint64 // the last barrier sent when a provisional session was last reported
	quiescent bool   // everything that the provisional sessions held has arrived
	until     uint64 // no duplicate has this sequence number or a later one; 0 if unknown
}

type dedupHeader struct {
	ClientID   string `json:"client_id"`
	Owner      string `json:"owner,omitempty"`
	IsTarget   bool   `json:"heir,omitempty"`
	TransferID uint64 `json:"bequest,omitempty"` // the last in-flight state that was imported

	Extra migration.ExtraRoom `json:"extra,omitzero"`
}

// raise returns the session's queue limits plus the extra room of a merge.
func (set *dedupSet) raise(limits queueLimits) queueLimits {
	sum := set.Extra
	sum.Add(limits.messages, limits.bytes)
	limits.messages, limits.bytes = sum.Messages, sum.Bytes
	return limits
}

// enableDedup gives the session a dedup set, if the session is durable.
func (s *session) enableDedup(asTarget bool) {
	s.mu.Lock()
	defer s.unlock()
	if s.durable() && !s.ended {
		s.openDedupSet(asTarget)
	}
}

// openDedupSet returns the session's dedup set, creating it if necessary. As with pendingChanges, entries
// from before the session had an owner are discarded. s.mu is held.
func (s *session) openDedupSet(asTarget bool) *dedupSet {
	m, x := s.server.members, s.dedup
	if x == nil {
		x = &dedupSet{session: s, dedupHeader: dedupHeader{ClientID: s.clientID, Owner: s.username}, lastPacketAt: s.disconnectedAt}
		s.dedup = x
		s.window.all(x.trackSending)
	}
	if x.Owner != s.username {
		s.dedup.clear()
		x.Owner = s.username
	}
	m.dedupSets.add(s)
	if asTarget {
		x.IsTarget, x.barrier, x.quiescent, x.until = true, m.coordinator.LastBarrier(), false, 0
	}
	return x
}

// clear removes all keys and flows, in memory and in the store. session.mu is held.
func (set *dedupSet) clear() {
	s := set.session
	if set.stored {
		if tx, ok := s.lockedTx().(NoteTx); ok {
			deleteDedupRecords(tx, s.backlog.sessionID, len(set.acked)+len(set.flows) > 0)
		}
	}
	s.server.members.dedupSets.entries.Add(-int64(len(set.acked)))
	set.acked, set.flows, set.stored = nil, nil, false
}

// deleteDedupRecords deletes a session's records. It avoids a range deletion if there is only the header,
// which is the case for every client that acknowledged nothing.
func deleteDedupRecords(tx NoteTx, session uint64, hasMore bool) {
	if hasMore {
		tx.DeleteNotes(dedupNotebook, dedupRecordKey(session, headerRecord, 0), dedupRecordKey(session+1, headerRecord, 0))
	} else {
		tx.PutNote(dedupNotebook, Note{Key: dedupRecordKey(session, headerRecord, 0)})
	}
}

func (set *dedupSet) trackSending(d *delivery) {
	if id := d.dedupKey(); id != 0 && (d.state == awaitAck || d.state == unsent) {
		if set.sending == nil {
			set.sending = make(map[dedupKey]uint16)
		}
		set.sending[id] = d.packetID
	}
}

// skipDuplicate completes a delivery that is about to be sent if the client has its message or is receiving
// it, and reports whether it did. session.mu is held.
func (set *dedupSet) skipDuplicate(c *Client, d *delivery, dup bool) bool {
	s := set.session
	id := d.dedupKey()
	if id == 0 {
		return false
	}
	if _, acked := set.acked[id]; !acked {
		if first := s.window.find(set.sending[id]); first == nil || first == d || first.dedupKey() != id {
			set.trackSending(d)
			return false
		}
	}
	if dup && d.qos == 2 { // the client may hold the packet identifier until it gets a PUBREL
		s.advanceLocked(c, packets.TypePubrec, d.packetID, packets.CodeSuccess)
		return true
	}
	s.withdrawUnsent(d)
	s.tally.completed++
	return true
}

// skipAcked completes a new delivery without queuing it if the client has acknowledged its message, and
// reports whether it did. session.mu is held.
func (set *dedupSet) skipAcked(d *delivery) bool {
	if _, acked := set.acked[d.dedupKey()]; !acked || d.group != nil { // a shared subscription's message may be moving between queues
		return false
	}
	set.session.tally.completed++
	return true
}

// recordAck records the PUBACK or PUBREC for a delivery. session.mu is held.
func (set *dedupSet) recordAck(d *delivery) {
	id := d.dedupKey()
	if delete(set.sending, id); id != 0 && (d.qos == 2 || set.hasRoom(maximumDedupEntries/2)) {
		set.add(id)
	}
	if _, acked := set.acked[id]; !acked && !d.fromRetained {
		set.unrecorded.Add(1, d.msg.size())
	}
}

// add adds keys to the dedup set, and stores them in the same transaction as the acknowledgment.
// session.mu is held.
func (set *dedupSet) add(all ...dedupKey) {
	var added []byte
	for _, id := range all {
		if delete(set.sending, id); set.insert(id) {
			added = binary.BigEndian.AppendUint64(added, uint64(id))
		}
	}
	if added != nil {
		set.store(ackedRecord, binary.BigEndian.Uint64(added), added)
	}
}

// insert adds a key in memory, and reports whether it was new and there was room for it. session.mu is held.
func (set *dedupSet) insert(id dedupKey) bool {
	server := set.session.server
	if _, known := set.acked[id]; known || id == 0 || !set.hasRoom(maximumDedupEntries) {
		return false
	}
	if set.acked == nil {
		set.acked = make(map[dedupKey]struct{})
	}
	set.acked[id] = struct{}{}
	server.members.dedupSets.entries.Add(1)
	return true
}

// hasRoom reports whether all dedup sets together are below a limit, and logs a warning if they are not.
func (set *dedupSet) hasRoom(limit int64) bool {
	s := set.session
	server := s.server
	entries := server.members.dedupSets.entries.Load()
	if entries < limit && !server.memory.tight.Load() {
		return true
	}
	if server.limitedWarnings.allows() {
		server.log.Warn("deduplication set full while a member is unreachable; clients with a session there may receive duplicates",
			"client_id", s.clientID, "noted", entries)
	}
	return false
}

func dedupRecordKey(session uint64, kind byte, number uint64) string {
	return string(binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, session), kind), number))
}

// store writes a record, or deletes it if value is nil. Nothing is written to a full store,
// because that would hold up the PUBREL. session.mu is held.
func (set *dedupSet) store(kind byte, number uint64, value []byte) {
	s := set.session
	if s.backlog == nil || s.ended || value != nil && s.server.storeRefuses() {
		return
	}
	tx, ok := s.lockedTx().(NoteTx)
	if !ok {
		return
	}
	if !set.stored && kind != headerRecord {
		set.store(headerRecord, 0, asJSON(&set.dedupHeader))
	}
	set.stored = true
	tx.PutNote(dedupNotebook, Note{Key: dedupRecordKey(s.backlog.sessionID, kind, number), Value: value})
}

// decodeDedupKeys decodes the keys that add stores.
func decodeDedupKeys(b []byte) []dedupKey {
	all := make([]dedupKey, len(b)/8)
	for i := range all {
		all[i] = dedupKey(binary.BigEndian.Uint64(b[8*i:]))
	}
	return all
}

// asJSON encodes one of the plain structs that dedup sets store.
func asJSON(v any) []byte {
	b, _ := json.Marshal(v) // cannot fail for strings and numbers
	return b
}
