package interest

import (
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

const (
	// idleTime is how long a filter stays advertised after its last subscription has ended, so that a client
	// that reconnects causes no traffic. maximumIdle limits the number of such filters.
	idleTime    = 30 * time.Second
	maximumIdle = 100_000
	// interruptPollInterval is how often Await checks whether it was interrupted.
	interruptPollInterval = 100 * time.Millisecond
)

// Local holds the filters of this member's clients, and tracks how far each peer has acknowledged them.
type Local struct {
	clock clock.Clock

	mu      sync.Mutex // also guards every Peer and Advertiser
	filters map[string]filter
	changes uint64        // the number of the last change
	idle    []idleFilter  // oldest first
	peers   []*Peer       // replaced, never modified
	acked   chan struct{} // closed and replaced when a peer acknowledges changes
}

type filter struct {
	subscriptions int32
	connected     int32         // for a shared subscription, the subscribers that are connected
	idleSince     clock.Instant // when the last subscription ended
}

type idleFilter struct {
	filter string
	since  clock.Instant
}

// Peer is what Local knows about another member. It outlives that member's links.
type Peer struct {
	local      *Local
	advertiser *Advertiser   // nil while the link is down
	acked      uint64        // the number of the last change that the peer has acknowledged
	lastPingAt clock.Instant // when the last PINGREQ arrived, or may have arrived at a previous process
}

// NewLocal returns an empty set of filters.
func NewLocal(c clock.Clock) *Local {
	return &Local{clock: c, filters: make(map[string]filter), acked: make(chan struct{})}
}

// AddPeer registers a peer that must learn of all filters.
func (l *Local) AddPeer() *Peer {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &Peer{local: l, lastPingAt: l.clock.Now()}
	l.peers = append(slices.Clip(l.peers), p)
	return p
}

// RemovePeer reverses AddPeer.
func (l *Local) RemovePeer(p *Peer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peers = slices.DeleteFunc(slices.Clone(l.peers), func(other *Peer) bool { return other == p })
}

// AssumeLeases treats every peer as if it had just been granted a lease. A server calls it when it starts,
// because the previous process may have granted one.
func (l *Local) AssumeLeases() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.peers {
		p.lastPingAt = l.clock.Now()
	}
}

// Count adjusts the number of subscriptions to a filter and, for a shared subscription, the number of its
// connected subscribers.
func (l *Local) Count(name string, shared bool, subscriptions, connected int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f, known := l.filters[name]
	f.subscriptions += subscriptions
	f.connected += connected
	switch {
	case f.subscriptions > 0:
		l.filters[name] = f
	case shared: // no idle period: peers would keep sending us the group's messages
		delete(l.filters, name)
	default:
		f.idleSince = l.clock.Now()
		l.filters[name] = f
		l.idle = append(l.idle, idleFilter{name, f.idleSince})
		if len(l.idle) > maximumIdle {
			l.expireOldestLocked()
		}
	}
	if shared || !known {
		l.queueChangeLocked(name)
	}
}

// ExpireIdle removes the filters that have had no subscription for idleTime.
func (l *Local) ExpireIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.clock.Now() - clock.Instant(idleTime)
	for len(l.idle) > 0 && l.idle[0].since <= before {
		l.expireOldestLocked()
	}
}

// expireOldestLocked removes the filter that became idle first, unless it has been used since.
func (l *Local) expireOldestLocked() {
	oldest := shift(&l.idle)
	if f, known := l.filters[oldest.filter]; known && f.subscriptions == 0 && f.idleSince == oldest.since {
		delete(l.filters, oldest.filter)
		l.queueChangeLocked(oldest.filter)
	}
}

// queueChangeLocked queues a filter to be advertised on all links.
func (l *Local) queueChangeLocked(name string) {
	l.changes++
	for _, p := range l.peers {
		if a := p.advertiser; a != nil {
			a.unsent = append(a.unsent, change{name, l.changes})
			a.wake()
		}
	}
}

// ackLocked records that the peer has the changes up to the given number.
func (p *Peer) ackLocked(number uint64) {
	if l := p.local; number > p.acked {
		p.acked = number
		close(l.acked)
		l.acked = make(chan struct{})
	}
}

// Await waits until every peer either has all current filters, or has lost its lease and therefore forwards
// everything. It returns false if done is closed or interrupted returns true. interrupted may be nil.
func (l *Local) Await(done <-chan struct{}, interrupted func() bool) bool {
	var until [linkproto.MaximumMembers]clock.Instant
	l.mu.Lock()
	number, peers := l.changes, l.peers
	for i, p := range peers {
		until[i] = p.lastPingAt + clock.Instant(linkproto.PeerTimeout) // later PINGREQs are answered after the filters
	}
	for {
		var last clock.Instant
		for i, p := range peers {
			if p.acked < number {
				last = max(last, until[i])
			}
		}
		acked := l.acked
		l.mu.Unlock()
		left := time.Duration(last - l.clock.Now())
		if left <= 0 {
			return true
		}
		if interrupted != nil && interrupted() {
			return false
		}
		timer := time.NewTimer(min(left, interruptPollInterval))
		select {
		case <-acked:
		case <-timer.C:
		case <-done:
			return false
		}
		timer.Stop()
		l.mu.Lock()
	}
}

// shift removes and returns the first element of a slice that is used as a queue.
func shift[T any](list *[]T) T {
	first := (*list)[0]
	clear((*list)[:1])
	*list = (*list)[1:]
	if len(*list) == 0 {
		*list = nil // an empty slice would keep the array alive
	}
	return first
}
