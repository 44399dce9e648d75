package routestamp

import (
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/publishermark"
	"github.com/linnetmq/linnet/packets"
)

// The first bridge that sends a message puts the time at which its broker accepted it before its own mark. The time has
// microseconds, because it is part of primary keys. An answer that inherits the route must not inherit the time, so the
// time applies only while each following stamp, and then the message itself, continues the topic or the payload.

const timePrefix = "t:"

// TimeWord returns the word of a route that states when a message was first accepted.
func TimeWord(at time.Time) string {
	return timePrefix + strconv.FormatInt(at.UnixMicro(), timeBase) //arch:ok it is sent to another broker
}

// IsTime reports whether a word of a route states a time.
func IsTime(word string) bool { return strings.HasPrefix(word, timePrefix) }

// parseTime returns zero for a time that has no Unix timestamp in nanoseconds.
func parseTime(word string) time.Time {
	microseconds, err := strconv.ParseInt(word[len(timePrefix):], timeBase, 64)
	if err != nil || microseconds < 0 || microseconds > math.MaxInt64/1000 {
		return time.Time{}
	}
	return time.UnixMicro(microseconds) //arch:ok another broker has sent it
}

// PublishedAt returns when an earlier broker accepted a message, or zero if its route does not state that. tenant is
// that of the publisher, whose name the topic has gained since the last stamp, or "".
func PublishedAt(user []packets.UserProperty, tenant, topic string, payload []byte) (at time.Time) {
	var last Stamp
	stamped := false // last follows the time
	for _, u := range user {
		if u.Key != publishermark.RouteProperty {
			continue
		}
		for word := range strings.FieldsSeq(u.Value) {
			if IsTime(word) {
				at, stamped = parseTime(word), false
				continue
			}
			next, isStamp := Parse(word)
			if !isStamp {
				continue
			}
			if stamped && next.From != last.To && next.Payload != last.Payload {
				at = time.Time{}
			}
			last, stamped = next, true
		}
	}
	if at.IsZero() || !stamped || last.leadsTo(tenant, topic) || last.Payload == crc32.ChecksumIEEE(payload) {
		return at
	}
	return time.Time{}
}

// leadsTo reports whether a bridge has published a message on this topic.
func (s Stamp) leadsTo(tenant, topic string) bool {
	if tenant != "" {
		topic = strings.TrimPrefix(topic, tenant+"/")
	}
	return s.To == topicSum(topic)
}
