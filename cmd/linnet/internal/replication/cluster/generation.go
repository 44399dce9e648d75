package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Force starts a new generation of the cluster. Nodes of the previous generation may still be running, behind
// a network partition or after a long repair, which is a split brain. Two generations never exchange entries,
// and when they meet, one side withdraws: the forced node if the others have served since, and otherwise the
// others. Two nodes that were both forced serve separately until an operator decides, because each may have
// acknowledged writes that the other lacks.

// generation identifies a generation of a cluster.
type generation struct {
	number uint64    // how often the cluster was forced
	began  time.Time // when it was last forced; zero if unknown
}

// is reports whether two nodes may exchange entries.
func (g generation) is(other generation) bool {
	return g.number == other.number && (g.began.Equal(other.began) || g.began.IsZero() || other.began.IsZero())
}

// resetRemedy is the remedy for a node that has withdrawn permanently.
const resetRemedy = "move its data directory aside and start it with an empty directory to rejoin; data that only this node has remains in the old " +
	`directory; if the other nodes have since been lost, run "linnet cluster force" instead`

var (
	errSuperseded    = errors.New("the other nodes were forced to continue without this node; " + resetRemedy)
	errForcedInError = errors.New("this node was forced to run alone, but other nodes have served clients since; do not delete its data directory, which has " +
		"the only copy of what it has stored alone; to continue with their data, move it aside and start this node with an empty directory; to continue " +
		`with this node's data, stop the other nodes, move their data directories aside, and run "linnet cluster force" again`)
	errGeneration = errors.New("one of the two nodes was forced to run alone")
)

// Metadata keys about generations.
const (
	generationKey = "generation" // how often the cluster was forced
	forcedKey     = "forced"     // when it was last forced
	outlivedKey   = "outlived"   // this node was forced, but the others kept serving
	supersededKey = "given-up"   // another node was forced to continue without this one
	upToDateKey   = "current"    // when this node was last up to date
	servedKey     = "served"     // when its cluster last served stably while a node was unreachable
)

// withdrawReasons maps metadata keys to the reasons why this node has withdrawn permanently. They are
// persisted because after a restart the node might serve before it meets the others again.
var withdrawReasons = map[string]error{outlivedKey: errForcedInError, supersededKey: errSuperseded}

// stableTimeouts is how long, in multiples of Options.Timeout, a cluster must serve before that is taken into
// account. Lost nodes that return together may serve briefly before they learn of the forced one.
const stableTimeouts = 5

// serviceTracker tracks when this node's cluster was serving, according to the leader.
type serviceTracker struct {
	mu          sync.Mutex
	since, last time.Time
	lasted      time.Time // the last time at which it had been serving for stableTimeouts

	// Owned by watch.
	withoutPeer time.Time // the last such time at which a peer was unreachable, by the wall clock
	missesPeer  bool      // a peer was unreachable in the last round
}

// record records that the cluster is serving now.
func (s *serviceTracker) record(now time.Time, timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.last) > timeout {
		s.since = now
	}
	s.last = now
	if now.Sub(s.since) >= stableTimeouts*timeout {
		s.lasted = now
	}
}

// isCurrent reports whether the cluster has served within a timeout.
func (s *serviceTracker) isCurrent(now time.Time, timeout time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Sub(s.last) <= timeout
}

// adopt takes over the leader's result of ago, which a follower that has just started could not know.
func (s *serviceTracker) adopt(now time.Time, ago time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := now.Add(-ago); ago > 0 && at.After(s.lasted) {
		s.lasted = at
	}
}

// ago returns how long ago the cluster last served stably, or 0 if it never did.
func (s *serviceTracker) ago(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lasted.IsZero() {
		return 0
	}
	return max(now.Sub(s.lasted), 1)
}

// servedSince reports whether the cluster of a node has served within the given time.
func (r *report) servedSince(ago time.Duration) bool { return r.Served > 0 && r.Served < ago }

// generation returns the node's generation.
func (r *report) generation() generation { return generation{r.Generation, r.Forced} }

// ago returns the age of t by the reporting node's clock. It returns the maximum duration if the age is
// unknown, as when the clock was ahead at t. Nodes compare ages and not timestamps, because one of the clocks
// may be wrong.
func (r *report) ago(t time.Time) time.Duration {
	if ago := r.Time.Sub(t); !t.IsZero() && ago > 0 {
		return ago
	}
	return math.MaxInt64
}

// age returns how long ago the generation began.
func (r *report) age() time.Duration { return r.ago(r.Forced) }

