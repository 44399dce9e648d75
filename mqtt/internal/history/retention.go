package history

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/topics"
)

const (
	trimInterval = 10 * time.Second
	// compactBackoff limits per-topic compaction to about 5% of the time: after a pass that took d, the next
	// waits at least 20 * d.
	compactBackoff = 20
)

// Run enforces the retention limits and seals closed segments, until Options.Done is closed.
func (hs *Set) Run() {
	for _, h := range hs.configured() {
		h.recount()
	}
	if err := hs.countLoaded(context.Background()); err != nil && !errors.Is(err, hs.opts.ErrClosed) {
		hs.opts.Log.Warn("cannot read message history; tenants' usage is too low until the next restart", "err", err)
	}
	for {
		for _, h := range hs.configured() {
			if err := h.maintain(context.Background()); err != nil && !errors.Is(err, hs.opts.ErrClosed) && hs.opts.AllowWarning() {
				hs.opts.Log.Warn("cannot enforce message history retention", "name", h.Name, "err", err)
			}
		}
		select {
		case <-hs.opts.Done:
			return
		case <-time.After(retry.UntilTick(trimInterval)):
		case <-hs.wake:
		}
	}
}

func (h *History) maintain(ctx context.Context) error {
	hs := h.owner
	if err := hs.acquire(ctx, hs.writeSlot); err != nil {
		return err
	}
	defer func() { <-hs.writeSlot }()
	defer h.recount()
	if err := h.trim(ctx); err != nil {
		return err
	}
	return errors.Join(h.compact(ctx), h.seal(ctx))
}

// closedSegments returns the segments that accept no more messages, after waiting for their commits, and the
// first sequence timestamp of the open ones. It first closes any open segment that has no message later than closeUntil.
func (h *History) closedSegments(ctx context.Context, closeUntil Time) (segments []*segment, firstOpen Time, err error) {
	hs := h.owner
	hs.mu.Lock()
	h.closeLocked(func(seg *segment) bool { return seg.latest <= closeUntil })
	segments, open := slices.Clone(h.segments), h.open
	hs.mu.Unlock()
	firstOpen = maxTime
	segments = slices.DeleteFunc(segments, func(seg *segment) bool {
		isOpen := slices.Contains(open[:], seg)
		if isOpen {
			firstOpen = min(firstOpen, seg.first)
		}
		return isOpen
	})
	return segments, firstOpen, hs.awaitCommitted(ctx, lastOf(segments))
}

// trim deletes the oldest segments while the history exceeds its age or size limit.
func (h *History) trim(ctx context.Context) error {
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
	n, limit := 0, cmp.Or(h.config.Load().MaximumBytes, math.MaxInt64)
	for ; n < len(segments) && (bytes > limit || segments[n].latest <= expired); n++ {
		bytes -= segments[n].bytes
	}
	hs.mu.Unlock()
	if n == 0 {
		return nil
	}
	return h.drop(ctx, segments[:n]...)
}

