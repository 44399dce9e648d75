package history

import (
	"context"
	"slices"
)

// Index reports which messages a Set already had when the Index was created. A member uses it to skip
// duplicates when it fetches messages from a peer.
type Index struct {
	iter *mergeIterator
	page []Entry
}

// NewIndex returns an Index of the messages after a time that were published at a member, or at any if member is "".
func (hs *Set) NewIndex(ctx context.Context, member string, after Time) (*Index, error) {
	r := hs.NewReader("", hs.Latest())
	r.Member = member
	if err := hs.awaitCommitted(ctx, r.StartedAt); err != nil {
		return nil, err
	}
	return &Index{iter: r.newIterator(after, r.StartedAt, keysInOrder)}, nil
}

// Has reports whether the message with this provenance is known. Calls must be in order of time.
func (ix *Index) Has(ctx context.Context, p Provenance) (has bool, err error) {
	for ix.iter.reached < p.Time && !ix.iter.exhausted() {
		if ix.page, err = ix.iter.page(ctx); err != nil {
			return false, err
		}
	}
	sought := &Entry{Position: p.Time, Member: p.Member}
	_, has = slices.BinarySearchFunc(ix.page, sought, func(e Entry, sought *Entry) int { return e.compare(sought) })
	return has, nil
}
