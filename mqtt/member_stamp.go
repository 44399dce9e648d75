package mqtt

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// stamp orders the retained messages of a topic among members: the highest stays. It is the time since 1970
// in stampUnits, and higher than that of the message it replaces. It has 48 bits; 0 is a message from
// before there were members. In queues it is the ID that tells a message from others, see identify.
type stamp uint64

const stampUnit = 16 * time.Microsecond

const (
	// clearedTime is how long the stamp of a cleared topic is kept at least, so that an older message does
	// not come back. maximumCleared bounds how many those are.
	clearedTime    = time.Hour
	maximumCleared = 1_000_000
	// clearedNotebook has their stamps, each followed by the topic.
	clearedNotebook = "members/cleared"
)

// stamps has the cleared topics. Its lock is held for a whole change of a retained message, and taken
// before that of the tree.
type stamps struct {
	mu      sync.Mutex
	cleared map[string]stamp
	sweptAt instant // of run
}

func (m *Message) stamp() stamp {
	return stamp(binary.LittleEndian.Uint32(m.stamped[:])) | stamp(binary.LittleEndian.Uint16(m.stamped[4:]))<<32
}

// setStamp is for a message that is not shared yet.
func (m *Message) setStamp(st stamp) {
	binary.LittleEndian.PutUint32(m.stamped[:], uint32(st))
	binary.LittleEndian.PutUint16(m.stamped[4:], uint16(st>>32))
}

// fingerprint decides between messages with the same stamp.
func (m *Message) fingerprint() uint32 {
	return crc32.Update(crc32.ChecksumIEEE(m.Payload), crc32.IEEETable, m.properties) + uint32(m.QoS)
}

func (m *Members) stampNow() stamp {
	return stamp(max(0, m.server.clock.lasting().UnixNano()) / int64(stampUnit)) //arch:ok members compare it
}

// latest returns a topic's retained message, nil if there is none, and its stamp or that of its end.
// stamps.mu is held.
func (m *Members) latest(topic string) (*Message, stamp) {
	x := &m.server.retained
	x.mu.RLock()
	defer x.mu.RUnlock()
	if e := x.tree.get(topic); e != nil {
		return e.message, e.message.stamp()
	}
	return nil, m.stamps.cleared[topic]
}

// retainNew stamps a message that was published here, and is retained.set otherwise.
func (m *Members) retainNew(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	now := m.stampNow()
	m.stamps.mu.Lock()
	defer m.stamps.mu.Unlock()
	_, last := m.latest(msg.Topic)
	msg.setStamp(max(now, last+1))
	return m.replace(msg, changes)
}

// retainIfLater is retained.set for a message from another member. It returns 0 and 0 if a later one stays.
func (m *Members) retainIfLater(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	m.stamps.mu.Lock()
	defer m.stamps.mu.Unlock()
	old, last := m.latest(msg.Topic)
	later := msg.stamp() > last
	switch {
	case msg.stamp() != last:
	case old == nil:
		later = last == 0 // else the topic was cleared
	default:
		later = len(msg.Payload) == 0 || msg.fingerprint() > old.fingerprint()
	}
	if !later {
		return 0, 0
	}
	return m.replace(msg, changes)
}

// replace retains a message with a stamp. stamps.mu is held.
func (m *Members) replace(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	if len(msg.Payload) == 0 {
		m.noteCleared(msg.Topic, msg.stamp(), changes)
	} else {
		m.dropCleared(msg.Topic)
	}
	return m.server.retained.replace(msg, changes)
}

// expired notes a retained message that ends by itself: a member that has missed it must not bring back the
// one before it. m may be nil.
func (m *Members) expired(msg *Message) {
	if m == nil || msg.stamp() == 0 {
		return
	}
	m.stamps.mu.Lock()
	defer m.stamps.mu.Unlock()
	if current, _ := m.latest(msg.Topic); current == msg {
		m.noteCleared(msg.Topic, msg.stamp(), nil)
	}
}

