package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
)

// fastPollInterval replaces pollInterval while nodes are joining or an election is due.
const fastPollInterval = 10 * time.Millisecond

// watch polls the other nodes and acts on their reports until the Node is closed.
func (n *Node) watch() {
	defer n.recordLastService()
	for {
		peers := n.allPeers()
		for _, o := range peers {
			n.poll(o)
		}
		n.updateClock(peers)
		interval := n.pollInterval()
		if !n.reconcile(peers) {
			interval = min(interval, fastPollInterval)
		}
		select {
		case <-time.After(interval):
		case <-n.wake:
		case <-n.stop:
			return
		}
	}
}

// allPeers returns the other nodes, from both the Raft membership and the options.
func (n *Node) allPeers() (all []*peer) {
	names := slices.Clone(n.opts.Machines)
	for _, s := range n.configuration() {
		names = append(names, string(s.ID))
	}
	slices.Sort(names)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range slices.Compact(names) {
		if name == n.opts.Address {
			continue
		}
		if n.peers[name] == nil {
			n.peers[name] = &peer{address: name}
		}
		all = append(all, n.peers[name])
	}
	return all
}

// reconcile performs one round of maintenance, and reports whether the cluster is in a steady state.
func (n *Node) reconcile(peers []*peer) (settled bool) {
	own := n.ownReport()
	n.logCredentials(&own)
	if own.Empty {
		if n.shouldBootstrap(own, peers) {
			n.bootstrap()
		}
		return false
	}
	n.withdrawIfSuperseded(own, peers)
	n.recordService(peers)
	n.compactLog()
	term := n.leadingTerm()
	if term == nil {
		return !n.triggerElection() && !n.grant.isBlank()
	}
	if n.grant.renew(n.opts.Address, term.number, time.Now(), n.grantDuration()) {
		term.recordGrant(n.opts.Address, n.opts.BootTime(), n.voters())
	}
	if n.leasedCommitIndex(term) > 0 {
		n.service.record(time.Now(), n.opts.Timeout)
		n.recordUpToDate()
	}
	n.transferIfDiskFull(own)
	n.stepDownWithoutLease(term)
	n.requestChecksum(term, &own, peers)
	return !n.reconcileMembership(term, peers) && term.leased()
}

// triggerElection makes Raft check immediately whether the leader has timed out. On its own Raft checks after
// one to two times Options.Timeout, and then again after as long. The nodes are staggered by address to avoid
// split votes. It reports whether an election may start soon.
func (n *Node) triggerElection() (soon bool) {
	leader, _ := n.raft.LeaderWithID() // the silent leader is not a candidate
	voters := slices.DeleteFunc(n.voters(), func(v string) bool { return v == string(leader) })
	slices.Sort(voters)
	rank := time.Duration(slices.Index(voters, n.opts.Address))
	// A node that has just started cannot vote yet, and yields to candidates that have already asked it.
	silence := min(time.Since(n.raft.LastContact()), time.Since(n.opened))
	if rank < 0 || n.raft.State() != raft.Follower || silence < n.grantDuration() {
		return false
	}
	if silence < n.opts.Timeout+rank*n.opts.Timeout/8 {
		return true
	}
	err := n.reconfigure(func(conf *raft.ReloadableConfig) { conf.HeartbeatTimeout-- }) // shortening it triggers a check
	if err == nil {
		err = n.reconfigure(func(conf *raft.ReloadableConfig) { conf.HeartbeatTimeout++ })
	}
	if err != nil {
		n.opts.Logger.Debug("cannot trigger election; waiting for the election timeout", "err", err)
	}
	return true
}

// reconfigure changes Raft's configuration. Raft only replaces it as a whole, so concurrent changes would undo each other.
func (n *Node) reconfigure(change func(*raft.ReloadableConfig)) error {
	n.reconfiguring.Lock()
	defer n.reconfiguring.Unlock()
	conf := n.raft.ReloadableConfig()
	change(&conf)
	return n.raft.ReloadConfig(conf)
}

// maxWithoutLease is how long, in multiples of Options.Timeout, a leader continues without a lease.
const maxWithoutLease = 5

