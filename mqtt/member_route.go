package mqtt

import (
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/linnetmq/linnet/packets"
)

// forward gives a publication to the members that want it or whose filters are not known, and one that
// was retained to all. It returns how many of them may have a subscriber. local are its receivers here.
func (pub *publication) forward(local *route) (receivers int) {
	r, m := pub.router, pub.router.server.members
	if r.wallAt != r.now {
		r.wall, r.wallAt = wallNow(), r.now
	}
	wanted := m.theirs.wanting(pub.toMembers)
	var plain, except note
	if pub.retained != 0 {
		plain = newNote(noteRetain, uint64(pub.retained))
	} else if pub.message != nil && pub.message.stamp() != 0 {
		plain = newNote(0, uint64(pub.message.stamp()))
	}
	plain = plain.timed(pub.mark)
	rc := receiver{qos: 2, retainAsPublished: true}
	for _, p := range *m.peers.Load() {
		rc.session, rc.subscriptionIDs = p.session, plain
		switch {
		case pub.qos == 0 && p.session.online.Load() == nil && !r.server.options.Capabilities.QueueQoS0Messages:
			continue
		case !p.lease.Load().holds(r.now, r.wall):
			if except == nil {
				except = plain.exceptGroupsOf(local)
			}
			rc.subscriptionIDs = except
			receivers++
		case wanted&p.bit != 0:
			receivers++
		case !plain.has(noteRetain):
			continue
		}
		if pub.hadEarlierCopy(&rc) {
			continue
		}
		if r.traffic.matched++; len(rc.subscriptionIDs) == 0 && !pub.retain && pub.gather(p) {
			continue
		}
		if r.turnTo(p); pub.qos == 0 || p.mayWant(wanted) || !p.sheds(pub) {
			pub.deliver(&rc)
		}
	}
	return receivers
}

// takeStamps prepares a publication of this member that may be retained, or needs an ID, for forward.
func (pub *publication) takeStamps() {
	if pub.retained = pub.asMessage().stamp(); pub.qos > 0 {
		pub.identify(queuedStamp(pub.router.server.members.name, pub.retained))
	}
}

// countOut counts a PUBLISH that is queued for a connection. One for a member counts as sent where it
// reaches a client.
func (t *traffic) countOut(c *Client, qos byte, size int) {
	t.bytesOut += int64(size)
	if !c.isLink() {
		t.qosOut[qos&3]++
	} else if qos == 0 {
		t.completed++
	}
}

// exceptGroupsOf returns the note for a member that may have shared subscriptions which are not known here.
func (n note) exceptGroupsOf(rt *route) note {
	n = n.flagged(noteExcept)
	for i := range rt.receivers {
		if g := rt.receivers[i].group; g != nil {
			n = n.with(g.id)
		}
	}
	return n
}

// intake is what the reader of a link keeps.
type intake struct {
	// ignores is set when a message needed the store and that took none. Later ones of QoS 1 and 2 must
	// not overtake it: none is answered any more, and the next link brings them all again. See previews.
	ignores atomic.Bool

	hadFilters bool                // some are known from earlier links
	groups     map[string]struct{} // the shared subscriptions told before the first PINGRESP
	to         route               // used again for each message
	storeTakes bool                // it was found to, in this batch
	uncounted  int64               // messages that peer.received is still to count
	run        run

	// Messages of QoS 1 that come in a row share a transaction.
	owed       int        // the PUBACKs that wait for the router's
	durability Durability // the strictest of their messages
}

// receive handles a message from the member. It goes to clients alone, and nothing about it ends the link:
// the member that has accepted it would send it again for ever.
func (l *link) receive(in *inbound, pk *packets.Publish, frame []byte) error {
	if !note(pk.Properties.SubscriptionIDs).isValid() || pk.Topic == "" {
		return errUnexpected("PUBLISH")
	}
	rt := l.intake.run.lastRoute(pk.Topic)
	if rt == nil {
		rt = in.lookup(pk.Topic)
	}
	if l.joinRun(in, rt, pk) {
		return nil
	}
	return l.receiveSingle(in, rt, pk, frame)
}

