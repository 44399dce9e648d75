// Package routestamp reads and writes the stamps and times in a message's route, the User Property linnet-route.
//
// Rules and services copy the route into their answers, so a mark does not identify a message. An MQTT bridge follows its
// mark with a stamp, which does. Stamps and times have a colon, so that no release counts them as a hop.
package routestamp

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"strings"
	"time"
)

const (
	inboundPrefix, outboundPrefix = "in:", "out:"

	sumsSize, encodedSumsSize = 12, 16
	timeBase                  = 36
)

// Stamp describes a message as it crosses a bridge.
type Stamp struct {
	Inbound bool
	At      time.Time // when the message was published, to the millisecond; may be zero

	From, To, Payload uint32 // checksums of its topic on each side, and of its payload
}

// New returns the stamp of a message that a bridge receives on one topic, and publishes on another.
func New(from, to string, payload []byte) Stamp {
	return Stamp{From: topicSum(from), To: topicSum(to), Payload: crc32.ChecksumIEEE(payload)}
}

// topicSum is FNV-1a, without the allocations of hash/fnv.
func topicSum(topic string) uint32 {
	sum := uint32(2166136261)
	for i := range len(topic) {
		sum = (sum ^ uint32(topic[i])) * 16777619
	}
	return sum
}

// After returns what a bridge adds to the route: its mark and the stamp.
func (s Stamp) After(mark string) string {
	var sums [sumsSize]byte
	for i, sum := range [...]uint32{s.From, s.To, s.Payload} {
		binary.BigEndian.PutUint32(sums[4*i:], sum)
	}
	prefix := " " + outboundPrefix
	if s.Inbound {
		prefix = " " + inboundPrefix
	}
	b := append(make([]byte, 0, 64), mark...)
	b = base64.RawURLEncoding.AppendEncode(append(b, prefix...), sums[:])
	if !s.At.IsZero() {
		b = strconv.AppendInt(b, s.At.UnixMilli(), timeBase)
	}
	return string(b)
}

// Parse reads a word of a route, and reports whether it is a stamp.
func Parse(word string) (s Stamp, ok bool) {
	text, outbound := strings.CutPrefix(word, outboundPrefix)
	if !outbound {
		text, s.Inbound = strings.CutPrefix(word, inboundPrefix)
	}
	if (!outbound && !s.Inbound) || len(text) < encodedSumsSize {
		return s, false
	}
	var sums [sumsSize]byte
	if _, err := base64.RawURLEncoding.Decode(sums[:], []byte(text[:encodedSumsSize])); err != nil {
		return s, false
	}
	s.From, s.To, s.Payload = binary.BigEndian.Uint32(sums[:]), binary.BigEndian.Uint32(sums[4:]), binary.BigEndian.Uint32(sums[8:])
	if len(text) == encodedSumsSize {
		return s, true
	}
	milliseconds, err := strconv.ParseInt(text[encodedSumsSize:], timeBase, 64)
	s.At = time.UnixMilli(milliseconds)
	return s, err == nil
}
