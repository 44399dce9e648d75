package mqtt

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// retained holds the retained message of each topic [MQTT-3.3.1-5].
type retained struct {
	server *Server
	mu     sync.RWMutex
	tree   topicTree
	seq    uint64
	bytes  atomic.Int64 // total size of all messages; changed under mu
	usage  usage.Totals // nil without tenants

	nonSystem atomic.Int64 // number of messages outside $SYS; changed under mu

	loadedTimes map[uint64]int64 // StoredBody.PublishedAt by sequence number; changed only by load

	writers   retainedWriters
	downloads topics.Index[*replacedValues, *replacedValues] // by filter; changed under a read lock of mu
}

// retainedMessage is the retained message of one topic. From seq, a cursor can tell whether the message
// existed when its subscription was created, and whether it is still current.
type retainedMessage struct {
	message  *Message
	seq      atomic.Uint64 // seqRemoved once it is replaced or cleared
	deadline *clock.Timer  // nil if it does not expire
	server   *Server
}

// seqRemoved is the seq of a message that is no longer retained. It is later than every cursor.
const seqRemoved = math.MaxUint64

// retain stores the message as its topic's retained message, if the limits allow it. It returns the
// receivers to route it to: to, or an updated route if subscriptions have changed since rt was looked up.
// Unless it fails, the caller routes the message and then calls finishRetain.
func (p *publisher) retain(set *hookSet, rt, to *route, pub *publication, pk *packets.Publish) (*route, error) {
	s, c := p.server, p.client
	fits, err := p.checkRetainedLimits(pub)
	if err != nil {
		return nil, err
	}
	p.writerTicket = s.retained.writers.enter(pub.topic, set.writerWait())
	if !fits {
		p.clearOutdated(set, pub, pk)
		return to, nil
	}
	result, seq := s.retained.set(pub.asMessage(), p.changes(pk.Topic))
	for _, notify := range set.onRetainMessage {
		notify(c, pk, result)
	}
	// Subscriptions created before the message was retained expect it from the publisher.
	if now := p.lookupBefore(pk.Topic, seq); now != rt {
		to = p.selected(set, now, pk)
	}
	return to, nil
}

// checkRetainedLimits reports whether pub may be retained, and counts it as dropped if not. An error rejects the whole message.
func (p *publisher) checkRetainedLimits(pub *publication) (bool, error) {
	s, c := p.server, p.client
	t := c.tenantOf(pub.topic)
	if err := t.checkRetained(c, pub.asMessage()); err != nil {
		if pub.mayRejectForQuota() && !t.Deleted() {
			return false, err
		}
		s.stats.drop(DropTenantQuota, c.session.Load())
		return false, nil
	}
	if limit := s.retained.exceededLimit(pub); limit != "" {
		s.stats.drop(DropNotRetained, c.session.Load())
		if s.limitedInfo.allows() {
			s.log.Info("message not retained: limit reached", "key", limit, "client_id", c.clientID, "topic", pub.topic)
		}
		return false, nil
	}
	fits := s.memory.mayRetain(pub.asMessage(), t)
	if !fits && t != nil && t.exempts(c, pub.topic) {
		fits = s.memory.mayRetain(pub.asMessage(), nil)
	}
	if !fits {
		if pub.getsReasonCode() {
			return false, t.markLimit(errNoRoomRetained)
		}
		s.stats.drop(DropNotRetained, c.session.Load())
		if s.limitedInfo.allows() {
			s.log.Info("message not retained: not enough memory in the budget", "client_id", c.clientID, "topic", pub.topic)
		}
		return false, nil
	}
	return true, nil
}

// clearOutdated deletes the retained message that pub would have replaced, which must not pass for the current value.
func (p *publisher) clearOutdated(set *hookSet, pub *publication, pk *packets.Publish) {
	if p.server.retained.sizeOf(pub.topic) == 0 {
		return
	}
	m, deletion := *pub.asMessage(), *pk
	m.Payload, deletion.Payload = nil, nil
	result, _ := p.server.retained.set(&m, p.changes(pk.Topic))
	for _, notify := range set.onRetainMessage {
		notify(p.client, &deletion, result)
	}
}

// exceededLimit returns the name of the linnet option that keeps a message from being retained, or "".
func (r *retained) exceededLimit(pub *publication) string {
	switch c := &r.server.current.Load().Capabilities; {
	case len(pub.payload) == 0 || isSystemTopic(pub.topic):
	case c.MaximumRetainedPayloadSize > 0 && len(pub.payload) > c.MaximumRetainedPayloadSize:
		return "capabilities.maximum_retained_payload_size"
	case c.MaximumRetainedMessages > 0 && r.nonSystem.Load() >= int64(c.MaximumRetainedMessages) && r.sizeOf(pub.topic) == 0:
		return "capabilities.maximum_retained_messages"
	}
	return ""
}

// getsReasonCode reports whether the publisher learns of a rejection.
func (pub *publication) getsReasonCode() bool {
	c := pub.from
	return c.inline || c.version == packets.V5 && pub.sentQoS > 0 && !c.Ending() // a closing client publishes only its Will
}

// set stores m as the retained message of its topic, or clears it if the payload is empty [MQTT-3.3.1-6]
// [MQTT-3.3.1-7]. The result is as for OnRetainMessage: 1 stored, -1 cleared, 0 nothing to clear. seq is that
// of a stored message, and otherwise 0.
//
// The change is committed to the store; changes, if not nil, receives the result.
func (r *retained) set(m *Message, changes *storeChanges) (result int64, seq uint64) {
	if len(m.Payload) == 0 {
		return r.clear(m.Topic, changes), 0
	}
	if lifetime := r.server.current.Load().Capabilities.DefaultRetainedExpiry; lifetime > 0 && m.expires == 0 && !isSystemTopic(m.Topic) {
		m = new(*m) // queued copies do not expire
		m.expires = r.server.clock.After(lifetime)
	}
	return r.put(m, r.server.clock.WallNow(), func(seq uint64) { r.store(m, seq, changes) })
}