// drop deletes closed segments. Adjacent ones are deleted as one key range.
func (h *History) drop(ctx context.Context, segments ...*segment) error {
	hs, doomed := h.owner, make(map[*segment]bool)
	for _, seg := range segments {
		doomed[seg] = true
	}
	freed := h.usageOf(segments)
	var runs []struct{ first, last Time }
	hs.mu.Lock()
	all := slices.Clone(h.segments)
	hs.mu.Unlock()
	for i, seg := range all {
		if !doomed[seg] {
			continue
		}
		if i == 0 || !doomed[all[i-1]] {
			runs = append(runs, struct{ first, last Time }{first: seg.first})
		}
		runs[len(runs)-1].last = seg.first
	}
	if err := hs.opts.Bucket.Update(ctx, func(w bucket.Writer) {
		for _, run := range runs {
			w.DeleteRange(h.segmentKey(run.first), h.segmentKey(run.last+1))
			w.DeleteRange(h.totalsKey(run.first), h.totalsKey(run.last+1))
		}
	}); err != nil {
		return err
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.usage.Merge(freed, -1)
	h.segments = slices.DeleteFunc(h.segments, func(seg *segment) bool { return doomed[seg] })
	return nil
}

// seal stores the totals of the closed segments that are not sealed yet. Startup looks for unsealed segments
// only after the last sealed one, so segments that follow an open one must wait.
func (h *History) seal(ctx context.Context) error {
	segments, firstOpen, err := h.closedSegments(ctx, 0)
	segments = slices.DeleteFunc(segments, func(seg *segment) bool { return seg.sealed || seg.first > firstOpen })
	if err != nil || len(segments) == 0 {
		return err
	}
	err = h.owner.opts.Bucket.Update(ctx, func(w bucket.Writer) {
		for _, seg := range segments {
			h.putTotals(w, *seg)
		}
	})
	for _, seg := range segments {
		seg.sealed = err == nil
	}
	return err
}

// compact trims each topic to MaximumMessages, if messages were appended since the last time. It reads the
// whole history.
func (h *History) compact(ctx context.Context) error {
	hs := h.owner
	hs.mu.Lock()
	appended, until := h.appended, hs.last
	hs.mu.Unlock()
	start, limit := hs.opts.Clock.Now(), h.config.Load().MaximumMessages
	if limit == 0 || appended == h.compactedAt && limit == h.compactedTo || start < h.compactAfter {
		return nil
	}
	defer func() {
		h.compactAfter = hs.opts.Clock.After(max(trimInterval/2, compactBackoff*time.Duration(hs.opts.Clock.Now()-start)))
	}()
	if err := hs.awaitCommitted(ctx, until); err != nil {
		return err
	}
	for part := uint64(0); part < h.compactParts; {
		switch err := h.compactPart(ctx, until, part, limit); {
		case errors.Is(err, ErrTooManyTopics) && h.compactParts < maximumCompactParts:
			h.compactParts *= 2 // the current part is split in two; retry its first half
		case err != nil:
			return err
		default:
			part++
		}
	}
	h.compactedAt, h.compactedTo = appended, limit
	return nil
}

// maximumCompactParts limits the number of passes over a history with very many topics.
const maximumCompactParts = 1 << 10

// compactPart compacts one hash partition of the topics, small enough for a reader's memory limit.
func (h *History) compactPart(ctx context.Context, until Time, part uint64, limit int) error {
	reader := &Reader{
		owner: h.owner, sources: []*History{h}, StartedAt: until, last: limit, lastUntil: until, part: part, parts: h.compactParts,
	}
	defer reader.Release()
	if err := reader.findTails(ctx, 0); err != nil || !reader.surplus {
		return err
	}
	_, err := h.remove(ctx, "", func(r *storedMessage) bool { return reader.isInPart(r.topic) && !reader.isInTail(r) })
	return err
}

// remove deletes the messages that may match a filter and for which chosen returns true, and returns their
// number.
func (h *History) remove(ctx context.Context, filter string, chosen func(*storedMessage) bool) (removed int64, err error) {
	segments, _, err := h.closedSegments(ctx, maxTime)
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

// removeIn is remove for one closed segment. Adjacent messages are deleted as one key range.
func (h *History) removeIn(ctx context.Context, seg *segment, filter string, chosen func(*storedMessage) bool) (removed int64, err error) {
	hs := h.owner
	if err := hs.acquire(ctx, hs.readSlots); err != nil {
		return 0, err
	}
	var runs []struct{ first, last string }
	left, inRun, freed := *seg, false, usage.New(seg.counted)
	err = h.each(seg.first, filter, func(r *storedMessage) {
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
		freed.Add(r.topic, r.size)
	})
	<-hs.readSlots
	if left.messages -= removed; err != nil || removed == 0 {
		return 0, err
	}
	write := func(w bucket.Writer) {
		for _, run := range runs {
			if run.first == run.last {
				w.Put(run.first, nil)
			} else {
				w.DeleteRange(run.first, run.last+"\x00")
			}
		}
		if seg.sealed {
			h.putTotals(w, left)
		}
	}
	if err = hs.opts.Bucket.Update(ctx, write); errors.Is(err, hs.opts.ErrFull) && seg.sealed {
		seg.sealed = false // a full store accepts only deletions; seal writes the totals later
		err = hs.opts.Bucket.Update(ctx, write)
	}
	if err != nil {
		return 0, err
	}
	hs.mu.Lock()
	seg.messages, seg.bytes = left.messages, left.bytes
	hs.usage.Merge(freed, -1)
	hs.mu.Unlock()
	if left.messages <= 0 && h.isEmpty(seg) {
		err = h.drop(ctx, seg)
	}
	return removed, err
}

// isEmpty checks the store, since the totals may be too low after a commit with an unknown outcome.
func (h *History) isEmpty(seg *segment) bool {
	key, err := bucket.FirstKey(h.owner.opts.Bucket, h.segmentKey(seg.first), h.segmentKey(seg.first+1))
	return err == nil && key == ""
}

// Delete deletes the messages that match a filter from all histories. It returns their number, even after an error.
func (hs *Set) Delete(ctx context.Context, filter string) (deleted int64, err error) {
	return hs.DeleteUntil(ctx, filter, maxTime)
}

// DeleteUntil is Delete for the messages with a sequence timestamp up to until.
func (hs *Set) DeleteUntil(ctx context.Context, filter string, until Time) (deleted int64, err error) {
	if err := hs.acquire(ctx, hs.writeSlot); err != nil {
		return 0, err
	}
	defer func() { <-hs.writeSlot }()
	defer hs.deletions.Add(1)
	hs.mu.Lock()
	all := hs.all
	hs.mu.Unlock()
	for _, h := range all {
		n, err := h.remove(ctx, filter, func(r *storedMessage) bool { return r.at <= until && topics.Match(filter, r.topic) })
		h.recount()
		if deleted += n; err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}
