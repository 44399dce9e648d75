package history

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/topics"
)

// Options holds the dependencies and limits of a Set.
type Options struct {
	Bucket bucket.Bucket
	Clock  clock.Clock
	// Flush waits until the commits that were submitted earlier have finished.
	Flush func()
	// Done is closed when the server stops. Calls that would block then return ErrClosed.
	Done      <-chan struct{}
	ErrClosed error
	// ErrFull is matched by the error of a Bucket that accepts only deletions.
	ErrFull error
	Log     *slog.Logger
	// AllowWarning rate-limits the warnings that can repeat.
	AllowWarning func() bool

	// MaximumTopics limits the topics for which one reader finds the last messages.
	MaximumTopics func() int
	// MemoryBudget is the server's budget, of which readers may use half.
	MemoryBudget func() int64
	// CountUsage enables Set.Usage.
	CountUsage bool
}

// Config has the fields of mqtt.MessageHistory, which documents them. A MaximumBytes of 0 means no limit.
type Config struct {
	Name            string
	Filters         []string
	MaximumAge      time.Duration
	MaximumBytes    int64
	MaximumMessages int
}

// Info is a snapshot of a history. Its Config has only a Name if it was found in the bucket but is not configured.
type Info struct {
	Config
	Messages, Bytes int64
	Oldest          time.Time // a lower bound on the time of its messages; zero if it is empty
	Appended        int64     // since the Set was created
}

// Set holds all histories of a server. It is safe for concurrent use.
type Set struct {
	opts   Options
	active atomic.Pointer[[]*History] // the configured histories

	readSlots chan struct{} // semaphore for scans, which leaves half of the CPUs to other work
	writeSlot chan struct{} // semaphore held while segments are sealed, trimmed or deleted
	wake      chan struct{} // capacity 1; signals that a segment was closed
	deletions atomic.Int64  // counts deletions; pages read before one must be read again
	tailBytes atomic.Int64  // sum of all tailMemory

	mu         sync.Mutex
	all        []*History // the active histories, then those that exist only in the store
	last       Time       // the latest sequence timestamp issued
	corrected  Time       // the latest time that correctTime issued; 0 while sequence timestamps match the clock
	usage      usage.Totals
	early      map[*segment]usage.Totals // what CountLevel has added to usage for segments that are not counted yet
	allCounted atomic.Bool               // countLoaded has finished
	pending    []pendingAppend           // in order; the first one's commit has not finished
}

type pendingAppend struct {
	at   Time
	done bool
}

// History is one history. owner.mu guards its mutable fields.
type History struct {
	Name     string
	config   atomic.Pointer[Config] // the last one that it had
	owner    *Set
	prefix   string      // prefix of its keys
	segments []*segment  // sorted by first
	open     [2]*segment // the segments that accept messages, or nil: one for on-time messages, one for late ones
	appended int64

	size      atomic.Int64 // the bytes of its segments, or a little more until the next maintenance
	warnAfter atomic.Int64 // the earliest clock.Instant for the next warning

	// Used only by the maintenance goroutine.
	compactedAt  int64         // value of appended at the last compaction; -1 before the first
	compactedTo  int           // MaximumMessages at the last compaction
	compactAfter clock.Instant // earliest time for the next compaction
	compactParts uint64        // number of passes that compaction needs to stay within Options.MaximumTopics
}

// New returns a Set with the configured histories. Call Load and then Run.
func New(opts Options, configs []Config) *Set {
	hs := &Set{
		opts: opts, readSlots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		writeSlot: make(chan struct{}, 1), wake: make(chan struct{}, 1), usage: usage.New(opts.CountUsage),
	}
	hs.Configure(configs)
	return hs
}

// Configure replaces the configured histories. Those that are left out keep their messages, which can be read again
// once they are configured again.
func (hs *Set) Configure(configs []Config) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	var active []*History
	others := slices.Clone(hs.all)
	for _, config := range configs {
		h := hs.newHistory(config)
		if i := slices.IndexFunc(others, func(h *History) bool { return h.Name == config.Name }); i >= 0 {
			h = others[i]
			h.config.Store(&config)
			others = slices.Delete(others, i, i+1)
		}
		active = append(active, h)
	}
	hs.all = slices.Concat(active, others)
	hs.active.Store(&active)
}

func (hs *Set) configured() []*History { return *hs.active.Load() }

func (hs *Set) newHistory(config Config) *History {
	h := &History{Name: config.Name, owner: hs, prefix: config.Name + "\x00", compactedAt: -1, compactParts: 1}
	h.config.Store(&config)
	return h
}

// Match returns the history that records a topic, or nil if there is none.
func (hs *Set) Match(topic string) *History {
	for _, h := range hs.configured() {
		for _, filter := range h.config.Load().Filters {
			if topics.Match(filter, topic) {
				return h
			}
		}
	}
	return nil
}

// UnlimitedSize returns the size of the history's records, and whether it lacks a limit for that. It takes no lock.
func (h *History) UnlimitedSize() (bytes int64, isUnlimited bool) {
	return h.size.Load(), h.config.Load().MaximumBytes == 0
}

