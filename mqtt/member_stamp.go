package mqtt

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// versionID is a 48-bit number with two uses. For a retained message it is a last-writer-wins version: the
// time since 1970 in versionUnits, raised if necessary above the version that it replaces. 0 marks a message
// that was retained before the server had members. For a queued message it is the ID that is used for
// deduplication; see assignID.
type stamp uint64

const stampUnit = 16 * time.Microsecond

const (
	// tombstoneTTL is the minimum time for which the version of a deleted retained message is kept, so that
	// an older message cannot come back. maximumTombstones limits their number.
	clearedTime    = time.Hour
	maximumCleared = 1_000_000
	// tombstonesNotebook stores each tombstone as its version followed by its topic.
	clearedNotebook = "members/cleared"
)

// tombstones records the topics whose retained message was deleted or has expired. Its lock is held for the
// whole change of a retained message, and is taken before the lock of the retained tree.
type stamps struct {
	mu      sync.Mutex
	cleared map[string]stamp
	sweptAt instant // owned by Members.run
}

func (m *Message) stamp() stamp {
	return stamp(binary.LittleEndian.Uint32(m.stamped[:])) | stamp(binary.LittleEndian.Uint16(m.stamped[4:]))<<32
}

// setVersionID may be called only before the message is shared.
func (m *Message) setStamp(st stamp) {
	binary.LittleEndian.PutUint32(m.stamped[:], uint32(st))
	binary.LittleEndian.PutUint16(m.stamped[4:], uint16(st>>32))
}

// fingerprint breaks the tie between messages with the same version.
func (m *Message) fingerprint() uint32 {
	return crc32.Update(crc32.ChecksumIEEE(m.Payload), crc32.IEEETable, m.properties) + uint32(m.QoS)
}

func (m *Members) stampNow() stamp {
	return stamp(max(0, m.server.clock.lasting().UnixNano()) / int64(stampUnit)) //arch:ok members compare it
}

// latest returns a topic's retained message and its version, or nil and the version of its tombstone.
// tombstones.mu is held.
func (m *Members) latest(topic string) (*Message, stamp) {
	x := &m.server.retained
	x.mu.RLock()
	defer x.mu.RUnlock()
	if e := x.tree.get(topic); e != nil {
		return e.message, e.message.stamp()
	}
	return nil, m.stamps.cleared[topic]
}

// retainNew assigns a version to a locally published message and retains it. The results are those of
// retained.set.
func (m *Members) retainNew(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	now := m.stampNow()
	m.stamps.mu.Lock()
	defer m.stamps.mu.Unlock()
	_, last := m.latest(msg.Topic)
	msg.setStamp(max(now, last+1))
	return m.replace(msg, changes)
}

// retainIfLater retains a message from a peer unless a later version is present, in which case it returns
// zeros. The results are those of retained.set.
func (m *Members) retainIfLater(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	m.stamps.mu.Lock()
	defer m.stamps.mu.Unlock()
	old, last := m.latest(msg.Topic)
	later := msg.stamp() > last
	switch {
	case msg.stamp() != last:
	case old == nil:
		later = last == 0 // otherwise the tombstone wins the tie
	default:
		later = len(msg.Payload) == 0 || msg.fingerprint() > old.fingerprint()
	}
	if !later {
		return 0, 0
	}
	return m.replace(msg, changes)
}

// replace retains a message that has its version, and updates the tombstones. tombstones.mu is held.
func (m *Members) replace(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	if len(msg.Payload) == 0 {
		m.noteCleared(msg.Topic, msg.stamp(), changes)
	} else {
		m.dropCleared(msg.Topic)
	}
	return m.server.retained.replace(msg, changes)
}

// expired adds a tombstone for an expired retained message, so that a member that missed it cannot bring back
// its predecessor. m may be nil.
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

// tombstoneSize is the size of a tombstone in the memory budget.
func clearedSize(topic string) int64 { return int64(len(topic)) + 48 }

// addTombstone adds or updates a tombstone. If there are too many, it evicts an arbitrary one. tombstones.mu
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

// removeTombstone removes a topic's tombstone, if it has one. tombstones.mu is held.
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
	if m.server.storeRefuses() { // deleting a retained message must work even when the store is full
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

// pruneTombstones periodically removes old tombstones, provided that all peers have been linked long enough
// to have received them.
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

// In the store, a message's versionID precedes its properties, encoded as two Subscription Identifiers. That
// is unambiguous because a published message never has any.

// propertiesWithVersion returns the properties to store for a message that has a versionID.
func (m *Message) stampedProperties() []byte {
	b := make([]byte, 0, 10+len(m.properties))
	for _, half := range note(nil).with(uint64(m.stamp())) {
		b = appendVarint(append(b, byte(packets.PropSubscriptionID)), half)
	}
	return append(b, m.properties...)
}

// extractVersion reverses propertiesWithVersion for a message that was read from the store.
func (m *Message) takeStamp() {
	var halves [2]uint32
	rest := m.properties
	for i := range halves {
		if len(rest) == 0 || rest[0] != byte(packets.PropSubscriptionID) {
			return
		}
		half, n := binary.Uvarint(rest[1:]) // same encoding as an MQTT Variable Byte Integer
		if n <= 0 {
			return
		}
		halves[i], rest = uint32(half), rest[1+n:]
	}
	m.properties = rest
	m.setStamp(stamp(note(halves[:]).numberAt(0)))
}
