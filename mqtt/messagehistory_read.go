package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/topics"
)

// HistoryQuery selects messages from the message histories.
type HistoryQuery struct {
	// Filter is a Topic Filter, without $share.
	Filter string
	// From and To select messages with From <= At < To. Zero means unbounded.
	From, To time.Time
	// Last, if not 0, narrows the selection to the last Last messages of each topic. If that covers too many
	// topics, the query fails with ErrHistoryTopics before returning any message.
	Last int
}

// MaximumHistoryTopics is the default of Capabilities.MaximumHistoryTopics.
const MaximumHistoryTopics = 250_000

// HistoryMessage is a message read from a history.
type HistoryMessage struct {
	Message
	// At is when the message was published, to the microsecond. It is unique among the messages published at
	// one server, and increases unless the clock was set back by more than a day.
	At time.Time
}

// ParseHistoryQuery parses a value of the User Property "history". That is a duration before now, such as
// 90s, 1h30m or 7d; an RFC 3339 time, or a day in UTC such as 2026-12-21; or the number of messages per
// topic. It sets From or Last.
func ParseHistoryQuery(text string, now time.Time) (HistoryQuery, error) {
	if n, err := strconv.ParseUint(text, 10, 30); err == nil && n > 0 {
		return HistoryQuery{Last: int(n)}, nil
	}
	if d, ok := parseAge(text); ok {
		return HistoryQuery{From: now.Add(-d)}, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil { //arch:ok a date that somebody asks for
			return HistoryQuery{From: t}, nil
		}
	}
	return HistoryQuery{}, fmt.Errorf("%.40q is not a time like 1h or 7d, a date like 2026-12-21T10:00:00Z, or a number of messages", text)
}

// parseAge is time.ParseDuration with support for days. It rejects negative durations.
func parseAge(text string) (time.Duration, bool) {
	if days, rest, found := strings.Cut(text, "d"); found {
		n, err := strconv.ParseUint(days, 10, 16)
		if err != nil {
			return 0, false
		}
		text = strconv.FormatUint(24*n, 10) + "h" + rest
	}
	d, err := time.ParseDuration(text)
	return d, err == nil && d >= 0
}

// ReadMessageHistory calls f for the messages that match q and were recorded before the call, oldest first,
// until f returns false. ACLs do not apply. f may keep the message and may be slow; it blocks nothing else. A
// member first fetches the messages it has missed from its connected peers, unless they are unresponsive.
func (s *Server) ReadMessageHistory(ctx context.Context, q HistoryQuery, f func(*HistoryMessage) bool) error {
	if err := validPlainFilter(q.Filter); err != nil {
		return fmt.Errorf("read the history of %.200q: %w", q.Filter, err)
	}
	err := s.prepare()
	if err == nil {
		err = s.histories.links.awaitCaughtUp(ctx, linkproto.PeerTimeout)
	}
	if err != nil {
		return fmt.Errorf("read the history of %q: %w", q.Filter, err)
	}
	start := s.histories.latest()
	after, until := max(0, seqTimeOf(q.From)-1), start
	if !q.To.IsZero() {
		until = min(until, seqTimeOf(q.To)-1)
	}
	reader := s.histories.reader(q.Filter, start)
	reader.last, reader.lastUntil = q.Last, until
	defer reader.release()
	for after < until {
		page, reached, err := reader.page(ctx, after, until)
		if errors.Is(err, ErrHistoryTopics) {
			s.histories.refused.Add(1)
		}
		if err != nil {
			return fmt.Errorf("read the history of %q: %w", q.Filter, err)
		}
		for _, m := range page {
			if !f(&HistoryMessage{Message: *m.message, At: m.time.time()}) {
				return nil
			}
		}
		after = reached
	}
	return nil
}

// historyReader reads the messages that match a filter. It is not safe for concurrent use.
//
// It returns messages in order of their position. For a message recorded before the reader began, that is its
// time. For a later one it is its seqTime, the order in which a live subscriber sees it, because the message
// may still have been in transit from a peer when the reader passed its time.
type historyReader struct {
	owner   *messageHistories
	sources []*messageHistory
	filter  string // "" for all topics
	member  string // only messages published at this member; "" for all
	began   seqTime
	iter    *mergeIterator // the iterator that produced the last page

	// If last is not 0, only the last messages of each topic up to lastUntil are returned, at most last per
	// topic.
	last      int
	lastUntil seqTime
	tails     map[string]topicTail       // nil until findTails has run
	earliest  seqTime                    // earliest position in the tails
	surplus   bool                       // there are older messages than those in the tails
	memory    atomic.Pointer[tailMemory] // charged for the tails

	// If parts is not 0, the reader covers only the topics whose hash modulo parts equals part.
	part, parts uint64
}

