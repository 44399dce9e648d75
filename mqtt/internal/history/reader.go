package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"sync/atomic"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Reader reads the messages that match a filter. It is not safe for concurrent use.
//
// It returns messages in order of their position. For a message recorded before the reader began, that is its
// time. For a later one it is its sequence timestamp, the order in which a live subscriber sees it, because the reader
// may already have passed its time.
type Reader struct {
	owner     *Set
	sources   []*History
	filter    string // "" for all topics
	StartedAt Time
	iter      *mergeIterator // the iterator that produced the last page

	// If last is not 0, only the last messages of each topic up to lastUntil are returned, at most last per
	// topic.
	last      int
	lastUntil Time
	tails     map[string]topicTail       // nil until findTails has run
	partial   map[string]topicTail       // the tails that findTails has found so far, while it runs
	earliest  Time                       // earliest position in the tails
	surplus   bool                       // there are older messages than those in the tails
	memory    atomic.Pointer[tailMemory] // charged for the tails

	// If parts is not 0, the reader covers only the topics whose hash modulo parts equals part.
	part, parts uint64
}

// LimitToLast narrows the messages up to until to the last n of each topic; n = 0 means no limit. It must be
// called before the first page.
func (r *Reader) LimitToLast(n int, until Time) { r.last, r.lastUntil = n, until }

// Release returns the reader's share of the memory budget; r may be nil. Any goroutine may call it.
func (r *Reader) Release() {
	if r != nil {
		r.memory.Swap(nil).release()
	}
}

var hashSeed = maphash.MakeSeed()

func (r *Reader) isInPart(topic string) bool {
	return r.parts == 0 || maphash.String(hashSeed, topic)%r.parts == r.part
}

// topicTail describes the last messages of a topic.
type topicTail struct {
	from     Time
	messages int
}

// NewReader returns a reader for a filter, or for all topics if that is "". began is a result of Latest; see Reader.
func (hs *Set) NewReader(filter string, start Time) *Reader {
	r := &Reader{owner: hs, filter: filter, StartedAt: start}
	for _, h := range hs.configured() {
		if filter == "" || slices.ContainsFunc(h.config.Load().Filters, func(own string) bool { return topics.Overlaps(own, filter) }) {
			r.sources = append(r.sources, h)
		}
	}
	return r
}

func (r *Reader) positionOf(record *storedMessage) Time {
	if record.at <= r.StartedAt {
		return record.time
	}
	return record.at
}

// Page returns the first messages with after < position <= until, and the position up to which the result is
// complete. It reads little more than one segment of each history, so it may return no message without
// reaching until.
func (r *Reader) Page(ctx context.Context, after, until Time) (messages []Entry, reached Time, err error) {
	if err := r.owner.awaitCommitted(ctx, max(until, r.StartedAt)); err != nil {
		return nil, after, err
	}
	if after < r.StartedAt {
		until = min(until, r.StartedAt) // StartedAt is constant, so the iterator can be reused
	}
	if r.last > 0 && after < r.lastUntil {
		if err := r.findTails(ctx, after); err != nil {
			return nil, after, err
		}
		after = max(after, r.earliest-1)
	}
	if r.iter == nil || r.iter.reached != after || r.iter.until != until {
		r.iter = r.newIterator(after, until, inOrder)
	}
	if messages, err = r.iter.page(ctx); err != nil {
		r.iter = nil
		return nil, after, err
	}
	return messages, r.iter.reached, nil
}

// expiredUntil returns the latest time that is past the retention limit.
func (h *History) expiredUntil() Time {
	age := h.config.Load().MaximumAge
	if age == 0 {
		return 0
	}
	return TimeOf(h.owner.opts.Clock.WallNow().Add(-age))
}

// scan calls f for the unexpired messages of a segment that match the reader. It may skip those with a
// position up to after.
func (r *Reader) scan(ctx context.Context, h *History, seg, after Time, f func(*storedMessage)) error {
	hs := r.owner
	if err := hs.acquire(ctx, hs.readSlots); err != nil {
		return err
	}
	defer func() { <-hs.readSlots }()
	clk, expired := hs.opts.Clock, h.expiredUntil()
	now := clk.Now()
	return h.eachWanted(seg, r.filter, max(after, expired), r.firstWanted, func(record *storedMessage) {
		if record.time > expired && (record.expires == 0 || clk.Restored(record.expires) > now) && r.matches(record) {
			f(record)
		}
	})
}

