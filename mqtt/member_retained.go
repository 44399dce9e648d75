package mqtt

import (
	"encoding/binary"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// A retained message goes to all members as it is published. Whatever that misses, for whichever reason,
// is found by comparing: one member sends a digest, and the other answers with copies of what it has
// where its own digest differs.

const (
	// digestParts is into how many parts topics are divided, by their hash.
	digestParts = 1 << 12
	// compareInterval is the least time between two comparisons on one link.
	compareInterval = 5 * time.Second
	// copyBacklog is how many bytes may wait for a link before more copies are added.
	copyBacklog = 4 * buffer.Large
)

// digest has the sum of the hashes of each part's retained messages.
type digest [digestParts]uint64

// digestRequest is the digest of the other member, which may want this one's in return.
type digestRequest struct {
	digest *digest
	mutual bool
}

// retain keeps a message from the member as its topic's retained one, unless a later one is there or
// there is no room. The results are those of retained.set.
func (l *link) retain(pub *publication, pk *packets.Publish, st stamp, changes *storeChanges) (result int64, seq uint64) {
	s, msg := l.members.server, pub.asMessage()
	if s.options.Capabilities.RetainAvailable == Unavailable {
		return 0, 0
	}
	if !s.mayRetain(msg) {
		s.stats.drop(DropNotRetained, nil)
		if s.limitedWarnings.allows() {
			s.log.Warn("message of another member not retained: there is no memory for another", "member", l.name, "topic", msg.Topic)
		}
		return 0, 0
	}
	msg.setStamp(st)
	if result, seq = l.members.retainIfLater(msg, changes); result != 0 {
		for _, tell := range l.client.hooks().onRetainMessage {
			tell(l.client, pk.Clone(), result)
		}
	}
	return result, seq
}

// takeCopy handles the copy of a retained message, or of the stamp of a cleared topic.
func (l *link) takeCopy(pub *publication, pk *packets.Publish, n note) {
	pub.qos = n.qos()
	if result, _ := l.retain(pub, pk, stamp(n.value()), nil); result != 0 {
		l.members.compareWithAll(l.peer)
	}
}

// compareWithAll has the retained messages compared with those of all members but one.
func (m *Members) compareWithAll(except *peer) {
	for _, p := range *m.peers.Load() {
		if p != except {
			p.compare.Store(true)
		}
	}
}

// digestCame handles the member's digest. It replaces one that still waits.
func (l *link) digestCame(b []byte, mutual bool) error {
	theirs := new(digest)
	if n, err := binary.Decode(b, binary.BigEndian, theirs[:]); err != nil || n != len(b) {
		return errUnexpected("digest")
	}
	select {
	case old := <-l.digests:
		mutual = mutual || old.mutual
	default:
	}
	l.digests <- digestRequest{theirs, mutual} // only the reader sends
	return nil
}

// copyCame notes that the member has answered a digest.
func (l *link) copyCame() {
	l.members.mu.Lock()
	l.copied = true
	l.members.mu.Unlock()
	l.members.changed()
}

// copyRetained sends digests and answers those of the member until the link is over. The member that has
// dialed begins.
func (l *link) copyRetained(dialed bool) {
	s := l.members.server
	l.compare.Store(false)
	if dialed {
		l.sendDigest(s.retained.digest(), true)
	}
	timer := time.NewTimer(compareInterval)
	defer timer.Stop()
	for {
		select {
		case <-l.over:
			return
		case theirs := <-l.digests:
			l.answerDigest(theirs)
		case <-timer.C:
			began := s.clock.now()
			if l.compare.Swap(false) {
				l.sendDigest(s.retained.digest(), true)
			}
			timer.Reset(pauseAfter(compareInterval, time.Duration(s.clock.now()-began)))
		}
	}
}

func (l *link) sendDigest(d *digest, mutual bool) {
	b, _ := binary.Append(nil, binary.BigEndian, d[:]) // its size is fixed
	l.say(topicDigest, mutual, b)
	l.client.flush()
}

// answerDigest sends what this member has in the parts that differ.
func (l *link) answerDigest(theirs digestRequest) {
	m := l.members
	own := m.server.retained.digest()
	if theirs.mutual {
		l.sendDigest(own, false)
	}
	if *own != *theirs.digest {
		send := func(msg *Message) bool {
			part := commonHash(msg.Topic) % digestParts
			return own[part] == theirs.digest[part] || l.sendCopy(msg)
		}
		m.eachCleared(send)
		m.server.retained.eachShared(send)
	}
	l.say(topicCopied, true, nil)
	l.client.flush()
}

func (l *link) sendCopy(msg *Message) bool {
	return l.sendBeside(&delivery{msg: msg, retain: true, subscriptionIDs: newNote(noteCopy|uint32(msg.QoS)<<noteQoSShift, uint64(msg.stamp()))})
}

// sendBeside sends a delivery of QoS 0 past the session when the link has room, and reports whether that
// is still there.
func (l *link) sendBeside(d *delivery) bool {
	c, s := l.client, l.members.server
	for c.out.pendingHint.Load() > copyBacklog {
		if c.flush(); c.Ending() || !s.wait(time.Millisecond) {
			return false
		}
	}
	out := d.outgoing(s.clock.now())
	return c.refusesSize(&out) || c.appendPublish(&out, nil)
}

// eachCleared calls f with an empty message for each cleared topic, until f returns false.
func (m *Members) eachCleared(f func(*Message) bool) {
	type cleared struct {
		topic string
		stamp stamp
	}
	m.stamps.mu.Lock()
	all := make([]cleared, 0, len(m.stamps.cleared))
	for topic, st := range m.stamps.cleared {
		all = append(all, cleared{topic, st})
	}
	m.stamps.mu.Unlock()
	for _, c := range all {
		msg := Message{Topic: c.topic}
		if msg.setStamp(c.stamp); !f(&msg) {
			return
		}
	}
}

// eachShared calls f for the retained messages that all members have, until f returns false. No lock is
// held during a call.
func (x *retained) eachShared(f func(*Message) bool) {
	found := make([]*retainedMessage, 0, lookahead)
	for last := ""; ; last = found[len(found)-1].message.Topic {
		x.mu.RLock()
		found = x.tree.collect(last, true, found[:0])
		x.mu.RUnlock()
		if len(found) == 0 {
			return
		}
		for _, e := range found {
			if !isOwnTopic(e.message.Topic) && !f(e.message) {
				return
			}
		}
	}
}

// hasAny reports whether eachShared finds any.
func (x *retained) hasAny() (found bool) {
	x.eachShared(func(*Message) bool {
		found = true
		return false
	})
	return found
}

func (x *retained) digest() *digest {
	d := new(digest)
	x.eachShared(func(m *Message) bool {
		h := commonHash(m.Topic)
		d[h%digestParts] += mixBits(mixBits(h+uint64(m.stamp())) + uint64(m.fingerprint()))
		return true
	})
	return d
}
