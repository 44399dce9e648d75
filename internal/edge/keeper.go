package edge

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// KeeperOptions configure a Keeper.
type KeeperOptions struct {
	// Link returns a link to the leader, and waits for one until ctx ends.
	Link func(ctx context.Context) (*Uplink, error)
	// Timeout is how long a connection is held while no leader answers for any connection, or holds a lease.
	Timeout time.Duration
	// Isolated reports whether the node is cut off from the cluster, so that its clients should try another. It may be nil.
	Isolated func() bool
	// Leased reports whether a leader holds a lease, as it does while it stops or loads its store. It may be nil.
	Leased func() bool
	// MemoryBudget limits the copies of unanswered packets, in bytes.
	MemoryBudget int64
	// Log returns the current logger.
	Log func() *slog.Logger
}

// Keeper holds the connections that have lost their leader, and resumes them on the next one. A held connection has no
// goroutine, and its input waits in its socket. One Keeper serves all links of a node.
type Keeper struct {
	options KeeperOptions
	budget  resume.Budget
	slots   chan struct{} // one for each resume in progress
	wake    chan struct{} // capacity 1: the queue or the statistics have changed

	// Owned by Run.
	isolatedAt time.Time // zero unless the node is isolated
	logged     KeeperStats

	mu         sync.Mutex
	queue      []*held
	answeredAt time.Time // when a leader last accepted or refused a connection
	leasedAt   time.Time // when a leader was last seen with a lease
	stopped    bool
	stats      KeeperStats
}

// KeeperStats count the connections that had a ticket when they lost their leader.
type KeeperStats struct {
	Held   int   // currently
	Copied int64 // the current size of the copies of unanswered packets
	Kept   uint64
	Closed map[resume.Reason]uint64
}

// held is a connection without a leader.
type held struct {
	*client // on the link that has ended; it stays with the poller, which reports its input

	since  time.Time
	urgent bool // see isUrgent
}

// isUrgent reports whether the client is waiting for the leader. It asks the socket only after the poller has reported
// input, because a system call for every connection in every round would take the CPU time that the resumes need.
func (h *held) isUrgent() bool {
	if !h.urgent && !h.silent.Load() {
		h.urgent, _ = h.transport.Unread()
	}
	return h.urgent
}

const (
	// maxResuming limits the resumes in progress. Each has a goroutine at both ends, and they share the leader's commits.
	maxResuming = 512
	// keeperRound is the time between checks for clients that have waited too long, or have sent something.
	keeperRound = time.Second
	// isolatedTimeout is how long an isolated node holds its clients.
	isolatedTimeout = 3 * time.Second
	// leasedTimeout is how long a connection is held while a leader has a lease but does not answer.
	leasedTimeout = 2 * time.Minute
	// answerTimeouts is how long a leader may take to answer, in multiples of the timeout. It may have to hash passwords.
	answerTimeouts = 4
)

// NewKeeper returns a Keeper for UplinkOptions. The caller must call Run.
func NewKeeper(o KeeperOptions) *Keeper {
	k := &Keeper{options: o, slots: make(chan struct{}, maxResuming), wake: make(chan struct{}, 1)}
	k.budget.Limit, k.stats.Closed = o.MemoryBudget, make(map[resume.Reason]uint64)
	return k
}

// Stats returns the current numbers. k may be nil.
func (k *Keeper) Stats() KeeperStats {
	if k == nil {
		return KeeperStats{}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return KeeperStats{Held: len(k.queue), Copied: k.budget.Used(), Kept: k.stats.Kept, Closed: maps.Clone(k.stats.Closed)}
}

// Evict closes up to n held connections of the listeners that match, and returns how many. k may be nil.
func (k *Keeper) Evict(n int, match func(listener string) bool) int {
	if k == nil {
		return 0
	}
	return k.closeWhere(resume.Evicted, func(h *held) bool {
		found := n > 0 && match(h.listener)
		if found {
			n--
		}
		return found
	})
}

// Run resumes connections until ctx ends, and then closes the remaining ones.
func (k *Keeper) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for k.awaitHeld(ctx) {
		k.expire()
		k.runRound(ctx, &wg)
	}
	k.mu.Lock()
	k.stopped = true
	k.mu.Unlock()
	k.closeWhere(resume.Evicted, func(*held) bool { return true })
	wg.Wait()
}

// newTracker returns nil if k is.
func (k *Keeper) newTracker() *resume.Tracker {
	if k == nil {
		return nil
	}
	return resume.NewTracker(&k.budget)
}

// hold takes ownership of a connection.
func (k *Keeper) hold(h *held) {
	k.mu.Lock()
	stopped := k.stopped
	if !stopped {
		k.queue = append(k.queue, h)
	}
	k.mu.Unlock()
	if wakeup.Signal(k.wake); stopped {
		k.close(h, resume.Evicted)
	}
}

func (k *Keeper) close(h *held, reason error) {
	h.link.pollers.remove(h.client)
	_ = h.conn.Close()
	h.tracker.Close()
	k.countClosed(reason)
}

