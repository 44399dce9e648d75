package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// A message history stores published messages, so that subscribers and programs can read them later. A
// message is appended in its publisher's commit, under a strictly increasing sequence timestamp (seqTime).
//
//	messagehistory.go          appending, and sequence timestamps
//	messagehistory_records.go  segments and their records in the store
//	messagehistory_read.go     queries, and the last messages of each topic
//	messagehistory_iterator.go merging segments in time order
//	messagehistory_replay.go   subscriptions that get old messages, then live ones
//	messagehistory_trim.go     retention, compaction and deletion
//	messagehistory_limits.go   reader memory, and a clock that was ahead
//	messagehistory_members.go  requests between members
//	messagehistory_catchup.go  fetching missed messages from a peer

// MessageHistory makes the server record the messages of some topics in its Store, in the publisher's commit.
// Subscribers request them with the User Property "history" or with a filter that begins with $history/.
// Programs use [Server.ReadMessageHistory].
type MessageHistory struct {
	// Name identifies the history in the Store.
	Name string
	// Filters select the topics. A message is recorded once, by the first history with a matching filter.
	Filters []string
	// MaximumAge is the retention time; 0 means no limit.
	MaximumAge time.Duration
	// MaximumBytes limits the size of the records before the Store compresses them; default 1 GiB. The oldest
	// are deleted first, at most a sixteenth of the limit at a time.
	MaximumBytes int64
	// MaximumMessages is how many messages are kept per topic; 0 means no limit. Older ones are deleted in
	// the background, and can be read until then.
	MaximumMessages int
}

// MessageHistoryInfo is a snapshot of a MessageHistory.
type MessageHistoryInfo struct {
	// MessageHistory has no Filters if the history exists only in the Store and not in the options. Such a
	// history is not read, and stays until it is deleted.
	MessageHistory
	// Messages and Bytes are the number and size of its records.
	Messages, Bytes int64
	// Oldest is a lower bound on the time of its messages; zero if it is empty.
	Oldest time.Time
	// Kept counts the messages stored since the server started.
	Kept int64
}

func (o *Options) validateMessageHistories() error {
	if _, ok := o.Store.(NoteStore); !ok && len(o.MessageHistories) > 0 {
		return errors.New("options: MessageHistories need a Store of package hooks/storage, if only that of memory.NewStore")
	}
	for i, h := range o.MessageHistories {
		switch {
		case h.Name == "" || len(h.Name) > 255 || strings.Contains(h.Name, "\x00"):
			return fmt.Errorf("options: MessageHistory %q: want a name of 1 to 255 bytes without U+0000", h.Name)
		case slices.ContainsFunc(o.MessageHistories[:i], func(other MessageHistory) bool { return other.Name == h.Name }):
			return fmt.Errorf("options: two MessageHistories are named %q", h.Name)
		case len(h.Filters) == 0:
			return fmt.Errorf("options: MessageHistory %q has no Filters", h.Name)
		case h.MaximumAge < 0 || h.MaximumBytes < 0 || h.MaximumMessages < 0:
			return fmt.Errorf("options: MessageHistory %q: limits must not be negative", h.Name)
		}
		for _, filter := range h.Filters {
			if err := validPlainFilter(filter); err != nil {
				return fmt.Errorf("options: MessageHistory %q: filter %q: %w", h.Name, filter, err)
			}
		}
	}
	return nil
}

func validPlainFilter(filter string) error {
	if _, _, shared := topics.SplitShare(filter); shared {
		return errors.New("a shared subscription is not possible here")
	}
	return topics.ValidFilter(filter)
}

// seqTime is a sequence timestamp: the time at which a message was appended, in microseconds since 1970. It
// is strictly increasing across all histories of a server, even if the clock is set back. The time of a
// message is the seqTime that it got on the member where it was published.
type seqTime int64

const maxSeqTime seqTime = math.MaxInt64 - 1

func seqTimeOf(t time.Time) seqTime { return seqTime(max(0, clock.Microseconds(t))) }

func (at seqTime) time() time.Time { return clock.FromUnix(int64(at/1e6), int64(at%1e6)*1e3) }