// receiveSingle is receive for a message that is in no run.
func (l *link) receiveSingle(in *inbound, rt *route, pk *packets.Publish, frame []byte) error {
	pk.Topic = rt.topic
	n := note(pk.Properties.SubscriptionIDs)
	shares := pk.QoS == 1 && n.isPlain() && !isOwnTopic(pk.Topic)
	if !shares {
		l.intake.commit(in)
	}
	var pub publication // a literal would be built elsewhere and copied
	pub.router, pub.from, pub.packetID, pub.sentQoS = &in.router, in.client, pk.PacketID, pk.QoS
	pub.unaltered, pub.admitted, pub.arrived = true, true, true
	pub.topic, pub.payload, pub.qos, pub.retain, pub.originID = rt.topic, pk.Payload, pk.QoS, pk.Retain, in.client.clientID
	if err := in.describe(&pub, pk, frame); err != nil {
		return err
	}
	if n.has(noteCopy) {
		l.takeCopy(&pub, pk, n)
		return nil
	}
	if n.has(notePreview) {
		if pk.QoS == 0 && l.takePreview(&pub, pk) {
			l.distribute(in, &pub, rt, pk)
		}
		return nil
	}
	if pk.QoS > 0 && l.ignore(rt, pk) {
		return nil
	}
	if pk.QoS == 2 {
		if again, _ := in.receive(&pub, pk); again { // a link has no Receive Maximum
			in.acceptAgain(pk.PacketID)
			return nil
		}
	}
	if isOwnTopic(pk.Topic) {
		l.unpack(in, &pub)
	} else {
		l.distribute(in, &pub, rt, pk)
	}
	l.intake.uncounted++
	if shares && in.stores() && (l.intake.owed > 0 || pub.durability != DurabilityNone) {
		l.intake.owe(in, &pub)
	} else {
		in.accept(&pub, 1)
	}
	return nil
}

// owe is inbound.accept for a message that leaves the router's transaction open for the next. One that a history
// keeps does not: all who read a history wait for its commit, also handlers of later messages on this goroutine.
func (x *intake) owe(in *inbound, pub *publication) {
	if x.owed++; x.owed == 1 || pub.durability < x.durability {
		x.durability = pub.durability
	}
	in.deferAck(pendingAck{t: packets.TypePuback, id: pub.packetID})
	if x.owed == rideSize || len(in.storing.notes) > 0 {
		x.commit(in)
	}
}

// commit commits that transaction, if there is one.
func (x *intake) commit(in *inbound) {
	if x.owed > 0 {
		in.commit(x.durability.level(), in.acks, x.owed)
		x.owed = 0
	}
}

// endRow finishes the messages that have come in a row, before the reader turns to something else.
func (l *link) endRow(in *inbound) {
	l.endRun(in)
	l.intake.commit(in)
}

// endBatch does what is done once for all packets that were read together.
func (l *link) endBatch(in *inbound) {
	l.endRow(in)
	l.received.Add(l.intake.uncounted)
	l.intake.uncounted, l.intake.storeTakes = 0, false
}

// distribute retains a message from the member if that has retained it, and sends it to its receivers.
func (l *link) distribute(in *inbound, pub *publication, rt *route, pk *packets.Publish) {
	set, n, watched, found := in.client.hooks(), note(pk.Properties.SubscriptionIDs), rt.watched, rt
	if set.seesMessages() {
		copyStrings(&pk.Properties)
	}
	if n.has(noteRetain) {
		var changes *storeChanges
		if !n.has(notePreview) {
			changes = in.changes(rt.topic)
		}
		_, seq := l.retain(pub, pk, stamp(n.value()), changes)
		rt = in.lookupBefore(rt.topic, seq)
	}
	if pub.isSparkplug() && !n.has(noteOnly) && !n.has(notePreview) {
		pub.recordBirth(l.provenanceOf(n))
	}
	to := in.selected(set, l.intake.receivers(rt, n), pk)
	if n.has(noteOnly) {
		if n.value() != 0 {
			pub.originID += ":" + strconv.FormatUint(n.value(), 36)
		}
		if len(to.receivers) == 0 {
			in.traffic.matched++
			pub.countDropped(DropNoMember, nil)
		}
	} else if in.server.histories.active != nil && !n.has(notePreview) {
		to = in.keepInHistory(pub, found, to, l.provenanceOf(n))
	}
	in.noted = 0
	if st := n.queuedStamp(l.name); pub.qos == 2 || pub.qos == 1 && st != 0 {
		pub.identify(st)
	}
	if watched == nil {
		pub.route(to)
	} else {
		pub.routeWatched(watched, to)
	}
	if pub.qos > 0 {
		l.tellFull(to)
	}
}

// receivers returns those of a route that a message with a note is for, valid until the next call.
func (x *intake) receivers(rt *route, n note) *route {
	if len(n) == 0 && !rt.shared && rt.collectors == nil {
		return rt
	}
	return x.someReceivers(rt, n)
}

func (x *intake) someReceivers(rt *route, n note) *route {
	all := rt.collectors == nil && !n.has(noteOnly)
	for i := 0; all && i < len(rt.receivers); i++ {
		all = n.isFor(&rt.receivers[i])
	}
	if all {
		return rt
	}
	other := func(rc receiver) bool { return !n.isFor(&rc) }
	x.to = route{topic: rt.topic, receivers: slices.DeleteFunc(append(x.to.receivers[:0], rt.receivers...), other)}
	if !n.has(noteOnly | notePreview) {
		x.to.denied = rt.denied
	}
	return &x.to
}
