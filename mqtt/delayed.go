package mqtt

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// MaximumDelay is the longest delay that a message to $delayed/ may have.
const MaximumDelay = 4_294_967 * time.Second

// delayedMessages schedules the messages published to $delayed/. Each is written to the notebook "delayed" in
// its publisher's commit. The commit that later publishes it adds a marker record, and a further commit
// deletes both. So the message survives if the publishing commit has an unknown outcome and is rolled back.
// Only the schedule is kept in memory.
type delayedMessages struct {
	server *Server
	bucket *Notebook
	wake   chan struct{} // holds one: the earliest has changed

	postponed map[delayedStream]instant // when its messages are tried again. Only run uses it.

	mu       sync.Mutex
	byID     map[int64]*delayedEntry // also those that are on their way into the notebook or out of it
	byOwner  map[delayedOwner]delayedUsage
	schedule delayedSchedule
	lastID   int64
	stats    DelayedStats
}

// DelayedStats are the statistics of delayed messages.
type DelayedStats struct {
	// Messages and Bytes are the number and size of the pending messages.
	Messages, Bytes int64
	// Published counts the messages that were published when due, since the server started. Dropped counts
	// those that an ACL, a ban or a hook rejected at that point. Refused counts those that exceeded a limit
	// or could not be stored.
	Published, Dropped, Refused int64
	// Postponed is the number of messages that are due but blocked, for example by a full queue or store.
	Postponed int64
}

type delayedEntry struct {
	id     int64
	key    string // the date on which it is due, and id
	size   int64
	due    instant
	index  int // in the schedule, -1 if it is not there
	owner  delayedOwner
	stream delayedStream
	// values are the detached ones of the publisher's connection, with the permissions from its login. nil after a restart.
	values *[]clientValue
	// postponements counts how often it was due and could not be published, up to the limit of its type.
	postponements uint8
	// delivered is set when the last attempt reached all receivers without the store. Only run uses it.
	delivered bool
	// published is set when only its records are left to be removed.
	published bool
}

// removal are the notes that remove the entry's records.
func (e *delayedEntry) removal() []Note { return []Note{{Key: e.key}, {Key: e.key + publishedSuffix}} }

func (dm *delayedMessages) init(s *Server) {
	dm.server, dm.bucket, dm.wake = s, s.internalNotebook(delayedNotebook), make(chan struct{}, 1)
	dm.byID, dm.byOwner, dm.postponed = make(map[int64]*delayedEntry), make(map[delayedOwner]delayedUsage), make(map[delayedStream]instant)
}

func (s *Server) isDelayed(topic string) bool {
	return topic != "" && topic[0] == '$' && s.Prefixes().ParseName(topic).Kind != 0
}

// delay replaces distribute for a message to $delayed/. It checks the ACL for the target topic, unless a hook
// has rewritten the topic to $delayed/. In that case sentTo is the original topic, which the ACL has already
// allowed.
func (p *publisher) delay(set *hookSet, pub *publication, pk *packets.Publish, sentTo string) error {
	s, c := p.server, p.client
	later := *pk
	parsed := topics.DelayedPrefix.ParseName(pk.Topic)
	when, topic := parsed.Argument, parsed.Topic
	later.Topic = topic
	due, date, err := s.dueAt(when)
	if err == nil && (topic == "" || s.isDelayed(topic)) {
		err = errors.New("write a topic like $delayed/60/a/b")
	}
	switch {
	case err != nil:
		if sentTo == "" {
			p.traffic.unchecked++
		}
		return protocolErrorf(packets.ErrTopicNameInvalid, "delayed message: %v", err)
	case sentTo == "":
		if err := p.authorize(set, &later, pub.sampled); err != nil {
			return err
		}
		for _, hook := range set.onDelay {
			if err := hook(c, &later); err != nil {
				return err
			}
		}
	case isSystemTopic(topic):
		return errSystemTopic(topic)
	}
	if pub.storeFull {
		return errDueNeedsStore
	}
	value, err := appendDelayed(nil, c, &later, sentTo)
	if err != nil {
		return err
	}
	entry := &delayedEntry{size: int64(delayedKeySize + len(value)), due: due, index: -1, values: c.detachedValues()}
	entry.owner, entry.stream = delayedOwnerOf(c.clientID, c.username, c.inline), streamOf(c.clientID, topic)
	if err := s.delayed.admit(entry, date); err != nil {
		if s.limitedWarnings.allows() {
			s.log.Warn("delayed message refused", "client_id", c.clientID, "username", c.username, "topic", topic, "err", err)
		}
		return err
	}
	note := commitRecord{notebook: delayedNotebook, key: entry.key, owner: &s.delayed}
	if memory := s.delayed.bucket.memory; memory != nil {
		memory.Apply(putNotes([]Note{{Key: note.key, Value: value}}))
		s.delayed.Committed(note.key, 0, true)
		return nil
	}
	pub.durability = s.durabilityOf(c, topic)
	p.putRecord(note, value)
	return nil
}

