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
	// compactBackoff is how many times as long as it took to cut the topics of a history nobody does that again.
	compactBackoff = 20
)

// maintain is started by Serve, where there are histories, and ends with the server. It keeps them within
// their bounds, and stores the figures of segments that were closed.
func (hs *messageHistories) maintain() {
	ticker := time.NewTicker(trimInterval)
	defer ticker.Stop()
	for s := hs.server; ; {
		for _, h := range hs.active {
			if err := h.maintain(context.Background()); err != nil && !errors.Is(err, ErrServerClosed) && s.limitedWarnings.allows() {
				s.log.Warn("a message history could not be kept within its bounds", "name", h.Name, "err", err)
			}
		}
		select {
		case <-s.done:
			return
		case <-ticker.C:
		case <-hs.wake:
		}
	}
}

func (h *messageHistory) maintain(ctx context.Context) error {
	hs := h.owner
	if err := hs.acquire(ctx, hs.writeSlot); err != nil {
		return err
	}
	defer func() { <-hs.writeSlot }()
	if err := h.trim(ctx); err != nil {
		return err
	}
	return errors.Join(h.compact(ctx), h.seal(ctx))
}

// closedSegments returns the segments that take no more messages, once the commits of those they have are over, and the
// first mark of those that do. An open one is closed first if it has no time after closeUntil.
func (h *messageHistory) closedSegments(ctx context.Context, closeUntil seqTime) (segments []*segment, firstOpen seqTime, err error) {
	hs := h.owner
	hs.mu.Lock()
	h.closeLocked(func(seg *segment) bool { return seg.latest <= closeUntil })
	segments, open := slices.Clone(h.segments), h.open
	hs.mu.Unlock()
	firstOpen = maxSeqTime
	segments = slices.DeleteFunc(segments, func(seg *segment) bool {
		isOpen := slices.Contains(open[:], seg)
		if isOpen {
			firstOpen = min(firstOpen, seg.first)
		}
		return isOpen
	})
	return segments, firstOpen, hs.awaitCommitted(ctx, lastOf(segments))
}

// trim removes the segments with the oldest messages, as far as they are too old or too much.
func (h *messageHistory) trim(ctx context.Context) error {
	hs, expired := h.owner, h.expiredUntil()
	segments, _, err := h.closedSegments(ctx, expired)
	if err != nil {
		return err
	}
	slices.SortFunc(segments, func(a, b *segment) int { return cmp.Compare(a.latest, b.latest) })
	hs.mu.Lock()
	var bytes int64
	for _, seg := range h.segments {
		bytes += seg.bytes
	}
	n := 0
	for ; n < len(segments) && (bytes > h.MaximumBytes || segments[n].latest <= expired); n++ {
		bytes -= segments[n].bytes
	}
	hs.mu.Unlock()
	if n == 0 {
		return nil
	}
	return h.drop(ctx, segments[:n]...)
}

