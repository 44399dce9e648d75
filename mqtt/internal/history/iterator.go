package history

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
)

// mergeIterator merges segments into pages, ordered by the reader's positions. Segments overlap in time if
// they belong to different histories, or hold late messages. So the iterator tracks the next
// position in each, and rescans a segment only if that position falls on the current page.
type mergeIterator struct {
	reader       *Reader
	mode         iterMode
	after, until Time    // it covers after < position <= until
	reached      Time    // the step up to which it has returned everything
	spans        []*span // sorted by next
	ahead        int     // number of spans in the last preload
}

type iterMode byte

const (
	inOrder      iterMode = iota
	keysBackward          // newest first, without message bodies
)

// span is the part of a segment that an iterator has yet to return. next and last are steps.
type span struct {
	history    *History
	segment    Time
	next, last Time
	preloaded  bool
}

// Entry is a message on a page.
type Entry struct {
	Position Time // its place in the reader's order; within an iterator, its step
	Time     Time
	Topic    string

	member string // see flagOwnTime
	value  []byte // a copy of its record's value; nil if the iterator omits bodies
	span   *span
}

// Message decodes the message. The caller may keep it.
func (m *Entry) Message() Message {
	h, r := m.span.history, storedMessage{member: m.member}
	r.parseValue(m.value) // it was valid when it was scanned
	decoded := Message{Topic: m.Topic, Payload: slices.Clip(r.payload), Properties: r.properties, Publisher: string(r.origin)}
	decoded.QoS = min(r.flags&flagQoSMask, 2)
	decoded.Retain = r.flags&flagRetain != 0
	if r.expires != 0 {
		decoded.Expires = h.owner.opts.Clock.Restored(r.expires)
	}
	return decoded
}

// entryOverhead is the approximate memory of an Entry apart from its topic and value.
const entryOverhead = 128

// size returns what the entry counts toward PageBytes. Without bodies, a whole segment fits on a page.
func (m *Entry) size() int64 {
	if m.value == nil {
		return PageBytes / (2 * segmentMessages)
	}
	return int64(len(m.Topic) + len(m.value) + entryOverhead)
}

func (m *Entry) compare(other *Entry) int {
	if m.Position != other.Position {
		return cmp.Compare(m.Position, other.Position)
	}
	return strings.Compare(m.member, other.member)
}

func (r *Reader) newIterator(after, until Time, mode iterMode) *mergeIterator {
	it := &mergeIterator{reader: r, mode: mode, after: after, until: until, reached: after}
	for _, h := range r.sources {
		it.addSpans(h)
	}
	slices.SortFunc(it.spans, compareSpans)
	return it
}

func compareSpans(a, b *span) int { return cmp.Compare(a.next, b.next) }

func (it *mergeIterator) addSpans(h *History) {
	after := max(it.after, h.expiredUntil())
	h.owner.mu.Lock()
	defer h.owner.mu.Unlock()
	for _, seg := range h.segments[max(0, h.indexLocked(after+1)-openSegments):] {
		first, last := seg.first, min(seg.last, it.until)
		if first <= it.reader.StartedAt {
			first = seg.earliest
		}
		if seg.last <= it.reader.StartedAt {
			last = min(last, seg.latest)
		}
		if first = max(first, after+1); first <= last {
			a, b := it.step(first), it.step(last)
			it.spans = append(it.spans, &span{history: h, segment: seg.first, next: min(a, b), last: max(a, b)})
		}
	}
}

// step maps a position to the iteration order. Going backward it mirrors the position between after and
// until, so that steps always increase.
func (it *mergeIterator) step(pos Time) Time {
	if it.mode == keysBackward {
		return it.after + 1 + (it.until - pos)
	}
	return pos
}

func (it *mergeIterator) exhausted() bool { return it.reached >= it.until }

