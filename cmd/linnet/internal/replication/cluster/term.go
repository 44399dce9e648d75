package cluster

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/rest"
)

// Term is an unbroken period in which this node leads. It provides the store.
type Term struct {
	node   *Node
	number uint64
	ready  atomic.Bool                 // the replica has all earlier writes
	until  atomic.Pointer[leaseExpiry] // nil before the first lease

	checksums     checksumSchedule
	unleasedSince time.Time // when the lease was lost; owned by watch

	done   chan struct{} // closed when it has ended
	once   sync.Once
	reason error // why it ended

	mu      sync.Mutex
	grants  map[string]time.Duration // by node: when its latest grant was requested, in bootTime
	renewed chan struct{}            // closed, and replaced, when until changes
}

func newTerm(n *Node, number uint64) *Term {
	return &Term{node: n, number: number, done: make(chan struct{}), grants: map[string]time.Duration{}, renewed: make(chan struct{})}
}

// Generation returns how often the cluster has been forced.
func (t *Term) Generation() uint64 { return t.node.generation.Load().number }

// Done returns a channel that is closed when the term has ended.
func (t *Term) Done() <-chan struct{} { return t.done }

// Err returns why the term has ended, nil until then.
func (t *Term) Err() error {
	select {
	case <-t.done:
		return t.reason
	default:
		return nil
	}
}

// termEndedError also makes the management API answer 503, whichever write to the store has failed with it.
type termEndedError string

func (e termEndedError) Error() string { return kv.ErrFenced.Error() + ": " + string(e) }
func (termEndedError) Unwrap() []error { return []error{kv.ErrFenced, rest.ErrNotReplicated} }

func (t *Term) end(reason string) {
	t.once.Do(func() {
		t.reason = termEndedError(reason)
		close(t.done)
	})
}

// Lease reports whether this node is still the leader. Only the other nodes can confirm that, since this one
// may have been suspended for minutes without noticing. So an answer given from memory is valid only if Lease
// returns true afterward. Lease normally costs one clock read. It blocks while the lease is expired, and
// returns false once the term has ended.
func (t *Term) Lease() bool {
	for {
		if t.leased() {
			return t.Err() == nil
		}
		t.mu.Lock()
		renewed := t.renewed
		t.mu.Unlock()
		if t.leased() {
			continue
		}
		select {
		case <-renewed:
		case <-t.done:
			return false
		}
	}
}

func (t *Term) leased() bool {
	e := t.until.Load()
	if e == nil {
		return false
	}
	now := time.Now()
	return certainlyAhead(e.at.Sub(now), time.Duration(e.at.UnixNano()-now.UnixNano())) || t.node.opts.BootTime() < e.boot
}

// leaseExpiry is the end of a lease. bootTime decides, but needs a system call, which time.Now does not.
type leaseExpiry struct {
	boot time.Duration // in bootTime
	at   time.Time     // no later than boot, unless the host is suspended
}

func (t *Term) newLeaseExpiry(boot time.Duration) *leaseExpiry {
	now := time.Now() // first, so that a delay shortens the lease
	return &leaseExpiry{boot, now.Add(boot - t.node.opts.BootTime())}
}

// certainlyAhead reports whether an instant is still ahead, given the time until then by two clocks. The monotonic
// clock differs from bootTime only in that it stops while the host is suspended (clock_gettime(2)). The wall clock
// continues, so there was no suspension if the two agree.
func certainlyAhead(monotonic, wall time.Duration) bool {
	const tolerance = 100 * time.Microsecond
	return monotonic > tolerance && (monotonic-wall).Abs() < tolerance
}

// recordGrant records a node's lease grant, requested at the given time, and extends the lease as far as a
// quorum of the voters has granted it.
func (t *Term) recordGrant(node string, asked time.Duration, voters []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.grants[node] = asked
	var all []time.Duration
	for _, v := range voters {
		if at, ok := t.grants[v]; ok {
			all = append(all, at)
		}
	}
	quorum := len(voters)/2 + 1
	if len(all) < quorum {
		return
	}
	slices.SortFunc(all, func(a, b time.Duration) int { return cmp.Compare(b, a) })
	// Leave a margin for clock drift.
	t.until.Store(t.newLeaseExpiry(all[quorum-1] + t.node.grantDuration()*15/16))
	close(t.renewed)
	t.renewed = make(chan struct{})
}
