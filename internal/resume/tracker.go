package resume

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/packets"
)

const (
	// MaxConnect limits the CONNECT of a connection that is kept.
	MaxConnect = 15 << 10
	// maxPacket is the size of the largest packet that is copied, and maxCopied limits all copies of one connection.
	maxPacket = 64 << 10
	maxCopied = 1 << 20
	// maxFlows limits the unfinished exchanges in each direction. There are only that many packet identifiers.
	maxFlows = 1 << 16

	dupFlag    = 1 << 3
	retainFlag = 1
)

// Budget limits the copies of unanswered packets that the Trackers of a node hold, in bytes.
type Budget struct {
	Limit int64
	used  atomic.Int64
}

// Used returns the size of the copies.
func (b *Budget) Used() int64 { return b.used.Load() }

func (b *Budget) reserve(n int) bool {
	if b.used.Add(int64(n)) <= b.Limit {
		return true
	}
	b.used.Add(-int64(n))
	return false
}

// Tracker follows the packets of a connection, and records what the client itself would need in order to reconnect: its
// CONNECT, its Topic Aliases, its unanswered packets, and the identifiers of its unfinished deliveries. It gives up on
// anything that it does not understand. Its methods may be called concurrently, and do nothing if it is nil.
type Tracker struct {
	budget *Budget

	mu       sync.Mutex
	version  packets.Version
	accepted bool   // a CONNACK has followed the ticket
	stopped  bool   // it has given up, or was closed
	copied   int32  // the size of the copies in requests and aliases
	connect  string // unlike a slice, it keeps a Tracker within 192 bytes
	ticket   []byte

	// The client's retained messages with QoS 0 for the current leader, and how many of them that has stored.
	retained, stored uint32

	in, out    splitter
	requests   []request
	deliveries []Flow
	aliases    map[uint16][]byte
}

// request is a packet of the client that has not been answered.
type request struct {
	answer         Flow
	packet         []byte // nil if there was no room for a copy
	retainedBefore uint32 // Tracker.retained when it was sent
}

// NewTracker returns a Tracker for a new connection. The caller must call Close.
func NewTracker(b *Budget) *Tracker { return &Tracker{budget: b} }

// Close releases the Tracker's memory, and reports whether the connection had a ticket.
func (t *Tracker) Close() (hadTicket bool) {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopLocked()
	return t.accepted
}

func (t *Tracker) stopLocked() {
	t.release(int(t.copied))
	t.stopped, t.in, t.out = true, splitter{}, splitter{}
	t.connect, t.ticket, t.requests, t.deliveries, t.aliases = "", nil, nil, nil, nil
}

func (t *Tracker) reserve(n int) bool {
	if int(t.copied)+n > maxCopied || !t.budget.reserve(n) {
		return false
	}
	t.copied += int32(n)
	return true
}

func (t *Tracker) release(n int) {
	t.copied -= int32(n)
	t.budget.used.Add(-int64(n))
}

// SetTicket records the leader's ticket.
func (t *Tracker) SetTicket(ticket []byte) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stopped {
		t.ticket = append(t.ticket[:0], ticket...)
	}
}

// FromClient follows the next bytes from the client.
func (t *Tracker) FromClient(b []byte) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stopped && !t.in.split(b, func(packet) int { return maxPacket }, t.clientPacket) {
		t.stopLocked()
	}
}

// ToClient follows the next bytes from the leader.
func (t *Tracker) ToClient(b []byte) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stopped && !t.out.split(b, throughPacketID, t.leaderPacket) {
		t.stopLocked()
	}
}

// throughPacketID returns the offset at which the packet identifier ends.
func throughPacketID(p packet) int {
	switch {
	case p.kind() != packets.TypePublish:
		return p.header + 2
	case p.qos() == 0:
		return p.header
	}
	return p.header + p.topicEnd() + 2
}

