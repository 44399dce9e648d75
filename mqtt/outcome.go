package mqtt

import (
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// An outcome is queued for its collectors in one commit with its cause, so a crash leaves both or neither:
//
//   - If the message never enters a backlog, that is the publisher's commit (arrivalOutcomes).
//   - Otherwise it is the commit that removes the message from the store (outcome_writer.go). Until then the delivery is
//     "leaving": gone for its session, but restored by a crash.

// Outcomes selects the outcomes that a [Collector] receives.
//
// An outcome is a copy of a message without its expiry, whose first User Properties are [OutcomeEventProperty],
// [OutcomeReceiverProperty] and [OutcomeReasonProperty]. Its [Collected] has the time of the outcome, and no Username.
// Each delivery of a QoS 1 or 2 message to a client, or to a collector with ToBroker, has at least one when it leaves the
// session, within the limits of the collector's queue and of the store. For a stored session, that also holds across crashes.
type Outcomes byte

const (
	// OutcomeAcknowledged means that the client has sent a successful PUBACK or PUBREC.
	OutcomeAcknowledged Outcomes = 1 << iota
	// OutcomeDropped means that the message was discarded without an acknowledgment, or had no subscriber. A queued
	// message for which a collector wants this outcome is dropped within seconds of its expiry.
	OutcomeDropped
)

const (
	// OutcomeEventProperty has the value "acknowledged" or "dropped".
	OutcomeEventProperty = "linnet-event"
	// OutcomeReceiverProperty has the subscriber's ClientID, or "" if there is none or the receiver is a bridge.
	OutcomeReceiverProperty = "linnet-receiver"
	// OutcomeReasonProperty has the name of a [DropReason], "no_subscriber", "bridged", "qos0_subscriber" if the
	// receiver has subscribed with QoS 0, or "purged_sent" for PurgeResult.MayHaveArrived. It is "" for an acknowledged message.
	OutcomeReasonProperty = "linnet-reason"
)

// The reasons that are not the name of a DropReason.
const (
	reasonNoSubscriber = "no_subscriber"
	reasonQoS0         = "qos0_subscriber"
	reasonPurgedSent   = "purged_sent"
	reasonBridged      = "bridged"
)

// messageOutcome is what became of a message for one receiver.
type messageOutcome struct {
	msg        *Message // nil if it must be read from the store
	receiver   string   // see session.receiverID
	reason     string   // "" if it was acknowledged
	at         time.Time
	collectors []outcomeCollector

	ofEarlierTenant bool // see EarlierTenantProperty

	// For the outcomeWriter.
	source      durableDelivery // the zero value if the delivery is not in a backlog
	size        int64           // what it adds to outcomeWriter.bytes
	wasInFlight bool            // its QoS 2 flow was in progress at the commit
}

// outcomeCollector is a collector of outcomes, with the options under which a message has matched.
type outcomeCollector struct {
	collector *Collector
	options   *CollectorOptions
}

// ignores reports whether a session does not count as a receiver for the collector.
func (c outcomeCollector) ignores(receiver string) bool {
	return receiver != "" && slices.Contains(c.options.Observers, receiver)
}

// isBridge reports whether a result of session.receiverID is that of a collector with ToBroker.
func isBridge(receiver string) bool { return strings.HasPrefix(receiver, CollectorPrefix) }

// outcomeIndex holds the filters of the collectors of outcomes. It is immutable.
type outcomeIndex struct {
	filters filterIndex[string, outcomeCollector]
	// dropFilters has the filters of the collectors that want OutcomeDropped, and dropObservers their observers. Both are sorted.
	dropFilters, dropObservers []string
}

// indexOutcomes rebuilds the outcomeIndex. collectors.mu is held.
func (cs *collectors) indexOutcomes() {
	index := &outcomeIndex{filters: new(topics.Index[string, outcomeCollector])}
	for clientID, c := range cs.byID {
		if o := c.options.Load(); o != nil && o.Outcomes != 0 {
			for _, filter := range o.Filters {
				index.filters.Put(filter, clientID, outcomeCollector{c, o})
			}
			if o.Outcomes&OutcomeDropped != 0 {
				index.dropFilters, index.dropObservers = append(index.dropFilters, o.Filters...), append(index.dropObservers, o.Observers...)
			}
		}
	}
	if index.filters.Len() == 0 {
		cs.server.outcomes.index.Store(nil)
		return
	}
	slices.Sort(index.dropFilters)
	slices.Sort(index.dropObservers)
	old := cs.server.outcomes.index.Swap(index)
	isSame := old != nil && slices.Equal(old.dropFilters, index.dropFilters) && slices.Equal(old.dropObservers, index.dropObservers)
	if !isSame && len(index.dropFilters) > 0 {
		cs.server.expirer.rebuild()
	}
}

// match returns the collectors that want one of these outcomes of a message for a receiver, which may be "". None gets
// those of its own messages. index may be nil.
func (index *outcomeIndex) match(topic, origin, receiver string, wanted Outcomes) []outcomeCollector {
	if index == nil {
		return nil
	}
	all := index.filters.Match(topic, nil)
	matches := all[:0]
	for _, c := range all {
		isWanted := c.options.Outcomes&wanted != 0 && c.collector.clientID != origin && !c.ignores(receiver)
		if isWanted && !slices.Contains(matches, c) {
			matches = append(matches, c)
		}
	}
	return matches
}

// isAccepted reports whether only the PUBREL and PUBCOMP of a QoS 2 delivery are left.
func (d *delivery) isAccepted() bool {
	return d.state == awaitStore || d.state == awaitRel || d.state == awaitCmp
}

// outcomeCollectors returns the collectors that want an outcome of d.
func (s *session) outcomeCollectors(d *delivery, wanted Outcomes) []outcomeCollector {
	index := s.server.outcomes.index.Load()
	isUndecided := d.qos > 0 && d.msg.Topic != "" && !d.isAccepted()
	if index == nil || !isUndecided || d.group.declaredQueue() != nil {
		return nil
	}
	receiver := s.receiverID()
	if receiver == "" || (isBridge(receiver) && collectedQoS(d.msg) == 0) {
		return nil
	}
	return index.match(d.msg.Topic, d.msg.Origin, receiver, wanted)
}

// newOutcome returns the outcome of d, or nil if nobody collects it. reason is "" if it was acknowledged.
func (s *session) newOutcome(d *delivery, reason string) *messageOutcome {
	wanted := OutcomeDropped
	if reason == "" {
		wanted = OutcomeAcknowledged
	}
	collectors := s.outcomeCollectors(d, wanted)
	if len(collectors) == 0 {
		return nil
	}
	return &messageOutcome{
		msg: d.msg, receiver: s.receiverID(), reason: reason, at: s.server.clock.WallNow(), collectors: collectors,
		ofEarlierTenant: s.mayBeOfEarlierTenant(d),
	}
}

// mayBeOfEarlierTenant reports whether d may be older than the tenant that has reused the name in its topic. Only
// the sessions of operators outlive a tenant.
func (s *session) mayBeOfEarlierTenant(d *delivery) bool {
	createdAt, isReused := s.server.tenants.reusedAt(d.msg.Topic)
	if !isReused || s.tenant() != nil {
		return false
	}
	isSendTime := !d.queued() && s.server.current.Load().RetryInterval != 0
	return d.arrivalTime() == 0 || isSendTime || s.server.clock.Wall(d.arrivalTime()).Before(createdAt)
}

// restoredArrival returns the arrival time of a stored delivery for mayBeOfEarlierTenant, or 0 if the message may be an
// earlier tenant's or the name was not reused. The stored time of a shared subscription's delivery can be that of a move.
func (s *session) restoredArrival(sd *StoredDelivery, topic string) instant {
	createdAt, isReused := s.server.tenants.reusedAt(topic)
	if !isReused || s.tenant() != nil || sd.Reference.Share != "" {
		return 0
	}
	_, queuedAt := splitQueuedSeq(sd.Body.Seq)
	if queuedAt.Before(createdAt) {
		return 0
	}
	return max(1, s.server.clock.At(queuedAt))
}

// reportOutcome passes the outcome of d to the outcomeWriter, if anyone collects it. s.mu is held.
func (s *session) reportOutcome(d *delivery, reason string) {
	o, w := s.newOutcome(d, reason), &s.server.outcomes
	switch {
	case o == nil:
	case !w.reserve(o, s.backlog.isStored(d)):
		o.countLost(DropQueueFull)
	case s.backlog == nil || d.seq == 0:
		w.submit(o)
	default:
		s.beginLeaving(d.seq, o)
	}
}

// countLost counts the outcome as dropped for its collectors.
func (o *messageOutcome) countLost(reason DropReason) {
	for _, c := range o.collectors {
		c.collector.countLostOutcome(reason)
	}
}

func (c *Collector) countLostOutcome(reason DropReason) {
	s := c.server
	c.countDropped(reason)
	s.stats.drop(reason, nil)
	if s.limitedWarnings.allows() {
		s.log.Warn("outcome dropped; the store is full, failing or too slow", "client_id", c.clientID, "reason", reason.String())
	}
}

// collectorMessage is a message for the queue of a collector of outcomes.
type collectorMessage struct {
	to  *Collector
	msg *Message
}

// appendMessages appends what the collectors make of the outcome. It calls Choose, so the caller must hold no lock.
func (o *messageOutcome) appendMessages(list []collectorMessage, s *Server) []collectorMessage {
	pk, publisher := o.packet()
	about := Collected{ClientID: publisher, At: o.at, QoS: pk.QoS, Retain: pk.Retain}
	if about.ClientID == s.inline.clientID {
		about.ClientID = ""
	}
	properties := make([]byte, 0, 128+len(about.ClientID)+len(o.receiver)+len(o.msg.properties))
	properties, err := appendForwarded(appendCollected(properties, &about), pk.Properties)
	if err != nil {
		o.countLost(DropTooLarge)
		return list
	}
	for _, c := range o.collectors {
		payloads, to := [][]byte{pk.Payload}, c.collector
		if sess := s.postponedTo(c.options); sess != nil {
			to = sess.collector
		} else if choose := c.options.Choose; choose != nil {
			payloads = nil
			s.guard(func() { payloads = choose(pk, &about) })
		}
		for _, payload := range payloads {
			m, buffer := newMessage(len(payload))
			m.Topic, m.Payload, m.QoS, m.Origin, m.properties = pk.Topic, append(buffer, payload...), 1, o.msg.Origin, properties
			list = append(list, collectorMessage{to, m})
		}
	}
	if about.Shared != nil {
		about.Shared.Release()
	}
	return list
}

// packet returns the message with the outcome's properties, which replace any that its publisher has set.
func (o *messageOutcome) packet() (pk *packets.Publish, publisher string) {
	pk = &packets.Publish{Topic: o.msg.Topic, Payload: o.msg.Payload, QoS: o.msg.QoS, Retain: o.msg.Retain}
	pk.Properties, _ = o.msg.Properties()
	publisher, receiver := o.msg.Origin, o.receiver
	if isBridge(receiver) {
		about, _ := TakeCollected(pk) // every message of a collector has the metadata
		pk.QoS, pk.Retain, publisher, receiver = about.QoS, about.Retain, about.ClientID, ""
	}
	event := "dropped"
	if o.reason == "" {
		event = "acknowledged"
	}
	user := []packets.UserProperty{
		{Key: OutcomeEventProperty, Value: event},
		{Key: OutcomeReceiverProperty, Value: sanitizeString(receiver, maximumStringSize)},
		{Key: OutcomeReasonProperty, Value: o.reason},
	}
	if o.ofEarlierTenant {
		user = append(user, packets.UserProperty{Key: EarlierTenantProperty, Value: "true"})
	}
	for _, u := range pk.Properties.User {
		if u.Key != OutcomeEventProperty && u.Key != OutcomeReceiverProperty && u.Key != OutcomeReasonProperty {
			user = append(user, u)
		}
	}
	pk.Properties.User = user
	return pk, publisher
}

// queueOutcome adds an outcome, which may be nil, to the router's transaction. The caller must hold no lock.
func (r *router) queueOutcome(o *messageOutcome) {
	if o != nil {
		o.at = r.server.outcomes.uniqueTime(o.at)
		r.queueOutcomeMessages(o.appendMessages(nil, r.server))
	}
}

// queueOutcomeMessages queues messages for their collectors. They are sent only after the commit, which makes them true.
func (r *router) queueOutcomeMessages(list []collectorMessage) {
	s, pub := r.server, publication{router: r}
	for _, m := range list {
		sess := s.registry.find(m.to.clientID)
		if sess == nil && m.to.options.Load() != nil { // it has not started yet, or its queue was deleted
			sess = s.newInternalSession(m.to.clientID)
		}
		if sess == nil {
			continue
		}
		if sess.openQueue() != nil {
			m.to.countLostOutcome(DropNotStored)
			continue
		}
		r.traffic.matched++
		sess.deliver(&pub, delivery{msg: m.msg, qos: 1, storeFirst: true})
		if r.hasReferences() {
			r.txn.enqueue(s, m.msg)
		}
	}
}

// arrivalOutcomes collects the outcomes that a message has while it is routed.
type arrivalOutcomes struct {
	dropped []*messageOutcome
	// unreached has the collectors for which the message has no receiver so far.
	unreached []outcomeCollector
}

// beginOutcomes sets pub.outcomes if anyone collects them.
func (pub *publication) beginOutcomes() {
	all := pub.router.server.outcomes.index.Load().match(pub.topic, pub.originID, "", OutcomeAcknowledged|OutcomeDropped)
	if len(all) > 0 {
		ignoresDrops := func(c outcomeCollector) bool { return c.options.Outcomes&OutcomeDropped == 0 }
		pub.outcomes = &arrivalOutcomes{unreached: slices.DeleteFunc(all, ignoresDrops)}
	}
}

// countReceiver records that the message was routed to a session, if anyone collects its outcomes.
func (pub *publication) countReceiver(s *session, qos byte) {
	if pub.outcomes != nil {
		pub.addReceiver(s, qos)
	}
}

// addReceiver implements countReceiver. A delivery with QoS 0 will have no other outcome.
func (pub *publication) addReceiver(s *session, qos byte) {
	a, receiver := pub.outcomes, s.receiverID()
	if receiver == "" {
		return
	}
	a.unreached = slices.DeleteFunc(a.unreached, func(c outcomeCollector) bool { return !c.ignores(receiver) })
	if qos == 0 {
		pub.addOutcome(s, reasonQoS0)
	}
}

// addOutcome records that the message was dropped for a session.
func (pub *publication) addOutcome(s *session, reason string) {
	if receiver := s.receiverID(); receiver != "" {
		index := pub.router.server.outcomes.index.Load()
		pub.addOutcomeFor(index.match(pub.topic, pub.originID, receiver, OutcomeDropped), receiver, reason)
	}
}

func (pub *publication) addOutcomeFor(collectors []outcomeCollector, receiver, reason string) {
	if len(collectors) > 0 {
		o := &messageOutcome{msg: pub.asMessage(), receiver: receiver, reason: reason, at: pub.router.server.clock.WallNow(), collectors: collectors}
		pub.outcomes.dropped = append(pub.outcomes.dropped, o)
	}
}

// finishOutcomes adds the outcomes to the publisher's transaction, after the message itself.
func (pub *publication) finishOutcomes(rt *route) {
	a := pub.outcomes
	for _, s := range rt.denied {
		pub.addReceiver(s, pub.qos)
		pub.addOutcome(s, DropNotAuthorized.String())
	}
	if pub.repeated {
		pub.addEarlierReceivers(rt)
	}
	pub.addOutcomeFor(a.unreached, "", reasonNoSubscriber)
	pub.outcomes = nil
	for _, o := range a.dropped {
		pub.router.queueOutcome(o)
	}
}

// addEarlierReceivers counts the receivers that got the message in an attempt whose commit has failed.
func (pub *publication) addEarlierReceivers(rt *route) {
	for _, rc := range slices.Concat(rt.receivers, rt.collectors) {
		switch {
		case !pub.hadEarlierCopy(&rc):
		case rc.group != nil:
			pub.outcomes.unreached = nil
		case rc.session != nil:
			pub.addReceiver(rc.session, rc.qos)
		}
	}
}

// EarlierTenantProperty is a User Property of an outcome whose message may be from before its topic's tenant was deleted.
const EarlierTenantProperty = "linnet-earlier-tenant"
