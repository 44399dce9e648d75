package mqtt

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// handlePublish handles a PUBLISH from the client, step by step. frame is the
// packet as it was read, nil if it was not read from the wire.
func (in *inbound) handlePublish(pk *packets.Publish, frame []byte) error {
	in.traffic.qosIn[pk.QoS&3]++
	pub := publication{router: &in.router, from: in.client, packetID: pk.PacketID, sentQoS: pk.QoS}
	pub.inReadBuffer = frame != nil // else it may be a hook's own
	pub.mayPassThrough = pk.QoS == 1
	duplicate, err := in.validate(&pub, pk)
	if duplicate || err != nil {
		in.traffic.unchecked++
		if duplicate {
			in.acceptDuplicate(pk.PacketID)
		}
		return err
	}
	rt := in.lookup(pk.Topic)
	pk.Topic = rt.topic
	receivers, err := in.distribute(in.client.hooks(), &pub, rt, pk, frame)
	if err != nil {
		in.countRefused(rt.watched)
		return in.refuse(&pub, rt.topic, err)
	}
	in.accept(&pub, receivers)
	return nil
}

// validate gives a PUBLISH its Topic Name and finds what the client must not send;
// again reports that it is a duplicate.
func (in *inbound) validate(pub *publication, pk *packets.Publish) (duplicate bool, err error) {
	if pk.Properties.TopicAlias != 0 {
		if err := in.aliases.resolve(pk, in.server.options.Capabilities.TopicAliasMaximum, in.intern); err != nil {
			return false, err
		}
	}
	if err := in.checkCapabilities(pk); err != nil || pk.QoS != 2 {
		return false, err
	}
	return in.receive(pub, pk)
}

func (in *inbound) intern(topic string) string { return in.lookup(topic).topic }

// inboundAliases are the Topic Aliases a publisher has set on its connection.
// Only its reader touches them.
type inboundAliases struct {
	topics []string
}

// resolve gives a packet with an alias its Topic Name if it has none, and
// remembers the alias if it has both. intern returns a string that may be kept.
func (a *inboundAliases) resolve(pk *packets.Publish, maximum uint16, intern func(string) string) error {
	alias := pk.Properties.TopicAlias
	if alias > maximum { // [MQTT-3.3.2-8] [MQTT-3.3.2-9]
		return protocolErrorf(packets.ErrTopicAliasInvalid, "Topic Alias %d is greater than the maximum of %d", alias, maximum)
	}
	if pk.Topic == "" {
		if int(alias) > len(a.topics) || a.topics[alias-1] == "" {
			return protocolErrorf(packets.ErrProtocolError, "Topic Alias %d was not set on this connection", alias)
		}
		pk.Topic = a.topics[alias-1]
		return nil
	}
	for int(alias) > len(a.topics) {
		a.topics = append(a.topics, "")
	}
	pk.Topic = intern(pk.Topic)
	a.topics[alias-1] = pk.Topic
	return nil
}

// checkCapabilities finds what the server told the client not to send.
func (in *inbound) checkCapabilities(pk *packets.Publish) error {
	capabilities := &in.server.options.Capabilities
	if pk.QoS > 0 && !in.client.inline {
		if limit := in.server.options.maximumQoS(in.client.listener); pk.QoS > limit { // [MQTT-3.2.2-11]
			return protocolErrorf(packets.ErrQoSNotSupported, "PUBLISH to %q with QoS %d; the maximum is %d", pk.Topic, pk.QoS, limit)
		}
	}
	if pk.Retain && capabilities.RetainAvailable == Unavailable { // [MQTT-3.2.2-14]
		return protocolErrorf(packets.ErrRetainNotSupported, "retained PUBLISH to %q; retained messages are switched off here", pk.Topic)
	}
	if len(pk.Properties.SubscriptionIDs) > 0 { // [MQTT-3.3.4-6]
		return protocolErrorf(packets.ErrProtocolError, "a Subscription Identifier in a PUBLISH to the server")
	}
	return nil
}

// checkPayloadSize returns an error for a payload that is larger than clients may publish. The
// connection stays: no client was told of this limit.
func (c *Capabilities) checkPayloadSize(payload []byte) error {
	if limit := c.MaximumPayloadSize; limit > 0 && uint64(len(payload)) > uint64(limit) {
		return protocolErrorf(packets.ErrPacketTooLarge, "a payload of %d bytes; at most %d are allowed", len(payload), limit)
	}
	return nil
}

