package history

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/topics"
)

// A history is a sequence of segments, each holding the messages of a time range. Within a segment, records
// are sorted by topic and then by time. So a message costs its publisher one record, a topic takes one seek
// per segment, reading in time order sorts at most one segment at a time, and the oldest messages form one
// key range. The keys are:
//
//	name 0 'm' segment topic 0 sequence timestamp   a message
//	name 0 's' segment                   the totals of a sealed segment, so that startup need not scan it

// segment holds the totals of one segment, which is identified by its first sequence timestamp.
type segment struct {
	first, last      Time
	earliest, latest Time // range of its messages' times
	began            Time // time of its first message, while it is open
	messages, bytes  int64
	sealed           bool // its totals are in the store
	counted          bool // it is included in Set.usage
}

// A segment is closed at this size, or when it reaches its share of the history's size or age limit.
const (
	segmentMessages = 32 << 10
	segmentBytes    = 4 << 20
	minimumSegments = 16
)

// A message is late if its sequence timestamp is more than lateness after its time. Late messages go to separate
// segments, so that they expire on time. So two segments can be open at once, but only among the last
// openSegments.
const (
	lateness     = Time(time.Minute / time.Microsecond)
	openSegments = 4
)

// isFull reports whether a message with the given time needs a new segment.
func (h *History) isFull(seg *segment, time Time) bool {
	c := h.config.Load()
	return seg.messages >= segmentMessages || seg.bytes >= segmentBytes ||
		c.MaximumBytes > 0 && seg.bytes >= c.MaximumBytes/minimumSegments ||
		c.MaximumAge > 0 && int64(time-seg.began) >= c.MaximumAge.Microseconds()/minimumSegments
}

// segmentLocked returns the open segment for a message, starting a new one if needed. owner.mu is held.
func (h *History) segmentLocked(at, time Time) *segment {
	open := &h.open[0]
	if at-time > lateness {
		open = &h.open[1]
	}
	if *open != nil && !h.isFull(*open, time) {
		return *open
	}
	if n := len(h.segments) - openSegments; n >= 0 {
		h.closeLocked(func(seg *segment) bool { return seg.first <= h.segments[n].first })
	}
	*open = &segment{first: at, earliest: time, began: time, counted: h.owner.opts.CountUsage}
	h.segments = append(h.segments, *open)
	wakeup.Signal(h.owner.wake)
	return *open
}

// closeLocked closes the open segments for which chosen returns true. owner.mu is held.
func (h *History) closeLocked(chosen func(*segment) bool) {
	for i, seg := range h.open {
		if seg != nil && chosen(seg) {
			h.open[i] = nil
		}
	}
}

// count adds a message to the totals.
func (seg *segment) count(at, time Time, size int64) {
	seg.last, seg.earliest, seg.latest = max(seg.last, at), min(seg.earliest, time), max(seg.latest, time)
	seg.messages++
	seg.bytes += size
}

// indexLocked returns the index of the first segment that starts at or after a sequence timestamp. owner.mu is held.
func (h *History) indexLocked(at Time) int {
	return sort.Search(len(h.segments), func(i int) bool { return h.segments[i].first >= at })
}

// topicInKey is the maximum number of topic bytes in the key. The rest goes into the value.
const topicInKey = 1024

func keyPart(topic string) string { return topic[:min(len(topic), topicInKey)] }

func (h *History) keySize(topic string) int {
	return len(h.prefix) + 1 + bucket.OrderedSize + len(keyPart(topic)) + 1 + bucket.OrderedSize
}

func (h *History) messageKey(seg Time, topic string, at Time) string {
	key := append(append(make([]byte, 0, 128), h.prefix...), 'm')
	key = append(append(bucket.AppendOrdered(key, int64(seg)), keyPart(topic)...), 0)
	return string(bucket.AppendOrdered(key, int64(at)))
}

// segmentKey returns the key that precedes all messages of a segment.
func (h *History) segmentKey(seg Time) string {
	return string(bucket.AppendOrdered([]byte(h.prefix+"m"), int64(seg)))
}

func (h *History) totalsKey(seg Time) string {
	return string(bucket.AppendOrdered([]byte(h.prefix+"s"), int64(seg)))
}

