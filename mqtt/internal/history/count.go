package history

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"

	"github.com/linnetmq/linnet/topics"
)

// Count returns how many messages DeleteUntil would delete.
func (hs *Set) Count(ctx context.Context, filter string, until Time) (n int64, err error) {
	if err := hs.awaitCommitted(ctx, until); err != nil {
		return 0, err
	}
	for h, seg := range hs.allSegments {
		if err := h.visit(ctx, seg.first, filter, func(r *storedMessage) {
			if r.at <= until && topics.Match(filter, r.topic) {
				n++
			}
		}); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// visit is each, within the limit on concurrent reads.
func (h *History) visit(ctx context.Context, seg Time, filter string, f func(*storedMessage)) error {
	hs := h.owner
	if err := hs.acquire(ctx, hs.readSlots); err != nil {
		return err
	}
	defer func() { <-hs.readSlots }()
	return h.each(seg, filter, f)
}

// maximumCountedTopics limits the memory of CountBeyond. Further topics are taken to be within MaximumMessages.
const maximumCountedTopics = 1 << 20

// CountBeyond returns how many messages of the history with c's name exceed c's limits.
func (hs *Set) CountBeyond(ctx context.Context, c Config) (n int64, err error) {
	if err := hs.awaitCommitted(ctx, hs.Latest()); err != nil {
		return 0, err
	}
	h, segments := hs.segmentsOf(c.Name)
	var expired Time
	if c.MaximumAge > 0 {
		expired = TimeOf(hs.opts.Clock.WallNow().Add(-c.MaximumAge))
	}
	seed, perTopic := maphash.MakeSeed(), map[uint64]int{}
	isSurplus := func(topic string) bool {
		key := maphash.String(seed, topic)
		if perTopic[key] > 0 || len(perTopic) < maximumCountedTopics {
			perTopic[key]++
		}
		return perTopic[key] > c.MaximumMessages
	}
	var bytes int64
	for _, seg := range slices.Backward(segments) {
		bytes += seg.bytes
		switch {
		case c.MaximumBytes > 0 && bytes > c.MaximumBytes, seg.latest <= expired: // as in trim
			n += seg.messages
		case seg.earliest <= expired, c.MaximumMessages > 0:
			if err := h.visit(ctx, seg.first, "", func(r *storedMessage) {
				if r.time <= expired || c.MaximumMessages > 0 && isSurplus(r.topic) {
					n++
				}
			}); err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

// segmentsOf returns a history with copies of its segments, oldest first.
func (hs *Set) segmentsOf(name string) (h *History, segments []segment) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	i := slices.IndexFunc(hs.all, func(h *History) bool { return h.Name == name })
	if i < 0 {
		return nil, nil
	}
	for _, seg := range hs.all[i].segments {
		segments = append(segments, *seg)
	}
	slices.SortFunc(segments, func(a, b segment) int { return cmp.Compare(a.latest, b.latest) })
	return hs.all[i], segments
}