// messageHistories holds all histories of a server.
type messageHistories struct {
	server *Server
	bucket *Notebook
	active []*messageHistory // the configured histories
	links  historyLinks

	readSlots chan struct{} // semaphore for scans, which leaves half of the CPUs to other work
	writeSlot chan struct{} // semaphore held while segments are sealed, trimmed or deleted
	wake      chan struct{} // capacity 1; signals that a segment was closed
	deletions atomic.Int64  // counts deletions; pages read before one must be read again
	unstored  atomic.Int64  // counts the messages whose commit failed
	refused   atomic.Int64  // see MessageHistoryStats
	tailBytes atomic.Int64  // sum of all tailMemory

	mu        sync.Mutex
	all       []*messageHistory // the active histories, then those that exist only in the store
	last      seqTime           // the latest seqTime issued
	corrected seqTime           // the latest time that correctTime issued; 0 while seqTimes match the clock
	pending   []pendingAppend   // in order; the first one's commit has not finished
}

type pendingAppend struct {
	at   seqTime
	done bool
}

// messageHistory is one history. owner.mu guards its mutable fields.
type messageHistory struct {
	MessageHistory
	owner    *messageHistories
	prefix   string      // prefix of its keys
	segments []*segment  // sorted by first
	open     [2]*segment // the segments that accept messages, or nil: one for on-time messages, one for late ones
	appended int64

	// Used only by the maintenance goroutine.
	compactedAt  int64   // value of appended at the last compaction; -1 before the first
	compactAfter instant // earliest time for the next compaction
	compactParts uint64  // number of passes that compaction needs to stay within MaximumHistoryTopics
}

func (hs *messageHistories) init(s *Server) {
	hs.server, hs.bucket = s, s.internalNotebook(messagesNotebook)
	hs.readSlots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))
	hs.writeSlot, hs.wake = make(chan struct{}, 1), make(chan struct{}, 1)
	for _, options := range s.options.MessageHistories {
		options.Filters = slices.Clone(options.Filters)
		setDefault(&options.MaximumBytes, 1<<30)
		hs.active = append(hs.active, hs.newHistory(options))
	}
	hs.all = slices.Clone(hs.active)
	hs.links.init(s)
}

func (hs *messageHistories) newHistory(options MessageHistory) *messageHistory {
	return &messageHistory{MessageHistory: options, owner: hs, prefix: options.Name + "\x00", compactedAt: -1, compactParts: 1}
}

// match returns the history that records a topic, or nil if there is none.
func (hs *messageHistories) match(topic string) *messageHistory {
	for _, h := range hs.active {
		for _, filter := range h.Filters {
			if topics.Match(filter, topic) {
				return h
			}
		}
	}
	return nil
}

// appendToHistory adds the publication to its commit if a history records its topic, and returns its
// receivers. Nothing may reject the message after this. A history subscription created before the message got
// its seqTime expects it from the publisher, so such subscriptions are added if to predates them.
func (p *publisher) appendToHistory(pub *publication, rt, to *route, from provenance) *route {
	if !p.appendRecord(rt.history, pub, from) || rt.generation == p.server.index.Generation(rt.topic) {
		return to
	}
	return to.withReplays(p.lookup(rt.topic))
}

// appendRecord adds the publication's history record to its commit. h is the topic's history; if it is nil,
// appendRecord does nothing and returns false.
func (p *publisher) appendRecord(h *messageHistory, pub *publication, from provenance) bool {
	if h == nil {
		return false
	}
	if from.member == "" {
		from = h.owner.correctTime()
	}
	value := p.server.encodeHistoryRecord(buffer.Borrow(len(pub.payload)+len(pub.properties)+recordOverhead), pub, from)
	note := commitRecord{notebook: messagesNotebook, owner: h, size: int64(h.keySize(pub.topic) + len(value))}
	var seg seqTime
	seg, pub.historyTime = h.allocate(note.size, from)
	note.key = h.messageKey(seg, pub.topic, pub.historyTime)
	p.putRecord(note, value)
	buffer.GiveBack(value)
	if pub.isSparkplug() {
		pub.recordAppended(from)
	}
	return true
}

// recordOverhead is a typical upper bound on a record's size apart from payload and properties.
const recordOverhead = 128

// withReplays returns a copy of the route plus the history subscriptions that only the newer route has.
func (rt *route) withReplays(newer *route) *route {
	joined := &route{topic: rt.topic, receivers: slices.Clip(rt.receivers), collectors: rt.collectors, denied: rt.denied}
	for _, rc := range newer.receivers {
		if rc.replay != nil && !slices.ContainsFunc(rt.receivers, func(old receiver) bool { return old.replay == rc.replay }) {
			joined.receivers = append(joined.receivers, rc)
		}
	}
	return joined
}

