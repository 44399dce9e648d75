package delayed

import (
	"container/heap"
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
)

// Config holds the dependencies and limits of a Scheduler.
type Config struct {
	Host    Host
	Bucket  bucket.Bucket
	Durable bool // Bucket is in the store, not in memory
	Clock   clock.Clock
	Log     *slog.Logger
	// AllowWarning rate-limits the warnings that clients can trigger.
	AllowWarning func() bool
	// ErrClosed is the error with which Host and Bucket report that the server is stopping.
	ErrClosed error
	Limits    func() Limits
	// TenantOf returns the ID of the tenant whose share a message uses. It is nil without tenants, which disables Usage.
	TenantOf func(*Message) string
	// SeveralTenants reports whether tenants compete for the limits. It is required with TenantOf, and must not block.
	SeveralTenants func() bool
}

// Limits bound the pending messages. For all but Messages and Bytes, 0 means no limit.
type Limits struct {
	Messages, Bytes                         int64
	MessagesPerPublisher, BytesPerPublisher int64
	// MemoryBudget is the server's budget, of which delayed messages may use half.
	MemoryBudget int64
}

// Stats has the fields of mqtt.DelayedStats, which documents them.
type Stats struct {
	Messages, Bytes             int64
	Published, Dropped, Refused int64
	Postponed                   int64
}

// Scheduler holds the delayed messages of one server. It is safe for concurrent use.
type Scheduler struct {
	cfg       Config
	wake      chan struct{}            // capacity 1; signals that the earliest entry has changed
	postponed map[stream]clock.Instant // when each blocked stream is retried; used only by Run

	mu       sync.Mutex
	byID     map[int64]*entry // includes entries that are being stored, published or deleted
	repeats  map[int64]string // the keys of the entries with repeat, by ID
	byOwner  map[owner]total
	byTenant map[string]total         // by ID
	byLevel  map[string]*levelEntries // empty without tenants
	schedule schedule
	lastID   int64
	stats    Stats
}

// entry is what is kept in memory of a pending message.
type entry struct {
	id     int64
	key    string
	size   int64
	due    clock.Instant
	index  int // position in the schedule, or -1
	owner  owner
	level  string // see usage.Level
	stream stream
	login  any // see Admit; nil after a restart

	postponements uint8 // how often it was due and could not be published; saturates
	delivered     bool  // the last attempt reached all receivers without the store; used only by Run
	repeat        bool  // it was admitted with Message.Repeat
	attempted     bool  // this server or an earlier one may have routed it; used only by Run
	published     bool  // only its records remain to be deleted
}

// entryOverhead estimates the memory of a pending message apart from its record: the entry and its login.
const entryOverhead = 1 << 10

// owner identifies whose limits a message counts against: its publisher's username or, without one, its
// ClientID. It is zero for the program's own messages.
type owner struct{ tenant, username, clientID string }

// total is the sum of one owner's pending messages.
type total struct{ messages, bytes int64 }

// stream identifies messages that must stay in order: those from one client to one topic or, if topic is 0, all
// from that client. Both are hashes; a collision only makes a message wait for unrelated ones.
type stream struct{ client, topic uint64 }

var streamSeed = maphash.MakeSeed()

// identify sets the fields of e that follow from its message.
func (s *Scheduler) identify(e *entry, m *Message) {
	if s.cfg.TenantOf != nil {
		e.owner.tenant, e.level = s.cfg.TenantOf(m), strings.Clone(usage.Level(m.Publish.Topic))
	}
	switch {
	case m.Inline:
	case m.Username != "":
		e.owner.username = m.Username
	default:
		e.owner.clientID = m.ClientID
	}
	e.repeat = m.Repeat
	e.stream = stream{maphash.String(streamSeed, m.ClientID), maphash.String(streamSeed, m.Publish.Topic) | 1}
}

// New returns an empty Scheduler. Call Load and then Run.
func New(cfg Config) *Scheduler {
	return &Scheduler{
		cfg: cfg, wake: make(chan struct{}, 1), postponed: make(map[stream]clock.Instant), repeats: make(map[int64]string),
		byID: make(map[int64]*entry), byOwner: make(map[owner]total), byTenant: make(map[string]total), byLevel: make(map[string]*levelEntries),
	}
}

