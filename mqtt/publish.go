package mqtt

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// handlePublish handles a PUBLISH from the client. frame is the packet's original encoding, or nil if it was
// not read from the wire.
func (in *inbound) handlePublish(pk *packets.Publish, frame []byte) error {
	in.traffic.qosIn[pk.QoS&3]++
	store := in.server.options.Store
	mayPause := store != nil && (pk.Retain || (pk.QoS > 0 && store.Pending() > 0)) // saves unstored streams two calls
	if mayPause && in.mustPauseBefore(pk) {
		return in.publishAfterPause(pk, frame)
	}
	return in.publishNow(pk, frame)
}

func (in *inbound) publishNow(pk *packets.Publish, frame []byte) error {
	pub := publication{router: &in.router, from: in.client, packetID: pk.PacketID, sentQoS: pk.QoS}
	pub.dup = pk.Dup                // with a fifth field, the compiler would build the literal elsewhere and copy it
	pub.inReadBuffer = frame != nil // otherwise a hook may own the payload
	duplicate, err := in.validate(&pub, pk)
	if duplicate || err != nil {
		in.traffic.unchecked++
		if duplicate {
			in.acceptDuplicate(pk.PacketID)
		}
		return err
	}
	var rt *route
	var charged int
	if ns := in.client.ns; ns != nil {
		charged = chargedSize(pk)
		if rt, err = in.enterNamespace(ns, pk, charged); err != nil {
			return in.refuseAndPause(&pub, rt, err)
		}
	} else if e := in.server.commands.Load(); e != nil && pk.Topic == e.topic && !in.client.inline {
		return in.handleCommand(e, &pub, pk)
	} else {
		rt = in.lookupNext(pk.Topic)
	}
	pk.Topic = rt.topic
	receivers, err := in.distribute(in.client.hooks(), &pub, rt, pk, frame)
	if err != nil {
		in.countRefused(rt.watched)
		in.client.tenant().countSent(-1, charged)
		return in.refuse(&pub, rt.topic, err)
	}
	in.accept(&pub, receivers)
	return nil
}

// validate resolves the Topic Alias of a PUBLISH and checks for protocol violations. duplicate reports a QoS
// 2 retransmission of a message that was already received.
func (in *inbound) validate(pub *publication, pk *packets.Publish) (duplicate bool, err error) {
	if pk.Properties.TopicAlias != 0 {
		if err := in.aliases.resolve(pk, in.server.current.Load().Capabilities.TopicAliasMaximum, in.intern); err != nil {
			return false, err
		}
	}
	if err := in.checkCapabilities(pk); err != nil || pk.QoS != 2 {
		return false, err
	}
	return in.receive(pub, pk)
}

func (p *publisher) intern(topic string) string { return p.lookup(topic).topic }

// inboundAliases holds the Topic Aliases that a publisher has set on its connection. Only its reader uses
// them.
type inboundAliases struct {
	topics *[]string // nil until the first alias; a pointer, to keep Client small
}

// resolve fills in the Topic Name of a packet that has only an alias, or records the alias if the packet has
// both. intern returns a string that may be kept.
func (a *inboundAliases) resolve(pk *packets.Publish, maximum uint16, intern func(string) string) error {
	alias := pk.Properties.TopicAlias
	if alias > maximum { // [MQTT-3.3.2-8] [MQTT-3.3.2-9]
		return protocolErrorf(packets.ErrTopicAliasInvalid, "Topic Alias %d is greater than the maximum of %d", alias, maximum)
	}
	if a.topics == nil {
		a.topics = new([]string)
	}
	known := *a.topics
	if pk.Topic == "" {
		if int(alias) > len(known) || known[alias-1] == "" {
			return protocolErrorf(packets.ErrProtocolError, "Topic Alias %d was not set on this connection", alias)
		}
		pk.Topic = known[alias-1]
		return nil
	}
	for int(alias) > len(known) {
		known = append(known, "")
	}
	pk.Topic = intern(pk.Topic)
	known[alias-1], *a.topics = pk.Topic, known
	return nil
}

// distribute authorizes a message, runs the OnPublish hooks and passes the result to fanOut, or to delay.
// The caller has called checkCapabilities or loadLimits for the message.
func (p *publisher) distribute(set *hookSet, pub *publication, rt *route, pk *packets.Publish, frame []byte) (receivers int, err error) {
	if frame != nil && p.client.version == packets.V5 && set.seesMessages() {
		copyStrings(&pk.Properties) // the topic is already the route's copy
	}
	pub.sampled = p.sampleNext()
	if p.refusesPayload(pk.Payload) {
		return 0, p.checkPayload(pk.Payload)
	}
	if p.server.isDelayed(pk.Topic) {
		return 1, p.delay(set, pub, pk, "") // its receivers are not known yet
	}
	if err := p.authorize(set, pk, pub.sampled); err != nil {
		return 0, err
	}
	if set.onPublish != nil {
		frame, pub.inReadBuffer = nil, false
		sentTo := rt.topic
		if rt, pk, err = p.runPublishHooks(set, rt, pk, pub.sampled); err != nil {
			return 0, err
		}
		if p.server.isDelayed(pk.Topic) {
			return 1, p.delay(set, pub, pk, sentTo)
		}
	}
	return p.fanOut(set, pub, rt, pk, frame)
}

