package ratelimit

import (
	"net/netip"
	"sync"
)

// Quota limits how much each source may hold at a time, such as connections or bytes. It has no entry for a
// source that holds nothing. It is safe for concurrent use; the zero value has no limit.
type Quota struct {
	// Each is the limit per source and All the total, of which one source gets at most half, to leave some
	// for others. 0 means no limit. They must not change after the first Enter.
	Each, All int

	mu    sync.Mutex
	taken map[netip.Prefix]int
	sum   int
}

// Enter counts n more for an address, and reports whether that is within the bounds. Either way Leave must
// follow. Sources without an address are not limited.
func (p *Quota) Enter(addr netip.Addr, n int) (within bool) {
	if p.Each == 0 && p.All == 0 || !addr.IsValid() {
		return true
	}
	v := SourcePrefix(addr)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.taken == nil {
		p.taken = make(map[netip.Prefix]int)
	}
	p.taken[v] += n
	p.sum += n
	return (p.Each == 0 || p.taken[v] <= p.Each) && (p.All == 0 || p.sum <= p.All && p.taken[v] <= (p.All+1)/2)
}

// Leave gives back what Enter has counted for the address.
func (p *Quota) Leave(addr netip.Addr, n int) {
	if p.Each == 0 && p.All == 0 || !addr.IsValid() {
		return
	}
	v := SourcePrefix(addr)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sum -= n
	if p.taken[v] -= n; p.taken[v] <= 0 {
		delete(p.taken, v)
	}
}