// put inserts a message with a payload. store is called under the lock, so that commits are in order.
func (r *retained) put(m *Message, published time.Time, store func(seq uint64)) (result int64, seq uint64) {
	entry := &retainedMessage{message: m, server: r.server}
	if m.expires != 0 {
		entry.deadline = &clock.Timer{Owner: entry}
	}
	r.mu.Lock()
	r.seq = nextRetainedSeq(r.seq, published)
	seq = r.seq
	entry.seq.Store(seq)
	old := r.tree.put(entry)
	r.handToDownloads(old, m)
	r.countLocked(m.Topic, old, entry)
	store(seq)
	r.mu.Unlock()
	old.invalidate()
	if entry.deadline != nil {
		r.server.deadlines.Set(entry.deadline, m.expires)
	}
	return 1, seq
}

// load inserts a message from the store unless it has expired. It is fastest if topics arrive nearly in
// order.
func (r *retained) load(from *StoredBody) (expired bool) {
	both := new(struct { // one allocation, since there may be millions
		entry   retainedMessage
		message Message
	})
	entry, m := &both.entry, &both.message
	r.server.readStored(m, from)
	entry.message, entry.server = m, r.server
	if m.expires != 0 {
		if m.expired(r.server.clock.Now()) {
			return true
		}
		entry.deadline = &clock.Timer{Owner: entry}
	}
	seq := max(1, from.Seq) // a message without a sequence number predates all subscriptions
	entry.seq.Store(seq)
	r.mu.Lock()
	r.seq = max(r.seq, seq)
	if from.PublishedAt != 0 {
		if r.loadedTimes == nil {
			r.loadedTimes = make(map[uint64]int64)
		}
		r.loadedTimes[seq] = from.PublishedAt
	}
	old := r.tree.append(entry)
	r.countLocked(m.Topic, old, entry)
	r.mu.Unlock()
	old.invalidate()
	if entry.deadline != nil {
		r.server.deadlines.Set(entry.deadline, m.expires)
	}
	return false
}

func (r *retained) clear(topic string, changes *storeChanges) int64 {
	r.mu.Lock()
	old := r.tree.delete(topic)
	r.countLocked(topic, old, nil)
	r.deleteStored(topic, changes) // even if old is nil: an earlier deletion may have failed
	r.mu.Unlock()
	if old == nil {
		return 0
	}
	old.invalidate()
	return -1
}

// store commits a retained message with its sequence number. r.mu is held.
func (r *retained) store(m *Message, seq uint64, changes *storeChanges) {
	s := r.server
	if s.options.Store == nil || isSystemTopic(m.Topic) {
		return
	}
	tx, body := s.options.Store.Begin(), s.storedBody(m)
	body.Seq = seq
	tx.Retain(&body)
	r.commit(tx, m.Topic, changes)
}

// deleteStored deletes a retained message from the store. r.mu is held.
func (r *retained) deleteStored(topic string, changes *storeChanges) {
	if r.server.options.Store == nil || isSystemTopic(topic) {
		return
	}
	tx := r.server.options.Store.Begin()
	tx.Unretain(topic)
	r.commit(tx, topic, changes)
}

func (r *retained) commit(tx StoreTx, topic string, changes *storeChanges) {
	r.server.commitChange(tx, changes, func() { r.server.repair.addTopic(topic) })
}

// invalidate marks a message as replaced or cleared, for the cursors that have already fetched it; e may be nil.
func (e *retainedMessage) invalidate() {
	if e == nil {
		return
	}
	e.seq.Store(seqRemoved)
	if e.deadline != nil {
		e.server.deadlines.Retire(e.deadline)
	}
}

// Expire removes the message if it is still its topic's retained message.
func (e *retainedMessage) Expire(instant) {
	r := &e.server.retained
	topic := e.message.Topic
	r.mu.Lock()
	gone := r.tree.get(topic) == e
	if gone {
		r.tree.delete(topic)
		r.countLocked(topic, e, nil)
		r.deleteStored(topic, nil)
	}
	r.mu.Unlock()
	if notify := e.server.hooks.Load().onRetainedExpired; gone && notify != nil {
		e.server.spawn(func() { // hooks must not block the timer goroutine
			for _, f := range notify {
				f(topic)
			}
		})
	}
}

// size returns the message's accounted size; e may be nil.
func (e *retainedMessage) size() int64 {
	if e == nil {
		return 0
	}
	return e.message.size()
}

// sizeOf is the size of a topic's message, 0 if there is none.
func (r *retained) sizeOf(topic string) int64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.tree.get(topic).size()
}

// countLocked records that next has replaced old. Either may be nil.
func (r *retained) countLocked(topic string, old, next *retainedMessage) {
	switch {
	case isSystemTopic(topic):
	case old == nil && next != nil:
		r.nonSystem.Add(1)
	case old != nil && next == nil:
		r.nonSystem.Add(-1)
	}
	bytes := next.size() - old.size()
	r.bytes.Add(bytes)
	r.usage.Add(topic, bytes)
}

// usageOf returns the size of a tenant's messages.
func (r *retained) usageOf(tenant string) int64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.usage.Of(tenant)
}

func (r *retained) count() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.tree.len
}

// each calls f for what a cursor finds, in order, until f returns false. No
// lock is held during a call.
func (r *retained) each(cur *retainedCursor, f func(*Message) bool) {
	for {
		m, done := cur.take(r, r.server.clock.Now())
		if done || (m != nil && !f(m)) {
			return
		}
	}
}
