package mqtt

import (
	"encoding/binary"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// A member whose store takes nothing answers no QoS 1 or 2 from the first message that needs it, so they all
// stay in the other's queue, in order. That one reads its queue a second time and sends a preview of each,
// which goes to the receivers that need no store. The greeting of the next link says how far the previews came,
// and the messages up to there go to the rest.

// previewPause is how often the end of the queue is looked at for previews.
const previewPause = 10 * time.Millisecond

// needsStore reports whether a receiver must wait for the store to get a message of QoS 1 or 2.
func (rc *receiver) needsStore() bool {
	return rc.group != nil || rc.replay != nil || rc.session != nil && rc.session.backlog != nil && rc.qos > 0
}

// ignore reports whether a message of QoS 1 or 2 is left for the next link, see intake.ignores.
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

// ignoresCame begins the previews at the message with a packet identifier.
func (l *link) ignoresCame(id []byte) error {
	if len(id) != 2 {
		return errUnexpected("packet identifier")
	}
	s := l.session
	s.mu.Lock()
	defer s.unlock()
	s.dissolveConvoys() // it may be in one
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

// preview sends previews of what is stored from a place on, until the link is over.
func (l *link) preview(from uint64) {
	for {
		next, err := l.previewSome(from)
		pause := time.Duration(0)
		if err != nil { // whoever reads the queue to send it logs that
			pause = unreadablePause
		} else if next == from {
			pause = previewPause
		}
		if from = next; !l.pause(pause) {
			return
		}
	}
}

// pause waits, and reports whether the link is still there.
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

// previewSome returns the place at which to go on.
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

// takePreview turns a preview into the message that it stands for. It returns false if those who
// need no store have that already.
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

// noteFor returns the note with which a delivery is sent to the member. session.mu is held.
func (p *peer) noteFor(d *delivery) note {
	if d.qos > 0 && d.place <= p.previewed {
		return note(d.subscriptionIDs).flagged(noteRest)
	}
	return d.subscriptionIDs
}

// endPreviews has both sides forget how far previews came when nothing is left of them: after a restart the
// places of an empty queue begin anew. session.mu is held.
func (l *link) endPreviews() {
	if s := l.session; l.previewed > 0 && s.window.used == 0 && !s.hasQueued() {
		l.previewed = 0
		l.say(topicIgnores, false, nil)
	}
}
