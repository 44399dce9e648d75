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
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Message histories keep what was published, for those who ask later.
//
//	messagehistory.go          what is kept, and the marks that put it in order
//	messagehistory_records.go  segments and their records in the store
//	messagehistory_read.go     queries, and the last messages of each topic
//	messagehistory_sweep.go    reading in the order of time
//	messagehistory_replay.go   a subscription that gets old messages, then live ones
//	messagehistory_trim.go     bounds, and deleting
//	messagehistory_limits.go   the memory of readers, and a clock that was ahead
//	messagehistory_members.go  what members ask each other
//	messagehistory_catchup.go  fetching from a member what its link has not brought

// MessageHistory has the server keep the messages of some topics in its Store, in the commit of their
// publisher. Subscribers ask for them with the User Property "history" or with a filter that begins with
// $history/, programs with [Server.ReadMessageHistory].
type MessageHistory struct {
	// Name identifies its messages in the Store.
	Name string
	// Filters choose the topics. A message is kept once, by the first history that has a filter for it.
	Filters []string
	// MaximumAge is how long a message is kept; 0 means no limit.
	MaximumAge time.Duration
	// MaximumBytes bounds its records, before the Store compresses them; default 1 GiB. The oldest go
	// first, a sixteenth at most at a time.
	MaximumBytes int64
	// MaximumMessages is how many messages of each topic are kept; 0 means no limit. Older ones are removed
	// in the background, and can be read until then.
	MaximumMessages int
}

// MessageHistoryInfo describes a MessageHistory at one moment.
type MessageHistoryInfo struct {
	// MessageHistory has no Filters if only the Store knows it: it is not read, and stays until it is deleted.
	MessageHistory
	// Messages and Bytes are what it holds.
	Messages, Bytes int64
	// Oldest is a time before which it has nothing, zero if it is empty.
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

// seqTime is when a message was kept, in microseconds since 1970, and its place in the order of all that are:
// each is later than the one before, even if the clock was set back. The time of a message is the mark that
// it got at the member where it was published.
type seqTime int64

const maxSeqTime seqTime = math.MaxInt64 - 1

func seqTimeOf(t time.Time) seqTime { return seqTime(max(0, microsecondsOf(t))) }

func (at seqTime) time() time.Time { return dateOf(int64(at/1e6), int64(at%1e6)*1e3) }

// messageHistories are all those of a server.
type messageHistories struct {
	server *Server
	bucket *Notebook
	active []*messageHistory // those of the options
	links  historyLinks

	readSlots chan struct{} // has one for each scan under way, so that half of the processors are left to others
	writeSlot chan struct{} // has one while segments are summed up, trimmed or deleted
	wake      chan struct{} // holds one: a segment was closed
	deletions atomic.Int64  // counts deletions: what was read before one is read again
	unstored  atomic.Int64  // counts the messages whose commit has failed
	refused   atomic.Int64  // see MessageHistoryStats
	tailBytes atomic.Int64  // of all tailMemory

	mu        sync.Mutex
	all       []*messageHistory // the active ones, and those that only the store knows
	last      seqTime           // the latest that was given
	corrected seqTime           // the latest time that correctTime gave; 0 while marks are the time
	pending   []pendingAppend   // in order; the first one's commit is not over
}

type pendingAppend struct {
	at   seqTime
	done bool
}

// messageHistory is one of them. The lock of its owner guards what changes.
type messageHistory struct {
	MessageHistory
	owner    *messageHistories
	prefix   string      // of its keys
	segments []*segment  // by their first marks
	open     [2]*segment // those of them that take messages, or nil: one for those in time, one for late ones
	appended int64

	// Of the goroutine that trims.
	compactedAt  int64   // kept, when topics were last cut to MaximumMessages; -1 before
	compactAfter instant // not again before
	compactParts uint64  // how many passes it takes to stay within MaximumHistoryTopics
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

// match returns the history that keeps a topic, nil if none does.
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

// appendToHistory adds the publication to its commit if a history keeps its topic, and returns its receivers.
// Nothing refuses it after this. A subscription that was made before the mark expects the message from its
// publisher, so to may lack some.
func (in *inbound) appendToHistory(pub *publication, rt, to *route, from provenance) *route {
	if !in.appendRecord(rt.history, pub, from) || rt.generation == in.server.index.Generation(rt.topic) {
		return to
	}
	return to.withReplays(in.lookup(rt.topic))
}

// appendRecord is appendToHistory without receivers. h is the history of the topic, and it reports whether there is one.
func (in *inbound) appendRecord(h *messageHistory, pub *publication, from provenance) bool {
	if h == nil {
		return false
	}
	if from.member == "" {
		from = h.owner.correctTime()
	}
	value := in.server.encodeHistoryRecord(buffer.Borrow(len(pub.payload)+len(pub.properties)+recordOverhead), pub, from)
	note := internalRecord{notebook: messagesNotebook, owner: h, size: int64(h.keySize(pub.topic) + len(value))}
	var seg seqTime
	seg, pub.historyTime = h.allocate(note.size, from)
	note.key = h.messageKey(seg, pub.topic, pub.historyTime)
	in.putInternalRecord(note, value)
	buffer.GiveBack(value)
	if pub.isSparkplug() {
		pub.recordAppended(from)
	}
	return true
}

// recordOverhead is what a record seldom exceeds beside its payload and properties.
const recordOverhead = 128

// withReplays returns the route with those receivers of a newer one that asked for history and are not in it.
func (rt *route) withReplays(newer *route) *route {
	joined := &route{topic: rt.topic, receivers: slices.Clip(rt.receivers), collectors: rt.collectors, denied: rt.denied}
	for _, rc := range newer.receivers {
		if rc.replay != nil && !slices.ContainsFunc(rt.receivers, func(old receiver) bool { return old.replay == rc.replay }) {
			joined.receivers = append(joined.receivers, rc)
		}
	}
	return joined
}

// allocate gives a message of some size its segment and its mark, which is pending until settle.
func (h *messageHistory) allocate(size int64, from provenance) (seg, at seqTime) {
	hs := h.owner
	now := seqTimeOf(hs.server.clock.wallNow())
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last+1, now, from.lowerBound(now))
	hs.pending = append(hs.pending, pendingAppend{at: hs.last})
	published := from.timeOf(hs.last)
	open := h.segmentLocked(hs.last, published)
	open.count(hs.last, published, size)
	return open.first, hs.last
}

// committed notes that the commit of a message is over.
func (h *messageHistory) committed(note *internalRecord, stored bool) {
	hs := h.owner
	seg, _, at, _ := h.parseKey(note.key)
	if !stored {
		hs.unstored.Add(1)
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if stored {
		h.appended++
	} else if i := h.indexLocked(seg); i < len(h.segments) && h.segments[i].first == seg {
		h.segments[i].messages--
		h.segments[i].bytes -= note.size
	}
	if i, found := slices.BinarySearchFunc(hs.pending, at, func(p pendingAppend, at seqTime) int { return cmp.Compare(p.at, at) }); found {
		hs.pending[i].done = true
	}
	for len(hs.pending) > 0 && hs.pending[0].done {
		hs.pending = hs.pending[1:]
	}
}

// latest returns the last mark that was given.
func (hs *messageHistories) latest() seqTime {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.last
}

// advanceTo makes sure that no mark up to at is given from now on.
func (hs *messageHistories) advanceTo(at seqTime) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last, at)
}