func (t *Tracker) clientPacket(p packet) (ok bool) {
	kind, id := p.kind(), uint16At(p.body(), 0)
	if (t.connect == "") != (kind == packets.TypeConnect) {
		return false
	}
	switch kind {
	case packets.TypeConnect:
		at := 2 + int(id) // the protocol name has a length prefix
		if p.size > MaxConnect || at >= len(p.body()) {
			return false
		}
		t.connect, t.version = string(p.bytes), packets.Version(p.body()[at]&0x7f) // bridges set the highest bit
	case packets.TypePublish:
		return t.clientPublish(p)
	case packets.TypePuback, packets.TypePubrec, packets.TypePubcomp:
		i := slices.Index(t.deliveries, NewFlow(kind, id))
		if refused := len(p.body()) > 2 && packets.Code(p.body()[2]).Failed(); i >= 0 && kind == packets.TypePubrec && !refused {
			t.deliveries[i] = NewFlow(packets.TypePubrel, id)
		} else if i >= 0 {
			t.deliveries = removeAt(t.deliveries, i)
		}
	case packets.TypeSubscribe:
		return t.await(NewFlow(packets.TypeSuback, id), t.withRetained(p))
	case packets.TypePubrel, packets.TypeUnsubscribe, packets.TypePingreq:
		return t.await(NewFlow(kind+1, id), p) // each is answered by the next type
	case packets.TypeDisconnect:
		return t.await(0, p) // it is never answered
	default: // AUTH cannot be repeated
		return false
	}
	return true
}

func (t *Tracker) clientPublish(p packet) (ok bool) {
	body, end := p.body(), p.topicEnd()
	properties := end + 2*int(min(p.qos(), 1))
	if p.qos() > 2 || properties > len(body) {
		return false
	}
	if hasProperties := properties < len(body) && body[properties] != 0; t.version == packets.V5 && hasProperties {
		var all packets.Properties
		if _, err := all.Decode(body[properties:], packets.TypePublish); err != nil {
			return false
		}
		if all.TopicAlias != 0 && !t.resolveAlias(&p, all.TopicAlias, body[2:end]) {
			return false
		}
	}
	if p.qos() == 0 && p.bytes[0]&retainFlag != 0 {
		t.retained++
	}
	return p.qos() == 0 || t.await(NewFlow(packets.TypePublish+packets.Type(p.qos()), uint16At(body, end)), p)
}

// resolveAlias records a Topic Alias. It replaces a packet that may be repeated by one without the alias, which may
// stand for another topic by then.
func (t *Tracker) resolveAlias(p *packet, alias uint16, topic []byte) (ok bool) {
	if old := t.aliases[alias]; len(topic) > 0 && !bytes.Equal(old, topic) {
		if t.release(len(old)); !t.reserve(len(topic)) {
			return false
		}
		if t.aliases == nil {
			t.aliases = make(map[uint16][]byte)
		}
		t.aliases[alias] = bytes.Clone(topic)
	}
	if p.qos() == 0 || len(p.bytes) < p.size {
		return true
	}
	var pk packets.Publish
	if pk.Decode(p.bytes[0]&15, p.body(), t.version) != nil {
		return false
	}
	pk.Topic = string(t.aliases[alias])
	pk.Properties.Unset(packets.PropTopicAlias)
	plain, err := pk.Append(nil, t.version)
	if err == nil {
		*p = packet{bytes: plain, size: len(plain)}
	}
	return err == nil
}

// withRetained returns a SUBSCRIBE that asks for retained messages even if the subscription exists. The last leader may
// have stored the subscription without sending them.
func (t *Tracker) withRetained(p packet) packet {
	if t.version != packets.V5 {
		return p
	}
	decoded, _ := packets.Decode(p.bytes[0], p.body(), t.version) // the leader rejects a malformed packet
	pk, ok := decoded.(*packets.Subscribe)
	if !ok || len(p.bytes) < p.size {
		return p
	}
	for i := range pk.Subscriptions {
		pk.Subscriptions[i].RetainHandling &^= 1
	}
	b, err := pk.Append(nil, t.version)
	if err != nil {
		return p
	}
	return packet{bytes: b, size: len(b)}
}

// await records a packet until it is answered.
func (t *Tracker) await(answer Flow, p packet) (ok bool) {
	r := request{answer: answer, retainedBefore: t.retained}
	if len(p.bytes) == p.size && t.reserve(p.size) {
		if r.packet = bytes.Clone(p.bytes); p.kind() == packets.TypePublish {
			r.packet[0] |= dupFlag
		}
	}
	t.requests = append(t.requests, r)
	return len(t.requests) <= maxFlows
}