// Load schedules the messages in the bucket. It may be called again after an error.
func (s *Scheduler) Load() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg.Bucket.Range("", "", func(key string, value []byte) bool {
		if len(key) < keySize {
			return true
		}
		switch id := idIn(key); {
		case len(key) == keySize && s.byID[id] == nil:
			e := &entry{id: id, key: key, size: int64(len(key) + len(value)), due: s.cfg.Clock.Restored(bucket.Ordered(key)), attempted: true}
			if m, ok := decode(key, value); ok {
				s.identify(e, m)
			}
			s.addLocked(e)
			s.scheduleLocked(e)
		case len(key) > keySize && s.byID[id] != nil:
			s.byID[id].published = true
		}
		return true
	})
}

// Admit reserves room for a message that is due at the given instant, and returns its record. The caller must
// write the record and then call Committed. login is passed to the Host when the message is published; it is not
// stored. If a limit is reached, the error has the Reason Code ErrQuotaExceeded.
func (s *Scheduler) Admit(m *Message, due clock.Instant, login any) (key string, value []byte, err error) {
	if value, err = m.encode(); err != nil {
		return "", nil, err
	}
	e := &entry{size: int64(keySize + len(value)), due: due, index: -1, login: login}
	s.identify(e, m)
	if err := s.admit(e, m); err != nil {
		if s.cfg.AllowWarning() {
			s.cfg.Log.Warn("delayed message refused", "client_id", m.ClientID, "username", m.Username, "topic", m.Publish.Topic, "err", err)
		}
		return "", nil, err
	}
	return e.key, value, nil
}

// admit checks the limits, and gives e its ID and key.
func (s *Scheduler) admit(e *entry, m *Message) error {
	now, tight := s.cfg.Clock.WallNow(), s.cfg.Host.MemoryTight(m.Publish.Topic)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkLimitsLocked(e, tight); err != nil {
		s.stats.Refused++
		return err
	}
	e.id = max(s.lastID+1, clock.Microseconds(now)) // based on the time, so that IDs are not reused after a restart
	e.key = keyOf(m.Due, e.id)
	s.addLocked(e)
	return nil
}

func (s *Scheduler) checkLimitsLocked(e *entry, tight bool) error {
	limits, own := s.cfg.Limits(), s.byOwner[e.owner]
	memory := s.memoryFor(s.stats.Messages+1, s.stats.Bytes+e.size)
	switch {
	case s.stats.Messages >= limits.Messages || s.stats.Bytes+e.size > limits.Bytes:
		return quotaErrorf("delayed message limit reached (%d messages, %d bytes)", limits.Messages, limits.Bytes)
	case memory > limits.MemoryBudget/2 || tight: // they alone must not lock clients out
		return quotaErrorf("the memory budget does not allow another delayed message")
	case e.owner.tenant != "" && s.exceedsShareLocked(e, memory) && s.cfg.SeveralTenants():
		return quotaErrorf("the server is near its limit for delayed messages, and the rest is reserved for smaller tenants")
	case e.owner == owner{}:
	case limits.MessagesPerPublisher > 0 && own.messages >= limits.MessagesPerPublisher:
		return quotaErrorf("this publisher has reached its limit of %d delayed messages", limits.MessagesPerPublisher)
	case limits.BytesPerPublisher > 0 && own.bytes+e.size > limits.BytesPerPublisher:
		return quotaErrorf("this publisher has reached its limit of %d bytes of delayed messages", limits.BytesPerPublisher)
	}
	return nil
}

func quotaErrorf(format string, args ...any) error {
	return &packets.Error{Code: packets.ErrQuotaExceeded, Detail: fmt.Sprintf(format, args...)}
}

