package traffic

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/topics"
)

// Value is the last message of a topic.
type Value struct {
	At            time.Time `json:"at"`
	Payload       *string   `json:"payload,omitempty" nullable:"false" doc:"The start of the payload, if it is text (UTF-8): at most 256 bytes."`
	PayloadBase64 []byte    `json:"payload_base64,omitempty" nullable:"false" doc:"The start of the payload, if it is not text."`
	Bytes         int       `json:"bytes" doc:"The size of the whole payload."`
	QoS           byte      `json:"qos"`
	Retain        bool      `json:"retain,omitzero"`
}

// BusyLevel is one level in the tree of active topics.
type BusyLevel struct {
	Name          string  `json:"name"`
	Path          string  `json:"path" doc:"The topic that ends with this level."`
	Topics        int     `json:"topics" doc:"The number of topics at or under this level that received messages."`
	ReceivedRate  float64 `json:"received_rate" doc:"Messages per second on those topics combined."`
	ReceivedBytes float64 `json:"received_bytes_rate" doc:"Payload bytes per second on those topics combined."`
	Value         *Value  `json:"value,omitempty" doc:"The last message on this exact topic, if any."`
}

// BusyLevels lists the levels of active topics under one prefix.
type BusyLevels struct {
	Seconds   float64     `json:"seconds" doc:"The period that the rates cover, as in listBusiestTopics. Recording starts with the first request, which returns no levels, and stops 30 s after the last request."`
	SampledOf int         `json:"sampled_of" doc:"The current sampling ratio: one in this many messages is recorded, chosen at random. Up to 10,000 messages per second, every message is recorded."`
	Full      bool        `json:"full" doc:"Whether the recording limit of 20,000 topics, or 16 MiB of topics and payloads, has been reached."`
	LeftOut   int         `json:"left_out" doc:"The number of levels omitted because of limit. The levels with the fewest messages are omitted."`
	Levels    []BusyLevel `json:"levels" nullable:"false" doc:"In alphabetical order."`
}

// Limits on the last-value cache.
const (
	maximumValueTopics = 20_000
	maximumValueBytes  = 16 << 20
	ValueBytes         = 256 // per payload
)

// lastValues caches the last message of each topic.
type lastValues struct {
	byTopic map[string]*lastValue
	bytes   int
	full    bool
	seconds float64 // like topicCounter.seconds, but since caching began
}

type lastValue struct {
	at       time.Time
	count    float64 // decayed message count
	volume   float64 // decayed payload bytes
	payload  []byte  // a copy of the start of the payload
	size     int
	qos      byte
	retained bool
}

// record caches a message. Because of sampling, it represents n messages.
func (lv *lastValues) record(pk *packets.Publish, n float64) {
	v := lv.byTopic[pk.Topic]
	if v == nil {
		size := len(pk.Topic) + ValueBytes
		if lv.full = len(lv.byTopic) >= maximumValueTopics || lv.bytes+size > maximumValueBytes; lv.full {
			return
		}
		v = new(lastValue)
		lv.byTopic[strings.Clone(pk.Topic)] = v
		lv.bytes += size
	}
	v.at, v.size, v.qos, v.retained = time.Now(), len(pk.Payload), pk.QoS, pk.Retain
	v.payload = append(v.payload[:0], pk.Payload[:min(len(pk.Payload), ValueBytes)]...)
	v.count += n
	v.volume += n * float64(len(pk.Payload))
}

func (lv *lastValues) decay(by float64) {
	for _, v := range lv.byTopic {
		v.count *= by
		v.volume *= by
	}
}

func (v *lastValue) view() *Value {
	out := &Value{At: v.at, Bytes: v.size, QoS: v.qos, Retain: v.retained}
	if head := trimPartialRune(v.payload, v.size); utf8.Valid(head) {
		out.Payload = new(string(head))
	} else {
		out.PayloadBase64 = slices.Clone(head)
	}
	return out
}

// ValueOf returns a copy of the start of a stored message.
func ValueOf(m *mqtt.Message, at time.Time) *Value {
	v := lastValue{at: at, payload: m.Payload[:min(len(m.Payload), ValueBytes)], size: len(m.Payload), qos: m.QoS, retained: m.Retain}
	return v.view()
}

// trimPartialRune removes an incomplete UTF-8 character from the end of a truncated payload. size is the
// length of the whole payload.
func trimPartialRune(head []byte, size int) []byte {
	if len(head) == size {
		return head
	}
	for n := range utf8.UTFMax {
		if shorter := head[:max(0, len(head)-n)]; utf8.Valid(shorter) {
			return shorter
		}
	}
	return head
}

// startCachingLocked starts caching messages, and reports whether that was necessary. c.mu is held.
func (c *topicCounter) startCachingLocked(now time.Time) bool {
	if c.last != nil {
		return false
	}
	c.last = &lastValues{byTopic: make(map[string]*lastValue), seconds: -max(0, now.Sub(c.at).Seconds())}
	return true
}

// allValues returns the last messages by topic. The first call starts caching messages.
func (c *topicCounter) allValues(now time.Time) (values map[string]*Value, full bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startCachingLocked(now)
	values = make(map[string]*Value, len(c.last.byTopic))
	for topic, v := range c.last.byTopic {
		values[topic] = v.view()
	}
	return values, c.last.full
}

// values returns the levels under a prefix. The first call starts caching messages.
func (c *topicCounter) values(now time.Time, prefix string, limit int) BusyLevels {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := BusyLevels{SampledOf: int(c.mask.Load()) + 1, Levels: []BusyLevel{}}
	if c.startCachingLocked(now) {
		return out
	}
	seconds := c.last.seconds + max(0, now.Sub(c.at).Seconds())
	out.Seconds, out.Full = format.OneDecimal(seconds), c.last.full
	levels := make(map[string]*BusyLevel)
	for topic, v := range c.last.byTopic {
		below, ok := strings.CutPrefix(topic, prefix)
		if !ok {
			continue
		}
		name := topics.FirstLevel(below)
		level := levels[name]
		if level == nil {
			level = &BusyLevel{Name: name, Path: prefix + name}
			levels[name] = level
		}
		level.Topics++
		level.ReceivedRate += v.count / max(seconds, 1e-3)
		level.ReceivedBytes += v.volume / max(seconds, 1e-3)
		if name == below {
			level.Value = v.view()
		}
	}
	for _, level := range levels {
		level.ReceivedRate = format.OneDecimal(level.ReceivedRate)
		level.ReceivedBytes = format.OneDecimal(level.ReceivedBytes)
		out.Levels = append(out.Levels, *level)
	}
	slices.SortFunc(out.Levels, func(a, b BusyLevel) int {
		return cmp.Or(cmp.Compare(b.ReceivedRate, a.ReceivedRate), cmp.Compare(a.Name, b.Name))
	})
	out.LeftOut = max(0, len(out.Levels)-limit)
	out.Levels = out.Levels[:min(limit, len(out.Levels))]
	slices.SortFunc(out.Levels, func(a, b BusyLevel) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func (c *topicCounter) forgetValues(prefix string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil {
		return
	}
	for topic := range c.last.byTopic {
		if strings.HasPrefix(topic, prefix) {
			delete(c.last.byTopic, topic)
			c.last.bytes -= len(topic) + ValueBytes
		}
	}
}
