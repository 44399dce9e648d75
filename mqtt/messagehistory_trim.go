package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/topics"
)

const (
	trimInterval = 10 * time.Second
	// thinRest is how many times as long as it took to cut the topics of a history nobody does that again.
	thinRest = 20
)

// maintain is started by Serve, where there are histories, and ends with the server. It keeps them within
// their bounds, and stores the figures of segments that were closed.
func (x *messageHistories) maintain() {
	ticker := time.NewTicker(trimInterval)
	defer ticker.Stop()
	for s := x.server; ; {
		for _, h := range x.active {
			if err := h.maintain(context.Background()); err != nil && !errors.Is(err, ErrServerClosed) && s.limitedWarnings.allows() {
				s.log.Warn("a message history could not be kept within its bounds", "name", h.Name, "err", err)
			}
		}
		select {
		case <-s.done:
			return
		case <-ticker.C:
		case <-x.wake:
		}
	}
}

func (h *messageHistory) maintain(ctx context.Context) error {
	x := h.owner
	if err := x.take(ctx, x.changing); err != nil {
		return err
	}
	defer func() { <-x.changing }()
	if err := h.trim(ctx); err != nil {
		return err
	}
	return errors.Join(h.thin(ctx), h.sumUp(ctx))
}

// closed returns the segments that take no more messages, once the commits of those they have are over, and the
// first mark of those that do. An open one is closed first if it has no time after closeUntil.
func (h *messageHistory) closed(ctx context.Context, closeUntil mark) (segments []*segment, firstOpen mark, err error) {
	x := h.owner
	x.mu.Lock()
	h.closeLocked(func(seg *segment) bool { return seg.latest <= closeUntil })
	segments, open := slices.Clone(h.segments), h.open
	x.mu.Unlock()
	firstOpen = lastMark
	segments = slices.DeleteFunc(segments, func(seg *segment) bool {
		isOpen := slices.Contains(open[:], seg)
		if isOpen {
			firstOpen = min(firstOpen, seg.first)
		}
		return isOpen
	})
	return segments, firstOpen, x.awaitSettled(ctx, lastOf(segments))
}

// trim removes the segments with the oldest messages, as far as they are too old or too much.
func (h *messageHistory) trim(ctx context.Context) error {
	x, expired := h.owner, h.expiredUntil()
	segments, _, err := h.closed(ctx, expired)
	if err != nil {
		return err
	}
	slices.SortFunc(segments, func(a, b *segment) int { return cmp.Compare(a.latest, b.latest) })
	x.mu.Lock()
	var bytes int64
	for _, seg := range h.segments {
		bytes += seg.bytes
	}
	n := 0
	for ; n < len(segments) && (bytes > h.MaximumBytes || segments[n].latest <= expired); n++ {
		bytes -= segments[n].bytes
	}
	x.mu.Unlock()
	if n == 0 {
		return nil
	}
	return h.drop(ctx, segments[:n]...)
}

// drop removes closed segments. Neighbors go as one range.
func (h *messageHistory) drop(ctx context.Context, segments ...*segment) error {
	x, goes := h.owner, make(map[*segment]bool)
	for _, seg := range segments {
		goes[seg] = true
	}
	var runs []struct{ first, last mark }
	x.mu.Lock()
	all := slices.Clone(h.segments)
	x.mu.Unlock()
	for i, seg := range all {
		if !goes[seg] {
			continue
		}
		if i == 0 || !goes[all[i-1]] {
			runs = append(runs, struct{ first, last mark }{first: seg.first})
		}
		runs[len(runs)-1].last = seg.first
	}
	if err := x.book.commit(ctx, func(tx NoteTx) {
		for _, run := range runs {
			tx.DeleteNotes(messagesNotebook, h.segmentKey(run.first), h.segmentKey(run.last+1))
			tx.DeleteNotes(messagesNotebook, h.figuresKey(run.first), h.figuresKey(run.last+1))
		}
	}); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	h.segments = slices.DeleteFunc(h.segments, func(seg *segment) bool { return goes[seg] })
	return nil
}

// sumUp stores the figures of the closed segments that have none yet. A start looks for segments without figures only
// behind the last with some, so those behind an open one have to wait.
func (h *messageHistory) sumUp(ctx context.Context) error {
	segments, firstOpen, err := h.closed(ctx, 0)
	segments = slices.DeleteFunc(segments, func(seg *segment) bool { return seg.summed || seg.first > firstOpen })
	if err != nil || len(segments) == 0 {
		return err
	}
	err = h.owner.book.commit(ctx, func(tx NoteTx) {
		for _, seg := range segments {
			tx.PutNote(messagesNotebook, h.figuresNote(*seg))
		}
	})
	for _, seg := range segments {
		seg.summed = err == nil
	}
	return err
}

// thin cuts each topic to MaximumMessages, if messages have come since it last did. That reads the whole history.
func (h *messageHistory) thin(ctx context.Context) error {
	x := h.owner
	x.mu.Lock()
	kept, until := h.kept, x.last
	x.mu.Unlock()
	began := x.server.clock.now()
	if h.MaximumMessages == 0 || kept == h.thinnedAt || began < h.thinAfter {
		return nil
	}
	defer func() {
		h.thinAfter = x.server.clock.after(max(trimInterval/2, thinRest*time.Duration(x.server.clock.now()-began)))
	}()
	if err := x.awaitSettled(ctx, until); err != nil {
		return err
	}
	for part := uint64(0); part < h.thinParts; {
		switch err := h.thinPart(ctx, until, part); {
		case errors.Is(err, ErrHistoryTopics) && h.thinParts < maximumThinParts:
			h.thinParts *= 2 // this part is now the first of two
		case err != nil:
			return err
		default:
			part++
		}
	}
	h.thinnedAt = kept
	return nil
}

