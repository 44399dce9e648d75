package mqtt

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// mergeIterator merges segments into pages, ordered by the reader's positions. Segments overlap in time if
// they belong to different histories, or hold late messages from a peer. So the iterator tracks the next
// position in each, and rescans a segment only if that position falls on the current page.
type mergeIterator struct {
	reader       *historyReader
	mode         iterMode
	after, until seqTime // it covers after < position <= until
	reached      seqTime // the step up to which it has returned everything
	spans        []*span // sorted by next
	ahead        int     // number of spans in the last preload
}

type iterMode byte

const (
	inOrder      iterMode = iota
	keysInOrder           // in order, without message bodies
	keysBackward          // newest first, without message bodies
)

// span is the part of a segment that an iterator has yet to return. next and last are steps.
type span struct {
	history    *messageHistory
	segment    seqTime
	next, last seqTime
	preloaded  bool
}

// foundMessage is a message on a page. Its time and member identify it.
type foundMessage struct {
	positionedMessage // at is its step
	time              seqTime
	topic, member     string
	span              *span
}

func (m *foundMessage) compare(other *foundMessage) int {
	if m.at != other.at {
		return cmp.Compare(m.at, other.at)
	}
	return strings.Compare(m.member, other.member)
}

func (r *historyReader) newIterator(after, until seqTime, mode iterMode) *mergeIterator {
	it := &mergeIterator{reader: r, mode: mode, after: after, until: until, reached: after}
	for _, h := range r.sources {
		it.addSpans(h)
	}
	slices.SortFunc(it.spans, compareSpans)
	return it
}

func compareSpans(a, b *span) int { return cmp.Compare(a.next, b.next) }

func (it *mergeIterator) addSpans(h *messageHistory) {
	after := max(it.after, h.expiredUntil())
	h.owner.mu.Lock()
	defer h.owner.mu.Unlock()
	for _, seg := range h.segments[max(0, h.indexLocked(after+1)-openSegments):] {
		first, last := seg.first, min(seg.last, it.until)
		if first <= it.reader.began {
			first = seg.earliest
		}
		if seg.last <= it.reader.began {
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
func (it *mergeIterator) step(pos seqTime) seqTime {
	if it.mode == keysBackward {
		return it.after + 1 + (it.until - pos)
	}
	return pos
}

func (it *mergeIterator) exhausted() bool { return it.reached >= it.until }

// page returns the next messages, possibly none. After an error the iterator must not be used.
func (it *mergeIterator) page(ctx context.Context) ([]foundMessage, error) {
	var page historyPage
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
	_ = s.history.owner.bucket.Range(from, to, func(key string, value []byte) bool { // the scan reports any error
		left -= len(key) + len(value)
		return left > 0
	})
}

// scan adds a span's messages to a page.
func (it *mergeIterator) scan(ctx context.Context, s *span, page *historyPage) error {
	r, after := it.reader, it.reached
	if it.mode == keysBackward {
		after = it.after
	}
	s.next = maxSeqTime
	err := r.scan(ctx, s.history, s.segment, after, func(record *historyRecord) {
		switch step := it.step(r.positionOf(record)); {
		case step <= it.reached:
		case step > page.until:
			s.next = min(s.next, step)
		case it.mode == inOrder:
			page.add(foundMessage{positionedMessage{step, record.message(r.owner.server.clock)}, record.time, record.topic, record.member, s})
		default:
			page.add(foundMessage{positionedMessage{at: step}, record.time, record.topic, record.member, s})
		}
	})
	if page.bytes >= pageBytes {
		page.truncate()
	}
	return err
}

// message returns a copy of the record as a Message.
func (r *historyRecord) message(clk clock.Clock) *Message {
	m, b := newMessage(len(r.payload) + len(r.properties))
	b = append(append(b, r.payload...), r.properties...)
	n := len(r.payload)
	*m = Message{
		Topic: r.topic, Payload: b[:n:n], QoS: min(r.flags&flagQoSMask, 2), Retain: r.flags&flagRetain != 0, Origin: string(r.origin),
		properties: b[n:],
	}
	if r.expires != 0 {
		m.expires = clk.Restored(r.expires)
	}
	return m
}

// pageBytes is the approximate size of a page.
const pageBytes = 1 << 20

// historyPage collects the earliest of the messages added to it, in any order.
type historyPage struct {
	messages []foundMessage
	bytes    int64
	until    seqTime // later ones are left to the next page
}

// size returns what the message counts toward pageBytes. Without bodies, a whole segment fits on a page.
func (m *foundMessage) size() int64 {
	if m.message == nil {
		return pageBytes / (2 * segmentMessages)
	}
	return m.message.size()
}

func (p *historyPage) add(m foundMessage) {
	p.messages = append(p.messages, m)
	if p.bytes += m.size(); p.bytes > 2*pageBytes {
		p.truncate()
	}
}

// truncate sorts the messages and keeps those that fit, at least one. It removes duplicates that a peer sent
// twice, and never splits messages with the same step.
func (p *historyPage) truncate() {
	slices.SortFunc(p.messages, func(a, b foundMessage) int { return a.compare(&b) })
	p.messages = slices.CompactFunc(p.messages, func(a, b foundMessage) bool { return a.member != "" && a.compare(&b) == 0 })
	p.bytes = 0
	for i, m := range p.messages {
		if p.bytes >= pageBytes && m.at != p.messages[i-1].at {
			for _, left := range p.messages[i:] {
				left.span.next = min(left.span.next, left.at)
			}
			clear(p.messages[i:])
			p.messages, p.until = p.messages[:i], m.at-1
			return
		}
		p.bytes += m.size()
	}
}