// stepDownWithoutLease transfers leadership if this node has had no lease for too long. This happens when a
// follower has backed a candidate that then lost. That follower still replicates from us, but grants leases
// only for a later term.
func (n *Node) stepDownWithoutLease(t *Term) {
	switch {
	case t.leased():
		t.unleasedSince = time.Time{}
	case t.unleasedSince.IsZero():
		t.unleasedSince = time.Now()
	case time.Since(t.unleasedSince) > maxWithoutLease*n.opts.Timeout && n.changing.CompareAndSwap(false, true):
		n.wg.Go(func() {
			defer n.changing.Store(false)
			n.opts.Logger.Warn("leadership not confirmed by a quorum; stepping down")
			if err := n.TransferLeadership(); err != nil {
				n.opts.Logger.Warn("cannot transfer leadership", "err", err)
			}
		})
	}
}

// shouldBootstrap reports whether this node should bootstrap the cluster: all others are reachable and empty,
// and this node has the only existing store, or has the lowest address if none has one.
func (n *Node) shouldBootstrap(own report, peers []*peer) bool {
	first := true
	for _, o := range peers {
		r, answers := o.lastReport()
		if !answers || !r.Empty {
			return false
		}
		if r.Data && own.Data {
			n.twoStores.Do(func() {
				n.opts.Logger.Error("two nodes have an existing store, but a cluster can be bootstrapped from only one; move one store aside", "machine", o.address)
			})
			return false
		}
		if r.Data || !own.Data && r.Machine < own.Machine {
			first = false
		}
	}
	return first
}

// lastReport returns the peer's last report, and whether the peer is reachable.
func (o *peer) lastReport() (report, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.report, !o.lastHeard.IsZero() && o.err == nil
}

// isReachable reports whether a node answered the last poll.
func (n *Node) isReachable(node string) bool {
	n.mu.Lock()
	o := n.peers[node]
	n.mu.Unlock()
	if o == nil {
		return true
	}
	_, answers := o.lastReport()
	return answers
}

// removeAfter is how long, in multiples of Options.Timeout, a node that is not in the options must be
// unreachable before it is removed.
const removeAfter = 10

// unreachableFor returns for how long the node has not answered.
func (o *peer) unreachableFor() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		return 0
	}
	return time.Since(o.unreachableSince)
}

// bootstrap creates a single-node cluster. reconcileMembership then adds the others.
func (n *Node) bootstrap() {
	err := n.log.db.Apply(metaBatch(memberKey, bootstrapKey), true)
	if err == nil {
		n.grant.setBlank(false)
		self := raft.Server{ID: raft.ServerID(n.opts.Address), Address: raft.ServerAddress(n.opts.Address)}
		err = n.await(context.Background(), n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}))
	}
	if err != nil {
		n.fail(fmt.Errorf("bootstrap cluster: %w", err))
		return
	}
	n.trans.campaign()
}

func metaBatch(names ...string) *kv.Batch {
	var b kv.Batch
	for _, name := range names {
		b.Note(metaKey([]byte(name)), nil)
	}
	return &b
}

// prepareTerm waits until the term can serve the store. After a bootstrap, it also waits until all nodes are
// voters, and know it.
func (n *Node) prepareTerm(t *Term) error {
	if err := n.await(context.Background(), n.raft.Barrier(0)); err != nil {
		return err
	}
	_, err := n.log.Get([]byte(bootstrapKey))
	if errors.Is(err, errKeyNotFound) {
		t.ready.Store(true)
		t.makeSettingsKey()
		n.wg.Go(func() { // may block on a full disk
			if err := n.forceSnapshotInstall(); err != nil {
				n.opts.Logger.Debug("raft log compaction postponed", "err", err)
			}
		})
		return nil
	}
	if err == nil {
		t.makeSettingsKey() // first, so that no node joins without the cluster ID
		err = n.seed(t)
	}
	if err == nil {
		err = n.forceSnapshotInstall()
	}
	if err != nil {
		return err
	}
	t.ready.Store(true)
	for !n.allVote() {
		n.reconcileMembership(t, n.allPeers())
		if !retry.Wait(t.done, fastPollInterval) {
			return t.reason
		}
	}
	// The leader uses a membership as soon as it is in its own log. Without that entry, the others could not replace it.
	if err := n.awaitReplicated(t, n.raft.LastIndex()); err != nil {
		return err
	}
	var b kv.Batch
	b.Delete(metaKey([]byte(bootstrapKey)))
	return n.log.db.Apply(&b, true)
}

