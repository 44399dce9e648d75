package retainsync

import (
	"encoding/binary"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// partitions is the number of partitions into which topics are hashed.
const partitions = 1 << 12

// Digest holds, for each partition, the sum of the hashes of its retained messages. Tombstones are not
// included: a member that lacks one either has the deleted message, which makes the partition differ, or
// needs nothing.
type Digest [partitions]uint64

// Add includes a retained message in the digest.
func (d *Digest) Add(topic string, m Message) {
	h := linkproto.Hash(topic)
	d[h%partitions] += linkproto.Mix(linkproto.Mix(h+uint64(m.Version())) + uint64(m.Fingerprint()))
}

// Differs reports whether two digests differ in the partition of a topic.
func (d *Digest) Differs(other *Digest, topic string) bool {
	part := linkproto.Hash(topic) % partitions
	return d[part] != other[part]
}

// Encode returns the body of a linkproto.TopicDigest message.
func (d *Digest) Encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, d[:]) // cannot fail for a fixed size
	return b
}

// DecodeDigest reverses Encode.
func DecodeDigest(b []byte) (*Digest, error) {
	d := new(Digest)
	if n, err := binary.Decode(b, binary.BigEndian, d[:]); err != nil || n != len(b) {
		return nil, linkproto.Unexpected("digest")
	}
	return d, nil
}
