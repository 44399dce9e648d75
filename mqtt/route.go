package mqtt

import (
	"errors"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// Routing takes a PUBLISH to its receivers, entirely on the publisher's goroutine:
//
//  1. router.lookup returns the topic's route: the matching subscriptions, merged into one receiver per
//     session. Each router caches its routes until the topic index changes (route_topic.go).
//  2. publisher.distribute authorizes the message and runs the hooks, and publisher.fanOut handles admission,
//     retention and history (publish.go).
//  3. publication.route visits each receiver. QoS 0 goes straight to the outbound buffer of a connected
//     client. QoS 1 and 2 go through its session, which sends or queues the message. Shared subscriptions
//     and collectors have their own steps.
//  4. The caller commits what the receivers added to the router's transaction (store_commit.go), and flushes
//     the connections it touched (outbound.go).
//
// A publication lives on the stack and points into the read buffer, so QoS 0 needs no allocation. It is
// copied into a Message, once for all receivers, only if it must outlive the call.

// router delivers the publications of one goroutine to their receivers. It holds no per-publication state.
type router struct {
	// Valid for the lifetime of the router.
	server        *Server
	self          *session  // the publisher, for No Local; nil if none
	shard         uint32    // selects the shard of the statistics counters
	count         uint32    // PUBLISH packets seen, for sampling
	lastTimestamp time.Time // timestamp of the last publication, as reported to collectors

	last       *route // last and routes cache the routes of recent topics, see lookup
	spare      *route // empty; memory for the next route
	routes     map[string]*route
	routeBytes int // approximate memory of routes
	overflows  int // routes that did not fit since the cache was last cleared
	matched    []*subscription

	collectorScratch collectorScratch // reused for each publication
	writerTicket     uint64           // not 0 from retain until finishRetain

	// Valid until the next flush.
	now          instant // arrival time of the last read, 0 if unknown
	touched      []*Client
	traffic      traffic
	tally        watchTally
	hasBorrowers bool             // receivers' buffers point into the read buffer, so flush before reusing it
	copies       map[*byte][]byte // copies of large borrowed payloads, keyed by their first byte

	timedTurn *socket.Turn // gets the time spent in hooks; nil unless the event loop asks for it

	fedBacklog bool          // its reader is throttled after this batch; see needsSlowerPublisher
	draining   *awaitedQueue // see requestDrain

	// Valid until the next commit.
	txn *txBuilder

	wrote bool // it has committed since the last call of pauseAfterWrite
}

// publication is the state of one PUBLISH while it is routed. Its byte slices point into the packet;
// asMessage makes a copy that can outlive it.
type publication struct {
	router *router // the router that delivers it
	from   *Client // the publisher

	// As sent by the publisher. The acknowledgement uses these, whatever hooks change.
	packetID uint16
	sentQoS  byte
	repeated bool          // a retransmission of a message that could not be stored, but reached some receivers
	dup      bool          // the DUP flag: receivers may have been sent an earlier copy
	groups   []*shareGroup // shared subscriptions whose subscriber already got it from memory

	// As delivered to the receivers.
	qos         byte
	retain      bool
	durability  Durability // for QoS 1 and 2, which may have to be stored before they are sent
	topic       string     // safe to keep
	payload     []byte
	properties  []byte // forwarded, encoded
	originID    string
	expires     instant
	historyTime seqTime // 0 if no history records it
	message     *Message
	queued      *Message // the copy for durable queues, if that must expire sooner

	// frame is the packet's original encoding, if QoS 0 receivers with protocol version frameOf and namespace
	// frameIn can be sent the same bytes; otherwise nil.
	frame   []byte
	frameIn *Namespace
	frameOf packets.Version

	// How it is handled.
	sampled         bool        // it is timed for the statistics
	admitted        bool        // it passed admit, so it can no longer be rejected
	mustQueue       bool        // nobody can send it again, so a lossless queue does not reject it
	withinQuota     bool        // it passed its tenant's queue quota
	inBatch         bool        // it is published by Batch.Publish
	unrecorded      bool        // its tenant's history is full
	due             bool        // it is a delayed message, which can be postponed
	needsNoStore    bool        // it is a delayed message that writes nothing to the store
	storeFull       bool        // it is a delayed message, and the store is full
	isMove          bool        // it is being moved from another session's queue
	unlimited       bool        // it is being moved to or from a consumer group, so no limit applies
	inReadBuffer    bool        // the payload is in the read buffer, and stays valid until the next flush
	borrowThreshold int         // minimum size for borrowing the payload; 0 disables borrowing
	tally           *watchTally // nil if its topic is not watched

	outcomes *arrivalOutcomes // nil unless its outcomes are collected

	mayRepublish, hasRepublishes bool // see republishInline
}

// route delivers the publication to all receivers of a route, and returns their number. The caller flushes.
func (pub *publication) route(rt *route) int {
	r, n := pub.router, 0
	pub.setBorrowThreshold(len(rt.receivers))
	if pub.qos > 0 && r.server.outcomes.isActive() {
		pub.beginOutcomes()
	}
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
		pub.withhold(s)
	}
	if r.txn != nil && len(r.txn.refs) > 0 {
		pub.enqueue()
	}
	if rt.collectors != nil {
		n += pub.collect(rt)
	}
	if pub.outcomes != nil {
		pub.finishOutcomes(rt)
	}
	return n
}

