package payload

import (
	"cmp"
	"container/list"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Births records which Sparkplug birth certificate applied to each edge node and device at which time, so
// that a message is decoded with the birth that preceded it, however late it is read. A rebirth that defines
// the same metrics adds nothing. The zero value is ready to use, and does not persist anything. It is safe
// for concurrent use.
//
// Queues and message histories date their messages by different clocks, so each device has one timeline for
// each of the two. All times are microseconds since 1970.
type Births struct {
	opened  atomic.Bool
	tenants atomic.Bool
	unknown atomic.Int64 // see BirthStats
	log     *slog.Logger // nil until Open

	mu            sync.Mutex
	timelines     map[timelineKey]*timeline
	tenantsByName map[string]*tenantBirths // "" for devices without a tenant
	size          int                      // estimated bytes of memory
	evicted       int64
	limit         int // maximum size; 0 means maxBirthsBytes
	warned        map[string]time.Time
	journal       journal
}

const (
	// maxBirthsBytes bounds the memory of all births, and thus also their records in the store.
	maxBirthsBytes = 128 << 20
	// maxBirthsPerDevice is how many different births of one device are kept, so that a device that
	// changes its metrics all the time does not evict the births of others.
	maxBirthsPerDevice = 1000
	// maxDeviceBytes bounds the combined length of group, node and device, which are part of a record's key.
	maxDeviceBytes = 1024
	// birthOverhead is the approximate memory of a birth and its timeline, without the layout and the name.
	birthOverhead = 850
	// maxClockStep is the largest backward step of the clock after which overlapping times are treated as
	// ambiguous. After a larger one, the earlier times are considered wrong.
	maxClockStep = int64(24 * time.Hour / time.Microsecond)
)

type timelineKey struct {
	device    string
	inHistory bool
}

// timeline holds the births of one device.
type timeline struct {
	timelineKey
	births []birth // ordered by from, never empty
	latest int64   // the highest time of a data message
	last   int64   // the time of the last data message of the latest birth

	tenant     *tenantBirths
	lruElement *list.Element   // in tenant.lru
	replaced   []*list.Element // in tenant.replaced
}

// birth is a layout, and the time from which it applies.
type birth struct {
	from int64
	// ambiguous is 0 unless the clock was set back. Up to this time, a message may also belong to an earlier birth.
	ambiguous int64
	layout    *layout // nil if the birth could not be read
}

// birthSelector specifies which birth applies to a message.
type birthSelector struct {
	at        time.Time
	inHistory bool
	latest    bool // use the latest birth, and ignore at
}

// Arrival is a Sparkplug message that the broker has accepted. It has the fields of mqtt.SparkplugArrival.
type Arrival struct {
	Topic     string
	Payload   []byte // not kept
	At        time.Time
	InHistory bool // At comes from the clock of the message histories
}

// BirthStats is a snapshot of the statistics of Births.
type BirthStats struct {
	Bytes   int   // estimated memory
	Evicted int64 // births that were deleted to stay within the limits
	Unknown int64 // times that a rule or bridge decoded a message that lacked its birth
}

// Stats returns the current statistics.
func (s *Births) Stats() BirthStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return BirthStats{Bytes: s.size, Evicted: s.evicted, Unknown: s.unknown.Load()}
}