// distribute asks for permission, lets hooks change the message, keeps it if
// it is to be retained and sends it to its receivers.
func (in *inbound) distribute(set *hookSet, pub *publication, rt *route, pk *packets.Publish, frame []byte) (receivers int, err error) {
	if frame != nil && in.client.version == packets.V5 && set.seesMessages() {
		copyStrings(&pk.Properties) // the topic is the route's
	}
	pub.sampled = in.sampleNext()
	if !in.client.inline || in.client.isCollector {
		if err := in.server.options.Capabilities.checkPayloadSize(pk.Payload); err != nil {
			in.traffic.unchecked++
			return 0, err
		}
	}
	if in.server.isDelayed(pk.Topic) {
		return 1, in.delay(set, pub, pk, "") // its receivers are not known yet
	}
	if err := in.authorize(set, pk, pub.sampled); err != nil {
		return 0, err
	}
	if set.onPublish != nil {
		frame, pub.inReadBuffer = nil, false
		sentTo := rt.topic
		if rt, pk, err = in.runPublishHooks(set, rt, pk, pub.sampled); err != nil {
			return 0, err
		}
		if in.server.isDelayed(pk.Topic) {
			return 1, in.delay(set, pub, pk, sentTo)
		}
	}
	return in.fanOut(set, pub, rt, pk, frame)
}

// fanOut is the part of distribute that follows access rules and OnPublish hooks.
func (in *inbound) fanOut(set *hookSet, pub *publication, rt *route, pk *packets.Publish, frame []byte) (receivers int, err error) {
	pub.topic, pub.payload, pub.qos, pub.retain, pub.originID = pk.Topic, pk.Payload, pk.QoS, pk.Retain, in.client.clientID
	if err := in.applyProperties(pub, pk, frame); err != nil {
		return 0, err
	}
	to := in.selected(set, rt, pk)
	if err := in.admit(to, pub); err != nil {
		return 0, err
	}
	if pk.Retain {
		if to, err = in.retain(set, rt, to, pub, pk); err != nil {
			return 0, err
		}
	}
	if pub.isSparkplug() {
		pub.recordBirth(provenance{})
	}
	if in.server.histories.active != nil {
		to = in.appendToHistory(pub, rt, to, provenance{})
	}
	in.unroutedID, pub.mayRepublish = 0, pub.sentQoS < 2 && !in.client.isCollector
	if in.server.members != nil && !isSystemTopic(pub.topic) {
		if pub.toMembers = rt; pub.retain || pub.qos == 2 || pub.qos == 1 && in.server.members.assignIDs.Load() {
			pub.assignVersionIDs()
		}
	}
	if rt.watched == nil {
		receivers = pub.route(to)
	} else {
		receivers = pub.routeWatched(rt.watched, to)
	}
	if set.onPublished != nil || set.onRouted != nil {
		in.notifyPublished(set, pk, receivers, pub.sampled)
	}
	if pub.hasRepublishes {
		in.republishInline(pub, pk)
	}
	return receivers, nil
}

// runPublishHooks lets OnPublish hooks change the message, and returns the route of the
// topic that it has then.
func (in *inbound) runPublishHooks(set *hookSet, rt *route, pk *packets.Publish, sampled bool) (*route, *packets.Publish, error) {
	start := in.startHookTimer(sampled)
	pk, err := set.publish(in.client, pk)
	in.server.observeHooks(hookPublish, start)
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
		if err := in.server.refuseReserved(in.server.Prefixes().ParseName(pk.Topic).Topic); err != nil && !in.client.inline {
			return nil, nil, err
		}
		rt = in.lookup(pk.Topic)
		pk.Topic = rt.topic
	}
	return rt, pk, nil
}

// applyProperties fills in what the packet's topic, properties and encoding mean for the
// receivers.
func (in *inbound) applyProperties(pub *publication, pk *packets.Publish, frame []byte) error {
	if max(pk.QoS, pub.sentQoS) > 0 && in.server.options.Store != nil {
		pub.durability = in.server.durabilityOf(in.client, pk.Topic)
	}
	maximum := in.server.options.Capabilities.MaximumMessageExpiryInterval
	if in.client.version != packets.V5 && frame != nil || pk.Properties.Empty(packets.TypePublish) { // those of older clients are from hooks
		if maximum > 0 {
			pub.expires = in.server.clock.after(time.Duration(maximum) * time.Second)
		} else if pk.QoS == 0 && !pk.Retain && !pk.Dup && frame != nil {
			pub.frame, pub.frameOf = frame, in.client.frameVersion
		}
		return nil
	}
	if pk.Properties.Has(packets.PropMessageExpiryInterval) {
		seconds := int64(pk.Properties.MessageExpiryInterval)
		if maximum > 0 {
			seconds = min(seconds, maximum)
		}
		pub.expires = in.server.clock.after(time.Duration(seconds) * time.Second)
	} else if maximum > 0 {
		pub.expires = in.server.clock.after(time.Duration(maximum) * time.Second)
	}
	forward, err := appendForwarded(in.propertyBuf[:0], pk.Properties)
	in.propertyBuf = forward
	pub.properties = forward
	return err
}