// release returns the reader's share of the memory budget; r may be nil. Any goroutine may call it.
func (r *historyReader) release() {
	if r != nil {
		r.memory.Swap(nil).release()
	}
}

func (r *historyReader) isInPart(topic string) bool {
	return r.parts == 0 || maphash.String(hashSeed, topic)%r.parts == r.part
}

// topicTail describes the last messages of a topic.
type topicTail struct {
	from     seqTime
	messages int
}

// positionedMessage is a message with its position.
type positionedMessage struct {
	at      seqTime
	message *Message
}

func (hs *messageHistories) reader(filter string, start seqTime) *historyReader {
	r := &historyReader{owner: hs, filter: filter, began: start}
	for _, h := range hs.active {
		if filter == "" || slices.ContainsFunc(h.Filters, func(own string) bool { return topics.Overlaps(own, filter) }) {
			r.sources = append(r.sources, h)
		}
	}
	return r
}

func (r *historyReader) positionOf(record *historyRecord) seqTime {
	if record.at <= r.began {
		return record.time
	}
	return record.at
}

// page returns the first messages with after < position <= until, and the position up to which the result is
// complete. It reads little more than one segment of each history, so it may return no message without
// reaching until.
func (r *historyReader) page(ctx context.Context, after, until seqTime) (messages []foundMessage, reached seqTime, err error) {
	if err := r.owner.awaitCommitted(ctx, max(until, r.began)); err != nil {
		return nil, after, err
	}
	if after < r.began {
		until = min(until, r.began) // began is constant, so the iterator can be reused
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
func (h *messageHistory) expiredUntil() seqTime {
	if h.MaximumAge == 0 {
		return 0
	}
	return seqTimeOf(h.owner.server.clock.WallNow().Add(-h.MaximumAge))
}

// scan calls f for the unexpired messages of a segment that match the reader. It may skip those with a
// position up to after.
func (r *historyReader) scan(ctx context.Context, h *messageHistory, seg, after seqTime, f func(*historyRecord)) error {
	hs := r.owner
	if err := hs.acquire(ctx, hs.readSlots); err != nil {
		return err
	}
	defer func() { <-hs.readSlots }()
	clk, expired := hs.server.clock, h.expiredUntil()
	now := clk.Now()
	return h.each(seg, r.filter, max(after, expired), func(record *historyRecord) {
		if record.time > expired && (record.expires == 0 || clk.Restored(record.expires) > now) && r.matches(record) {
			f(record)
		}
	})
}

// matches reports whether the reader selects a record. A copy fetched from a peer after the reader began is
// skipped, since it is not a live message.
func (r *historyReader) matches(record *historyRecord) bool {
	return (record.at <= r.began || record.flags&flagCopied == 0) && (r.member == "" || r.member == record.member) &&
		(r.filter == "" || topics.Match(r.filter, record.topic)) && r.isInPart(record.topic) && r.isInTail(record)
}

// isInTail reports whether a record is among the last of its topic. It returns true before findTails has run.
func (r *historyReader) isInTail(record *historyRecord) bool {
	pos := r.positionOf(record)
	if r.tails == nil || pos > r.lastUntil {
		return true
	}
	tail, found := r.tails[record.topic]
	return found && pos >= tail.from
}

// findTails determines, once, where the last messages of each topic start. It scans all segments backward
// down to after, unless the filter has no wildcard.
func (r *historyReader) findTails(ctx context.Context, after seqTime) (err error) {
	if r.tails != nil {
		return nil
	}
	memory, limit := r.owner.newTailMemory(ctx), r.owner.server.options.Capabilities.MaximumHistoryTopics
	defer func() {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			r.tails = nil
			memory.release()
		}
	}()
	tails, earliest := make(map[string]topicTail), r.lastUntil+1
	for w := r.newIterator(after, r.lastUntil, keysBackward); !w.exhausted() && tails[r.filter].messages < r.last; {
		page, err := w.page(ctx)
		if err != nil {
			return err
		}
		for _, m := range page {
			tail, known := tails[m.topic]
			switch {
			case tail.messages == r.last:
				r.surplus = true
				continue
			case known:
			case len(tails) == limit:
				return fmt.Errorf("%w: more than %d match; use a narrower filter, or raise the limit on history topics", ErrHistoryTopics, limit)
			default:
				if err := memory.grow(m.topic); err != nil {
					return err
				}
			}
			tails[m.topic], earliest = topicTail{m.time, tail.messages + 1}, m.time
		}
	}
	r.tails, r.earliest = tails, earliest
	r.memory.Store(memory)
	return nil
}
