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
type versionID uint64

const versionUnit = 16 * time.Microsecond

const (
	// tombstoneTTL is the minimum time for which the version of a deleted retained message is kept, so that
	// an older message cannot come back. maximumTombstones limits their number.
	tombstoneTTL      = time.Hour
	maximumTombstones = 1_000_000
	// tombstonesNotebook stores each tombstone as its version followed by its topic.
	tombstonesNotebook = "members/cleared"
)

// tombstones records the topics whose retained message was deleted or has expired. Its lock is held for the
// whole change of a retained message, and is taken before the lock of the retained tree.
type tombstones struct {
	mu       sync.Mutex
	byTopic  map[string]versionID
	prunedAt instant // owned by Members.run
}

func (m *Message) versionID() versionID {
	return versionID(binary.LittleEndian.Uint32(m.version[:])) | versionID(binary.LittleEndian.Uint16(m.version[4:]))<<32
}

// setVersionID may be called only before the message is shared.
func (m *Message) setVersionID(st versionID) {
	binary.LittleEndian.PutUint32(m.version[:], uint32(st))
	binary.LittleEndian.PutUint16(m.version[4:], uint16(st>>32))
}

// fingerprint breaks the tie between messages with the same version.
func (m *Message) fingerprint() uint32 {
	return crc32.Update(crc32.ChecksumIEEE(m.Payload), crc32.IEEETable, m.properties) + uint32(m.QoS)
}

func (m *Members) versionNow() versionID {
	return versionID(max(0, m.server.clock.WallNow().UnixNano()) / int64(versionUnit)) //arch:ok members compare it
}

// latest returns a topic's retained message and its version, or nil and the version of its tombstone.
// tombstones.mu is held.
func (m *Members) latest(topic string) (*Message, versionID) {
	x := &m.server.retained
	x.mu.RLock()
	defer x.mu.RUnlock()
	if e := x.tree.get(topic); e != nil {
		return e.message, e.message.versionID()
	}
	return nil, m.tombstones.byTopic[topic]
}

// retainNew assigns a version to a locally published message and retains it. The results are those of
// retained.set.
func (m *Members) retainNew(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	now := m.versionNow()
	m.tombstones.mu.Lock()
	defer m.tombstones.mu.Unlock()
	_, last := m.latest(msg.Topic)
	msg.setVersionID(max(now, last+1))
	return m.replace(msg, changes)
}

// retainIfLater retains a message from a peer unless a later version is present, in which case it returns
// zeros. The results are those of retained.set.
func (m *Members) retainIfLater(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	m.tombstones.mu.Lock()
	defer m.tombstones.mu.Unlock()
	old, last := m.latest(msg.Topic)
	later := msg.versionID() > last
	switch {
	case msg.versionID() != last:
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
		m.addTombstone(msg.Topic, msg.versionID(), changes)
	} else {
		m.removeTombstone(msg.Topic)
	}
	return m.server.retained.replace(msg, changes)
}

// expired adds a tombstone for an expired retained message, so that a member that missed it cannot bring back
// its predecessor. m may be nil.
func (m *Members) expired(msg *Message) {
	if m == nil || msg.versionID() == 0 {
		return
	}
	m.tombstones.mu.Lock()
	defer m.tombstones.mu.Unlock()
	if current, _ := m.latest(msg.Topic); current == msg {
		m.addTombstone(msg.Topic, msg.versionID(), nil)
	}
}

// tombstoneSize is the size of a tombstone in the memory budget.
func tombstoneSize(topic string) int64 { return int64(len(topic)) + 48 }

// addTombstone adds or updates a tombstone. If there are too many, it evicts an arbitrary one. tombstones.mu
// is held.
func (m *Members) addTombstone(topic string, st versionID, changes *storeChanges) {
	x := &m.tombstones
	if _, known := x.byTopic[topic]; !known {
		if len(x.byTopic) >= maximumTombstones || m.server.memoryTight.Load() {
			for other := range x.byTopic {
				m.removeTombstone(other)
				break
			}
		}
		m.server.retained.bytes.Add(tombstoneSize(topic))
	}
	x.byTopic[topic] = st
	m.storeTombstone(topic, append(binary.BigEndian.AppendUint64(nil, uint64(st)), topic...), changes)
}

// removeTombstone removes a topic's tombstone, if it has one. tombstones.mu is held.
func (m *Members) removeTombstone(topic string) {
	if _, known := m.tombstones.byTopic[topic]; known {
		delete(m.tombstones.byTopic, topic)
		m.server.retained.bytes.Add(-tombstoneSize(topic))
		m.storeTombstone(topic, nil, nil)
	}
}

func (m *Members) storeTombstone(topic string, value []byte, changes *storeChanges) {
	if m.server.options.Store == nil {
		return
	}
	if m.server.storeRefuses() { // deleting a retained message must work even when the store is full
		changes = nil
	}
	m.putHashedRecord(tombstonesNotebook, topic, value, changes)
}

func (m *Members) loadTombstones() {
	m.tombstones.mu.Lock()
	err := m.server.Notebook(tombstonesNotebook).Range("", "", func(_ string, value []byte) bool {
		if len(value) > 8 {
			topic := string(value[8:])
			m.tombstones.byTopic[topic] = versionID(binary.BigEndian.Uint64(value))
			m.server.retained.bytes.Add(tombstoneSize(topic))
		}
		return true
	})
	m.tombstones.mu.Unlock()
	if err != nil {
		m.server.log.Error("cannot read which retained messages were cleared: other members may bring them back", "err", err)
	}
}

// pruneTombstones periodically removes old tombstones, provided that all peers have been linked long enough
// to have received them.
func (m *Members) pruneTombstones() {
	const interval = instant(tombstoneTTL / 6)
	x, now := &m.tombstones, m.server.clock.Now()
	if now-x.prunedAt < interval {
		return
	}
	x.prunedAt = now
	m.mu.Lock()
	away := false
	for _, p := range *m.peers.Load() {
		away = away || p.link == nil || now-p.since < interval
	}
	m.mu.Unlock()
	if away {
		return
	}
	before := m.versionNow() - versionID(tombstoneTTL/versionUnit)
	x.mu.Lock()
	defer x.mu.Unlock()
	for topic, st := range x.byTopic {
		if st < before {
			m.removeTombstone(topic)
		}
	}
}

// In the store, a message's versionID precedes its properties, encoded as two Subscription Identifiers. That
// is unambiguous because a published message never has any.

// propertiesWithVersion returns the properties to store for a message that has a versionID.
func (m *Message) propertiesWithVersion() []byte {
	b := make([]byte, 0, 10+len(m.properties))
	for _, half := range metadata(nil).with(uint64(m.versionID())) {
		b = binary.AppendUvarint(append(b, byte(packets.PropSubscriptionID)), uint64(half))
	}
	return append(b, m.properties...)
}

// extractVersion reverses propertiesWithVersion for a message that was read from the store.
func (m *Message) extractVersion() {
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
	m.setVersionID(versionID(metadata(halves[:]).numberAt(0)))
}