// parseKey decodes the key of a message.
func (h *History) parseKey(key string) (seg Time, topic string, at Time, ok bool) {
	if len(key) <= h.keySize("") {
		return 0, "", 0, false
	}
	key = key[len(h.prefix)+1:]
	end := len(key) - bucket.OrderedSize
	return Time(bucket.Ordered(key)), key[bucket.OrderedSize : end-1], Time(bucket.Ordered(key[end:])), true
}

// Flags in the first byte of a record.
const (
	flagQoSMask = 3
	flagRetain  = 4
	// flagOwnTime means that the record has a time apart from its sequence timestamp, and the name of a member. The name is
	// empty if the time is from correctTime.
	flagOwnTime = 8
	// flagCopied marks a message that a member has fetched from another one. It is only read, never written.
	flagCopied = 16
)

// Message is a message that is appended to a history or read from one.
type Message struct {
	Topic      string
	Payload    []byte
	Properties []byte // encoded
	QoS        byte
	Retain     bool
	Publisher  string        // its ClientID
	Expires    clock.Instant // 0 means never
}

// encode appends the value of a message's record. corrected is the result of correctTime.
func (h *History) encode(dst []byte, m *Message, corrected Time) []byte {
	flags := m.QoS
	if m.Retain {
		flags |= flagRetain
	}
	if corrected != 0 {
		flags |= flagOwnTime
	}
	var expires int64
	if m.Expires != 0 {
		expires = h.owner.opts.Clock.Stored(m.Expires)
	}
	dst = bucket.AppendField(append(dst, flags), m.Topic[len(keyPart(m.Topic)):])
	dst = bucket.AppendField(bucket.AppendField(binary.AppendUvarint(dst, uint64(expires)), m.Publisher), m.Properties)
	if corrected != 0 {
		dst = bucket.AppendField(binary.AppendUvarint(dst, uint64(corrected)), "")
	}
	return append(dst, m.Payload...)
}

// storedMessage is a decoded message record. Its slices point into the store's buffer.
type storedMessage struct {
	key                         string
	size                        int64
	at, time                    Time
	topic                       string
	member                      string // see flagOwnTime
	flags                       byte
	expires                     int64 // in stored form, see clock.Clock.Stored
	value                       []byte
	origin, properties, payload []byte
}

// parse decodes a record, and reports whether it is a valid message record.
func (r *storedMessage) parse(h *History, key string, value []byte) (ok bool) {
	if _, r.topic, r.at, ok = h.parseKey(key); !ok {
		return false
	}
	r.key, r.size = key, int64(len(key)+len(value))
	return r.parseValue(value)
}

// parseValue decodes the value of a record whose key has been decoded.
func (r *storedMessage) parseValue(value []byte) (ok bool) {
	fields := bucket.Reader{Rest: value}
	r.value, r.flags = value, byte(fields.Number())
	if rest := fields.Field(); len(rest) > 0 {
		r.topic += string(rest)
	}
	r.expires, r.origin, r.properties = fields.Number(), fields.Field(), fields.Field()
	if r.flags&flagOwnTime == 0 {
		r.time, r.member = r.at, ""
	} else {
		r.time = min(r.at, Time(fields.Number()))
		if member := fields.Field(); r.member != string(member) {
			r.member = string(member)
		}
	}
	r.payload = fields.Rest
	return !fields.Short
}

// each calls f for the messages of a segment that may match a filter ("" for all), ordered by topic and then
// by time.
func (h *History) each(seg Time, filter string, f func(*storedMessage)) error {
	return h.eachWanted(seg, filter, 0, nil, f)
}

// readsPerSeek is how many records cost about as much as a seek in a local store. It is also the number of seeks after
// which a segment requires one more record for each, because a remote store pays a round trip.
const readsPerSeek = 8