// clearedSize is what the stamp of a cleared topic counts as in the memory budget.
func clearedSize(topic string) int64 { return int64(len(topic)) + 48 }

// noteCleared keeps the stamp of a cleared topic, at the cost of any other if there are too many. stamps.mu
// is held.
func (m *Members) noteCleared(topic string, st stamp, changes *storeChanges) {
	x := &m.stamps
	if _, known := x.cleared[topic]; !known {
		if len(x.cleared) >= maximumCleared || m.server.memoryTight.Load() {
			for other := range x.cleared {
				m.dropCleared(other)
				break
			}
		}
		m.server.retained.bytes.Add(clearedSize(topic))
	}
	x.cleared[topic] = st
	m.storeCleared(topic, append(binary.BigEndian.AppendUint64(nil, uint64(st)), topic...), changes)
}

// dropCleared forgets the stamp of a cleared topic, if there is one. stamps.mu is held.
func (m *Members) dropCleared(topic string) {
	if _, known := m.stamps.cleared[topic]; known {
		delete(m.stamps.cleared, topic)
		m.server.retained.bytes.Add(-clearedSize(topic))
		m.storeCleared(topic, nil, nil)
	}
}

func (m *Members) storeCleared(topic string, value []byte, changes *storeChanges) {
	if m.server.options.Store == nil {
		return
	}
	if m.server.storeRefuses() { // clearing a topic needs no space, and must go on working
		changes = nil
	}
	m.putNote(clearedNotebook, topic, value, changes)
}

func (m *Members) loadCleared() {
	m.stamps.mu.Lock()
	err := m.server.Notebook(clearedNotebook).Range("", "", func(_ string, value []byte) bool {
		if len(value) > 8 {
			topic := string(value[8:])
			m.stamps.cleared[topic] = stamp(binary.BigEndian.Uint64(value))
			m.server.retained.bytes.Add(clearedSize(topic))
		}
		return true
	})
	m.stamps.mu.Unlock()
	if err != nil {
		m.server.log.Error("cannot read which retained messages were cleared: other members may bring them back", "err", err)
	}
}

// forgetCleared forgets, now and then, the old stamps of cleared topics, if all members have been linked
// for long enough to know them.
func (m *Members) forgetCleared() {
	const interval = instant(clearedTime / 6)
	x, now := &m.stamps, m.server.clock.now()
	if now-x.sweptAt < interval {
		return
	}
	x.sweptAt = now
	m.mu.Lock()
	away := false
	for _, p := range *m.peers.Load() {
		away = away || p.link == nil || now-p.since < interval
	}
	m.mu.Unlock()
	if away {
		return
	}
	before := m.stampNow() - stamp(clearedTime/stampUnit)
	x.mu.Lock()
	defer x.mu.Unlock()
	for topic, st := range x.cleared {
		if st < before {
			m.dropCleared(topic)
		}
	}
}

// In the store a message's stamp stands before its properties, as two Subscription Identifiers:
// no message has one of its own.

// stampedProperties returns what the store keeps as the properties of a message with a stamp.
func (m *Message) stampedProperties() []byte {
	b := make([]byte, 0, 10+len(m.properties))
	for _, half := range note(nil).with(uint64(m.stamp())) {
		b = appendVarint(append(b, byte(packets.PropSubscriptionID)), half)
	}
	return append(b, m.properties...)
}

// takeStamp undoes that for a message from the store.
func (m *Message) takeStamp() {
	var halves [2]uint32
	rest := m.properties
	for i := range halves {
		if len(rest) == 0 || rest[0] != byte(packets.PropSubscriptionID) {
			return
		}
		half, n := binary.Uvarint(rest[1:]) // the same encoding
		if n <= 0 {
			return
		}
		halves[i], rest = uint32(half), rest[1+n:]
	}
	m.properties = rest
	m.setStamp(stamp(note(halves[:]).numberAt(0)))
}