// dueAt parses a delay in seconds or, as EMQX does, a ten-digit Unix time.
func (s *Server) dueAt(when string) (due instant, date time.Time, err error) {
	seconds, err := strconv.ParseUint(when, 10, 34)
	if err != nil || len(when) > 10 {
		return 0, date, fmt.Errorf("%.20q is neither a number of seconds nor a Unix time of ten digits", when)
	}
	now := s.clock.WallNow()
	if date = clock.FromUnix(int64(seconds), 0); len(when) < 10 {
		date = now.Add(time.Duration(seconds) * time.Second)
	}
	switch {
	case date.Sub(now) > MaximumDelay:
		return 0, date, fmt.Errorf("it may wait for %d seconds at most", MaximumDelay/time.Second)
	case len(when) < 10 || !date.After(now):
		return s.clock.After(max(0, date.Sub(now))), date, nil
	}
	return s.clock.Restored(clock.Nanoseconds(date)), date, nil // identical for all messages with this date, which preserves their order
}

// committed schedules a message whose commit is over, or gives its room back.
func (dm *delayedMessages) Committed(key string, _ int64, stored bool) {
	if !stored && dm.server.limitedWarnings.allows() { // a Will has no publisher who could be told
		dm.server.log.Warn("delayed message refused: it could not be stored")
	}
	dm.mu.Lock()
	defer dm.mu.Unlock()
	if entry := dm.byID[bucket.Ordered(key[bucket.OrderedSize:])]; stored {
		dm.scheduleLocked(entry)
	} else {
		dm.stats.Refused++
		dm.removeLocked(entry)
	}
}

func (dm *delayedMessages) scheduleLocked(entry *delayedEntry) {
	if heap.Push(&dm.schedule, entry); entry.index > 0 {
		return
	}
	signal(dm.wake)
}

// load schedules what an earlier run has left, even if $delayed/ is switched off now.
func (dm *delayedMessages) load() error {
	dm.mu.Lock()
	defer dm.mu.Unlock()
	return dm.bucket.Range("", "", func(key string, value []byte) bool {
		if len(key) < delayedKeySize {
			return true
		}
		switch id := bucket.Ordered(key[bucket.OrderedSize:]); {
		case len(key) == delayedKeySize && dm.byID[id] == nil: // Serve may be tried again
			entry := &delayedEntry{id: id, key: key, size: int64(len(key) + len(value)), due: dm.server.clock.Restored(bucket.Ordered(key))}
			if m, ok := parseDelayed(key, value); ok {
				entry.owner, entry.stream = delayedOwnerOf(m.ClientID, m.Username, m.inline), streamOf(m.ClientID, m.Publish.Topic)
			}
			dm.addLocked(entry)
			dm.scheduleLocked(entry)
		case len(key) > delayedKeySize && dm.byID[id] != nil:
			dm.byID[id].published = true
		}
		return true
	})
}

// DelayedStats returns the statistics of delayed messages.
func (s *Server) DelayedStats() DelayedStats {
	s.delayed.mu.Lock()
	defer s.delayed.mu.Unlock()
	return s.delayed.stats
}

// DelayedMessages calls f for the pending messages, ordered by due time, until f returns false. It starts
// after the message with the given Due and ID, or at the first if due is zero. f may keep the message, but
// must not block.
func (s *Server) DelayedMessages(due time.Time, id int64, f func(*DelayedMessage) bool) error {
	from := ""
	if !due.IsZero() {
		from = string(bucket.AppendOrdered(bucket.AppendOrdered(nil, clock.Nanoseconds(due)), id+1))
	}
	return s.delayed.bucket.Range(from, "", func(key string, value []byte) bool {
		m, ok := parseDelayed(key, value)
		return !ok || f(m)
	})
}

// DeleteDelayed deletes delayed messages by ID, and returns how many of them were still pending. After an
// error they stay scheduled.
func (s *Server) DeleteDelayed(ctx context.Context, ids ...int64) (deleted int, err error) {
	dm := &s.delayed
	var entries []*delayedEntry
	var notes []Note
	dm.mu.Lock()
	for _, id := range ids {
		if entry := dm.byID[id]; entry != nil && entry.index >= 0 {
			heap.Remove(&dm.schedule, entry.index)
			entries, notes = append(entries, entry), append(notes, entry.removal()...)
		}
	}
	dm.mu.Unlock()
	err = dm.bucket.Write(ctx, notes...)
	dm.mu.Lock()
	defer dm.mu.Unlock()
	for _, entry := range entries {
		if err != nil {
			dm.scheduleLocked(entry)
		} else {
			dm.removeLocked(entry)
			deleted++
		}
	}
	return deleted, err
}

// delayedSchedule is a heap: by when they are due, then in the order of the notebook.
type delayedSchedule []*delayedEntry

func (h delayedSchedule) Len() int { return len(h) }

func (h delayedSchedule) Less(i, j int) bool {
	return h[i].due < h[j].due || h[i].due == h[j].due && h[i].key < h[j].key
}

func (h delayedSchedule) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *delayedSchedule) Push(element any) {
	if entry, ok := element.(*delayedEntry); ok {
		entry.index, *h = len(*h), append(*h, entry)
	}
}

func (h *delayedSchedule) Pop() any {
	last := len(*h) - 1
	entry := (*h)[last]
	(*h)[last], entry.index, *h = nil, -1, (*h)[:last]
	return entry
}