// admit refuses a message of QoS 1 or 2 for receivers whose queues cannot be opened or,
// where the policy says so, are full. One that was sent at QoS 0 goes to the others: its
// publisher would not learn of a refusal.
func (in *inbound) admit(to *route, pub *publication) error {
	if pub.due {
		return in.admitDue(to, pub)
	}
	if pub.qos == 0 || pub.sentQoS == 0 {
		return nil
	}
	if in.server.options.Store != nil {
		if err := to.openQueues(); err != nil {
			return err
		}
	}
	return in.admitByPolicy(to, pub)
}

// admitByPolicy refuses a message for a full queue whose policy is RejectPublish.
func (in *inbound) admitByPolicy(to *route, pub *publication) error {
	if in.server.options.Capabilities.QueuePolicy == RejectPublish && (to.anyFull(pub.size()) || in.server.members.anyFull(to, pub.size())) {
		return errReceiverFull()
	}
	if to.collectors != nil {
		if err := to.admitCollectors(in.server, pub); err != nil {
			return err
		}
	}
	pub.admitted = true
	return nil
}

func errReceiverFull() error {
	return protocolErrorf(packets.ErrQuotaExceeded, "the queue of a receiver is full")
}

// openQueues opens the queues of all receivers that will be given a message. If one
// cannot be, the message must be given to nobody: its acknowledgement would say
// that all receivers have it, and if it were resent after a refusal the others
// would get it twice.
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
func (rt *route) anyFull(size int64) bool {
	for i := range rt.receivers {
		rc := &rt.receivers[i]
		switch {
		case rc.session != nil && rc.qos > 0 && rc.session.refuses(size):
			return true
		case rc.session == nil && rc.group != nil && rc.group.full(rt.topic, size):
			return true
		}
	}
	return false
}

// notifyPublished calls the hooks that watch what was published.
func (in *inbound) notifyPublished(set *hookSet, pk *packets.Publish, receivers int, sampled bool) {
	if set.onPublished != nil {
		in.sendAllBatches() // what the hooks publish must not overtake it on the way to a member
		start := in.startHookTimer(sampled)
		for _, notify := range set.onPublished {
			notify(in.client, pk)
		}
		in.server.observeHooks(hookPublished, start)
	}
	for _, notify := range set.onRouted {
		notify(in.client, pk, receivers)
	}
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

// publishFor publishes on behalf of a client on a goroutine other than its own: Will
// Messages, injected packets, publishing from Go. set has the hooks that see it. It returns
// without waiting for the store; wait does that, and is nil if there is nothing to wait for.
func (s *Server) publishFor(c *Client, set *hookSet, pk *packets.Publish) (wait func() error, err error) {
	in := &inbound{router: router{server: s, self: c.session.Load(), now: s.clock.now()}, client: c}
	defer in.flush()
	defer in.commitRemaining()
	if err := in.checkCapabilities(pk); err != nil {
		return nil, err
	}
	rt := in.lookup(pk.Topic)
	pk.Topic = rt.topic
	pub := publication{router: &in.router, from: c, sentQoS: pk.QoS}
	if _, err := in.distribute(set, &pub, rt, pk, nil); err != nil {
		in.countRefused(rt.watched)
		return nil, err
	}
	return in.commitPublished(&pub), nil
}

// commitPublished commits what a message of a client changed in the store, and returns a
// function that waits for the commit, nil if there is nothing to wait for.
func (in *inbound) commitPublished(pub *publication) (wait func() error) {
	if pub.sentQoS == 0 {
		return nil
	}
	if !in.hasChanges() || pub.durability == DurabilityNone {
		return in.server.options.checkLease
	}
	stored := in.commitAwaited(pub.durability.level())
	return func() error { return <-stored }
}
