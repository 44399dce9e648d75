package mqtt

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// router carries publications from one goroutine to their receivers. It holds no
// per-publication state.
type router struct {
	// For as long as the goroutine publishes.
	server        *Server
	self          *session  // the publisher, for No Local; nil if none
	shard         uint32    // of the counters
	count         uint32    // PUBLISHes
	lastTimestamp time.Time // arrival time of the last publication, as reported to collectors

	last       *route // routes of the topics it saw, see lookup
	routes     map[string]*route
	routeBytes int // bytes of routes
	matched    []*subscription

	collectorScratch collectorScratch // used again for each publication

	// Until the next flush.
	now          instant // arrival time of the last read, 0 if unknown
	touched      []*Client
	traffic      traffic
	tally        watchTally
	hasBorrowers bool             // the queues of receivers refer to what was read: flush before it changes
	copies       map[*byte][]byte // of large payloads that were lent, by their first byte

	builders *batchBuilder // the first of its convoys, nil if it has none
	ackGroup *ackGroup     // that still takes riders, nil if none does
	wall     int64         // wallNow, for leases
	wallAt   instant       // the value of now for which that was read

	// Until the next commit.
	txn *txBuilder
}

// publication is one PUBLISH on its way through the router: the per-publication state, created
// anew each time. Its byte slices are views into the packet; asMessage makes the copy that may
// outlive it.
type publication struct {
	router *router // that carries it
	from   *Client // the publisher

	// What the publisher sent, which is what gets acknowledged, however hooks change it.
	packetID uint16
	sentQoS  byte
	repeated bool          // a resend of one that could not be stored but that others received
	groups   []*shareGroup // shared subscriptions that already have it: a member got it from memory

	// What the receivers get.
	qos         byte
	retain      bool
	durability  Durability // of QoS 1 and 2, which may have to be stored before they are sent
	topic       string     // may be kept
	payload     []byte
	properties  []byte // forwarded, encoded
	originID    string
	expires     instant
	historyTime seqTime // 0 if no history keeps it
	message     *Message
	queued      *Message // the queued copy, if that must expire sooner

	// frame is the packet's own encoding if a QoS 0 receiver of frameOf gets the
	// very same bytes; otherwise nil.
	frame   []byte
	frameOf packets.Version

	// How it is carried.
	sampled         bool        // it is measured
	admitted        bool        // it found room, so its publisher is not refused any more
	due             bool        // it was delayed, and can wait longer
	needsNoStore    bool        // it is due, and needs no store
	storeFull       bool        // it is due while nothing can be stored
	isMove          bool        // it leaves the queue of a session
	inReadBuffer    bool        // the payload is where it was read, and stays there until the next flush
	borrowThreshold int         // the size at which it is lent, 0 if it is not
	tally           *watchTally // nil if its topic is not watched

	mayRepublish, hasRepublishes bool // see republishInline

	// Among members.
	arrived        bool      // it came by a link
	mayPassThrough bool      // its acknowledgement can wait for a ride
	ackSlot        ackSlot   // in that ride
	toMembers      *route    // of its topic, if it is forwarded to them
	retained       versionID // with which it was, else 0
}

// route sends the publication to everyone who subscribes to its topic and
// returns their number. The caller flushes.
func (pub *publication) route(rt *route) int {
	r, n := pub.router, 0
	pub.setBorrowThreshold(len(rt.receivers))
	for i := range rt.receivers {
		rc := &rt.receivers[i]
		if pub.hadEarlierCopy(rc) {
			n++
			continue
		}
		r.traffic.matched++
		switch {
		case rc.session != nil:
			pub.deliver(rc)
			n++
		case rc.group != nil:
			if pub.deliverShared(rc.group) {
				n++
			}
		default:
			r.traffic.completed++
			rc.inline.deliver(pub)
			n++
		}
	}
	for _, s := range rt.denied {
		r.traffic.matched++
		pub.dropFor(s, DropNotAuthorized)
	}
	if pub.toMembers != nil {
		n += pub.forward(rt)
	}
	if r.txn != nil && len(r.txn.refs) > 0 {
		r.txn.enqueue(r.server, pub.stored())
	}
	if rt.collectors != nil {
		n += pub.collect(rt)
	}
	return n
}

// hadEarlierCopy reports whether a receiver already got an earlier copy of the message.
func (pub *publication) hadEarlierCopy(rc *receiver) bool {
	switch {
	case !pub.repeated:
		return false
	case rc.group != nil:
		return slices.Contains(pub.groups, rc.group)
	}
	return rc.session == nil || rc.session.backlog == nil || rc.qos == 0 || pub.qos == 0 && !rc.session.collector.keepsQoS0()
}

