package mqtt

import (
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/packets"
)

// forward sends a publication to the peers that have a matching filter or whose filters are unknown, and a
// retained one to all peers. It returns the number of peers that may have a subscriber. local is the
// publication's local route.
func (pub *publication) forward(local *route) (receivers int) {
	r, m := pub.router, pub.router.server.members
	if r.wallAt != r.now {
		r.wall, r.wallAt = wallNow(), r.now
	}
	matching := m.matchingPeers(pub.toMembers)
	var plain, except linkproto.Metadata
	if pub.retained != 0 {
		plain = linkproto.NewMetadata(linkproto.Retain, uint64(pub.retained))
	} else if pub.message != nil && pub.message.versionID() != 0 {
		plain = linkproto.NewMetadata(0, uint64(pub.message.versionID()))
	}
	plain = plain.WithTimestamp(int64(pub.historyTime))
	rc := receiver{qos: 2, retainAsPublished: true}
	for _, p := range *m.peers.Load() {
		rc.session, rc.subscriptionIDs = p.session, plain
		switch {
		case pub.qos == 0 && p.session.online.Load() == nil && !r.server.current.Load().Capabilities.QueueQoS0Messages:
			continue
		case !p.lease.Load().Covers(r.now, r.wall):
			if except == nil {
				except = exceptGroupsOf(plain, local)
			}
			rc.subscriptionIDs = except
			receivers++
		case matching&p.bit != 0:
			receivers++
		case !plain.Has(linkproto.Retain):
			continue
		}
		if pub.hadEarlierCopy(&rc) {
			continue
		}
		if r.traffic.matched++; len(rc.subscriptionIDs) == 0 && !pub.retain && pub.addToBatch(p) {
			continue
		}
		if r.beforeUnbatched(p); pub.qos == 0 || p.mayWant(matching) || !p.shed(pub) {
			pub.deliver(&rc)
		}
	}
	return receivers
}

// assignVersionIDs records the retained version of a locally published message and gives it its ID, for
// forward.
func (pub *publication) assignVersionIDs() {
	if pub.retained = pub.asMessage().versionID(); pub.qos > 0 {
		pub.assignID(linkproto.QueuedID(pub.router.server.members.name, pub.retained))
	}
}

// countOut counts a PUBLISH that is queued for a connection. A PUBLISH for a peer is counted as sent at the
// member that delivers it to a client.
func (t *traffic) countOut(c *Client, qos byte, size int) {
	t.bytesOut += int64(size)
	if !c.isLink() {
		t.qosOut[qos&3]++
	} else if qos == 0 {
		t.completed++
	}
}

// exceptGroupsOf returns the metadata for a peer that may have shared subscriptions unknown to us. It lists
// the groups that are served from here.
func exceptGroupsOf(meta linkproto.Metadata, rt *route) linkproto.Metadata {
	meta = meta.WithFlags(linkproto.ExceptGroups)
	for i := range rt.receivers {
		if g := rt.receivers[i].group; g != nil {
			meta = meta.With(g.id)
		}
	}
	return meta
}

// receiveState is the state of a link's reader.
type receiveState struct {
	// degraded is set when a message needed the store and the store rejected writes. Later QoS 1 and 2
	// messages must not overtake that message, so none is acknowledged from then on, and the next link
	// resends them all. See member_degraded.go.
	degraded atomic.Bool

	groups        map[string]struct{} // the shared subscriptions advertised before the first PINGRESP
	to            route               // reused for each message
	storeWritable bool                // the store was found writable during this read
	uncounted     int64               // messages not yet added to peer.received
	batch         inboundBatch

	// Consecutive QoS 1 messages share a transaction.
	deferredAcks int        // PUBACKs that wait for the router's transaction
	durability   Durability // the strictest among those messages
}

// receive handles a message from the peer, which goes to local clients only. No limit or policy may end the
// link here, because the peer would resend the message forever.
func (l *link) receive(in *inbound, pk *packets.Publish, frame []byte) error {
	if !linkproto.Metadata(pk.Properties.SubscriptionIDs).IsValid() || pk.Topic == "" {
		return linkproto.Unexpected("PUBLISH")
	}
	rt := l.recv.batch.lastRoute(pk.Topic)
	if rt == nil {
		rt = in.lookup(pk.Topic)
	}
	if l.addToInboundBatch(in, rt, pk) {
		return nil
	}
	return l.receiveSingle(in, rt, pk, frame)
}

// receiveSingle handles a message that is not part of an inbound batch.
func (l *link) receiveSingle(in *inbound, rt *route, pk *packets.Publish, frame []byte) error {
	pk.Topic = rt.topic
	meta := linkproto.Metadata(pk.Properties.SubscriptionIDs)
	shares := pk.QoS == 1 && meta.IsPlain() && !isSystemTopic(pk.Topic)
	if !shares {
		l.recv.commit(in)
	}
	var pub publication // a composite literal would be built elsewhere and copied
	pub.router, pub.from, pub.packetID, pub.sentQoS = &in.router, in.client, pk.PacketID, pk.QoS
	pub.inReadBuffer, pub.admitted, pub.arrived = true, true, true
	pub.topic, pub.payload, pub.qos, pub.retain, pub.originID = rt.topic, pk.Payload, pk.QoS, pk.Retain, in.client.clientID
	if err := in.applyProperties(&pub, pk, frame); err != nil {
		return err
	}
	if meta.Has(linkproto.RetainedCopy) {
		l.handleRetainedCopy(&pub, pk, meta)
		return nil
	}
	if meta.Has(linkproto.DegradedCopy) {
		if pk.QoS == 0 && l.acceptDegradedCopy(&pub, pk) {
			l.distribute(in, &pub, rt, pk)
		}
		return nil
	}
	if pk.QoS > 0 && l.deferToNextLink(rt, pk) {
		return nil
	}
	if pk.QoS == 2 {
		if again, _ := in.receive(&pub, pk); again { // a link has no Receive Maximum
			in.acceptDuplicate(pk.PacketID)
			return nil
		}
	}
	if isSystemTopic(pk.Topic) {
		l.handleTransfer(in, &pub)
	} else {
		l.distribute(in, &pub, rt, pk)
	}
	l.recv.uncounted++
	if shares && in.hasChanges() && (l.recv.deferredAcks > 0 || pub.durability != DurabilityNone) {
		l.recv.deferCommit(in, &pub)
	} else {
		in.accept(&pub, 1)
	}
	return nil
}

