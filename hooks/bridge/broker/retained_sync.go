package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
)

// Unless Options.OfflineQueue is QueueAll, each connection begins with the local retained messages. One that the remote
// broker never had is sent. Any other may have been replaced there, so it is held back, and sent only if a short
// subscription to its topic finds no retained message. The callers of this file's methods hold Target.mu, except
// where a method takes it.

const (
	// A lookup asks for at most so many topics and bytes of topic names.
	maxLookupTopics, maxLookupBytes = 500, 32 << 10
	// lookupInterval is how often a lookup's progress is checked.
	lookupInterval = 50 * time.Millisecond
	// lookupQuietTime without a retained message ends a lookup, because MQTT does not mark the last one.
	lookupQuietTime = time.Second
	// maxFailedLookups is how many lookups in a row may lose their connection. Some brokers refuse a subscription that way.
	maxFailedLookups = 3
)

// retainedSync is a connection's state for this file.
type retainedSync struct {
	held     map[string]*outbound // by remote topic
	waiting  []string             // topics to look up
	missing  []string             // topics to send
	replaced map[digest]digest    // the recorded payloads before the first inbound message on each topic

	lookup        []string // the topics that are being looked up
	awaitsAck     bool     // a SUBSCRIBE or UNSUBSCRIBE with unsubscribeID is unanswered
	barrier       int      // the number of the PINGREQ that follows the lookup's SUBACK; 0 before that
	lastFound     time.Time
	lastRetained  time.Time
	unconfirmed   map[string]unconfirmed // by remote topic
	confirmations int                    // the number of the last PINGREQ that was sent for these
}

// unconfirmed is a retained message that was sent at QoS 0. The answer to a later PINGREQ shows that it has arrived.
type unconfirmed struct {
	payload  digest
	pingreqs int
}

func newRetainedSync() retainedSync {
	return retainedSync{held: make(map[string]*outbound), replaced: make(map[digest]digest), unconfirmed: make(map[string]unconfirmed)}
}

// recordKey includes the address, because two addresses may be different brokers, and the local name of an inbound
// topic, because a value is new under another prefix.
func (t *Target) recordKey(addrIndex int, topic string) digest {
	if p, local := find(t.in, topic); p != nil && local != topic {
		topic += "\x00" + local
	}
	return digestOf([]byte(t.servers[addrIndex].Address + "\x00" + topic))
}

// markSuperseded records that the remote broker lacks the local value of a topic. It does not need t.mu.
func (t *Target) markSuperseded(topic string) {
	for i := range t.servers {
		t.records.supersede(t.recordKey(i, topic))
	}
}

// needsRecord reports whether an outbound message changes the record of its topic.
func (t *Target) needsRecord(f *outbound) bool {
	if !f.message.Retain || f.outdated {
		return false
	}
	in, _ := find(t.in, f.topic)
	return in != nil && t.offline != nil || t.o.OfflineQueue != QueueAll
}

// supersedeRetained records that a topic has a new local value.
func (t *Target) supersedeRetained(c *conn, f *outbound) {
	if !t.needsRecord(f) {
		return
	}
	if c.subscribing != nil || len(c.replay.granted) > 0 {
		key := t.recordKey(c.addrIndex, f.topic)
		if record, _ := t.records.get(key); record.session != c.session {
			t.addFormerValue(key, record.payload)
		}
		if f.conn != nil { // an earlier connection may have delivered it
			t.addFormerValue(key, digestOf(f.message.Payload))
		}
	}
	if !f.message.At.IsZero() {
		t.markSuperseded(f.topic)
	}
	delete(c.sync.held, f.topic)
	delete(c.sync.unconfirmed, f.topic)
}