// Committed reports the result of writing a record from Admit. It schedules the message, or releases its room.
func (s *Scheduler) Committed(key string, _ int64, stored bool) {
	if !stored && s.cfg.AllowWarning() { // a Will has no publisher to report the error to
		s.cfg.Log.Warn("delayed message refused: cannot write to store")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byID[idIn(key)]; stored {
		s.scheduleLocked(e)
	} else {
		s.stats.Refused++
		s.removeLocked(e)
	}
}

// List calls f for the pending messages, ordered by due time, until f returns false. It starts after the message
// with the given due time and ID, or at the first if due is zero.
func (s *Scheduler) List(due time.Time, id int64, f func(*Message) bool) error {
	return s.listRange(keyAfter(due, id), "", f)
}

// ListRepeats calls f for the pending messages that were admitted with Repeat, in any order.
func (s *Scheduler) ListRepeats(f func(*Message)) error {
	s.mu.Lock()
	keys := slices.Collect(maps.Values(s.repeats))
	s.mu.Unlock()
	for _, key := range keys {
		value, err := bucket.Get(s.cfg.Bucket, key)
		if err != nil {
			return err
		}
		if m, ok := decode(key, value); ok {
			f(m)
		}
	}
	return nil
}

func keyAfter(due time.Time, id int64) string {
	if due.IsZero() {
		return ""
	}
	return keyOf(due, id+1)
}

func (s *Scheduler) listRange(from, to string, f func(*Message) bool) error {
	return s.cfg.Bucket.Range(from, to, func(key string, value []byte) bool {
		m, ok := decode(key, value)
		return !ok || f(m)
	})
}

// Delete deletes messages by ID, and returns how many of them were scheduled. After an error they stay scheduled.
func (s *Scheduler) Delete(ctx context.Context, ids []int64) (deleted int, err error) {
	var entries []*entry
	s.mu.Lock()
	for _, id := range ids {
		if e := s.byID[id]; e != nil && e.index >= 0 {
			heap.Remove(&s.schedule, e.index)
			entries = append(entries, e)
		}
	}
	s.mu.Unlock()

	if err = s.erase(ctx, entries); err == nil {
		return len(entries), nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.scheduleLocked(e)
	}
	return 0, err
}

// erase deletes the records of entries that are not in the schedule and, if that succeeds, the entries.
func (s *Scheduler) erase(ctx context.Context, entries []*entry) error {
	err := s.cfg.Bucket.Update(ctx, func(w bucket.Writer) {
		for _, e := range entries {
			w.Put(e.key, nil)
			w.Put(e.key+markerSuffix, nil)
		}
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.removeLocked(e)
	}
	return nil
}

// Stats returns the current statistics.
func (s *Scheduler) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// Memory returns the bytes that the pending messages count against the memory budget.
func (s *Scheduler) Memory() int64 {
	stats := s.Stats()
	return s.memoryFor(stats.Messages, stats.Bytes)
}

func (s *Scheduler) memoryFor(messages, size int64) int64 {
	if s.cfg.Durable {
		return messages * entryOverhead
	}
	return messages*entryOverhead + size
}

func (s *Scheduler) scheduleLocked(e *entry) {
	heap.Push(&s.schedule, e)
	if e.index > 0 {
		return
	}
	wakeup.Signal(s.wake)
}

func (s *Scheduler) addLocked(e *entry) {
	s.byID[e.id], s.lastID = e, max(s.lastID, e.id)
	if e.repeat {
		s.repeats[e.id] = e.key
	}
	s.countLocked(e, 1)
	s.addToLevelLocked(e)
}

func (s *Scheduler) removeLocked(e *entry) {
	delete(s.byID, e.id)
	delete(s.repeats, e.id)
	s.countLocked(e, -1)
	s.removeFromLevelLocked(e)
	if e.postponements > 0 {
		s.stats.Postponed--
	}
}

func (s *Scheduler) countLocked(e *entry, sign int64) {
	s.stats.Messages += sign
	s.stats.Bytes += sign * e.size
	addToTotal(s.byOwner, e.owner, sign, e.size)
	addToTotal(s.byTenant, e.owner.tenant, sign, e.size)
}

func addToTotal[K comparable](totals map[K]total, key K, sign, size int64) {
	sum := totals[key]
	sum.messages, sum.bytes = sum.messages+sign, sum.bytes+sign*size
	if sum.messages == 0 {
		delete(totals, key)
	} else {
		totals[key] = sum
	}
}

// schedule is a min-heap, ordered by due time and then by key.
type schedule []*entry

func (h schedule) Len() int { return len(h) }

func (h schedule) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].key < h[j].key
}

func (h schedule) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *schedule) Push(element any) {
	if e, ok := element.(*entry); ok {
		e.index, *h = len(*h), append(*h, e)
	}
}

func (h *schedule) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last], e.index, *h = nil, -1, (*h)[:last]
	return e
}