// Record records a birth. It must also be called for data messages that are stored with a timestamp, to
// detect when the clock was set back. It does not block.
func (s *Births) Record(a Arrival) {
	device, kind := s.sparkplugTopic(a.Topic)
	key, at := timelineKey{device, a.InHistory}, a.At.UnixMicro()
	if len(device) > maxDeviceBytes || len(a.Payload) == 0 || (kind != birthMessage && kind != dataMessage) {
		return
	}
	var l *layout
	var err error
	if kind == birthMessage {
		l, err = s.readBirth(a.Payload)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if kind == dataMessage {
		s.recordData(key, at)
	} else {
		s.recordBirth(key, at, l)
	}
	if err != nil {
		s.warn("cannot decode Sparkplug birth certificate; the device's metrics are unknown", "topic", a.Topic, "err", err)
	}
	s.evict()
	s.flush(false)
}

// Has reports whether any birth has been recorded for the device of a topic.
func (s *Births) Has(topic string) bool {
	device, _ := s.sparkplugTopic(topic)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.timelines[timelineKey{device: device}] != nil
}

func (s *Births) readBirth(b []byte) (*layout, error) {
	limit := cmp.Or(s.limit, maxBirthsBytes) / 4
	if len(b) > limit/2 {
		return nil, fmt.Errorf("its size of %d bytes exceeds the limit of %d", len(b), limit/2)
	}
	l, err := layoutOfBirth(b)
	if err == nil && l.size > limit {
		return nil, fmt.Errorf("its metrics need %d bytes of memory, which exceeds the limit of %d", l.size, limit)
	}
	return l, err
}

func (s *Births) recordData(key timelineKey, at int64) {
	if !key.inHistory {
		s.journal.recordTime(at)
	}
	t := s.timelines[key]
	if t == nil {
		return
	}
	if current := t.current(); at < current.from { // the clock was set back
		s.recordBirth(key, at, current.layout)
	}
	if t.last = at; at > t.latest || t.latest-at > maxClockStep {
		t.latest = at
	}
	t.tenant.lru.MoveToBack(t.lruElement)
}

// recordBirth makes a layout apply from the given time onward. Births with a later time were recorded before
// the clock was set back, and are replaced.
func (s *Births) recordBirth(key timelineKey, at int64, l *layout) {
	t := s.timeline(key)
	next := birth{from: at, layout: l}
	if n := len(t.births); n > 0 && t.births[n-1].from <= at && t.births[n-1].layout.equal(l) {
		return
	}
	end := t.latest // the highest time that a message of births[i] may have
	for i := len(t.births) - 1; i >= 0; i-- {
		old := &t.births[i]
		if next.ambiguous = max(next.ambiguous, old.ambiguous); !old.layout.equal(l) {
			next.ambiguous = max(next.ambiguous, end)
		}
		if end = min(end, old.from-1); old.from <= at {
			break
		}
	}
	if next.ambiguous < at || next.ambiguous-at > maxClockStep {
		next.ambiguous = 0
	}
	if len(t.births) > 0 && !t.current().layout.equal(l) {
		t.last = 0
	}
	for len(t.births) > 0 && t.current().from >= at {
		s.remove(t, len(t.births)-1)
	}
	s.insert(t, next)
}

// timeline returns the timeline for a key, creating it if needed. The caller must add a birth to a new
// timeline.
func (s *Births) timeline(key timelineKey) *timeline {
	t := s.timelines[key]
	if t != nil {
		t.tenant.lru.MoveToBack(t.lruElement)
		return t
	}
	if s.timelines == nil {
		s.timelines = map[timelineKey]*timeline{}
	}
	t = &timeline{timelineKey: key, tenant: s.tenantOf(key.device)}
	t.lruElement, s.timelines[key] = t.tenant.lru.PushBack(t), t
	return t
}

func (t *timeline) current() *birth { return &t.births[len(t.births)-1] }

// index returns the position of the last birth that is not after a time, -1 if there is none.
func (t *timeline) index(at int64) int {
	i, found := slices.BinarySearchFunc(t.births, at, func(b birth, at int64) int { return cmp.Compare(b.from, at) })
	if found {
		return i
	}
	return i - 1
}

func (t *timeline) sizeOf(b *birth) int {
	if b.layout == nil {
		return birthOverhead + len(t.device)
	}
	return birthOverhead + len(t.device) + b.layout.size
}

func (s *Births) insert(t *timeline, b birth) {
	if len(t.births) > 0 {
		t.replaced = append(t.replaced, t.tenant.replaced.PushBack(t))
	}
	t.births = slices.Insert(t.births, t.index(b.from)+1, b)
	s.size += t.sizeOf(&b)
	t.tenant.size += t.sizeOf(&b)
	s.journal.markChanged(t, b.from)
	if len(t.births) > maxBirthsPerDevice {
		s.evictOldest(t)
	}
}

func (s *Births) remove(t *timeline, i int) {
	if len(t.replaced) > 0 {
		t.tenant.replaced.Remove(t.replaced[0])
		t.replaced = t.replaced[1:]
	}
	s.size -= t.sizeOf(&t.births[i])
	t.tenant.size -= t.sizeOf(&t.births[i])
	s.journal.markChanged(t, t.births[i].from)
	t.births = slices.Delete(t.births, i, i+1)
}

// evict enforces the memory limit. It removes the births of the largest tenant: superseded ones first, then those of
// the least recently active devices.
func (s *Births) evict() {
	for s.size > cmp.Or(s.limit, maxBirthsBytes) {
		largest := s.largestTenant()
		t, _ := cmp.Or(largest.replaced.Front(), largest.lru.Front()).Value.(*timeline) // the lists hold no other type
		s.evictOldest(t)
	}
}

// evictOldest removes a device's oldest birth. Its messages are then older than all known births, so they are
// never decoded with the wrong one.
func (s *Births) evictOldest(t *timeline) {
	if s.remove(t, 0); len(t.births) == 0 {
		s.removeTimeline(t)
	}
	s.evicted++
	s.warn("too many distinct Sparkplug birth certificates; deleting the oldest, whose messages can no longer be fully decoded", "device", t.device)
}

// find returns the layout for a message of a device, nil if it is unknown.
func (s *Births) find(device string, when birthSelector) *layout {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.timelines[timelineKey{device, when.inHistory}]
	if t == nil {
		return nil
	}
	at := when.at.UnixMicro()
	if when.latest || at == t.last && at >= t.current().from {
		return t.current().layout
	}
	i := t.index(at)
	if i < 0 || at <= t.births[i].ambiguous || !when.inHistory && at-time.Now().UnixMicro() > maxClockStep {
		return nil
	}
	return t.births[i].layout
}

// latestSince returns a time for which find returns the latest birth of a device, 0 if there is none.
func (s *Births) latestSince(device string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.timelines[timelineKey{device: device}]
	if t == nil {
		return 0
	}
	return max(t.current().from, t.current().ambiguous+1)
}

func (s *Births) countUnknown(topic string) {
	s.unknown.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warn("no known Sparkplug birth certificate defines some metrics in a message; request a rebirth from the edge node", "topic", topic)
}

// warn logs each message at most once a minute. The caller must hold s.mu.
func (s *Births) warn(message string, attributes ...any) {
	if last, ok := s.warned[message]; s.log == nil || ok && time.Since(last) < time.Minute {
		return
	}
	s.warned[message] = time.Now()
	s.log.Warn(message, attributes...) //nolint:sloglint // the callers pass constants
}