// matches reports whether the reader selects a record. A copy that a member fetched after the reader began is
// skipped, since it is not a live message.
func (r *Reader) matches(record *storedMessage) bool {
	return (record.at <= r.StartedAt || record.flags&flagCopied == 0) &&
		(r.filter == "" || topics.Match(r.filter, record.topic)) && r.isInPart(record.topic) && r.isInTail(record)
}

// firstWanted returns a sequence timestamp before which the reader needs no message of a record's topic, from that record
// on. A message's position is never after its sequence timestamp.
func (r *Reader) firstWanted(record *storedMessage) Time {
	if r.filter != "" && !topics.Match(r.filter, record.topic) || !r.isInPart(record.topic) {
		return maxTime
	}
	if tail, found := r.partial[record.topic]; found && tail.messages == r.last && record.at < tail.from {
		r.surplus = true
		return maxTime
	}
	if tail, found := r.tails[record.topic]; found {
		return tail.from
	}
	if r.tails != nil {
		return r.lastUntil + 1
	}
	return 0
}

// isInTail reports whether a record is among the last of its topic. It returns true before findTails has run.
func (r *Reader) isInTail(record *storedMessage) bool {
	pos := r.positionOf(record)
	if r.tails == nil || pos > r.lastUntil {
		return true
	}
	tail, found := r.tails[record.topic]
	return found && pos >= tail.from
}

// findTails determines, once, where the last messages of each topic start. It visits all segments backward
// down to after, unless the filter has no wildcard, and seeks past the topics whose tails are complete.
func (r *Reader) findTails(ctx context.Context, after Time) (err error) {
	if r.tails != nil {
		return nil
	}
	memory, limit := r.owner.newTailMemory(ctx), r.owner.opts.MaximumTopics()
	defer func() {
		r.partial = nil
		if err = cmp.Or(err, ctx.Err()); err != nil {
			r.tails = nil
			memory.release()
		}
	}()
	tails, earliest := make(map[string]topicTail), r.lastUntil+1
	r.partial = tails
	for w := r.newIterator(after, r.lastUntil, keysBackward); !w.exhausted() && tails[r.filter].messages < r.last; {
		page, err := w.page(ctx)
		if err != nil {
			return err
		}
		for _, m := range page {
			tail, known := tails[m.Topic]
			switch {
			case tail.messages == r.last:
				r.surplus = true
				continue
			case known:
			case len(tails) == limit:
				return fmt.Errorf("%w: more than %d match; use a narrower filter, or raise the history topic limit", ErrTooManyTopics, limit)
			default:
				if err := memory.grow(m.Topic); err != nil {
					return err
				}
			}
			tails[m.Topic], earliest = topicTail{m.Time, tail.messages + 1}, m.Time
		}
	}
	r.tails, r.earliest = tails, earliest
	r.memory.Store(memory)
	return nil
}

// ErrTooManyTopics is matched by the error of a reader whose tails exceed Options.MaximumTopics or its share of
// the memory budget.
var ErrTooManyTopics = errors.New("too many topics to return the last messages of each")

// tailOverhead estimates the memory of one topic in a reader's tails, apart from its name.
const tailOverhead = 160

// tailMemory is the memory that one reader's tails charge against the memory budget.
type tailMemory struct {
	owner *Set
	bytes atomic.Int64
	stop  func() bool
}

// newTailMemory returns an empty reservation that is released when ctx ends, at the latest.
func (hs *Set) newTailMemory(ctx context.Context) *tailMemory {
	m := &tailMemory{owner: hs}
	m.stop = context.AfterFunc(ctx, m.reset)
	return m
}

// grow reserves memory for one more topic. All readers together may use half of the budget.
func (m *tailMemory) grow(topic string) error {
	size, budget := int64(len(topic)+tailOverhead), m.owner.opts.MemoryBudget()
	own, all := m.bytes.Add(size), m.owner.tailBytes.Add(size)
	switch {
	case all <= budget/2:
		return nil
	case own > budget/2:
		return fmt.Errorf("%w: the request needs more than half of the memory budget; use a narrower filter", ErrTooManyTopics)
	}
	return errBusy
}

func (m *tailMemory) reset() { m.owner.tailBytes.Add(-m.bytes.Swap(0)) }

// release ends the reservation; m may be nil.
func (m *tailMemory) release() {
	if m != nil {
		m.stop()
		m.reset()
	}
}

// errBusy makes a subscriber wait until other readers have finished.
var errBusy = fmt.Errorf("%w: other readers have used up the memory budget for message history", packets.ErrServerBusy)
