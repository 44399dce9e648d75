package cluster

import (
	"context"
	"net"
	"slices"
)

// The cluster's configuration is a replicated file; see package replica. This file has what nodes exchange about it.

// StartedWith describes a part of the configuration that a node was started with or has received since, and that is not the committed one.
type StartedWith struct {
	Digest string `json:"digest"`
	Since  uint64 `json:"since"` // the committed version at the time when the node first had this content
}

// SetStartedWith reports those parts to the other nodes, by name.
func (n *Node) SetStartedWith(parts map[string]StartedWith) { n.startedWith.Store(&parts) }

// MajorityStartedWith reports whether a majority of the voters is reachable and has reported a matching part.
func (n *Node) MajorityStartedWith(name string, matches func(StartedWith) bool) bool {
	voters, count := n.voters(), 0
	add := func(node string, parts map[string]StartedWith) {
		if part, ok := parts[name]; ok && slices.Contains(voters, node) && matches(part) {
			count++
		}
	}
	if own := n.startedWith.Load(); own != nil {
		add(n.opts.Address, *own)
	}
	for _, o := range n.allPeers() {
		if r, reachable := o.lastReport(); reachable && n.sameGeneration(r) {
			add(o.address, r.StartedWith)
		}
	}
	return count > len(voters)/2
}

// ReachesMajority reports whether enough voters are reachable for an election.
func (n *Node) ReachesMajority() bool {
	voters, count := n.voters(), 1
	for _, o := range n.allPeers() {
		if _, reachable := o.lastReport(); reachable && slices.Contains(voters, o.address) {
			count++
		}
	}
	return count > len(voters)/2
}

// Proposals returns the listener for the connections from DialProposal. Edge nodes cannot open them.
func (n *Node) Proposals() net.Listener { return n.port.queues[kindProposal] }

// DialProposal connects to the leader in order to propose a configuration.
func (n *Node) DialProposal(ctx context.Context) (net.Conn, error) {
	leader, _ := n.Leader()
	if leader == "" {
		return nil, n.withoutLeader()
	}
	return n.dial(ctx, leader, kindProposal)
}