// fanOut takes an authorized message through admission, retention, history and routing, and returns the
// number of receivers.
func (p *publisher) fanOut(set *hookSet, pub *publication, rt *route, pk *packets.Publish, frame []byte) (receivers int, err error) {
	pub.topic, pub.payload, pub.qos, pub.retain, pub.originID = pk.Topic, pk.Payload, pk.QoS, pk.Retain, p.client.clientID
	if err := p.applyProperties(pub, pk, frame); err != nil {
		return 0, err
	}
	to := p.selected(set, rt, pk)
	var t *Tenant
	if p.server.tenants != nil {
		t = p.client.tenantOf(pub.topic)
	}
	if t != nil {
		if err := t.admit(rt, to, pub); err != nil {
			return 0, err
		}
	}
	if err := p.admit(to, pub); err != nil {
		return 0, t.markFullQueue(err, to, pub.size())
	}
	if rt.history != nil {
		if err := p.admitToHistory(rt.history, pub); err != nil {
			return 0, err
		}
	}
	if pk.Retain {
		defer p.releaseWriterTicket(pub.topic) // a hook may panic before finishRetain
		if to, err = p.retain(set, rt, to, pub, pk); err != nil {
			return 0, err
		}
	}
	if pub.mayBeSparkplug() && pub.isSparkplug() {
		pub.recordBirth()
	}
	if p.server.histories.enabled.Load() && !pub.unrecorded {
		to = p.appendToHistory(pub, rt, to)
	}
	p.unroutedID = 0
	if p.client.isCollector {
		pub.dup = pub.dup || p.client.mayRepeat()
	} else {
		pub.mayRepublish = pub.sentQoS < 2
	}
	if rt.watched == nil {
		receivers = pub.route(to)
	} else {
		receivers = pub.routeWatched(rt.watched, to)
	}
	if p.writerTicket != 0 {
		p.finishRetain(to, pub)
	}
	if set.onPublished != nil || set.onRouted != nil {
		p.notifyPublished(set, pk, receivers, pub.sampled)
	}
	if pub.hasRepublishes {
		p.republishInline(pub, pk)
	}
	return receivers, nil
}

// runPublishHooks lets the OnPublish hooks modify the message, and returns the route for its resulting topic.
func (p *publisher) runPublishHooks(set *hookSet, rt *route, pk *packets.Publish, sampled bool) (*route, *packets.Publish, error) {
	start := p.startHookTimer(sampled)
	var err error
	if ns := p.client.ns; ns != nil {
		pk, err = set.publishIn(ns, p.client, pk)
	} else {
		pk, err = set.publish(p.client, pk)
	}
	p.stopHookTimer(hookPublish, start, sampled)
	if err != nil {
		return nil, nil, err
	}
	if pk.QoS > 2 {
		return nil, nil, fmt.Errorf("a hook changed the QoS to %d", pk.QoS)
	}
	if pk.Topic != rt.topic {
		if err := topics.ValidName(pk.Topic); err != nil {
			return nil, nil, fmt.Errorf("a hook changed the topic: %w", err)
		}
		topic := p.server.Prefixes().ParseName(pk.Topic).Topic
		if err := p.server.refuseReserved(topic); err != nil && (!p.client.inline || p.server.refuseCommandTopic(topic) != nil) {
			return nil, nil, err
		}
		rt = p.lookup(pk.Topic)
		pk.Topic = rt.topic
	}
	return rt, pk, nil
}

// applyProperties sets the publication's durability, expiry and forwarded properties, and its frame if the
// original encoding can be reused.
func (p *publisher) applyProperties(pub *publication, pk *packets.Publish, frame []byte) error {
	if max(pk.QoS, pub.sentQoS) > 0 && p.server.options.Store != nil {
		pub.durability = p.server.durabilityOf(p.client, pk.Topic)
	}
	maximum := p.server.current.Load().Capabilities.MaximumMessageExpiryInterval
	if p.client.version != packets.V5 && frame != nil || pk.Properties.Empty(packets.TypePublish) { // an MQTT 3.x packet has properties only if a hook added them
		if maximum > 0 {
			pub.expires = p.server.clock.After(time.Duration(maximum) * time.Second)
		} else if pk.QoS == 0 && !pk.Retain && !pk.Dup && frame != nil {
			pub.frame, pub.frameOf, pub.frameIn = frame, p.client.frameVersion, p.client.ns
		}
		return nil
	}
	if pk.Properties.Has(packets.PropMessageExpiryInterval) {
		seconds := int64(pk.Properties.MessageExpiryInterval)
		if maximum > 0 {
			seconds = min(seconds, maximum)
		}
		pub.expires = p.server.clock.After(time.Duration(seconds) * time.Second)
	} else if maximum > 0 {
		pub.expires = p.server.clock.After(time.Duration(maximum) * time.Second)
	}
	forward, err := appendForwarded(p.propertyBuf[:0], pk.Properties)
	p.propertyBuf = forward
	pub.properties = forward
	return err
}