// eachWanted is like each, but may skip the messages with a sequence timestamp up to after. In a long series of one
// topic, it may also skip to the timestamp that firstWanted returns for one of them. firstWanted may be nil.
func (h *History) eachWanted(seg Time, filter string, after Time, firstWanted func(*storedMessage) Time, f func(*storedMessage)) error {
	from, to := h.keysOf(seg, filter, after)
	var r storedMessage
	for seeks := 0; from != ""; seeks++ {
		topic, series, seekTo := "", 0, ""
		err := h.owner.opts.Bucket.Range(from, to, func(key string, value []byte) bool {
			if !r.parse(h, key, value) {
				return true
			}
			if f(&r); r.topic != topic {
				topic, series = r.topic, 0
			}
			series++
			if firstWanted == nil || series%(readsPerSeek+seeks/readsPerSeek) != 0 || len(topic) >= topicInKey { // longer topics share keys
				return true
			}
			if next := max(firstWanted(&r), after+1); next > r.at {
				seekTo = h.messageKey(seg, topic, next)
			}
			return seekTo == ""
		})
		if err != nil {
			return err
		}
		from = seekTo
	}
	return nil
}

// keysOf returns the key range that each reads.
func (h *History) keysOf(seg Time, filter string, after Time) (from, to string) {
	stem, exact := topics.Stem(filter)
	from = h.segmentKey(seg) + keyPart(stem)
	switch {
	case exact && stem != "":
		return h.messageKey(seg, stem, after+1), from + "\x01"
	case stem != "" && len(stem) < topicInKey:
		return from, from + "0" // '0' is the byte after '/'
	}
	return from, from + "\xff" // 0xFF occurs in no topic
}

// putTotals writes the record that seals a segment.
func (h *History) putTotals(w bucket.Writer, seg segment) {
	w.Put(h.totalsKey(seg.first), bucket.AppendNumbers(nil, int64(seg.last), int64(seg.earliest), max(0, seg.messages), max(0, seg.bytes), int64(seg.last-seg.latest)))
}

// lastOf returns the latest sequence timestamp in the segments.
func lastOf(segments []*segment) (last Time) {
	for _, seg := range segments {
		last = max(last, seg.last)
	}
	return last
}

// Load reads the histories and their segments from the store.
func (hs *Set) Load() error {
	for from := ""; ; {
		key, err := bucket.FirstKey(hs.opts.Bucket, from, "")
		if err != nil || key == "" {
			return err
		}
		name, _, _ := strings.Cut(key, "\x00")
		if err := hs.loadHistory(name); err != nil {
			return fmt.Errorf("history %s: %w", name, err)
		}
		from = name + "\x01"
	}
}

func (hs *Set) loadHistory(name string) error {
	segments, err := hs.newHistory(Config{Name: name}).loadSegments()
	if err != nil || len(segments) == 0 {
		return err
	}
	hs.mu.Lock()
	i := slices.IndexFunc(hs.all, func(h *History) bool { return h.Name == name })
	if i < 0 {
		i, hs.all = len(hs.all), append(hs.all, hs.newHistory(Config{Name: name}))
	}
	hs.all[i].segments = segments
	hs.last = max(hs.last, lastOf(segments))
	hs.mu.Unlock()
	if i >= len(hs.configured()) {
		hs.opts.Log.Warn("stored message history is not configured; its messages use space until they are deleted", "name", name)
	}
	return nil
}

// loadSegments reads the totals of sealed segments, and scans the segments after them to compute theirs.
func (h *History) loadSegments() (segments []*segment, err error) {
	var next Time
	err = h.owner.opts.Bucket.Range(h.totalsKey(0), h.totalsKey(maxTime), func(key string, value []byte) bool {
		fields := bucket.Reader{Rest: value}
		seg := &segment{last: Time(fields.Number()), earliest: Time(fields.Number()), messages: fields.Number(), bytes: fields.Number(), sealed: true}
		if len(key) == len(h.prefix)+1+bucket.OrderedSize && !fields.Short {
			seg.first = Time(bucket.Ordered(key[len(h.prefix)+1:]))
			seg.latest = seg.last - Time(fields.Number()) // older releases did not write this field
			segments, next = append(segments, seg), seg.first+1
		}
		return true
	})
	for err == nil {
		var key string
		key, err = bucket.FirstKey(h.owner.opts.Bucket, h.segmentKey(next), h.segmentKey(maxTime))
		first, _, _, ok := h.parseKey(key)
		if !ok {
			break
		}
		seg := &segment{first: first, last: first, earliest: first}
		err = h.each(first, "", func(r *storedMessage) { seg.count(r.at, r.time, r.size) })
		segments, next = append(segments, seg), first+1
	}
	return segments, err
}