// deferCommit defers a message's PUBACK and leaves the router's transaction open for the next message. A
// message that is recorded in a history is committed at once, because history readers wait for that commit,
// including handlers of later messages on this goroutine.
func (rs *receiveState) deferCommit(in *inbound, pub *publication) {
	if rs.deferredAcks++; rs.deferredAcks == 1 || pub.durability < rs.durability {
		rs.durability = pub.durability
	}
	in.deferAck(pendingAck{t: packets.TypePuback, id: pub.packetID})
	if rs.deferredAcks == ackGroupSize || len(in.txn.records) > 0 {
		rs.commit(in)
	}
}

// commit commits the shared transaction, if there is one.
func (rs *receiveState) commit(in *inbound) {
	if rs.deferredAcks > 0 {
		in.commit(rs.durability.level(), in.acks, rs.deferredAcks)
		rs.deferredAcks = 0
	}
}

// finishMessages sends the inbound batch and commits the shared transaction, before the reader handles
// another kind of packet.
func (l *link) finishMessages(in *inbound) {
	l.sendInboundBatch(in)
	l.recv.commit(in)
}

// finishRead does the work that is needed once for all packets of one read.
func (l *link) finishRead(in *inbound) {
	l.finishMessages(in)
	l.received.Add(l.recv.uncounted)
	l.recv.uncounted, l.recv.storeWritable = 0, false
}

// distribute delivers a message from the peer to its local receivers, and retains it if the peer did.
func (l *link) distribute(in *inbound, pub *publication, rt *route, pk *packets.Publish) {
	set, meta, watched, found := in.client.hooks(), linkproto.Metadata(pk.Properties.SubscriptionIDs), rt.watched, rt
	if set.seesMessages() {
		copyStrings(&pk.Properties)
	}
	if meta.Has(linkproto.Retain) {
		var changes *storeChanges
		if !meta.Has(linkproto.DegradedCopy) {
			changes = in.changes(rt.topic)
		}
		_, seq := l.retain(pub, pk, linkproto.VersionID(meta.Value()), changes)
		rt = in.lookupBefore(rt.topic, seq)
	}
	if pub.isSparkplug() && !meta.Has(linkproto.OnlyGroup) && !meta.Has(linkproto.DegradedCopy) {
		pub.recordBirth(l.provenanceOf(meta))
	}
	to := in.selected(set, l.recv.receivers(rt, meta), pk)
	if meta.Has(linkproto.OnlyGroup) {
		if meta.Value() != 0 {
			pub.originID += ":" + strconv.FormatUint(meta.Value(), 36)
		}
		if len(to.receivers) == 0 {
			in.traffic.matched++
			pub.countDropped(DropNoMember, nil)
		}
	} else if in.server.histories.enabled.Load() && !meta.Has(linkproto.DegradedCopy) {
		to = in.appendToHistory(pub, found, to, l.provenanceOf(meta))
	}
	in.unroutedID = 0
	if id := meta.QueuedID(l.name); pub.qos == 2 || pub.qos == 1 && id != 0 {
		pub.assignID(id)
	}
	if watched == nil {
		pub.route(to)
	} else {
		pub.routeWatched(watched, to)
	}
	if pub.qos > 0 {
		l.reportFull(to)
	}
}

// receivers returns the part of a route that a message with the given metadata goes to. The result is valid
// until the next call.
func (rs *receiveState) receivers(rt *route, meta linkproto.Metadata) *route {
	if len(meta) == 0 && !rt.shared && rt.collectors == nil {
		return rt
	}
	return rs.someReceivers(rt, meta)
}

func (rs *receiveState) someReceivers(rt *route, meta linkproto.Metadata) *route {
	all := rt.collectors == nil && !meta.Has(linkproto.OnlyGroup)
	for i := 0; all && i < len(rt.receivers); i++ {
		all = rt.receivers[i].accepts(meta)
	}
	if all {
		return rt
	}
	other := func(rc receiver) bool { return !rc.accepts(meta) }
	rs.to = route{topic: rt.topic, receivers: slices.DeleteFunc(append(rs.to.receivers[:0], rt.receivers...), other)}
	if !meta.Has(linkproto.OnlyGroup | linkproto.DegradedCopy) {
		rs.to.denied = rt.denied
	}
	return &rs.to
}

// accepts reports whether a message with the given metadata goes to the receiver.
func (rc *receiver) accepts(meta linkproto.Metadata) bool {
	switch {
	case meta.Has(linkproto.DegradedCopy|linkproto.Remainder) && meta.Has(linkproto.DegradedCopy) == rc.needsStore():
		return false
	case rc.group == nil:
		return !meta.Has(linkproto.OnlyGroup)
	case meta.Has(linkproto.OnlyGroup):
		return meta.ListsGroup(rc.group.id)
	}
	return meta.Has(linkproto.ExceptGroups) && !meta.ListsGroup(rc.group.id) && rc.group.hasLocalSubscriber()
}