// drop removes closed segments. Neighbors go as one range.
func (h *messageHistory) drop(ctx context.Context, segments ...*segment) error {
	hs, doomed := h.owner, make(map[*segment]bool)
	for _, seg := range segments {
		doomed[seg] = true
	}
	var runs []struct{ first, last seqTime }
	hs.mu.Lock()
	all := slices.Clone(h.segments)
	hs.mu.Unlock()
	for i, seg := range all {
		if !doomed[seg] {
			continue
		}
		if i == 0 || !doomed[all[i-1]] {
			runs = append(runs, struct{ first, last seqTime }{first: seg.first})
		}
		runs[len(runs)-1].last = seg.first
	}
	if err := hs.bucket.commit(ctx, func(tx NoteTx) {
		for _, run := range runs {
			tx.DeleteNotes(messagesNotebook, h.segmentKey(run.first), h.segmentKey(run.last+1))
			tx.DeleteNotes(messagesNotebook, h.totalsKey(run.first), h.totalsKey(run.last+1))
		}
	}); err != nil {
		return err
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	h.segments = slices.DeleteFunc(h.segments, func(seg *segment) bool { return doomed[seg] })
	return nil
}

// seal stores the figures of the closed segments that have none yet. A start looks for segments without figures only
// behind the last with some, so those behind an open one have to wait.
func (h *messageHistory) seal(ctx context.Context) error {
	segments, firstOpen, err := h.closedSegments(ctx, 0)
	segments = slices.DeleteFunc(segments, func(seg *segment) bool { return seg.sealed || seg.first > firstOpen })
	if err != nil || len(segments) == 0 {
		return err
	}
	err = h.owner.bucket.commit(ctx, func(tx NoteTx) {
		for _, seg := range segments {
			tx.PutNote(messagesNotebook, h.totalsRecord(*seg))
		}
	})
	for _, seg := range segments {
		seg.sealed = err == nil
	}
	return err
}

// compact cuts each topic to MaximumMessages, if messages have come since it last did. That reads the whole history.
func (h *messageHistory) compact(ctx context.Context) error {
	hs := h.owner
	hs.mu.Lock()
	appended, until := h.appended, hs.last
	hs.mu.Unlock()
	start := hs.server.clock.now()
	if h.MaximumMessages == 0 || appended == h.compactedAt || start < h.compactAfter {
		return nil
	}
	defer func() {
		h.compactAfter = hs.server.clock.after(max(trimInterval/2, compactBackoff*time.Duration(hs.server.clock.now()-start)))
	}()
	if err := hs.awaitCommitted(ctx, until); err != nil {
		return err
	}
	for part := uint64(0); part < h.compactParts; {
		switch err := h.compactPart(ctx, until, part); {
		case errors.Is(err, ErrHistoryTopics) && h.compactParts < maximumCompactParts:
			h.compactParts *= 2 // this part is now the first of two
		case err != nil:
			return err
		default:
			part++
		}
	}
	h.compactedAt = appended
	return nil
}

// maximumCompactParts bounds the passes over a history with very many topics.
const maximumCompactParts = 1 << 10

// compactPart is thin for as many topics as a reader may hold in memory.
func (h *messageHistory) compactPart(ctx context.Context, until seqTime, part uint64) error {
	reader := &historyReader{
		owner: h.owner, sources: []*messageHistory{h}, began: until, last: h.MaximumMessages, lastUntil: until, part: part, parts: h.compactParts,
	}
	defer reader.release()
	if err := reader.findTails(ctx, 0); err != nil || !reader.surplus {
		return err
	}
	_, err := h.remove(ctx, "", func(r *historyRecord) bool { return reader.isInPart(r.topic) && !reader.isInTail(r) })
	return err
}

// remove deletes the chosen messages among those that may match a filter, and counts them.
func (h *messageHistory) remove(ctx context.Context, filter string, chosen func(*historyRecord) bool) (removed int64, err error) {
	segments, _, err := h.closedSegments(ctx, maxSeqTime)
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
func (h *messageHistory) removeIn(ctx context.Context, seg *segment, filter string, chosen func(*historyRecord) bool) (removed int64, err error) {
	hs := h.owner
	if err := hs.acquire(ctx, hs.readSlots); err != nil {
		return 0, err
	}
	var runs []struct{ first, last string }
	left, inRun := *seg, false
	err = h.each(seg.first, filter, 0, func(r *historyRecord) {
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
	<-hs.readSlots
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
		if seg.sealed {
			tx.PutNote(messagesNotebook, h.totalsRecord(left))
		}
	}
	if err = hs.bucket.commit(ctx, write); errors.Is(err, ErrStoreFull) && seg.sealed {
		seg.sealed = false // a full store takes only removals: seal stores the figures later
		err = hs.bucket.commit(ctx, write)
	}
	if err != nil {
		return 0, err
	}
	hs.mu.Lock()
	seg.messages, seg.bytes = left.messages, left.bytes
	hs.mu.Unlock()
	if left.messages <= 0 && h.isEmpty(seg) {
		err = h.drop(ctx, seg)
	}
	return removed, err
}

// isEmpty asks the store: after a commit of unknown outcome the figures may be too low.
func (h *messageHistory) isEmpty(seg *segment) bool {
	key, err := h.owner.bucket.firstKey(h.segmentKey(seg.first), h.segmentKey(seg.first+1))
	return err == nil && key == ""
}

// DeleteMessageHistory deletes what all histories have kept of the topics that match a filter, and returns how many
// messages that were, also after an error. Retained messages stay, as do those that are queued for a session.
//
// The other members delete theirs, too. If one is away the error matches ErrMemberAway: call it again when that is back.
func (s *Server) DeleteMessageHistory(ctx context.Context, filter string) (deleted int64, err error) {
	hs := &s.histories
	if err = errors.Join(validPlainFilter(filter), s.prepare()); err == nil {
		deleted, err = hs.deleteEverywhere(ctx, filter)
	}
	if err == nil && s.members != nil { // one may have fetched from another that had yet to delete
		var fetched int64
		fetched, err = hs.deleteEverywhere(ctx, filter)
		deleted += fetched
	}
	if err != nil {
		return deleted, fmt.Errorf("delete the history of %.200q: %w", filter, err)
	}
	return deleted, nil
}

// deleteEverywhere deletes here, then at the other members.
func (hs *messageHistories) deleteEverywhere(ctx context.Context, filter string) (deleted int64, err error) {
	if deleted, err = hs.delete(ctx, filter); err != nil {
		return deleted, err
	}
	return deleted, hs.links.deleteAtMembers(ctx, filter)
}

// delete is DeleteMessageHistory for this member alone.
func (hs *messageHistories) delete(ctx context.Context, filter string) (deleted int64, err error) {
	if err = hs.links.awaitFetched(ctx); err == nil {
		err = hs.acquire(ctx, hs.writeSlot)
	}
	if err != nil {
		return 0, err
	}
	defer func() { <-hs.writeSlot }()
	defer hs.deletions.Add(1)
	for _, h := range hs.all { // which does not change once the store is loaded
		n, err := h.remove(ctx, filter, func(r *historyRecord) bool { return topics.Match(filter, r.topic) })
		if deleted += n; err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}
