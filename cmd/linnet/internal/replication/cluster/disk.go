package cluster

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// diskHangThreshold is how long a log write may take before the disk is considered hung. A busy disk may need
// a few seconds.
const diskHangThreshold = 5 * time.Second

// checkDisk logs when this node's disk hangs or recovers, and steps down while it hangs. Raft heartbeats do
// not touch the disk, so such a leader would otherwise lead forever without acknowledging anything.
func (n *Node) checkDisk() {
	hangs := n.log.oldestWriteAge() > max(diskHangThreshold, 3*n.opts.Timeout)
	if n.diskHung.Swap(hangs) != hangs {
		if hangs {
			n.opts.Logger.Error("disk writes stalled on this node; check the system log, and repair or replace the disk", "dir", n.opts.Dir)
		} else {
			n.opts.Logger.Info("disk writes resumed on this node", "dir", n.opts.Dir)
		}
	}
	if hangs && n.raft.State() == raft.Leader && len(n.voters()) > 1 {
		n.stepDownSilently()
	}
}

// watchStores periodically checks whether a store has failed, and whether there is still space for deletions, until the
// Node is closed. The latter also makes the replica release the space that it reserved for them. It has its own goroutine
// because the call blocks behind a write on a slow disk.
func (n *Node) watchStores() {
	var nothing kv.Batch                     // empty, because a deletion would trigger a compaction
	tick := time.NewTicker(n.pollInterval()) // fires together with the node's other tickers, which saves wakeups
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
		if err := cmp.Or(n.db.Err(), n.state.current().Err()); err != nil { // an idle node would not notice
			n.fail(err)
		}
		n.diskExhausted.Store(errors.Is(n.state.current().Room(&nothing), kv.ErrNoSpace))
		if n.diskExhausted.Load() || slices.ContainsFunc(n.allPeers(), (*peer).isExhausted) {
			n.exhaustedAt.Store(new(time.Now()))
		}
	}
}

func (o *peer) isExhausted() bool {
	r, reachable := o.lastReport()
	return reachable && r.Stuck
}

// repairTime is longer than a broker takes to rewrite its state once there is space again.
const repairTime = 2 * time.Minute

// WasExhausted reports whether a data node has recently had no space even for deletions. The store may then lack changes
// that a leader has acted on.
func (n *Node) WasExhausted() bool {
	at := n.exhaustedAt.Load()
	return at != nil && time.Since(*at) < repairTime
}

// A node that is more than maxTransferLag entries behind may not catch up within Raft's timeout for a
// leadership transfer. Each transfer drops all connections, so they are at least diskFullTransferInterval
// apart.
const (
	maxTransferLag           = 1000
	diskFullTransferInterval = 20 // times Options.Timeout
)

// transferIfDiskFull transfers leadership to a node with plenty of free space if this node's disk is full.
func (n *Node) transferIfDiskFull(own report) {
	if !own.Full || n.mustLead() != nil || time.Since(n.lastDiskFullTransfer) < diskFullTransferInterval*n.opts.Timeout {
		return
	}
	for _, m := range n.Status().Machines[1:] {
		if m.canLead() != nil || m.Behind > maxTransferLag || m.Free < 2*uint64(n.opts.Reserve) || !n.changing.CompareAndSwap(false, true) {
			continue
		}
		n.lastDiskFullTransfer = time.Now()
		n.wg.Go(func() {
			defer n.changing.Store(false)
			n.opts.Logger.Warn("disk full on this node; transferring leadership; free up disk space", "successor", m.Address)
			if err := n.TransferLeadershipTo(m.Address); err != nil {
				n.opts.Logger.Warn("cannot transfer leadership", "err", err)
			}
		})
		return
	}
}

// stepDownSilently ends the term and stops sending heartbeats, so that the other nodes elect a new leader. It
// stays silent until Raft, which is blocked on the disk, notices that it has lost leadership.
func (n *Node) stepDownSilently() {
	n.trans.silent.Store(true)
	n.endTerm("the node's disk is stalled")
}
