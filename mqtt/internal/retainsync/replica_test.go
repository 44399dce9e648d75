package retainsync

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// message is a deletion if its content is 0.
type message struct {
	version linkproto.VersionID
	content uint32
}

func (m message) Version() linkproto.VersionID { return m.version }
func (m message) Fingerprint() uint32          { return m.content }
func (m message) IsDeletion() bool             { return m.content == 0 }

// member is a Host that keeps its retained messages and its store in maps.
type member struct {
	*Replica
	retained map[string]message
	stored   map[string][]byte
	bytes    int64
}

func newMember() *member {
	m := &member{retained: map[string]message{}, stored: map[string][]byte{}}
	m.Replica = New(m)
	return m
}

func (m *member) Current(topic string) Message {
	if current, ok := m.retained[topic]; ok {
		return current
	}
	return nil
}

func (m *member) Charge(bytes int64) { m.bytes += bytes }
func (m *member) MemoryLow() bool    { return false }

func (m *member) PutTombstone(topic string, value []byte) {
	m.stored[topic] = value
	if value == nil {
		delete(m.stored, topic)
	}
}

func (m *member) set(topic string, msg message) {
	m.retained[topic] = msg
	if msg.IsDeletion() {
		delete(m.retained, topic)
	}
}

func (m *member) publish(topic string, content uint32, now linkproto.VersionID) (msg message) {
	m.Write(topic, content == 0, now, nil, func(version linkproto.VersionID) {
		msg = message{version, content}
		m.set(topic, msg)
	})
	return msg
}

func (m *member) receive(topic string, msg message) {
	m.Merge(topic, msg, nil, func() { m.set(topic, msg) })
}

func (m *member) digest() *Digest {
	d := new(Digest)
	for topic, msg := range m.retained {
		d.Add(topic, msg)
	}
	return d
}

// Members with unsynchronized clocks publish and delete, and each receives all writes in its own order.
func TestMembersConverge(t *testing.T) {
	t.Parallel()
	type write struct {
		topic string
		message
	}
	for seed := range uint64(200) {
		random, members := rand.New(rand.NewPCG(seed, 0)), []*member{newMember(), newMember(), newMember()}
		var writes []write
		for range 12 {
			topic := string(rune('a' + random.IntN(3)))
			writes = append(writes, write{topic, members[random.IntN(3)].publish(topic, random.Uint32N(3), linkproto.VersionID(1+random.IntN(4)))})
		}
		for _, m := range members {
			for _, i := range random.Perm(len(writes)) {
				m.receive(writes[i].topic, writes[i].message)
			}
			if *m.digest() != *members[0].digest() {
				t.Fatalf("seed %d: %v differs from %v", seed, m.retained, members[0].retained)
			}
		}
	}
}

func TestTombstoneSurvivesRestartUntilPruned(t *testing.T) {
	t.Parallel()
	m := newMember()
	old := m.publish("t", 1, 5)
	m.Expire("t", m.publish("t", 2, 7))
	if want := []byte{0, 0, 0, 0, 0, 0, 0, 7, 't'}; !bytes.Equal(m.stored["t"], want) {
		t.Fatalf("stored %x, want %x", m.stored["t"], want)
	}
	restarted := newMember()
	restarted.Load(m.stored["t"])
	restarted.receive("t", old)
	ttl := linkproto.VersionID(TombstoneTTL / linkproto.VersionUnit)
	restarted.Prune(7 + ttl)
	if len(restarted.retained) != 0 || len(restarted.Tombstones()) != 1 {
		t.Fatalf("retained %v, tombstones %v", restarted.retained, restarted.Tombstones())
	}
	restarted.Prune(8 + ttl)
	if len(restarted.Tombstones()) != 0 || restarted.bytes != 0 {
		t.Errorf("after pruning: tombstones %v, %d bytes", restarted.Tombstones(), restarted.bytes)
	}
}

func TestDigestFindsThePartitionThatDiffers(t *testing.T) {
	t.Parallel()
	a, b := newMember(), newMember()
	b.receive("same", a.publish("same", 1, 1))
	a.publish("missing", 1, 1)
	theirs, err := DecodeDigest(a.digest().Encode())
	if err != nil || !b.digest().Differs(theirs, "missing") || b.digest().Differs(theirs, "same") {
		t.Errorf("wrong partitions; err %v", err)
	}
	if _, err := DecodeDigest([]byte{1}); err == nil {
		t.Error("a short digest is accepted")
	}
}