// seed calls Options.Seed if no other node has joined yet. After an error, it delays the next attempt.
func (n *Node) seed(t *Term) error {
	if n.opts.Seed == nil || len(n.configuration()) > 1 {
		return nil
	}
	err := n.opts.Seed(t)
	if err != nil && t.Err() == nil {
		n.opts.Logger.Error("cannot start the cluster from this node's data; fix the error", "err", err)
		retry.Wait(t.done, n.opts.Timeout)
	}
	return err
}

// awaitReplicated waits until a quorum, and every node that can store entries, has the log up to index.
func (n *Node) awaitReplicated(t *Term, index uint64) error {
	for n.raft.CommitIndex() < index || n.logNeededByPeer(index) {
		for _, o := range n.allPeers() {
			n.poll(o)
		}
		if !retry.Wait(t.done, fastPollInterval) {
			return t.reason
		}
	}
	return nil
}

// forceSnapshotInstall discards the start of the log, so that a new node receives a snapshot instead of
// replaying the whole log. A replay would be applied on top of any store that the node had before it joined,
// and would lack the data that this node had before the bootstrap. Clusters created by earlier releases may
// still have a complete log.
func (n *Node) forceSnapshotInstall() error {
	if first, _ := n.log.FirstIndex(); first > 1 {
		return nil
	}
	return n.snapshot(n.raft.LastIndex() - 1)
}

// allVote reports whether all nodes in the options are voters.
func (n *Node) allVote() bool {
	voters := n.voters()
	for _, m := range n.opts.Machines {
		if !slices.Contains(voters, m) {
			return false
		}
	}
	return true
}

// reconcileMembership adds empty nodes as nonvoters, and promotes them once they have caught up. It reports
// whether any are still joining. It removes nodes that are unreachable and no longer in the options. It does
// not add a node that has its own store, because the log would be applied on top of that, nor any node during
// a split brain, because both leaders would replicate to it.
func (n *Node) reconcileMembership(t *Term, peers []*peer) (joining bool) {
	if !t.ready.Load() {
		return true
	}
	suffrage := map[string]raft.ServerSuffrage{}
	for _, s := range n.configuration() {
		suffrage[string(s.ID)] = s.Suffrage
	}
	apart := slices.ContainsFunc(peers, n.isSplit)
	for _, o := range peers {
		r, answers := o.lastReport()
		present, member := suffrage[o.address]
		if member && !slices.Contains(n.opts.Machines, o.address) && o.unreachableFor() > removeAfter*n.opts.Timeout {
			n.changeMembership(t, func() raft.IndexFuture { return n.raft.RemoveServer(raft.ServerID(o.address), 0, n.opts.Timeout) })
		}
		if !answers || member && present == raft.Voter || !member && (apart || !r.Blank) {
			continue
		}
		if !member && r.Data {
			o.refused.Do(func() {
				n.opts.Logger.Error("node cannot join the cluster", "machine", o.address, "err", errOwnStore)
			})
			continue
		}
		joining = true
		id, address := raft.ServerID(o.address), raft.ServerAddress(o.address)
		if !member {
			n.changeMembership(t, func() raft.IndexFuture { return n.raft.AddNonvoter(id, address, 0, n.opts.Timeout) })
		} else if !r.Blank {
			n.changeMembership(t, func() raft.IndexFuture { return n.raft.AddVoter(id, address, 0, n.opts.Timeout) })
		}
	}
	return joining
}

var errOwnStore = errors.New("the node already has its own store; stop it, move its data directory aside, and start it with an empty directory")