// enqueue adds the message to the transaction, for the receivers that have added references.
func (pub *publication) enqueue() {
	r := pub.router
	epoch := r.server.epoch.id
	if pub.dup {
		epoch = retransmittedID
	}
	r.txn.enqueueWithSeq(r.server, pub.stored(), queuedSeq(epoch))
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
			pub.countReceiver(rc.session, qos)
			return
		}
		qos = replayQoS(pub.qos, rc.qos)
	}
	if rc.group != nil {
		pub.recordGroupDelivery(rc.group, rc.session, qos)
	}
	pub.countReceiver(rc.session, qos)
	if qos > 0 {
		if rc.group == nil && pub.outcomes == nil && rc.session.sendZeroCopy(pub, rc, qos, retain) {
			return
		}
		rc.session.deliver(pub, delivery{msg: pub.asMessageFor(rc.session), subscriptionIDs: rc.subscriptionIDs, qos: qos, retain: retain, group: rc.group, storeFirst: pub.storeFirst(r.server, qos), receivedAt: r.now})
		return
	}
	c := rc.session.online.Load()
	if c != nil && rc.session.mayBypass(pub.retain) {
		if pub.retain {
			c.kept().confirmRetainedAfter(confirmDelivered)
		}
		pub.sendQoS0(c, rc, retain)
		return
	}
	if c != nil || r.server.current.Load().Capabilities.QueueQoS0Messages || rc.session.awaitsResume() { // [MQTT-4.6.0-5]
		if pub.retain {
			c.kept().confirmRetainedAfter(confirmDelivered)
		}
		pub.queueQoS0(rc, retain)
		return
	}
	pub.dropFor(rc.session, DropNotConnected)
}

// size returns the accounted size that the publication has as a Message.
func (pub *publication) size() int64 { return messageSize(pub.topic, pub.payload, pub.properties) }

// asMessage returns the publication as a Message, which is allocated on first use.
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

// asMessageFor returns the publication as a Message for s. For a client's durable session, its expiry is
// capped at MaximumDurableQueueAge.
func (pub *publication) asMessageFor(s *session) *Message {
	m, age := pub.asMessage(), s.server.current.Load().Capabilities.MaximumDurableQueueAge
	if age == 0 || !s.durable() || s.collector != nil {
		return m
	}
	if pub.queued == nil {
		pub.queued = m
		if until := s.server.clock.After(age); m.expires == 0 || until < m.expires {
			shorter := *m
			shorter.expires = until
			pub.queued = &shorter
		}
	}
	return pub.queued
}

// stored returns the Message to write to the stored queues.
func (pub *publication) stored() *Message {
	if pub.queued != nil {
		return pub.queued
	}
	return pub.asMessage()
}

// storeFirst reports whether a delivery of this QoS must be stored before it is sent.
func (pub *publication) storeFirst(s *Server, qos byte) bool {
	return pub.durability != DurabilityNone && (qos == 2 || s.repair.down.Load() || s.repair.wasFull.Load())
}

