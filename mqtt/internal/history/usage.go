package history

import (
	"context"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
)

// With Options.CountUsage, the Set totals its records by the first level of their topics. Totals for each segment
// would take as much memory as tenants times segments. So a segment is instead scanned before it is deleted, and
// those from before a restart are scanned once in the background.

// Usage returns the size of the records whose topics are below a first level.
func (hs *Set) Usage(level string) int64 {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	return hs.usage.Of(level)
}

// countLoaded counts the segments from before the restart, including those of histories that are not configured.
func (hs *Set) countLoaded(ctx context.Context) error {
	if !hs.opts.CountUsage {
		return nil
	}
	for h, seg := range hs.allSegments {
		if err := h.countSegment(ctx, seg); err != nil {
			return err
		}
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for seg := range hs.early { // they were deleted meanwhile
		hs.dropEarlyLocked(seg)
	}
	hs.allCounted.Store(true)
	return nil
}

// CountLevel makes the Usage of one level complete without waiting for the background scan. Call it once per level.
func (hs *Set) CountLevel(ctx context.Context, level string) error {
	if hs.allCounted.Load() {
		return nil
	}
	if err := hs.acquire(ctx, hs.writeSlot); err != nil {
		return err
	}
	defer func() { <-hs.writeSlot }()
	for h, seg := range hs.allSegments {
		if seg.counted {
			continue
		}
		found := usage.Totals{}
		if err := h.each(seg.first, level+"/#", func(r *storedMessage) {
			if usage.Level(r.topic) == level {
				found.Add(r.topic, r.size)
			}
		}); err != nil {
			return err
		}
		hs.addEarly(seg, found)
	}
	return nil
}

func (hs *Set) addEarly(seg *segment, found usage.Totals) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if hs.early == nil {
		hs.early = make(map[*segment]usage.Totals)
	}
	if hs.early[seg] == nil {
		hs.early[seg] = usage.Totals{}
	}
	hs.early[seg].Merge(found, 1)
	hs.usage.Merge(found, 1)
}

func (hs *Set) dropEarlyLocked(seg *segment) {
	hs.usage.Merge(hs.early[seg], -1)
	delete(hs.early, seg)
}

func (h *History) countSegment(ctx context.Context, seg *segment) error {
	hs := h.owner
	if err := hs.acquire(ctx, hs.writeSlot); err != nil {
		return err
	}
	defer func() { <-hs.writeSlot }()
	if seg.counted {
		return nil
	}
	found := usage.Totals{}
	if err := h.scanUsage(seg, found); err != nil {
		return err
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.usage.Merge(found, 1)
	hs.dropEarlyLocked(seg)
	seg.counted = true
	return nil
}

func (h *History) scanUsage(seg *segment, into usage.Totals) error {
	return h.each(seg.first, "", func(r *storedMessage) { into.Add(r.topic, r.size) })
}

// usageOf returns what closed segments contribute to the totals. The caller holds writeSlot.
func (h *History) usageOf(segments []*segment) usage.Totals {
	found := usage.Totals{}
	for _, seg := range segments {
		if seg.counted {
			_ = h.scanUsage(seg, found) // an unreadable segment must still be deleted; a restart corrects the totals
		}
	}
	return found
}

// Has reports whether any history, configured or not, has a message whose topic begins with a short prefix.
func (hs *Set) Has(ctx context.Context, prefix string) (bool, error) {
	if err := hs.awaitCommitted(ctx, hs.Latest()); err != nil {
		return false, err
	}
	for h, seg := range hs.allSegments {
		from := h.segmentKey(seg.first) + prefix
		if key, err := bucket.FirstKey(hs.opts.Bucket, from, from+"\xff"); err != nil || key != "" {
			return key != "", err
		}
	}
	return false, nil
}

// allSegments yields the segments of all histories, without holding a lock.
func (hs *Set) allSegments(yield func(*History, *segment) bool) {
	hs.mu.Lock()
	all := hs.all
	hs.mu.Unlock()
	for _, h := range all {
		hs.mu.Lock()
		segments := slices.Clone(h.segments)
		hs.mu.Unlock()
		for _, seg := range segments {
			if !yield(h, seg) {
				return
			}
		}
	}
}