// rememberRetained records a message that was acknowledged, or else written at QoS 0.
func (t *Target) rememberRetained(c *conn, f *outbound, acknowledged bool) {
	switch {
	case !t.needsRecord(f) || t.outbox.retained[f.topic] != f:
	case len(f.message.Payload) == 0:
		t.records.remove(t.recordKey(c.addrIndex, f.topic))
	case acknowledged:
		t.records.put(t.recordKey(c.addrIndex, f.topic), retainedRecord{payload: digestOf(f.message.Payload), session: c.session})
	case len(c.sync.unconfirmed) < maxRetainedRecords:
		c.sync.unconfirmed[f.topic] = unconfirmed{digestOf(f.message.Payload), c.pingreqs}
		c.requestConfirmation()
	}
}

func (c *conn) requestConfirmation() {
	if len(c.sync.unconfirmed) > 0 && c.sync.confirmations <= c.pingresps {
		c.sync.confirmations = c.sendPingreq()
	}
}

// confirmRetained records the QoS 0 messages that precede the PINGREQ that was just answered.
func (t *Target) confirmRetained(c *conn) {
	for topic, u := range c.sync.unconfirmed {
		if u.pingreqs < c.pingresps {
			t.records.put(t.recordKey(c.addrIndex, topic), retainedRecord{payload: u.payload, session: c.session})
			delete(c.sync.unconfirmed, topic)
		}
	}
	c.requestConfirmation()
}

// receiveRetained records that a remote topic has a value, and reports whether the message must be discarded as the
// replay of an outdated value. local is the packet to publish here, or nil.
func (t *Target) receiveRetained(c *conn, pk, local *packets.Publish) (discard bool) {
	key, payload := t.recordKey(c.addrIndex, pk.Topic), digestOf(pk.Payload)
	t.mu.Lock()
	defer t.mu.Unlock()
	s, replayed := &c.sync, c.trackReplayed(key, pk)
	if s.lastRetained = time.Now(); s.held[pk.Topic] != nil {
		s.lastFound, replayed = s.lastRetained, true
		delete(s.held, pk.Topic)
	}
	record, known := t.records.get(key)
	discard = replayed && t.offline != nil && local != nil && len(pk.Payload) > 0 && t.isOutdated(c, local, topicValue{key, payload})
	former := discard && t.records.isFormer(topicValue{key, payload})
	if discard && c.mayRepeatReplay() { // it may be redelivered after the local value was sent
		t.addFormerValue(key, payload)
	}
	if local == nil || former || discard && record.superseded {
		if record.session = c.session; known {
			t.records.put(key, record)
		}
		return discard
	}
	if _, ok := s.replaced[key]; t.o.OfflineQueue != QueueAll && known && !record.superseded && !ok && len(s.replaced) < maxRetainedRecords {
		s.replaced[key] = record.payload // that value may still be in the bridge's queue
	}
	if p, _ := find(t.out, local.Topic); p != nil && len(pk.Payload) > 0 {
		t.records.put(key, retainedRecord{payload: payload, session: c.session})
	} else {
		t.records.remove(key)
	}
	return discard
}

// holdRetained reports whether m is one of the retained messages that begin a connection, and the remote broker has had
// it before. If that broker may have lost it, it schedules a lookup.
func (t *Target) holdRetained(m *bridge.Message, topic string, qos byte) bool {
	if t.o.OfflineQueue == QueueAll || !m.Retain || !m.At.IsZero() || t.outbox.retained[topic] != nil {
		return false
	}
	c := t.conn
	key, payload := t.recordKey(c.addrIndex, topic), digestOf(m.Payload)
	record, _ := t.records.get(key)
	in, _ := find(t.in, topic)
	switch {
	case c.sync.replaced[key] == payload:
		return true
	case record.payload != payload, record.superseded:
		return false
	case record.session == c.session, in != nil && c.sessionPresent && !c.session.lacksRetained:
		return true
	case !c.retain || t.failedLookups >= maxFailedLookups:
		return false
	case t.o.NoUnsubscribe && in == nil: // the lookup would end with UNSUBSCRIBE
		return false
	}
	own := &bridge.Message{Event: m.Event, ClientID: m.ClientID, Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: true, Properties: m.Properties}
	c.sync.held[topic] = &outbound{message: own, done: func(error) {}, topic: topic, qos: qos, queuedAt: time.Now(), risky: isRisky(topic, &m.Properties)}
	c.sync.waiting = append(c.sync.waiting, topic)
	return true
}

