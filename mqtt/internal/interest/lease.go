package interest

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// leaseTime is how long a peer's filters are considered complete, measured from when an answered PINGREQ was
// sent. It must be shorter than linkproto.PeerTimeout, after which the peer assumes that the lease has ended.
const leaseTime = 2 * time.Second

// Lease is a period during which our copy of a peer's filters includes every subscription that the peer has
// acknowledged to its clients. It must be valid by both the monotonic clock and the wall clock, because the
// monotonic clock stops while the machine sleeps. A Lease is immutable.
type Lease struct {
	from, until clock.Instant
	untilWall   int64 // in nanoseconds since 1970
}

// Covers reports whether the lease covers a message that was read at the given time. The time must be strictly
// after the start of the lease, because the route may have been looked up at that same instant. l may be nil.
func (l *Lease) Covers(at clock.Instant, wall int64) bool {
	return l != nil && l.from < at && at <= l.until && wall <= l.untilWall
}

// Pings tracks the PINGREQs that were sent on one link. The zero value is ready to use.
type Pings struct {
	mu        sync.Mutex
	pending   []Lease // the leases that unanswered PINGREQs will grant, oldest first
	roundTrip time.Duration
}

// Sent records that a PINGREQ is about to be sent. The resulting lease is measured from now rather than from
// the PINGRESP, which may be old by the time it is read.
func (p *Pings) Sent(now clock.Instant, wall int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = append(p.pending, Lease{from: now, until: now + clock.Instant(leaseTime), untilWall: wall + int64(leaseTime)})
}

// Answered handles a PINGRESP. It returns the lease that replaces the current one, which may be nil, and the
// time at which the PINGREQ was sent.
func (p *Pings) Answered(current *Lease, now clock.Instant, wall int64) (next *Lease, sentAt clock.Instant, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pending) == 0 {
		return nil, 0, linkproto.Unexpected("PINGRESP")
	}
	lease := shift(&p.pending)
	sentAt, lease.from = lease.from, now
	p.roundTrip = time.Duration(now - sentAt)
	if current.Covers(now, wall) {
		lease.from = current.from
	}
	return &lease, sentAt, nil
}

// RoundTrip returns the round-trip time of the last answered PINGREQ.
func (p *Pings) RoundTrip() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.roundTrip
}
