package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// A node that starts blank has no election timer until it has caught up. A leader of release 0.7 or earlier can send it an
// obsolete snapshot, in which it is the only voter if it once bootstrapped the cluster or was forced. Raft would then
// elect it without sending a request that the transport could block.

// noElection is an election timeout that never passes. Raft can double it without an overflow.
const noElection = 100 * 365 * 24 * time.Hour

var errBlankLeader = errors.New("this node was elected although its data is incomplete; restart it, so that it catches up with the others")

// allowVoting ends the blank state. An election begins at once unless a leader is in contact.
func (n *Node) allowVoting() {
	n.grant.setBlank(false)
	err := n.reconfigure(func(conf *raft.ReloadableConfig) {
		conf.HeartbeatTimeout, conf.ElectionTimeout = n.opts.Timeout, n.opts.Timeout
	})
	if err != nil {
		n.fail(fmt.Errorf("start the election timer: %w", err))
	}
}

// checkLeaderContact makes a blank node forget a silent leader, as the election timer does on other nodes.
func (n *Node) checkLeaderContact() {
	isSilent := n.grant.isBlank() && n.raft.State() != raft.Leader && time.Since(n.raft.LastContact()) > n.opts.Timeout
	if n.leaderSilent.Swap(isSilent) != isSilent {
		n.update(func() {})
	}
}