func (t *Target) hasLookups(c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(c.sync.waiting)+len(c.sync.lookup)+len(c.replay.granted) > 0
}

// advanceLookup starts the next lookup, or ends the current one.
func (t *Target) advanceLookup(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &c.sync
	switch {
	case s.awaitsAck || c.subscribing != nil:
	case len(s.lookup) == 0 && len(c.replay.granted) > 0: // the replay may make it unnecessary
	case len(s.lookup) == 0:
		t.startLookup(c)
	case s.barrier == 0:
		s.barrier, s.lastFound, s.lastRetained = c.sendPingreq(), time.Now(), time.Now()
	case c.pingresps < s.barrier || c.busy.Load() && time.Since(s.lastFound) < t.o.Timeout:
	case time.Since(s.lastRetained) >= lookupQuietTime, time.Since(s.lastFound) >= t.o.Timeout,
		!slices.ContainsFunc(s.lookup, func(topic string) bool { return s.held[topic] != nil }):
		s.missing, s.lookup, s.barrier, t.failedLookups = append(s.missing, s.lookup...), nil, 0, 0
		c.unsubscribe(c.session.lookupFilters)
		t.proceed()
	}
}

func (t *Target) startLookup(c *conn) {
	s, pk := &c.sync, &packets.Subscribe{PacketID: unsubscribeID}
	const header, perTopic = 8, 3 // bytes in a SUBSCRIBE
	room := min(cmp.Or(c.maxPacketSize, maxLookupBytes), maxLookupBytes) - header
	for len(s.waiting) > 0 && len(s.lookup) < maxLookupTopics {
		topic := s.waiting[0]
		if s.held[topic] == nil {
			s.waiting = s.waiting[1:]
			continue
		}
		if room -= len(topic) + perTopic; room < 0 && len(s.lookup) > 0 {
			break
		}
		s.waiting, s.lookup = s.waiting[1:], append(s.lookup, topic)
		// The replay for a wildcard may be truncated or absent, so only an exact filter makes the subscription unnecessary.
		if t.o.NoUnsubscribe || slices.ContainsFunc(t.in, func(p mapping) bool { return p.share == "" && p.filter == topic }) {
			continue
		}
		sub := packets.Subscription{Filter: topic, RetainAsPublished: true, NoLocal: true}
		if in, _ := find(t.in, topic); in != nil {
			sub.QoS = in.qos
		}
		pk.Subscriptions, c.session.lookupFilters = append(pk.Subscriptions, sub), append(c.session.lookupFilters, topic)
	}
	if len(pk.Subscriptions) > 0 {
		s.awaitsAck = true
		c.append(pk)
	}
}

// handleLookupAck processes the SUBACK or UNSUBACK for unsubscribeID. A refused subscription finds no value.
func (t *Target) handleLookupAck(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.sync.awaitsAck = false; len(c.sync.lookup) == 0 {
		c.session.lookupFilters = nil
	}
}

// abandonLookups records what a closed connection has left unfinished.
func (t *Target) abandonLookups(c *conn, err error) {
	for topic, u := range c.sync.unconfirmed {
		t.addFormerValue(t.recordKey(c.addrIndex, topic), u.payload)
	}
	if hungUp(err) && c.sync.awaitsAck && len(c.sync.lookup) > 0 {
		t.failedLookups++
		c.session.lookupFilters = nil
	}
}

// sendMissing sends the held messages that the remote broker lacks, as far as flow control allows.
func (t *Target) sendMissing() {
	for t.conn != nil && len(t.conn.sync.missing) > 0 && !t.closed && t.hasRoom() && len(t.outbox.free) > 0 {
		s := &t.conn.sync
		f := s.held[s.missing[0]]
		if s.missing = s.missing[1:]; f == nil {
			continue
		}
		t.outbox.count++
		f.seq = t.outbox.count
		t.outbox.put(f)
		t.outbox.trackRetained(f)
		t.transmit(f)
	}
}