func (t *Tracker) leaderPacket(p packet) (ok bool) {
	kind, id := p.kind(), uint16At(p.body(), 0)
	switch kind {
	case packets.TypeConnack:
		t.accepted = t.accepted || t.ticket != nil
		return t.accepted
	case packets.TypePublish:
		if p.qos() > 0 {
			t.recordDelivery(p.qos(), uint16At(p.body(), p.topicEnd()), p.bytes[0]&dupFlag != 0)
		}
	case packets.TypePubrel:
		completing := NewFlow(packets.TypePubcomp, id)
		if i := slices.IndexFunc(t.deliveries, func(f Flow) bool { return f.ID() == id }); i >= 0 {
			t.deliveries[i] = completing
		} else { // the message was sent on an earlier connection
			t.deliveries = append(t.deliveries, completing)
		}
	case packets.TypeDisconnect, packets.TypeAuth:
		return false
	default:
		if i := slices.IndexFunc(t.requests, func(r request) bool { return r.answer == NewFlow(kind, id) }); i >= 0 {
			t.release(len(t.requests[i].packet))
			t.requests = removeAt(t.requests, i)
		}
	}
	return len(t.deliveries) <= maxFlows
}

func (t *Tracker) recordDelivery(qos byte, id uint16, dup bool) {
	if !dup || !slices.ContainsFunc(t.deliveries, func(f Flow) bool { return f.ID() == id }) {
		t.deliveries = append(t.deliveries, NewFlow(packets.TypePublish+packets.Type(qos), id))
	}
}

// removeAt is cheap for the first element, which is the usual case, and frees an empty list.
func removeAt[T any](list []T, i int) []T {
	if len(list) == 1 {
		return nil
	}
	copy(list[1:], list[:i])
	clear(list[:1])
	return list[1:]
}

// Check returns the Reason why the connection cannot be resumed in its current state, or nil.
func (t *Tracker) Check() error {
	if t == nil {
		return NotEligible
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !t.accepted:
		return NotEligible
	case t.out.skip > 0 || t.out.partial != nil:
		return PartialPacket
	case t.stopped || t.in.skip > 0 || slices.ContainsFunc(t.requests, func(r request) bool { return r.packet == nil }):
		return Unrecorded
	}
	return nil
}

// SetStored records the count of Stream.ReportStored.
func (t *Tracker) SetStored(count uint32) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stored = count
}

// CheckFinal is Check for a connection whose leader will report nothing more. If a retained message may be lost, only
// a reconnect makes the client publish it again. Repeating it here could deliver it twice, or replace a newer one.
func (t *Tracker) CheckFinal() error {
	if err := t.Check(); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stored != t.retained || slices.ContainsFunc(t.requests, t.mayBeOutdated) {
		return Unstored
	}
	return nil
}

// mayBeOutdated reports whether repeating a request could replace a later retained message with QoS 0.
func (t *Tracker) mayBeOutdated(r request) bool {
	isRetained := len(r.packet) > 0 && packets.Type(r.packet[0]>>4) == packets.TypePublish && r.packet[0]&retainFlag != 0
	return isRetained && r.retainedBefore != t.retained
}

// IsIdle reports whether the connection has no unfinished exchange.
func (t *Tracker) IsIdle() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.requests) == 0 && len(t.deliveries) == 0
}

// Resume returns the request for the next leader, and the input to repeat once that has accepted it. CheckFinal must have
// returned nil.
func (t *Tracker) Resume() (r *Request, repeat []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.retained, t.stored = 0, 0
	r = &Request{Ticket: bytes.Clone(t.ticket), Connect: []byte(t.connect), Aliases: maps.Clone(t.aliases), Deliveries: slices.Clone(t.deliveries)}
	for i, unanswered := range t.requests {
		t.requests[i].retainedBefore = 0
		repeat = append(repeat, unanswered.packet...)
	}
	return r, append(repeat, t.in.partial...)
}