// changeMembership runs a membership change in the background, unless another is in progress.
func (n *Node) changeMembership(t *Term, do func() raft.IndexFuture) {
	if t.Err() != nil || !n.changing.CompareAndSwap(false, true) {
		return
	}
	n.wg.Go(func() {
		defer n.changing.Store(false)
		if err := n.await(context.Background(), do()); err != nil {
			n.opts.Logger.Debug("node has not joined yet", "err", err)
		}
	})
}

// fullDiskBlocker returns the address of a node with a full disk, if such nodes leave no quorum that can
// store data, and "" otherwise. Writes that do not grow the store need less space.
func (n *Node) fullDiskBlocker(grows bool) (name string) {
	voters := n.voters()
	left := len(voters)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, v := range voters {
		o := n.peers[v]
		if o == nil {
			continue
		}
		if r, answers := o.lastReport(); r.Stuck || grows && r.Full {
			name = v
			left--
		} else if !answers && r.Machine != "" { // it has answered once
			left--
		}
	}
	if left > len(voters)/2 {
		return ""
	}
	return name
}

// The log is compacted when it has grown by this much. The entries since the previous compaction are retained
// for nodes that were down briefly; other nodes get a snapshot.
const (
	compactBytes   = 64 << 20
	compactEntries = 100_000 // bounds the replay after a restart
)

// compactionState records the last log compaction.
type compactionState struct {
	busy         atomic.Bool
	bytes, index uint64 // the log position at that time; owned by the goroutine that set busy
}

func (n *Node) compactLog() {
	s := &n.compaction
	if !s.busy.CompareAndSwap(false, true) {
		return
	}
	if (&snapshots{log: n.log, state: n.state}).isObsolete() {
		n.wg.Go(func() {
			defer s.busy.Store(false)
			if err := n.snapshot(wholeLog); err != nil {
				n.opts.Logger.Debug("snapshot with the new voters postponed", "err", err)
			}
		})
		return
	}
	bytes, last := n.log.written()
	if grown := bytes - s.bytes; grown < compactBytes && last-min(last, s.index) < compactEntries ||
		n.leadingTerm() != nil && n.logNeededByPeer(s.index) && grown < n.maxLogGrowth() {
		s.busy.Store(false)
		return
	}
	n.wg.Go(func() {
		defer s.busy.Store(false)
		if err := n.snapshot(last - min(last, s.index)); err != nil {
			n.opts.Logger.Debug("raft log compaction postponed", "err", err)
			return
		}
		s.bytes, s.index = bytes, last
	})
}

// logNeededByPeer reports whether a reachable node lacks entries before index. Compacting the log would force
// it to install a snapshot, perhaps right after one that is in transit. If a transfer takes longer than the
// time between compactions, the node would never catch up.
func (n *Node) logNeededByPeer(index uint64) bool {
	members := n.configuration()
	return slices.ContainsFunc(n.allPeers(), func(o *peer) bool {
		r, answers := o.lastReport()
		return answers && !r.Full && !r.Hangs && r.Last < index &&
			slices.ContainsFunc(members, func(m raft.Server) bool { return string(m.ID) == o.address })
	})
}

// maxLogGrowth returns how many bytes the log may grow while a peer needs it: at most the size of the
// replica, and at most half of the free space.
func (n *Node) maxLogGrowth() uint64 {
	store := n.state.current()
	free, err := store.FreeSpace()
	if err != nil {
		return 0
	}
	return min(store.Stats().DiskBytes, free/2)
}

// wholeLog is more entries than a log can have.
const wholeLog = 1 << 62

// snapshot takes a snapshot and compacts the log to its last keep entries.
func (n *Node) snapshot(keep uint64) error {
	n.snapshotting.Lock()
	defer n.snapshotting.Unlock()
	if err := n.reconfigure(func(conf *raft.ReloadableConfig) { conf.TrailingLogs = keep }); err != nil {
		return err
	}
	err := n.raft.Snapshot().Error() // no await: Raft always answers, and needs TrailingLogs until then
	return errors.Join(err, n.reconfigure(func(conf *raft.ReloadableConfig) { conf.TrailingLogs = 0 }))
}
