package interest

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/topics"
)

// Remote holds the filters that peers have advertised, except for shared subscriptions. There may be millions,
// so each is only an index entry. A peer is identified by one bit, and a set of peers by a uint32. The zero
// value is ready to use.
type Remote struct {
	index   topics.Index[uint32, *source] // keyed by the peer's bit
	counts  [linkproto.MaximumMembers]atomic.Int64
	changes atomic.Uint64 // incremented after each change to the index
	mu      sync.Mutex    // serializes writers, and guards latest
	latest  [linkproto.MaximumMembers]latestLink
}

// latestLink is a peer's most recent link. A filter that was last advertised on an earlier link is stale.
type latestLink struct {
	number uint32
	stale  int // the number of stale filters
}

// source identifies the peer that advertised a filter, and the link on which it last did.
type source struct {
	peer uint32
	link uint32 // guarded by Remote.mu
}

// Cache remembers the result of Match for one topic. The zero value is ready to use.
type Cache struct {
	peers      uint32
	generation uint32 // of the topic in the index
	changes    uint64 // Remote.changes at the last call
}

func (r *Remote) count(peer uint32) *atomic.Int64 { return &r.counts[bits.TrailingZeros32(peer)] }

// Len returns the number of a peer's filters.
func (r *Remote) Len(peer uint32) int { return int(r.count(peer).Load()) }

// latestLocked records that a peer's links have reached the given number, and returns the most recent one.
func (r *Remote) latestLocked(peer, link uint32) *latestLink {
	latest := &r.latest[bits.TrailingZeros32(peer)]
	if link > latest.number {
		*latest = latestLink{number: link, stale: r.Len(peer)}
	}
	return latest
}

// Add records that a peer advertised a filter on the link with the given number. Later links have higher
// numbers.
func (r *Remote) Add(filter string, peer, link uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	latest := r.latestLocked(peer, link)
	if link < latest.number {
		latest.stale++
	}
	if latest.stale > 0 {
		if by, ok := r.index.Get(filter, peer); ok && by.link < latest.number {
			by.link = link // in place, because replacing millions of entries would trigger a garbage collection
			latest.stale--
			return
		}
	}
	if !r.index.Put(filter, peer, &source{peer, link}) {
		r.count(peer).Add(1)
		r.changes.Add(1)
	}
}

// Remove removes a peer's filter if it was advertised on a link with a number below before.
func (r *Remote) Remove(filter string, peer, before uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if by, ok := r.index.Get(filter, peer); ok && by.link < before {
		if latest := r.latestLocked(peer, by.link); by.link < latest.number {
			latest.stale--
		}
		r.index.Delete(filter, peer)
		r.count(peer).Add(-1)
		r.changes.Add(1)
	}
}

// RemoveStale removes all filters that a peer advertised on links with a number below before. Usually the
// peer has advertised them all again, and the index is not searched.
func (r *Remote) RemoveStale(peer, before uint32) {
	r.mu.Lock()
	stale := r.latestLocked(peer, before).stale
	r.mu.Unlock()
	if stale == 0 {
		return
	}
	r.index.Filters(func(filter string, _ int) bool {
		r.Remove(filter, peer, before)
		return true
	})
}

// Match returns the set of peers that have a filter matching a topic. It is called for every message, and
// searches the index only if the result in the topic's cache may be out of date.
func (r *Remote) Match(topic string, c *Cache) uint32 {
	changes := r.changes.Load()
	if changes == c.changes { // cheaper to check than the topic's generation
		return c.peers
	}
	c.changes = changes
	if generation := uint32(r.index.Generation(topic)); generation != c.generation {
		var room [linkproto.MaximumMembers]*source
		c.peers, c.generation = 0, generation
		for _, by := range r.index.Match(topic, room[:0]) {
			c.peers |= by.peer
		}
	}
	return c.peers
}