// maximumThinParts bounds the passes over a history with very many topics.
const maximumThinParts = 1 << 10

// thinPart is thin for as many topics as a reader may hold in memory.
func (h *messageHistory) thinPart(ctx context.Context, until mark, part uint64) error {
	reader := &historyReader{
		owner: h.owner, sources: []*messageHistory{h}, began: until, last: h.MaximumMessages, lastUntil: until, part: part, parts: h.thinParts,
	}
	defer reader.release()
	if err := reader.findTails(ctx, 0); err != nil || !reader.surplus {
		return err
	}
	_, err := h.remove(ctx, "", func(r *keptRecord) bool { return reader.isInPart(r.topic) && !reader.isInTail(r) })
	return err
}

// remove deletes the chosen messages among those that may match a filter, and counts them.
func (h *messageHistory) remove(ctx context.Context, filter string, chosen func(*keptRecord) bool) (removed int64, err error) {
	segments, _, err := h.closed(ctx, lastMark)
	if err != nil {
		return 0, err
	}
	for _, seg := range segments {
		n, err := h.removeIn(ctx, seg, filter, chosen)
		if removed += n; err != nil {
			return removed, err
		}
	}
	return removed, nil
}

// removeIn is remove for one closed segment. Messages that are neighbors go as one range.
func (h *messageHistory) removeIn(ctx context.Context, seg *segment, filter string, chosen func(*keptRecord) bool) (removed int64, err error) {
	x := h.owner
	if err := x.take(ctx, x.reading); err != nil {
		return 0, err
	}
	var runs []struct{ first, last string }
	left, inRun := *seg, false
	err = h.each(seg.first, filter, 0, func(r *keptRecord) {
		was := inRun
		if inRun = chosen(r); !inRun {
			return
		}
		if !was {
			runs = append(runs, struct{ first, last string }{first: r.key})
		}
		runs[len(runs)-1].last = r.key
		removed++
		left.bytes -= r.size
	})
	<-x.reading
	if left.messages -= removed; err != nil || removed == 0 {
		return 0, err
	}
	write := func(tx NoteTx) {
		for _, run := range runs {
			if run.first == run.last {
				tx.PutNote(messagesNotebook, Note{Key: run.first})
			} else {
				tx.DeleteNotes(messagesNotebook, run.first, run.last+"\x00")
			}
		}
		if seg.summed {
			tx.PutNote(messagesNotebook, h.figuresNote(left))
		}
	}
	if err = x.book.commit(ctx, write); errors.Is(err, ErrStoreFull) && seg.summed {
		seg.summed = false // a full store takes only removals: sumUp stores the figures later
		err = x.book.commit(ctx, write)
	}
	if err != nil {
		return 0, err
	}
	x.mu.Lock()
	seg.messages, seg.bytes = left.messages, left.bytes
	x.mu.Unlock()
	if left.messages <= 0 && h.isEmpty(seg) {
		err = h.drop(ctx, seg)
	}
	return removed, err
}

// isEmpty asks the store: after a commit of unknown outcome the figures may be too low.
func (h *messageHistory) isEmpty(seg *segment) bool {
	key, err := h.owner.book.firstKey(h.segmentKey(seg.first), h.segmentKey(seg.first+1))
	return err == nil && key == ""
}

// DeleteMessageHistory deletes what all histories have kept of the topics that match a filter, and returns how many
// messages that were, also after an error. Retained messages stay, as do those that are queued for a session.
//
// The other members delete theirs, too. If one is away the error matches ErrMemberAway: call it again when that is back.
func (s *Server) DeleteMessageHistory(ctx context.Context, filter string) (deleted int64, err error) {
	x := &s.histories
	if err = errors.Join(validPlainFilter(filter), s.prepare()); err == nil {
		deleted, err = x.deleteEverywhere(ctx, filter)
	}
	if err == nil && s.members != nil { // one may have fetched from another that had yet to delete
		var fetched int64
		fetched, err = x.deleteEverywhere(ctx, filter)
		deleted += fetched
	}
	if err != nil {
		return deleted, fmt.Errorf("delete the history of %.200q: %w", filter, err)
	}
	return deleted, nil
}

// deleteEverywhere deletes here, then at the other members.
func (x *messageHistories) deleteEverywhere(ctx context.Context, filter string) (deleted int64, err error) {
	if deleted, err = x.delete(ctx, filter); err != nil {
		return deleted, err
	}
	return deleted, x.links.deleteAtMembers(ctx, filter)
}

// delete is DeleteMessageHistory for this member alone.
func (x *messageHistories) delete(ctx context.Context, filter string) (deleted int64, err error) {
	if err = x.links.awaitFetched(ctx); err == nil {
		err = x.take(ctx, x.changing)
	}
	if err != nil {
		return 0, err
	}
	defer func() { <-x.changing }()
	defer x.erasures.Add(1)
	for _, h := range x.all { // which does not change once the store is loaded
		n, err := h.remove(ctx, filter, func(r *keptRecord) bool { return topics.Match(filter, r.topic) })
		if deleted += n; err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}
