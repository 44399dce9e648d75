package mqtt

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
)

// sweep merges segments into pages, in the order of a reader's places. Segments overlap in time where they are of
// several histories, or have messages that came late from a member. So it remembers the next place in each, and
// scans a segment again only if that is on the page.
type sweep struct {
	reader       *historyReader
	way          sweepWay
	after, until mark    // it finds the places with after < place <= until
	reached      mark    // the step up to which it has returned everything
	spans        []*span // by next
	ahead        int     // how many of them were last preloaded
}

type sweepWay byte

const (
	inOrder      sweepWay = iota
	bareInOrder           // in order, without the messages themselves
	bareBackward          // the latest first
)

// span is the part of a segment that a sweep has yet to return. next and last are steps.
type span struct {
	history    *messageHistory
	segment    mark
	next, last mark
	preloaded  bool
}

// foundMessage is a message on a page. Its time and its member identify it.
type foundMessage struct {
	keptMessage   // at is its step
	time          mark
	topic, member string
	span          *span
}

func (m *foundMessage) compare(other *foundMessage) int {
	if m.at != other.at {
		return cmp.Compare(m.at, other.at)
	}
	return strings.Compare(m.member, other.member)
}

func (r *historyReader) newSweep(after, until mark, way sweepWay) *sweep {
	w := &sweep{reader: r, way: way, after: after, until: until, reached: after}
	for _, h := range r.sources {
		w.addSpans(h)
	}
	slices.SortFunc(w.spans, compareSpans)
	return w
}

func compareSpans(a, b *span) int { return cmp.Compare(a.next, b.next) }

func (w *sweep) addSpans(h *messageHistory) {
	after := max(w.after, h.expiredUntil())
	h.owner.mu.Lock()
	defer h.owner.mu.Unlock()
	for _, seg := range h.segments[max(0, h.indexLocked(after+1)-openSegments):] {
		first, last := seg.first, min(seg.last, w.until)
		if first <= w.reader.began {
			first = seg.earliest
		}
		if seg.last <= w.reader.began {
			last = min(last, seg.latest)
		}
		if first = max(first, after+1); first <= last {
			a, b := w.step(first), w.step(last)
			w.spans = append(w.spans, &span{history: h, segment: seg.first, next: min(a, b), last: max(a, b)})
		}
	}
}

// step is a place, or backward its mirror image between after and until: steps rise either way.
func (w *sweep) step(place mark) mark {
	if w.way == bareBackward {
		return w.after + 1 + (w.until - place)
	}
	return place
}

func (w *sweep) isOver() bool { return w.reached >= w.until }

// page returns the next messages, which may be none. After an error the sweep is of no use.
func (w *sweep) page(ctx context.Context) ([]foundMessage, error) {
	var page historyPage
	var scanned []*span
	if len(w.spans) > 0 {
		page.until = w.spans[0].last
	}
	for len(w.spans) > 0 && w.spans[0].next <= page.until {
		if err := w.preload(ctx); err != nil {
			return nil, err
		}
		if err := w.scan(ctx, w.spans[0], &page); err != nil {
			return nil, err
		}
		scanned, w.spans = append(scanned, w.spans[0]), w.spans[1:]
	}
	page.cut()
	for _, s := range scanned {
		if s.next <= s.last {
			i, _ := slices.BinarySearchFunc(w.spans, s, compareSpans)
			w.spans = slices.Insert(w.spans, i, s)
		}
	}
	if w.reached = page.until; len(w.spans) == 0 {
		w.reached = w.until
	}
	return page.messages, nil
}

// Few topics have a few messages in each of many segments, so their reader mostly waits for the disk. A sweep
// therefore asks for the beginnings of its next spans all at once, and then finds them in the store's cache.
const (
	preloadSpans = 64      // at a time
	preloadBytes = 4 << 10 // of each
	preloaders   = 8
)

// preload does that if the next span needs it. It begins with few, since the sweep may not get far.
func (w *sweep) preload(ctx context.Context) error {
	if w.spans[0].preloaded || len(w.spans) == 1 {
		return nil
	}
	x := w.reader.owner
	if err := x.take(ctx, x.reading); err != nil {
		return err
	}
	defer func() { <-x.reading }()
	w.ahead = min(max(2, 2*w.ahead), preloadSpans)
	spans := w.spans[:min(w.ahead, len(w.spans))]
	var wg sync.WaitGroup
	for part := range slices.Chunk(spans, (len(spans)+preloaders-1)/preloaders) { // neighbors share a table
		wg.Go(func() {
			for _, s := range part {
				s.preload(w.reader.filter)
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
	_ = s.history.owner.book.Range(from, to, func(key string, value []byte) bool { // the scan meets the error again
		left -= len(key) + len(value)
		return left > 0
	})
}

// scan adds to a page what a span has for it.
func (w *sweep) scan(ctx context.Context, s *span, page *historyPage) error {
	r, after := w.reader, w.reached
	if w.way == bareBackward {
		after = w.after
	}
	s.next = lastMark
	err := r.scan(ctx, s.history, s.segment, after, func(record *keptRecord) {
		switch step := w.step(r.placeOf(record)); {
		case step <= w.reached:
		case step > page.until:
			s.next = min(s.next, step)
		case w.way == inOrder:
			page.add(foundMessage{keptMessage{step, record.message(r.owner.server.clock)}, record.time, record.topic, record.member, s})
		default:
			page.add(foundMessage{keptMessage{at: step}, record.time, record.topic, record.member, s})
		}
	})
	if page.bytes >= pageBytes {
		page.cut()
	}
	return err
}

// message returns a copy.
func (r *keptRecord) message(clock clock) *Message {
	m, b := newMessage(len(r.payload) + len(r.properties))
	b = append(append(b, r.payload...), r.properties...)
	n := len(r.payload)
	*m = Message{
		Topic: r.topic, Payload: b[:n:n], QoS: min(r.flags&keptQoS, 2), Retain: r.flags&keptRetain != 0, Origin: string(r.origin),
		properties: b[n:],
	}
	if r.expires != 0 {
		m.expires = clock.restored(r.expires)
	}
	return m
}

// pageBytes is about how much a reader holds at a time.
const pageBytes = 1 << 20

// historyPage gathers the earliest of the messages that it is given in any order.
type historyPage struct {
	messages []foundMessage
	bytes    int64
	until    mark // later ones are left to the next page
}

// size is what it counts on a page, which holds a whole segment of bare ones.
func (m *foundMessage) size() int64 {
	if m.message == nil {
		return pageBytes / (2 * segmentMessages)
	}
	return m.message.size()
}

func (p *historyPage) add(m foundMessage) {
	p.messages = append(p.messages, m)
	if p.bytes += m.size(); p.bytes > 2*pageBytes {
		p.cut()
	}
}

// cut sorts the messages and keeps those that fit, one at least. A message that a member has sent twice is kept
// once. Those with the same step stay together.
func (p *historyPage) cut() {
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
