package cluster

import "time"

// ReachesQuorum reports whether this node is in contact with enough nodes to elect a leader.
func (n *Node) ReachesQuorum() bool {
	peers, reached := n.allPeers(), 1
	for _, o := range peers {
		if _, reachable := o.lastReport(); reachable {
			reached++
		}
	}
	return 2*reached > len(peers)+1
}

// ReachesQuorum reports whether this node is in contact with enough data nodes to elect a leader.
func (e *Edge) ReachesQuorum() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return 2*len(e.views) > len(e.machines)
}

// SeesLease reports whether this node holds the lease, or has just heard from the node that does. A leader holds it while
// its broker stops or loads the store, too.
func (n *Node) SeesLease() bool { return n.service.isCurrent(time.Now(), n.opts.Timeout) }

// SeesLease reports whether this node is in contact with a data node that holds the lease.
func (e *Edge) SeesLease() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.views[e.leader].Leased
}

// IsJoining returns false, because an edge node never counts toward the quorum.
func (*Edge) IsJoining() bool { return false }