// servedAfter reports whether r's cluster has served since another node was forced. For the time before r's
// last restart only a persisted timestamp is available, so the answer depends on its wall clock.
func (r *report) servedAfter(forced *report) bool {
	age := forced.age()
	return r.servedSince(age) || age < math.MaxInt64 && r.ago(r.Noted) < age
}

// mustWithdraw returns why a node must withdraw, given its own report and those of the reachable nodes, or
// nil if it may continue. A node that has served within recent is considered to be serving.
func mustWithdraw(own report, peers []report, recent time.Duration) error {
	newest := own
	for _, r := range peers {
		if r.Generation < own.Generation && r.servedSince(min(own.age(), recent)) {
			return errForcedInError
		}
		if r.Generation > newest.Generation || r.Generation == newest.Generation && r.age() < newest.age() { // some nodes do not know when it began
			newest = r
		}
	}
	if newest.Generation == own.Generation || own.servedAfter(&newest) {
		return nil
	}
	for _, r := range peers {
		if r.Generation < newest.Generation && r.servedAfter(&newest) {
			return nil
		}
	}
	return errSuperseded
}

// withdrawIfSuperseded withdraws this node if it has met another generation that takes precedence. It first
// waits briefly for more reports. A forced node waits longer, until the others must really have served since:
// a node that was suspended resumes as if it had just served, although it may have no quorum left. So does a node
// that has not heard from a quorum, since the missing nodes may have served without it. Only watch calls it.
func (n *Node) withdrawIfSuperseded(own report, peers []*peer) {
	var all []report
	for _, o := range peers {
		if r, answers := o.lastReport(); answers && !r.Blank {
			all = append(all, r)
		}
	}
	recent, wait := 2*stableTimeouts*n.opts.Timeout, n.opts.Timeout/2
	err := mustWithdraw(own, all, recent)
	if errors.Is(err, errForcedInError) || (err != nil && !n.hearsQuorum(all)) {
		wait = recent + 2*n.opts.Timeout // how long the last report of an unreachable node may still be used
	}
	switch {
	case err == nil || own.Blank:
		n.splitSince = time.Time{}
		return
	case n.splitSince.IsZero():
		n.splitSince = time.Now()
	}
	if time.Since(n.splitSince) < wait {
		return
	}
	for key, reason := range withdrawReasons {
		if !errors.Is(err, reason) {
			continue
		}
		if writeErr := n.log.db.Apply(metaBatch(key), true); writeErr != nil {
			n.opts.Logger.Error("cannot record this node's withdrawal from the cluster", "err", writeErr)
		}
	}
	n.fail(err)
}

// hearsQuorum reports whether this node and the reporting voters of its generation are a quorum.
func (n *Node) hearsQuorum(reports []report) bool {
	voters, heard := n.voters(), 1
	for _, r := range reports {
		if n.sameGeneration(r) && slices.Contains(voters, r.Machine) {
			heard++
		}
	}
	return heard > len(voters)/2
}

// splitReportAfter is how long, in multiples of Options.Timeout, two generations may coexist before that is
// logged. Most splits resolve themselves sooner.
const splitReportAfter = 4 * stableTimeouts

// trackSplit tracks how long a peer has been in another generation. o.mu must be held.
func (n *Node) trackSplit(o *peer, now time.Time) {
	switch {
	case n.sameGeneration(o.report):
		o.splitSince, o.splitReported = time.Time{}, false
	case o.splitSince.IsZero():
		o.splitSince = now
	case !o.splitReported && now.Sub(o.splitSince) > splitReportAfter*n.opts.Timeout:
		o.splitReported = true
		n.opts.Logger.Error("cluster split detected: "+Apart, "machine", o.address)
	}
}

// Apart is the remedy when two nodes cannot settle which one continues.
const Apart = "one or both nodes were forced to run alone, and each may have data that the other lacks; choose the node to keep, then stop the other " +
	"node, move its data directory aside, and restart it"

// isSplit reports whether a peer is reachable and belongs to another generation.
func (n *Node) isSplit(o *peer) bool {
	r, answers := o.lastReport()
	return answers && !n.sameGeneration(r)
}

// sameGeneration reports whether the sender of r is in this node's generation. A blank node matches any.
func (n *Node) sameGeneration(r report) bool {
	return r.Blank || n.grant.isBlank() || n.generation.Load().is(r.generation())
}