// countClosed counts any error that is not a known resume.Reason as a refusal.
func (k *Keeper) countClosed(err error) {
	reason, _ := errors.AsType[resume.Reason](err)
	if !slices.Contains(resume.Reasons, reason) {
		reason = resume.Refused
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stats.Closed[reason]++
	wakeup.Signal(k.wake)
}

// closeWhere closes the held connections that match, and returns how many.
func (k *Keeper) closeWhere(reason resume.Reason, match func(*held) bool) int {
	var found []*held
	k.mu.Lock()
	k.queue = slices.DeleteFunc(k.queue, func(h *held) bool {
		matches := match(h)
		if matches {
			found = append(found, h)
		}
		return matches
	})
	k.mu.Unlock()
	for _, h := range found {
		k.close(h, reason)
	}
	return len(found)
}

// awaitHeld waits until a connection is held, and returns false if ctx ends first. It logs the results when there have
// been no new ones for a round.
func (k *Keeper) awaitHeld(ctx context.Context) bool {
	for quiet := time.After(keeperRound); ctx.Err() == nil; {
		if k.Stats().Held > 0 {
			return true
		}
		k.isolatedAt = time.Time{}
		select {
		case <-k.wake:
			quiet = time.After(keeperRound)
		case <-quiet:
			k.logResults()
		case <-ctx.Done():
		}
	}
	return false
}

func (k *Keeper) logResults() {
	now, closed := k.Stats(), make(map[resume.Reason]uint64)
	for reason, n := range now.Closed {
		if n > k.logged.Closed[reason] {
			closed[reason] = n - k.logged.Closed[reason]
		}
	}
	if now.Kept > k.logged.Kept || len(closed) > 0 {
		k.options.Log().Info("connections after losing the leader", "kept", now.Kept-k.logged.Kept, "closed", closed)
	}
	k.logged = now
}

// expire closes the connections that have waited too long. The time starts again whenever a leader answers.
func (k *Keeper) expire() {
	now := time.Now()
	if k.options.Isolated == nil || !k.options.Isolated() {
		k.isolatedAt = time.Time{}
	} else if k.isolatedAt.IsZero() {
		k.isolatedAt = now
	}
	isolated := !k.isolatedAt.IsZero() && now.Sub(k.isolatedAt) >= isolatedTimeout
	k.observeLease(now)
	k.closeWhere(resume.NoLeader, func(h *held) bool { return isolated || !k.awaitsLocked(h.since, now) })
}

// Awaits reports whether a client that lost its leader at the given time should still wait for the next one.
func (k *Keeper) Awaits(since time.Time) bool {
	now := time.Now()
	k.observeLease(now)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.awaitsLocked(since, now)
}

func (k *Keeper) awaitsLocked(since, now time.Time) bool {
	unanswered := min(now.Sub(since), now.Sub(k.answeredAt))
	return min(unanswered, now.Sub(k.leasedAt)) < k.options.Timeout && unanswered < max(leasedTimeout, k.options.Timeout)
}

func (k *Keeper) observeLease(now time.Time) {
	if k.options.Leased == nil || !k.options.Leased() {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.leasedAt = now
}

// runRound starts resumes until no connection is held, or the round is over.
func (k *Keeper) runRound(ctx context.Context, wg *sync.WaitGroup) {
	round, cancel := context.WithTimeout(ctx, keeperRound)
	defer cancel()
	for first := true; round.Err() == nil; first = false {
		link := k.awaitLink(round)
		if link == nil {
			return
		}
		if first {
			k.prioritize()
		}
		select {
		case k.slots <- struct{}{}:
		case <-round.Done():
			return
		}
		h := k.pop()
		if h == nil {
			<-k.slots
			return
		}
		wg.Go(func() {
			defer func() { <-k.slots }()
			k.resume(ctx, link, h)
		})
	}
}

// awaitLink returns a link to a leader that is not known to be stopping, or nil when ctx ends.
func (k *Keeper) awaitLink(ctx context.Context) *Uplink {
	for ctx.Err() == nil {
		link, err := k.options.Link(ctx)
		if err == nil && !link.retired.Load() {
			return link
		}
		var ended <-chan struct{}
		if err == nil {
			ended = link.Done()
		}
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}
	return nil
}

// prioritize moves the clients that are waiting for the leader to the front of the queue.
func (k *Keeper) prioritize() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.queue) <= maxResuming {
		return
	}
	urgent, idle := k.queue[:0], make([]*held, 0, len(k.queue))
	for _, h := range k.queue {
		if h.isUrgent() {
			urgent = append(urgent, h)
		} else {
			idle = append(idle, h)
		}
	}
	k.queue = append(urgent, idle...)
}

func (k *Keeper) pop() (h *held) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.queue) > 0 {
		h, k.queue[0] = k.queue[0], nil
		k.queue = k.queue[1:]
	}
	if len(k.queue) == 0 {
		k.queue = nil
	}
	return h
}

// resume offers a connection to a leader. If that leader is lost too, the connection is held again.
func (k *Keeper) resume(ctx context.Context, link *Uplink, h *held) {
	waiting, cancel := context.WithTimeout(ctx, answerTimeouts*k.options.Timeout)
	defer cancel()
	err := link.resume(waiting, h)
	switch {
	case errors.Is(err, ErrLinkDown):
		k.hold(h)
		return
	case err != nil && waiting.Err() != nil:
		k.close(h, resume.NoLeader)
		return
	case err != nil:
		k.close(h, err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.answeredAt = time.Now(); err == nil {
		k.stats.Kept++
		wakeup.Signal(k.wake)
	}
}
