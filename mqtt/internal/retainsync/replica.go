package retainsync

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

const (
	// TombstoneTTL is the minimum time for which a tombstone is kept. maximumTombstones limits their number.
	TombstoneTTL      = time.Hour
	maximumTombstones = 1_000_000
)

// Message is a retained message, or the deletion of one.
type Message interface {
	Version() linkproto.VersionID
	// Fingerprint breaks the tie between messages with the same version.
	Fingerprint() uint32
	IsDeletion() bool
}

// Host is the server that holds the retained messages. Its methods are called with the Replica's lock held.
type Host interface {
	// Current returns a topic's retained message, or nil.
	Current(topic string) Message
	// Charge adds bytes to the memory budget, or subtracts them.
	Charge(bytes int64)
	// MemoryLow reports whether the number of tombstones must not grow.
	MemoryLow() bool
	// PutTombstone stores a topic's tombstone record, or deletes it if value is nil.
	PutTombstone(topic string, value []byte)
}

// PutFunc stores a tombstone record as part of the change that caused it, so that the publisher can wait for
// both. If it is nil, Host.PutTombstone is used.
type PutFunc func(topic string, value []byte)

// Replica decides which retained message of a topic wins, and keeps the tombstones.
type Replica struct {
	host Host

	mu         sync.Mutex // held for the whole change of a retained message; taken before the Host's locks
	tombstones map[string]linkproto.VersionID
}

// New returns a Replica without tombstones.
func New(host Host) *Replica {
	return &Replica{host: host, tombstones: make(map[string]linkproto.VersionID)}
}

// latestLocked returns a topic's retained message and its version, or nil and the version of its tombstone.
func (r *Replica) latestLocked(topic string) (Message, linkproto.VersionID) {
	if m := r.host.Current(topic); m != nil {
		return m, m.Version()
	}
	return nil, r.tombstones[topic]
}

// Write handles a locally published message, which always wins. It calls apply with the message's version,
// which is now unless the topic already has that version or a later one. apply must retain the message.
func (r *Replica) Write(topic string, deletes bool, now linkproto.VersionID, put PutFunc, apply func(linkproto.VersionID)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, last := r.latestLocked(topic)
	version := max(now, last+1)
	r.updateTombstoneLocked(topic, version, deletes, put)
	apply(version)
}

// Merge handles a message from a peer. If the message wins, Merge calls apply, which must retain it.
func (r *Replica) Merge(topic string, m Message, put PutFunc, apply func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	current, last := r.latestLocked(topic)
	wins := m.Version() > last
	switch {
	case m.Version() != last:
	case current == nil:
		wins = last == 0 // otherwise the tombstone wins the tie
	default:
		wins = m.IsDeletion() || m.Fingerprint() > current.Fingerprint()
	}
	if wins {
		r.updateTombstoneLocked(topic, m.Version(), m.IsDeletion(), put)
		apply()
	}
}

// Expire adds a tombstone for a retained message that is about to expire, so that a member that missed the
// message cannot bring back its predecessor.
func (r *Replica) Expire(topic string, m Message) {
	if m.Version() == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.host.Current(topic) == m {
		r.updateTombstoneLocked(topic, m.Version(), true, nil)
	}
}

// updateTombstoneLocked adds or removes a topic's tombstone. If there are too many, it evicts an arbitrary one.
func (r *Replica) updateTombstoneLocked(topic string, version linkproto.VersionID, deleted bool, put PutFunc) {
	if !deleted {
		r.removeLocked(topic)
		return
	}
	if _, known := r.tombstones[topic]; !known {
		if len(r.tombstones) >= maximumTombstones || r.host.MemoryLow() {
			for other := range r.tombstones {
				r.removeLocked(other)
				break
			}
		}
		r.host.Charge(tombstoneSize(topic))
	}
	r.tombstones[topic] = version
	if put == nil {
		put = r.host.PutTombstone
	}
	put(topic, append(binary.BigEndian.AppendUint64(nil, uint64(version)), topic...))
}

func (r *Replica) removeLocked(topic string) {
	if _, known := r.tombstones[topic]; known {
		delete(r.tombstones, topic)
		r.host.Charge(-tombstoneSize(topic))
		r.host.PutTombstone(topic, nil)
	}
}

// tombstoneSize is the size of a tombstone in the memory budget.
func tombstoneSize(topic string) int64 { return int64(len(topic)) + 48 }

// Load restores a tombstone from its record: the version in 8 bytes, big-endian, followed by the topic.
func (r *Replica) Load(record []byte) {
	if len(record) <= 8 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	topic := string(record[8:])
	if _, newer := r.tombstones[topic]; !newer { // a message may be deleted while the records are loaded
		r.tombstones[topic] = linkproto.VersionID(binary.BigEndian.Uint64(record))
		r.host.Charge(tombstoneSize(topic))
	}
}

// Prune removes the tombstones that are older than TombstoneTTL. The caller must know that all peers have
// received them.
func (r *Replica) Prune(now linkproto.VersionID) {
	before := now - linkproto.VersionID(TombstoneTTL/linkproto.VersionUnit)
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, version := range r.tombstones {
		if version < before {
			r.removeLocked(topic)
		}
	}
}

// Tombstone is the version at which a topic's retained message was deleted.
type Tombstone struct {
	Topic   string
	Version linkproto.VersionID
}

// Tombstones returns a snapshot of all tombstones, in no particular order.
func (r *Replica) Tombstones() []Tombstone {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]Tombstone, 0, len(r.tombstones))
	for topic, version := range r.tombstones {
		all = append(all, Tombstone{topic, version})
	}
	return all
}