// page returns the next messages, possibly none. After an error the iterator must not be used.
func (it *mergeIterator) page(ctx context.Context) ([]Entry, error) {
	var page pageBuilder
	var scanned []*span
	if len(it.spans) > 0 {
		page.until = it.spans[0].last
	}
	for len(it.spans) > 0 && it.spans[0].next <= page.until {
		if err := it.preload(ctx); err != nil {
			return nil, err
		}
		if err := it.scan(ctx, it.spans[0], &page); err != nil {
			return nil, err
		}
		scanned, it.spans = append(scanned, it.spans[0]), it.spans[1:]
	}
	page.truncate()
	for _, s := range scanned {
		if s.next <= s.last {
			i, _ := slices.BinarySearchFunc(it.spans, s, compareSpans)
			it.spans = slices.Insert(it.spans, i, s)
		}
	}
	if it.reached = page.until; len(it.spans) == 0 {
		it.reached = it.until
	}
	return page.messages, nil
}

// A narrow filter matches a few messages in each of many segments, so its reader mostly waits for the disk.
// The iterator therefore prefetches the beginnings of its next spans in parallel, which brings them into the
// store's cache.
const (
	preloadSpans = 64      // per preload
	preloadBytes = 4 << 10 // per span
	preloaders   = 8
)

// preload prefetches if the next span has not been prefetched. It starts with few spans, since the reader may
// stop early.
func (it *mergeIterator) preload(ctx context.Context) error {
	if it.spans[0].preloaded || len(it.spans) == 1 {
		return nil
	}
	hs := it.reader.owner
	if err := hs.acquire(ctx, hs.readSlots); err != nil {
		return err
	}
	defer func() { <-hs.readSlots }()
	it.ahead = min(max(2, 2*it.ahead), preloadSpans)
	spans := it.spans[:min(it.ahead, len(it.spans))]
	var wg sync.WaitGroup
	for part := range slices.Chunk(spans, (len(spans)+preloaders-1)/preloaders) { // adjacent spans share a table file
		wg.Go(func() {
			for _, s := range part {
				s.preload(it.reader.filter)
			}
		})
	}
	wg.Wait()
	return nil
}

func (s *span) preload(filter string) {
	if s.preloaded {
		return
	}
	s.preloaded = true
	from, to := s.history.keysOf(s.segment, filter, 0)
	left := preloadBytes
	_ = s.history.owner.opts.Bucket.Range(from, to, func(key string, value []byte) bool { // the scan reports any error
		left -= len(key) + len(value)
		return left > 0
	})
}

// scan adds a span's messages to a page.
func (it *mergeIterator) scan(ctx context.Context, s *span, page *pageBuilder) error {
	r, after := it.reader, it.reached
	if it.mode == keysBackward {
		after = it.after
	}
	s.next = maxTime
	err := r.scan(ctx, s.history, s.segment, after, func(record *storedMessage) {
		switch step := it.step(r.positionOf(record)); {
		case step <= it.reached:
		case step > page.until:
			s.next = min(s.next, step)
		default:
			e := Entry{Position: step, Time: record.time, Topic: record.topic, member: record.member, span: s}
			if it.mode == inOrder {
				e.value = bytes.Clone(record.value)
			}
			page.add(e)
		}
	})
	if page.bytes >= PageBytes {
		page.truncate()
	}
	return err
}

// PageBytes is the approximate size of a page.
const PageBytes = 1 << 20

// pageBuilder collects the earliest of the messages added to it, in any order.
type pageBuilder struct {
	messages []Entry
	bytes    int64
	until    Time // later ones are left to the next page
}

func (p *pageBuilder) add(m Entry) {
	p.messages = append(p.messages, m)
	if p.bytes += m.size(); p.bytes > 2*PageBytes {
		p.truncate()
	}
}

// truncate sorts the messages and keeps those that fit, at least one. It removes duplicates that a member has
// stored, and never splits messages with the same step.
func (p *pageBuilder) truncate() {
	slices.SortFunc(p.messages, func(a, b Entry) int { return a.compare(&b) })
	p.messages = slices.CompactFunc(p.messages, func(a, b Entry) bool { return a.member != "" && a.compare(&b) == 0 })
	p.bytes = 0
	for i, m := range p.messages {
		if p.bytes >= PageBytes && m.Position != p.messages[i-1].Position {
			for _, left := range p.messages[i:] {
				left.span.next = min(left.span.next, left.Position)
			}
			clear(p.messages[i:])
			p.messages, p.until = p.messages[:i], m.Position-1
			return
		}
		p.bytes += m.size()
	}
}