// dialRaft opens a Raft connection to a peer. A peer without a recent report may have been forced in the
// meantime, so it is probed first: entries of two generations must not mix.
func (n *Node) dialRaft(ctx context.Context, to string, k kind) (net.Conn, error) {
	n.mu.Lock()
	o := n.peers[to]
	n.mu.Unlock()
	var r report
	known := false
	if o != nil {
		o.mu.Lock()
		r, known = o.report, time.Since(o.lastHeard) < n.opts.Timeout
		o.mu.Unlock()
	}
	if !known {
		var err error
		if r, err = probe(ctx, n.dial, &n.opts, to); err != nil {
			return nil, err
		}
	}
	if err := checkRelease(to, r.Release); err != nil {
		return nil, err
	}
	if !n.sameGeneration(r) {
		return nil, fmt.Errorf("%s: %w", to, errGeneration)
	}
	return n.dial(ctx, to, k)
}

// probe requests a node's report, without sending anything that the node would act on.
func probe(ctx context.Context, dial dialer, o *Options, node string) (answer report, err error) {
	conn, err := dial(ctx, node, kindReport)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	return roundTrip(conn, bufio.NewReaderSize(conn, maxReportSize), report{Machine: o.Address, Release: o.Release, Time: time.Now(), Blank: true}, o.Timeout)
}

// upToDateInterval is the minimum time between two writes of upToDateKey.
const upToDateInterval = time.Minute

// recordUpToDate periodically persists that this node is up to date, as information for an operator who is
// considering Force.
func (n *Node) recordUpToDate() { n.recordTime(upToDateKey, &n.current, upToDateInterval) }

// recordService periodically persists that this node's cluster is serving stably, as long as a peer is
// unreachable and so might be forced.
func (n *Node) recordService(peers []*peer) {
	n.service.missesPeer = slices.ContainsFunc(peers, func(o *peer) bool { _, answers := o.lastReport(); return !answers || n.isSplit(o) })
	ago := n.service.ago(time.Now())
	isServing := ago > 0 && ago <= n.opts.Timeout
	if isServing && n.service.missesPeer {
		n.service.withoutPeer = n.wallClock().Add(-ago)
		n.recordTime(servedKey, &n.served, stableTimeouts*n.opts.Timeout)
	}
}

// recordLastService persists the service since the last periodic record, when the node stops.
func (n *Node) recordLastService() {
	at := n.service.withoutPeer
	if ago := n.service.ago(time.Now()); ago > 0 && n.service.missesPeer { // it may be newer than the last round
		at = n.wallClock().Add(-ago)
	}
	if at.IsZero() {
		return
	}
	if stored, err := n.log.readTime(servedKey); err != nil || at.After(stored) {
		n.writeTime(servedKey, at)
	}
}

// recordTime persists the wall clock time under a metadata key, at most once per interval.
func (n *Node) recordTime(key string, last *atomic.Int64, every time.Duration) {
	now := time.Now().UnixNano()
	if before := last.Load(); now-before < int64(every) || !last.CompareAndSwap(before, now) {
		return
	}
	at := n.wallClock()
	n.wg.Go(func() { n.writeTime(key, at) }) // the disk may hang
}

func (n *Node) writeTime(key string, at time.Time) {
	var b kv.Batch
	putTime(&b, key, at)
	if err := n.log.db.Apply(&b, true); err != nil {
		n.opts.Logger.Debug("cannot record timestamp", "note", key, "err", err)
	}
}

func putTime(b *kv.Batch, key string, at time.Time) {
	b.Note(metaKey([]byte(key)), binary.BigEndian.AppendUint64(nil, uint64(at.UnixNano())))
}

// putGeneration adds the generation of this node's cluster to b.
func putGeneration(b *kv.Batch, g generation) {
	b.Note(metaKey([]byte(generationKey)), binary.BigEndian.AppendUint64(nil, g.number))
	if !g.began.IsZero() {
		putTime(b, forcedKey, g.began)
	}
}

// generation reads what putGeneration wrote.
func (s *logStore) generation() (g generation, err error) {
	if g.number, err = s.GetUint64([]byte(generationKey)); err != nil && !errors.Is(err, errKeyNotFound) {
		return g, err
	}
	g.began, err = s.readTime(forcedKey)
	return g, err
}

// readTime returns the time stored under a metadata key, or the zero time.
func (s *logStore) readTime(key string) (time.Time, error) {
	at, err := s.GetUint64([]byte(key))
	if errors.Is(err, errKeyNotFound) {
		return time.Time{}, nil
	}
	return time.Unix(0, int64(at)), err
}

// withdrawn returns why this node has withdrawn permanently, or nil if it has not.
func (s *logStore) withdrawn() error {
	for key, reason := range withdrawReasons {
		if _, err := s.Get([]byte(key)); err == nil {
			return reason
		} else if !errors.Is(err, errKeyNotFound) {
			return err
		}
	}
	return nil
}