// isCommitted reports whether all messages up to a mark that was given have been routed, and are in the store or never will be.
func (hs *messageHistories) isCommitted(until seqTime) bool {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return len(hs.pending) == 0 || hs.pending[0].at > until
}

// awaitCommitted waits until isCommitted is true. Its empty commit hurries those that nobody waits for.
func (hs *messageHistories) awaitCommitted(ctx context.Context, until seqTime) error {
	for s := hs.server; !hs.isCommitted(until); {
		_ = s.await(new(storeChanges), DurabilityOS) // failed commits are over, too
		if !hs.isCommitted(until) && !s.wait(time.Millisecond) {
			return ErrServerClosed
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// acquire waits for a place in one of the channels that limit who works; the caller gives it back.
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

// MessageHistories describes those of the options, and then those that only the Store knows.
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

// HistoryProperty is the User Property of a SUBSCRIBE that asks for earlier messages, and HistoryTimeProperty
// the first User Property of each of them: when it was published, by RFC 3339.
const (
	HistoryProperty     = "history"
	HistoryTimeProperty = "at"
)

// HistoryTimeLayout formats the time of a message that was kept. Times in UTC sort as texts.
const HistoryTimeLayout = "2006-01-02T15:04:05.000000Z07:00"

// withTime returns forwarded properties with HistoryTimeProperty before them.
func withTime(properties []byte, at seqTime) []byte {
	text := at.time().Format(HistoryTimeLayout)
	b := make([]byte, 0, 5+len(HistoryTimeProperty)+len(text)+len(properties))
	b = append(append(b, byte(packets.PropUser), 0, byte(len(HistoryTimeProperty))), HistoryTimeProperty...)
	b = append(append(b, 0, byte(len(text))), text...)
	return append(b, properties...)
}
