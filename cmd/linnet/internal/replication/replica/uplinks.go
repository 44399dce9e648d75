package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/footprint"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/internal/retry"
)

// uplinks keeps this node's links to the leader, and spreads new clients over them.
type uplinks struct {
	dialer    *relay // dials links instead of relayed connections
	pollers   *edge.Pollers
	keeper    *edge.Keeper
	wg        sync.WaitGroup
	reachable retry.State
	draining  atomic.Bool // see Drainer

	node         leaderFinder
	check        listenerCheck
	memoryBudget int64         // limits.memory_budget, for all links
	overBudget   atomic.Uint64 // clients that were disconnected for it

	mu        sync.Mutex
	links     []*edge.Uplink // empty while there is no leader
	lostAt    time.Time      // when links last became empty
	err       error          // why the last attempt to dial has failed
	changed   chan struct{}  // closed, and replaced, when links or err changes
	refusal   error          // the leader's last reason for refusing a client
	refusedAt time.Time      // when that was logged
}

// startUplinks keeps links open until the dialer's context ends. The caller must then call wait.
func startUplinks(dialer *relay, node leaderFinder, memoryBudget int64) *uplinks {
	pollers, err := edge.NewPollers()
	if err != nil {
		dialer.log().Warn("cannot start poller; idle connections use more memory", "err", err)
	}
	u := &uplinks{dialer: dialer, pollers: pollers, node: node, memoryBudget: memoryBudget, changed: make(chan struct{})}
	u.keeper = edge.NewKeeper(edge.KeeperOptions{
		Link: u.await, Timeout: relayTimeout, Isolated: func() bool { return !node.ReachesQuorum() }, Leased: node.SeesLease,
		MemoryBudget: footprint.Budget(memoryBudget) / 4, Log: dialer.log,
	})
	u.wg.Go(u.run)
	u.wg.Go(func() { u.keeper.Run(dialer.ctx) })
	return u
}

func (u *uplinks) wait() {
	u.wg.Wait()
	u.pollers.Close()
}

func (u *uplinks) run() {
	for {
		pause := 10 * time.Millisecond
		node, conn, err := u.dialer.dial()
		if err == nil {
			u.use(node, conn)
		} else {
			u.set(nil, err)
			pause = 250 * time.Millisecond
		}
		select {
		case <-time.After(pause):
		case <-u.dialer.ctx.Done():
			return
		}
	}
}

// use opens the other links to a leader, and returns when one of them fails or another node leads. All are then
// closed, and their clients are closed or held for the next leader.
func (u *uplinks) use(node string, first net.Conn) {
	ctx, cancel := context.WithCancel(u.dialer.ctx)
	defer cancel()
	u.wg.Go(func() {
		defer cancel()
		u.dialer.awaitLeaderChange(node, ctx.Done())
	})
	wanted := 1
	if link, ok := first.(*cluster.Link); ok {
		wanted = link.Wanted
	}
	var links []*edge.Uplink
	for conn := first; conn != nil; conn = u.dialAnother(ctx, node, len(links) < wanted) {
		link := edge.NewUplink(conn, u.linkOptions(ctx, wanted))
		links = append(links, link)
		u.set(slices.Clone(links), nil)
		u.wg.Go(func() {
			defer link.Close()
			select {
			case <-link.Done():
				u.dialer.log().Debug("link to the leader ended", "leader", node, "err", link.Err())
				cancel()
			case <-ctx.Done():
			}
		})
	}
	<-ctx.Done()
	u.set(nil, nil)
	u.updateCheck(func(c *listenerCheck) { c.current = false })
}

// linkOptions returns the options for one of several links, which are in use until ctx ends.
func (u *uplinks) linkOptions(ctx context.Context, links int) edge.UplinkOptions {
	return edge.UplinkOptions{
		Timing: edge.DefaultTiming, Pollers: u.pollers, MatchPassword: matchPassword, MemoryBudget: footprint.Budget(u.memoryBudget) / int64(links),
		Keeper: u.keeper, Check: u.check.refusal, Leaving: func() bool { return u.draining.Load() || u.check.unready() != nil },
		OnSettings: func(settings string) {
			u.updateCheck(func(c *listenerCheck) {
				if ctx.Err() == nil {
					c.leader, c.current = settings, true
				}
			})
		},
		OnOverBudget: func(clients int) {
			u.overBudget.Add(uint64(clients))
			u.dialer.log().Warn("memory budget reached; disconnecting clients that are not reading", "clients", clients, "cure", "raise limits.memory_budget on this node")
		},
	}
}

// matchPassword computes a hash for the leader.
func matchPassword(encoded string, password []byte) (bool, error) {
	stored, err := new(passwd.Format).Read(encoded, "")
	return err == nil && stored.Matches(password), err
}

// dialAnother returns one more link to a leader, or nil if none is needed or that fails.
func (u *uplinks) dialAnother(ctx context.Context, node string, needed bool) net.Conn {
	if !needed {
		return nil
	}
	other, conn, err := u.dialer.dialLeader(ctx)
	if err != nil {
		return nil
	}
	if other != node {
		_ = conn.Close()
		return nil
	}
	return conn
}