// admit rejects a QoS 1 or 2 message if the store is full, or if a receiver's queue cannot be opened, or is full and
// its policy is RejectPublish. A message sent at QoS 0 is never rejected, since its publisher would not find out.
func (p *publisher) admit(to *route, pub *publication) error {
	if pub.due {
		return p.admitDue(to, pub)
	}
	if pub.qos == 0 || pub.sentQoS == 0 {
		return nil
	}
	if p.server.options.Store != nil {
		if err := to.openQueues(); err != nil {
			return err
		}
		if p.server.repair.wasFull.Load() && p.refusesForSpace(to, pub) {
			return errNoSpace
		}
	}
	return p.admitByPolicy(to, pub)
}

// admitByPolicy rejects a message for a full queue whose policy is RejectPublish.
func (p *publisher) admitByPolicy(to *route, pub *publication) error {
	if p.server.current.Load().Capabilities.QueuePolicy == RejectPublish && to.anyFull(pub.size(), pub.withinQuota) {
		return errReceiverFull()
	}
	if p.server.consumers.any.Load() {
		if err := to.admitGroups(pub); err != nil {
			return err
		}
	}
	if to.collectors != nil {
		if err := to.admitCollectors(p.server, pub); err != nil {
			return err
		}
	}
	pub.admitted = true
	return nil
}

func errReceiverFull() error {
	return protocolErrorf(packets.ErrQuotaExceeded, "a subscriber's queue is full")
}

// openQueues opens the stored queues of all receivers of a message. If one fails, nobody may get the message:
// an acknowledgement would claim that all receivers have it, and after a rejection the others would get the
// resent copy as a duplicate.
func (rt *route) openQueues() error {
	for i := range rt.receivers {
		var err error
		switch rc := &rt.receivers[i]; {
		case rc.session != nil && rc.qos > 0:
			err = rc.session.openQueue()
		case rc.session == nil && rc.group != nil:
			err = rc.group.openQueue()
		}
		if err != nil {
			return errQueueClosed
		}
	}
	return nil
}

// anyFull reports whether a receiver's queue has no room for a message of QoS 1 or 2.
func (rt *route) anyFull(size int64, withinQuota bool) bool {
	for i := range rt.receivers {
		rc := &rt.receivers[i]
		switch {
		case rc.session != nil && rc.qos > 0 && rc.session.refuses(size, withinQuota):
			return true
		case rc.session == nil && rc.group != nil && rc.group.queue.Load() == nil && rc.group.full(rt.topic, size):
			return true
		}
	}
	return false
}

// notifyPublished calls the OnPublished and OnRouted hooks.
func (p *publisher) notifyPublished(set *hookSet, pk *packets.Publish, receivers int, sampled bool) {
	if set.onPublished != nil {
		start := p.startHookTimer(sampled)
		for _, notify := range set.onPublished {
			notify(p.client, pk)
		}
		p.stopHookTimer(hookPublished, start, sampled)
	}
	start := p.startHookTimer(false)
	for _, notify := range set.onRouted {
		notify(p.client, pk, receivers)
	}
	p.reportHookTime(start)
}

func (set *hookSet) publish(c *Client, pk *packets.Publish) (*packets.Publish, error) {
	for _, change := range set.onPublish {
		changed, err := change(c, pk)
		if err != nil {
			return pk, err
		}
		if changed != nil {
			pk = changed
		}
	}
	return pk, nil
}

// publishFor publishes on behalf of a client from a goroutine other than its reader, for Will Messages,
// injected packets and the Go API. set holds the hooks to call. It does not wait for the store; the returned
// function does, and is nil if there is nothing to wait for.
func (s *Server) publishFor(c *Client, set *hookSet, pk *packets.Publish, isWill bool) (wait func() error, err error) {
	p := s.newPublisher(c)
	p.self, p.isWill = c.session.Load(), isWill
	defer p.finish()
	if err := p.checkCapabilities(pk); err != nil {
		return nil, err
	}
	rt := p.lookup(pk.Topic)
	pk.Topic = rt.topic
	pub := publication{router: &p.router, from: c, sentQoS: pk.QoS, dup: pk.Dup, mustQueue: isWill && pk.QoS > 0}
	if _, err := p.distribute(set, &pub, rt, pk, nil); err != nil {
		p.countRefused(rt.watched)
		return nil, err
	}
	return p.commitPublished(&pub), nil
}

// commitPublished commits the changes of a publication, and returns a function that waits for the commit, or
// nil if there is nothing to wait for.
func (p *publisher) commitPublished(pub *publication) (wait func() error) {
	if pub.sentQoS == 0 {
		return nil
	}
	if !p.hasChanges() || pub.durability == DurabilityNone {
		return p.server.options.checkLease
	}
	stored := p.commitAwaited(pub.durability.level())
	return func() error { return <-stored }
}