// deliver sends the publication to one session.
func (pub *publication) deliver(rc *receiver) {
	r := pub.router
	qos := min(pub.qos, rc.qos) // [MQTT-3.8.4-8]
	retain := pub.retain && rc.retainAsPublished
	if rc.replay != nil && pub.historyTime != 0 {
		if rc.replay.intercept(rc.session, pub) {
			return
		}
		qos = replayQoS(pub.qos, rc.qos)
	}
	if rc.group != nil {
		pub.recordGroupDelivery(rc.group, rc.session, qos)
		r.beforeUnbatched(rc.session.peer)
	}
	if qos > 0 {
		if rc.group == nil && rc.session.sendZeroCopy(pub, rc, qos, retain) {
			return
		}
		rc.session.deliver(pub, delivery{msg: pub.asMessageFor(rc.session), subscriptionIDs: rc.subscriptionIDs, qos: qos, retain: retain, group: rc.group, storeFirst: pub.storeFirst(r.server, qos), receivedAt: r.now})
		return
	}
	c := rc.session.online.Load()
	if c != nil && !rc.session.qos0Waits.Load() {
		pub.sendQoS0(c, rc, retain)
		return
	}
	if c != nil || r.server.options.Capabilities.QueueQoS0Messages { // [MQTT-4.6.0-5]
		rc.session.deliver(pub, delivery{msg: pub.asMessage(), subscriptionIDs: rc.subscriptionIDs, retain: retain, receivedAt: r.now})
		return
	}
	pub.dropFor(rc.session, DropNotConnected)
}

// size is that of the Message that keeps it.
func (pub *publication) size() int64 { return messageSize(pub.topic, pub.payload, pub.properties) }

// asMessage returns the publication as a Message, made once.
func (pub *publication) asMessage() *Message {
	if pub.message != nil {
		return pub.message
	}
	n := len(pub.payload)
	m, b := newMessage(n + len(pub.properties))
	b = append(append(b, pub.payload...), pub.properties...)
	m.Topic, m.Payload, m.QoS, m.Retain, m.Origin = pub.topic, b[:n:n], pub.qos, pub.retain, pub.originID
	m.properties, m.expires = b[n:], pub.expires
	pub.message = m
	return m
}

// asMessageFor returns the publication as a Message for s. In the durable session of a client it
// expires after MaximumDurableQueueAge at the latest.
func (pub *publication) asMessageFor(s *session) *Message {
	m, age := pub.asMessage(), s.server.options.Capabilities.MaximumDurableQueueAge
	if age == 0 || !s.durable() || s.collector != nil || s.peer != nil {
		return m
	}
	if pub.queued == nil {
		pub.queued = m
		if until := s.server.clock.after(age); m.expires == 0 || until < m.expires {
			shorter := *m
			shorter.expires = until
			pub.queued = &shorter
		}
	}
	return pub.queued
}

// stored returns what the store keeps of the publication in queues.
func (pub *publication) stored() *Message {
	if pub.queued != nil {
		return pub.queued
	}
	return pub.asMessage()
}

// storeFirst reports whether a delivery of this QoS must be stored before it is sent.
func (pub *publication) storeFirst(s *Server, qos byte) bool {
	return pub.durability != DurabilityNone && (qos == 2 || s.repair.down.Load())
}

// sendQoS0 appends a QoS 0 message to a connection's outbound queue, or drops
// it if the connection does not read fast enough.
func (pub *publication) sendQoS0(c *Client, rc *receiver, retain bool) {
	if set := c.hooks(); set.wantsSent() || set.onPublishDropped != nil {
		pub.sendQoS0Observed(c, rc, retain)
		return
	}
	r, o := pub.router, &c.out
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		pub.countDropped(DropNotConnected, rc.session)
		return
	}
	if o.pending > r.server.pendingLimit() {
		o.mu.Unlock()
		pub.countDropped(DropSlowConnection, rc.session)
		return
	}
	if pub.frame != nil && pub.frameOf == c.frameVersion && !retain && len(rc.subscriptionIDs) == 0 &&
		o.aliases.maximum == 0 && (c.maximumPacketSize == 0 || len(pub.frame) <= int(c.maximumPacketSize)) {
		if !pub.mayBorrow(len(pub.frame)) || !c.borrowLocked(r, o.buf, pub.frame) {
			o.setBufferLocked(append(o.growLocked(len(pub.frame)), pub.frame...))
		}
		o.messages++
		o.recordSampleLocked(pub.sample())
		r.traffic.countOut(c, 0, len(pub.frame))
		r.touchAndUnlock(c)
		return
	}
	if pub.isPlainFor(c, rc.subscriptionIDs) {
		pub.appendPlainLocked(c, 0, retain, 0)
		o.recordSampleLocked(pub.sample())
		r.touchAndUnlock(c)
		return
	}
	o.mu.Unlock()
	out := pub.outgoing(rc.subscriptionIDs, retain, r.server.clock)
	if c.refusesSize(&out) {
		pub.countDropped(DropTooLarge, rc.session)
		return
	}
	out.sample = pub.sample()
	if !c.appendPublish(&out, pub) {
		pub.countDropped(DropNotConnected, rc.session)
	}
	r.flushIfLarge(c)
}