// sendQoS0 appends a QoS 0 message to a connection's outbound buffer, if that has room.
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
	if o.pending > r.server.memory.pendingLimit() && !c.isExempt(o.pending) {
		o.mu.Unlock()
		pub.overflowQoS0(rc, retain)
		return
	}
	if pub.frame != nil && pub.frameOf == c.frameVersion && pub.frameIn == c.ns && !retain && len(rc.subscriptionIDs) == 0 &&
		o.aliases.maximum == 0 && (c.maximumPacketSize == 0 || len(pub.frame) <= int(c.maximumPacketSize)) {
		if !pub.mayBorrow(len(pub.frame)) || !c.borrowLocked(r, o.buf, pub.frame) {
			o.setBufferLocked(append(o.growLocked(len(pub.frame)), pub.frame...))
		}
		o.messages++
		o.recordSampleLocked(pub.sample())
		r.traffic.countOut(0, len(pub.frame))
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
	if c.ns != nil && !c.ns.localize(&out) {
		pub.countDropped(DropNotAuthorized, rc.session)
		return
	}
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

// sendQoS0Observed is the slow path of sendQoS0, for hooks that observe sent or dropped packets.
func (pub *publication) sendQoS0Observed(c *Client, rc *receiver, retain bool) {
	r, set := pub.router, c.hooks()
	full := pub.outgoing(rc.subscriptionIDs, retain, r.server.clock)
	out := full
	if c.ns != nil && !c.ns.localize(&out) {
		pub.countDropped(DropNotAuthorized, rc.session)
		return
	}
	if c.refusesSize(&out) {
		pub.countDropped(DropTooLarge, rc.session)
		c.notifyDropped(set, full.packet(), DropTooLarge)
		return
	}
	if c.isBufferFull() {
		pub.overflowQoS0(rc, retain)
		return
	}
	var err error
	if set.wantsSent() {
		err = c.appendDelivery(out.packet(), pub.topic, rc.group != nil)
	} else if !c.appendPublish(&out, nil) {
		err = errOutboundClosed
	}
	if errors.Is(err, errPassOn) {
		pub.deliverShared(rc.group)
		return
	}
	if rc.session.countQoS0(err); err != nil {
		pub.tally.countDropped()
		c.notifyDropped(set, full.packet(), unsentReason(err))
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

func (c *Client) isBufferFull() bool {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.out.pending > c.server.memory.pendingLimit() && !c.isExempt(c.out.pending)
}

// deliverShared delivers the publication to one subscriber of a shared subscription.
func (pub *publication) deliverShared(g *shareGroup) bool {
	if q := g.queue.Load(); q != nil {
		pub.deliverToGroup(q)
		return true
	}
	m := g.pick(pub, pub.originID, pub.topic, pub.qos, candidates{size: pub.size()})
	if m == nil {
		pub.countDropped(DropNoMember, nil)
		return false
	}
	pub.tally.countRouted(pub, m.qos)
	pub.deliver(&receiver{session: m.session, group: g, qos: m.qos, retainAsPublished: m.retainAsPublished, subscriptionIDs: m.ids()})
	m.scheduleRedistribution(pub.qos, pub.topic)
	return true
}

// recordGroupDelivery records a shared subscription whose subscriber gets a QoS 2 message from memory, in
// case the publisher retransmits it. qos is that of the delivery.
func (pub *publication) recordGroupDelivery(g *shareGroup, subscriber *session, qos byte) {
	stored := qos > 0 && subscriber.backlog != nil
	if self := pub.router.self; pub.sentQoS == 2 && !stored && self != nil && self.backlog != nil {
		pub.groups = append(pub.groups, g)
	}
}

// redispatch passes a message that one subscriber of a shared subscription could not complete to another
// [MQTT-4.8.2-6]. A durable session sends it only after it is stored there.
func (pub *publication) redispatch(g *shareGroup, d delivery, among candidates) (taken bool) {
	r, s := pub.router, pub.router.server
	if q := g.queue.Load(); q != nil {
		return pub.moveToGroup(q, &d, notDead, "")
	}
	among.size = d.msg.size()
	m := g.pick(pub, d.msg.Origin, d.msg.Topic, d.msg.QoS, among)
	if m == nil || d.msg.expired(s.clock.Now()) {
		return false
	}
	qos := min(d.msg.QoS, m.qos)
	pub.recordGroupDelivery(g, m.session, qos)
	waits := (qos == 2 || d.storeFirst) && s.current.Load().Durability != DurabilityNone
	m.session.deliver(pub, delivery{msg: d.msg, subscriptionIDs: m.ids(), qos: qos, retain: d.msg.Retain && m.retainAsPublished, group: g, storeFirst: waits, receivedAt: d.arrivalTime()})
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

// withhold drops the publication for a session whose ACL denies it.
func (pub *publication) withhold(s *session) {
	s.server.stats.reports.addWithheld(s, pub.topic, pub.qos)
	pub.dropFor(s, DropNotAuthorized)
}

// dropFor drops the publication for one session, and notifies hooks.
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
