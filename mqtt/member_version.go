package mqtt

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/mqtt/internal/retainsync"
)

// This file connects package retainsync to the retained tree and the store.

const (
	// tombstonesNotebook stores the records of retainsync.Replica.
	tombstonesNotebook = "members/cleared"
	// pruneInterval is how often old tombstones are removed.
	pruneInterval = retainsync.TombstoneTTL / 6
)

func (m *Message) versionID() linkproto.VersionID {
	return linkproto.VersionID(binary.LittleEndian.Uint32(m.version[:])) | linkproto.VersionID(binary.LittleEndian.Uint16(m.version[4:]))<<32
}

// setVersionID may be called only before the message is shared.
func (m *Message) setVersionID(version linkproto.VersionID) {
	binary.LittleEndian.PutUint32(m.version[:], uint32(version))
	binary.LittleEndian.PutUint16(m.version[4:], uint16(version>>32))
}

// versionedMessage is a Message as a retainsync.Message.
type versionedMessage Message

func (m *versionedMessage) Version() linkproto.VersionID { return (*Message)(m).versionID() }

func (m *versionedMessage) IsDeletion() bool { return len(m.Payload) == 0 }

func (m *versionedMessage) Fingerprint() uint32 {
	return crc32.Update(crc32.ChecksumIEEE(m.Payload), crc32.IEEETable, m.properties) + uint32(m.QoS)
}

// retainedHost implements retainsync.Host.
type retainedHost struct{ *Members }

func (h retainedHost) Current(topic string) retainsync.Message {
	r := &h.server.retained
	r.mu.RLock()
	defer r.mu.RUnlock()
	if e := r.tree.get(topic); e != nil {
		return (*versionedMessage)(e.message)
	}
	return nil
}

func (h retainedHost) Charge(bytes int64) { h.server.retained.bytes.Add(bytes) }

func (h retainedHost) MemoryLow() bool { return h.server.memory.tight.Load() }

func (h retainedHost) PutTombstone(topic string, value []byte) { h.storeTombstone(topic, value, nil) }

func (m *Members) storeTombstone(topic string, value []byte, changes *storeChanges) {
	if m.server.options.Store == nil {
		return
	}
	if m.server.storeRefuses() { // deleting a retained message must work even when the store is full
		changes = nil
	}
	m.putHashedRecord(tombstonesNotebook, topic, value, changes)
}

func (m *Members) versionNow() linkproto.VersionID {
	return linkproto.VersionAt(clock.Microseconds(m.server.clock.WallNow()))
}

// retainNew assigns a version to a locally published message and retains it. The results are those of
// retained.set.
func (m *Members) retainNew(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	put := func(topic string, value []byte) { m.storeTombstone(topic, value, changes) }
	m.retained.Write(msg.Topic, len(msg.Payload) == 0, m.versionNow(), put, func(version linkproto.VersionID) {
		msg.setVersionID(version)
		result, seq = m.server.retained.replace(msg, time.Time{}, changes)
	})
	return result, seq
}

// retainIfLater retains a message from a peer unless a later version is present, in which case it returns
// zeros. The results are those of retained.set.
func (m *Members) retainIfLater(msg *Message, changes *storeChanges) (result int64, seq uint64) {
	put := func(topic string, value []byte) { m.storeTombstone(topic, value, changes) }
	m.retained.Merge(msg.Topic, (*versionedMessage)(msg), put, func() { result, seq = m.server.retained.replace(msg, time.Time{}, changes) })
	return result, seq
}

// expired is called before an expired retained message is removed. m may be nil.
func (m *Members) expired(msg *Message) {
	if m != nil {
		m.retained.Expire(msg.Topic, (*versionedMessage)(msg))
	}
}

func (m *Members) loadTombstones() {
	err := m.server.Notebook(tombstonesNotebook).Range("", "", func(_ string, value []byte) bool {
		m.retained.Load(value)
		return true
	})
	if err != nil {
		m.server.log.Error("cannot read deletion records of retained messages; other members may restore cleared messages", "err", err)
	}
}

// pruneTombstones removes old tombstones, provided that all peers have been linked long enough to have
// received them.
func (m *Members) pruneTombstones(now instant) {
	m.mu.Lock()
	behind := slices.ContainsFunc(*m.peers.Load(), func(p *peer) bool { return p.link == nil || now-p.since < instant(pruneInterval) })
	m.mu.Unlock()
	if !behind {
		m.retained.Prune(m.versionNow())
	}
}

// putHashedRecord commits a record under the hash of its name, because a name may exceed the maximum key
// length.
func (m *Members) putHashedRecord(notebook, name string, value []byte, changes *storeChanges) {
	tx := m.server.options.Store.Begin()
	if notes, ok := tx.(NoteTx); ok {
		key := sha256.Sum256([]byte(name))
		notes.PutNote(notebook, Note{Key: string(key[:16]), Value: value})
	}
	m.server.commitChange(tx, changes, nil)
}
