package cluster

import (
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// A data directory may have the right cluster ID and still be the wrong one: another node's, or an earlier copy of
// this node's. Both may lack entries that this node has acknowledged.

// ownerKey is the metadata key for the address of the node that a directory belongs to.
const ownerKey = "owner"

// claim records that the directory belongs to a node, or returns an error if it has another node's log.
func (s *logStore) claim(address string) error {
	owner, err := s.Get([]byte(ownerKey))
	if string(owner) == address || err != nil && !errors.Is(err, errKeyNotFound) {
		return err
	}
	begun, err := s.bootstrapped()
	if err != nil {
		return err
	}
	if begun && len(owner) > 0 {
		return fmt.Errorf("the data directory belongs to the node %s, but cluster.address is %s; start this node with its own directory or an empty one", owner, address)
	}
	var b kv.Batch
	b.Note(metaKey([]byte(ownerKey)), []byte(address))
	if err := s.db.Apply(&b, true); !errors.Is(err, kv.ErrNoSpace) { // with a full disk, the next start records it
		return err
	}
	return nil
}

// trackApplied remembers the last committed entry that a peer has ever reported. o.mu is held, and o.report is still
// the previous report.
func (o *peer) trackApplied(r *report) {
	if r.Blank || r.Cluster != o.report.Cluster || !r.generation().is(o.report.generation()) {
		o.applied = 0
	}
	if !r.Blank {
		o.applied = max(o.applied, r.Applied)
	}
}

// appliedBy returns the last committed entry that the sender of a request is known to have had, or 0.
func (n *Node) appliedBy(request *report) uint64 {
	n.mu.Lock()
	o := n.peers[request.Machine]
	n.mu.Unlock()
	if o == nil {
		return 0
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if request.Blank || request.Cluster != o.report.Cluster || !request.generation().is(o.report.generation()) {
		return 0
	}
	return o.applied
}

var errBlankLeader = errors.New("this node was elected although its data is incomplete; restart it, so that it catches up with the others")

// checkRollback makes this node blank if it lacks a committed entry that a peer has seen it have. Its vote could
// otherwise elect a leader that lacks the entry too.
func (n *Node) checkRollback(had uint64) {
	if had <= max(n.raft.LastIndex(), n.raft.AppliedIndex()) { // installing a snapshot sets the applied index first
		return
	}
	n.marking.Lock()
	defer n.marking.Unlock()
	if n.grant.isBlank() {
		return
	}
	n.fillTo.Store(0)
	n.grant.setBlank(true)
	n.opts.Logger.Warn("the data directory is an outdated copy; this node does not vote until it has caught up", "index", n.raft.LastIndex(), "expected", had)
	var b kv.Batch
	b.Delete(metaKey([]byte(memberKey)))
	if err := n.log.db.Apply(&b, true); err != nil {
		n.fail(fmt.Errorf("record that the data directory is outdated: %w", err))
	}
}
