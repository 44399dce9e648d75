package mqtt

import (
	"encoding/binary"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Degraded mode keeps non-durable subscribers served while their member's store is full or down.
//
// That member stops acknowledging QoS 1 and 2 at the first message that needs the store, so all later
// messages stay in the sender's queue, in order. The sender reads its queue a second time and sends a
// degraded copy of each message at QoS 0. A copy goes only to the receivers that do not need the store. When
// the store recovers, the link is restarted. The new handshake reports the last copy received, and the
// originals up to that one go only to the remaining receivers.

// degradedPollInterval is how often the end of the queue is checked for new messages to copy.
const previewPause = 10 * time.Millisecond

// needsStore reports whether a QoS 1 or 2 message must be stored before the receiver gets it.
func (rc *receiver) needsStore() bool {
	return rc.group != nil || rc.replay != nil || rc.session != nil && rc.session.backlog != nil && rc.qos > 0
}

// deferToNextLink reports whether a QoS 1 or 2 message is left unacknowledged for the next link. See
// receiveState.degraded.
func (l *link) ignore(rt *route, pk *packets.Publish) bool {
	s := l.members.server
	if l.intake.ignores.Load() {
		return true
	}
	if l.intake.storeTakes = l.intake.storeTakes || !s.storeRefuses(); l.intake.storeTakes {
		return false
	}
	to := l.intake.receivers(rt, pk.Properties.SubscriptionIDs)
	stores := pk.QoS == 2 || pk.Retain || s.histories.keeperOf(to.topic) != nil
	for i := range to.receivers {
		stores = stores || to.receivers[i].needsStore()
	}
	if stores {
		l.intake.ignores.Store(true)
		l.say(topicIgnores, true, binary.BigEndian.AppendUint16(nil, pk.PacketID))
		s.log.Warn("the store takes no messages: those for durable sessions wait at the other member", "member", l.name)
	}
	return stores
}

// storeRefuses reports whether the store is full or down.
func (s *Server) storeRefuses() bool {
	limited, ok := s.options.Store.(interface{ Full() bool })
	return ok && limited.Full() || s.repair.down.Load()
}

// handleDegraded starts sending degraded copies, beginning with the message that has the given packet
// identifier.
func (l *link) ignoresCame(id []byte) error {
	if len(id) != 2 {
		return errUnexpected("packet identifier")
	}
	s := l.session
	s.mu.Lock()
	defer s.unlock()
	s.dissolveConvoys() // the message may be in a batch
	d := s.window.find(binary.BigEndian.Uint16(id))
	if d == nil || s.backlog == nil || l.riders.ignored {
		return nil
	}
	from := max(d.place, l.previewed+1)
	l.riders.ignored = true
	s.storeRiders()
	s.server.spawn(func() { l.preview(from) })
	return nil
}

// sendDegradedCopies sends copies of the stored messages, starting at a sequence number, until the link ends.
func (l *link) preview(from uint64) {
	for {
		next, err := l.previewSome(from)
		pause := time.Duration(0)
		if err != nil { // the regular reader of the queue logs the error
			pause = unreadablePause
		} else if next == from {
			pause = previewPause
		}
		if from = next; !l.pause(pause) {
			return
		}
	}
}

// pause sleeps for d, and reports whether the link is still up.
func (l *link) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-l.over:
		return false
	case <-timer.C:
		return !l.client.Ending()
	}
}

// sendDegradedPage sends the copies for one page of the queue, and returns the sequence number at which to
// continue.
func (l *link) previewSome(from uint64) (next uint64, err error) {
	s, b := l.session, l.session.backlog
	s.mu.Lock()
	next, sent := b.stable, b.sent
	s.mu.Unlock()
	if next <= from {
		return from, nil
	}
	var list []delivery
	var bytes int64
	err = s.server.options.Store.Queue(b.number, from, next, func(sd *StoredDelivery) bool {
		if sd.Released || sd.Reference.Share != "" || isOwnTopic(sd.Body.Topic) {
			return true
		}
		d := s.restored(sd)
		list, bytes = append(list, d), bytes+d.msg.size()
		if len(list) < maximumLoaded && bytes < maximumLoadedBytes {
			return true
		}
		next = d.place + 1
		return false
	})
	if err != nil {
		return from, err
	}
	for _, d := range list {
		flags := notePreview | uint32(d.qos)<<noteQoSShift
		if d.place < sent {
			flags |= noteSent
		}
		d.subscriptionIDs, d.qos = note(d.subscriptionIDs).flagged(flags).with(d.place), 0
		if !d.msg.expired(s.server.clock.now()) && !l.sendBeside(&d) {
			break
		}
	}
	l.client.flush()
	return next, nil
}

// acceptDegradedCopy converts a degraded copy back into the original message. It returns false if the
// receivers that do not need the store already have that message.
func (l *link) takePreview(pub *publication, pk *packets.Publish) bool {
	n := note(pk.Properties.SubscriptionIDs)
	place := n.numberAt(len(n) - 2)
	l.seen.Store(place)
	pk.Properties.SubscriptionIDs, pk.QoS, pub.qos = n[:len(n)-2], n.qos(), n.qos()
	if pk.QoS < 2 || !n.has(noteSent) {
		return true
	}
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	_, received := s.received[identifier(place)]
	first, given := s.firstCopies[identifier(place)]
	return !received && (!given || first.content != contentOf(pk))
}

// metadataFor returns the metadata to send to the peer with a delivery. session.mu is held.
func (p *peer) noteFor(d *delivery) note {
	if d.qos > 0 && d.place <= p.previewed {
		return note(d.subscriptionIDs).flagged(noteRest)
	}
	return d.subscriptionIDs
}

// resetDegraded makes both sides forget the position of the last degraded copy once the queue is empty,
// because the sequence numbers of an empty queue start over after a restart. session.mu is held.
func (l *link) endPreviews() {
	if s := l.session; l.previewed > 0 && s.window.used == 0 && !s.hasQueued() {
		l.previewed = 0
		l.say(topicIgnores, false, nil)
	}
}