// sendQoS0Observed is sendQoS0 with hooks that see packets leave.
func (pub *publication) sendQoS0Observed(c *Client, rc *receiver, retain bool) {
	r, set := pub.router, c.hooks()
	out := pub.outgoing(rc.subscriptionIDs, retain, r.server.clock)
	if reason, dropped := c.wouldDrop(&out); dropped {
		pub.countDropped(reason, rc.session)
		c.notifyDropped(set, out.packet(), reason)
		return
	}
	var err error
	if set.wantsSent() {
		err = c.appendPacket(out.packet())
	} else if !c.appendPublish(&out, nil) {
		err = errOutboundClosed
	}
	if rc.session.countQoS0(err); err != nil {
		pub.tally.countDropped()
		c.notifyDropped(set, out.packet(), unsentReason(err))
	}
	r.flushIfLarge(c)
}

func (c *Client) notifyDropped(set *hookSet, pk *packets.Publish, reason DropReason) {
	var err error
	defer c.closeOnPanic(&err)
	for _, notify := range set.onPublishDropped {
		notify(c, pk, reason)
	}
}

func (c *Client) wouldDrop(out *outgoing) (DropReason, bool) {
	c.out.mu.Lock()
	pending := c.out.pending
	c.out.mu.Unlock()
	switch {
	case pending > c.server.pendingLimit():
		return DropSlowConnection, true
	case c.refusesSize(out):
		return DropTooLarge, true
	}
	return 0, false
}

// deliverShared gives the publication to one member of a shared subscription.
func (pub *publication) deliverShared(g *shareGroup) bool {
	m := g.pick(pub, pub.originID, pub.topic, pub.qos, candidates{size: pub.size()})
	if m == nil {
		pub.countDropped(DropNoMember, nil)
		return false
	}
	pub.tally.countRouted(pub, m.qos)
	pub.deliver(&receiver{session: m.session, group: g, qos: m.qos, retainAsPublished: m.retainAsPublished, subscriptionIDs: m.idsFor(pub.originID)})
	m.scheduleRedistribution(pub.qos, pub.topic)
	return true
}

// recordGroupDelivery notes a shared subscription whose member gets a QoS 2 message from memory,
// in case the publisher sends it again. qos is that of the delivery.
func (pub *publication) recordGroupDelivery(g *shareGroup, member *session, qos byte) {
	stored := qos > 0 && member.backlog != nil
	if self := pub.router.self; pub.sentQoS == 2 && !stored && self != nil && self.backlog != nil {
		pub.groups = append(pub.groups, g)
	}
}

// redispatch gives a message that a member of a shared subscription could not
// complete to another member [MQTT-4.8.2-6]. A queued message reaches a durable
// session once it is stored there.
func (pub *publication) redispatch(g *shareGroup, d delivery, among candidates) (taken bool) {
	r, s := pub.router, pub.router.server
	among.size = d.msg.size()
	m := g.pick(pub, d.msg.Origin, d.msg.Topic, d.msg.QoS, among)
	if m == nil || d.msg.expired(s.clock.now()) {
		return false
	}
	qos := min(d.msg.QoS, m.qos)
	pub.recordGroupDelivery(g, m.session, qos)
	r.beforeUnbatched(m.session.peer)
	waits := (qos == 2 || d.storeFirst) && s.options.Durability != DurabilityNone
	m.session.deliver(pub, delivery{msg: d.msg, subscriptionIDs: m.idsFor(d.msg.Origin), qos: qos, retain: d.msg.Retain && m.retainAsPublished, group: g, storeFirst: waits, receivedAt: d.arrivalTime()})
	m.scheduleRedistribution(qos, d.msg.Topic)
	if r.txn != nil && len(r.txn.refs) > 0 {
		r.txn.enqueue(s, d.msg)
	}
	return true
}

// countDropped counts a delivery to owner that is dropped immediately.
func (pub *publication) countDropped(reason DropReason, owner *session) {
	pub.tally.countDropped()
	pub.router.server.stats.undelivered(reason, 1, owner)
}

// dropFor drops the publication for a session that does not get to see it.
func (pub *publication) dropFor(s *session, reason DropReason) {
	pub.countDropped(reason, s)
	if s.server.hooks.Load().onPublishDropped == nil {
		return
	}
	s.mu.Lock()
	defer s.unlock()
	if s.hooks().onPublishDropped != nil {
		s.notifyDropped(delivery{msg: pub.asMessage()}, reason)
	}
}