// allocate assigns a segment and a seqTime to a message. The seqTime is pending until Committed is called.
func (h *messageHistory) allocate(size int64, from provenance) (seg, at seqTime) {
	hs := h.owner
	now := seqTimeOf(hs.server.clock.WallNow())
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last+1, now, from.lowerBound(now))
	hs.pending = append(hs.pending, pendingAppend{at: hs.last})
	published := from.timeOf(hs.last)
	open := h.segmentLocked(hs.last, published)
	open.count(hs.last, published, size)
	return open.first, hs.last
}

// Committed records that the commit of a message has finished.
func (h *messageHistory) Committed(key string, size int64, stored bool) {
	hs := h.owner
	seg, _, at, _ := h.parseKey(key)
	if !stored {
		hs.unstored.Add(1)
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if stored {
		h.appended++
	} else if i := h.indexLocked(seg); i < len(h.segments) && h.segments[i].first == seg {
		h.segments[i].messages--
		h.segments[i].bytes -= size
	}
	if i, found := slices.BinarySearchFunc(hs.pending, at, func(p pendingAppend, at seqTime) int { return cmp.Compare(p.at, at) }); found {
		hs.pending[i].done = true
	}
	for len(hs.pending) > 0 && hs.pending[0].done {
		hs.pending = hs.pending[1:]
	}
}

// latest returns the latest seqTime issued.
func (hs *messageHistories) latest() seqTime {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.last
}

// advanceTo ensures that all future seqTimes are greater than at.
func (hs *messageHistories) advanceTo(at seqTime) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last, at)
}

// isCommitted reports whether all messages up to an issued seqTime have been routed, and their commits have
// finished.
func (hs *messageHistories) isCommitted(until seqTime) bool {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return len(hs.pending) == 0 || hs.pending[0].at > until
}

// awaitCommitted waits until isCommitted is true. Its empty commit flushes the lazy commits ahead of it.
func (hs *messageHistories) awaitCommitted(ctx context.Context, until seqTime) error {
	for s := hs.server; !hs.isCommitted(until); {
		_ = s.await(new(storeChanges), DurabilityOS) // a failed commit has finished too
		if !hs.isCommitted(until) && !s.wait(time.Millisecond) {
			return ErrServerClosed
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// acquire takes a slot of a semaphore. The caller releases it by receiving from the channel.
func (hs *messageHistories) acquire(ctx context.Context, slots chan struct{}) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-hs.server.done:
		return ErrServerClosed
	}
}

// MessageHistories describes the configured histories, followed by those that exist only in the Store.
func (s *Server) MessageHistories() []MessageHistoryInfo {
	hs := &s.histories
	hs.mu.Lock()
	defer hs.mu.Unlock()
	var list []MessageHistoryInfo
	for _, h := range hs.all {
		info := MessageHistoryInfo{MessageHistory: h.MessageHistory, Kept: h.appended}
		info.Filters = slices.Clone(h.Filters)
		oldest := maxSeqTime
		for _, seg := range h.segments {
			info.Messages += seg.messages
			info.Bytes += seg.bytes
			oldest = min(oldest, seg.earliest)
			info.Oldest = oldest.time()
		}
		if len(h.Filters) > 0 || len(h.segments) > 0 {
			list = append(list, info)
		}
	}
	return list
}

// HistoryProperty is the User Property with which a SUBSCRIBE requests earlier messages. HistoryTimeProperty
// is the first User Property of each such message, and holds its publication time in RFC 3339 format.
const (
	HistoryProperty     = "history"
	HistoryTimeProperty = "at"
)

// HistoryTimeLayout is the format of a recorded message's time. Times in UTC sort correctly as strings.
const HistoryTimeLayout = "2006-01-02T15:04:05.000000Z07:00"

// withTime prepends HistoryTimeProperty to encoded properties.
func withTime(properties []byte, at seqTime) []byte {
	text := at.time().Format(HistoryTimeLayout)
	b := make([]byte, 0, 5+len(HistoryTimeProperty)+len(text)+len(properties))
	b = append(append(b, byte(packets.PropUser), 0, byte(len(HistoryTimeProperty))), HistoryTimeProperty...)
	b = append(append(b, 0, byte(len(text))), text...)
	return append(b, properties...)
}