func (u *uplinks) set(links []*edge.Uplink, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(links) == 0 && len(u.links) > 0 {
		u.lostAt = time.Now()
	}
	u.links, u.err = links, err
	close(u.changed)
	u.changed = make(chan struct{})
}

func (u *uplinks) all() []*edge.Uplink {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.links
}

// clients returns how many clients the links carry, or are held for the next leader.
func (u *uplinks) clients() int {
	n := u.keeper.Stats().Held
	for _, link := range u.all() {
		n += link.Clients()
	}
	return n
}

// held returns the sum of edge.Uplink.Held.
func (u *uplinks) held() (n int64) {
	for _, link := range u.all() {
		n += link.Held()
	}
	return n
}

// evict is edge.Uplink.Evict for all links, and for the held connections.
func (u *uplinks) evict(n int, match func(listener string) bool) {
	n -= u.keeper.Evict(n, match)
	for _, link := range u.all() {
		n -= link.Evict(n, match)
	}
}

var errNoLink = errors.New("the cluster has no leader that this node can reach")

// await returns the working link with the fewest clients. It waits for one until ctx ends, unless that is pointless.
func (u *uplinks) await(ctx context.Context) (*edge.Uplink, error) {
	for {
		u.mu.Lock()
		links, err, changed := u.links, u.err, u.changed
		u.mu.Unlock()
		var best *edge.Uplink
		for _, link := range links {
			select {
			case <-link.Done():
			default:
				if best == nil || link.Clients() < best.Clients() {
					best = link
				}
			}
		}
		if best != nil || errors.As(err, new(cluster.CertificateError)) {
			return best, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, cmp.Or(err, errNoLink)
		}
	}
}

// healthWait is how long a health check waits for a link. Load balancers commonly give up after one second.
const healthWait = 500 * time.Millisecond

var errJoining = errors.New("this data node does not count toward the quorum yet; see linnet cluster status")

// unready returns why this node fails its health checks even with a leader, or nil. A joining node could relay clients, but
// whoever restarts the nodes one by one would then stop another too early.
func (u *uplinks) unready() error {
	if u.node != nil && u.node.IsJoining() {
		return errJoining
	}
	return u.check.unready()
}

// healthy reports whether there is a link, or an election is likely to provide one. If all nodes failed their checks during
// an election, a load balancer would close the connections that are waiting for it, or have just been accepted.
func (u *uplinks) healthy(ctx context.Context) bool {
	if u.unready() != nil {
		return false
	}
	if u.expectsLeader() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, healthWait)
	defer cancel()
	defer context.AfterFunc(u.dialer.ctx, cancel)()
	_, err := u.await(ctx)
	return err == nil || u.expectsLeader() // the loss of the link may have been recorded only now
}

func (u *uplinks) expectsLeader() bool {
	u.mu.Lock()
	lostAt, failed := u.lostAt, u.err != nil
	u.mu.Unlock()
	return !failed && u.node.ReachesQuorum() && u.keeper.Awaits(lostAt)
}

var errDraining = errors.New("this node is shutting down")

// carry connects a client to the leader, or closes it. It waits for a leader for up to relayTimeout, or until ctx ends.
func (u *uplinks) carry(ctx context.Context, listener string, conn net.Conn) error {
	if u.draining.Load() {
		return errors.Join(errDraining, conn.Close())
	}
	waiting, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	err := edge.ErrLinkDown
	for errors.Is(err, edge.ErrLinkDown) {
		var link *edge.Uplink
		if link, err = u.await(waiting); err == nil {
			err = link.Carry(waiting, listener, conn)
		}
	}
	switch {
	case err == nil:
		u.reachable.Up()
		return nil
	case errors.Is(err, errRefusedListener): // updateCheck has logged it
	case errors.As(err, new(edge.RefusedError)):
		u.recordRefusal(fmt.Errorf("listener %s: %w", listener, err), u.dialer.log())
	case ctx.Err() == nil && u.reachable.Down(err):
		u.dialer.log().Warn("cannot proxy clients to the leader", "err", err)
	}
	return errors.Join(err, conn.Close())
}

// refusalPeriod is how long a refusal counts as a problem of the node, and how often one is logged.
const refusalPeriod = time.Minute

func (u *uplinks) recordRefusal(err error, log *slog.Logger) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.refusedAt) > refusalPeriod {
		u.refusal, u.refusedAt = err, time.Now()
		log.Warn("the leader refuses clients of this node", "err", err)
	}
}

// forgetRefusal clears the last refusal, since a new configuration may have fixed its cause.
func (u *uplinks) forgetRefusal() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.refusal, u.refusedAt = nil, time.Time{}
}

// problem returns why some or all clients cannot be served, or "".
func (u *uplinks) problem() string {
	unready := u.check.unready()
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.err != nil:
		return "cannot reach the leader: " + u.err.Error()
	case unready != nil:
		return unready.Error()
	case u.refusal != nil && time.Since(u.refusedAt) <= refusalPeriod:
		return "the leader refuses clients: " + u.refusal.Error()
	}
	return ""
}