// recount updates the size after segments were loaded or messages deleted.
func (h *History) recount() {
	h.owner.mu.Lock()
	defer h.owner.mu.Unlock()
	var bytes int64
	for _, seg := range h.segments {
		bytes += seg.bytes
	}
	h.size.Store(bytes)
}

// MayWarn returns true at most once a minute, for a warning that each message could cause.
func (h *History) MayWarn() bool {
	next := h.warnAfter.Load()
	return int64(h.owner.opts.Clock.Now()) >= next && h.warnAfter.CompareAndSwap(next, int64(h.owner.opts.Clock.After(time.Minute)))
}

// Record is an encoded message that has its place in a history.
type Record struct {
	Key       string
	Value     []byte
	At        Time // its sequence timestamp
	Published Time // its time, which is before At if the clock was far ahead
}

// Append gives a message the next sequence timestamp, and encodes it into dst, which must be empty. The caller
// must write the record and then call Committed; readers wait until it has. m is not kept.
func (h *History) Append(dst []byte, m *Message) Record {
	corrected := h.owner.correctTime()
	value := h.encode(dst, m, corrected)
	seg, at, published := h.allocate(m.Topic, int64(h.keySize(m.Topic)+len(value)), corrected)
	return Record{Key: h.messageKey(seg, m.Topic, at), Value: value, At: at, Published: published}
}

// allocate assigns a segment and a sequence timestamp to a message. The sequence timestamp is pending until Committed is called.
func (h *History) allocate(topic string, size int64, corrected Time) (seg, at, published Time) {
	hs := h.owner
	now := TimeOf(hs.opts.Clock.WallNow())
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last+1, now)
	hs.pending = append(hs.pending, pendingAppend{at: hs.last})
	published = min(hs.last, cmp.Or(corrected, maxTime))
	open := h.segmentLocked(hs.last, published)
	open.count(hs.last, published, size)
	h.size.Add(size)
	hs.usage.Add(topic, size)
	return open.first, hs.last, published
}

// Committed reports the result of writing a record from Append. size is the length of its key and value.
func (h *History) Committed(key string, size int64, stored bool) {
	hs := h.owner
	seg, topic, at, _ := h.parseKey(key)
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if stored {
		h.appended++
	} else if i := h.indexLocked(seg); i < len(h.segments) && h.segments[i].first == seg {
		h.segments[i].messages--
		h.segments[i].bytes -= size
		hs.usage.Add(topic, -size)
	}
	if i, found := slices.BinarySearchFunc(hs.pending, at, func(p pendingAppend, at Time) int { return cmp.Compare(p.at, at) }); found {
		hs.pending[i].done = true
	}
	for len(hs.pending) > 0 && hs.pending[0].done {
		hs.pending = hs.pending[1:]
	}
}

// Latest returns the latest sequence timestamp issued.
func (hs *Set) Latest() Time {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.last
}

// AdvanceTo ensures that all future sequence timestamps are greater than at.
func (hs *Set) AdvanceTo(at Time) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.last = max(hs.last, at)
}

// isCommitted reports whether all messages up to an issued sequence timestamp have been routed, and their commits have
// finished.
func (hs *Set) isCommitted(until Time) bool {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return len(hs.pending) == 0 || hs.pending[0].at > until
}

// awaitCommitted waits until isCommitted is true.
func (hs *Set) awaitCommitted(ctx context.Context, until Time) error {
	for !hs.isCommitted(until) {
		hs.opts.Flush()
		if hs.isCommitted(until) {
			return ctx.Err()
		}
		select {
		case <-hs.opts.Done:
			return hs.opts.ErrClosed
		case <-time.After(time.Millisecond):
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// acquire takes a slot of a semaphore. The caller releases it by receiving from the channel.
func (hs *Set) acquire(ctx context.Context, slots chan struct{}) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-hs.opts.Done:
		return hs.opts.ErrClosed
	}
}

// Deletions returns the number of calls to Delete that have finished. Pages that were read before it changed may
// contain deleted messages.
func (hs *Set) Deletions() int64 { return hs.deletions.Load() }

// Memory returns the bytes that readers count against the memory budget.
func (hs *Set) Memory() int64 { return hs.tailBytes.Load() }

// Infos describes the configured histories, followed by those that exist only in the bucket.
func (hs *Set) Infos() (list []Info) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for i, h := range hs.all {
		info := Info{Name: h.Name, Appended: h.appended}
		if i < len(hs.configured()) {
			info.Config = *h.config.Load()
			info.Filters = slices.Clone(info.Filters)
		}
		oldest := maxTime
		for _, seg := range h.segments {
			info.Messages += seg.messages
			info.Bytes += seg.bytes
			oldest = min(oldest, seg.earliest)
			info.Oldest = oldest.Wall()
		}
		if len(info.Filters) > 0 || len(h.segments) > 0 {
			list = append(list, info)
		}
	}
	return list
}
