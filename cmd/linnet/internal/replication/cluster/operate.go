package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Status is one node's view of the cluster.
type Status struct {
	Cluster  string       // the cluster ID; empty if this node has no data yet
	Leader   string       // the address of the leader; empty if none is known
	Serves   bool         // this node leads and has the store
	Err      error        // why this node can no longer take part, nil if it can
	Machines []Machine    // this one first
	Edges    []EdgeStatus // the edge nodes that are connected to this one

	checksumsPaused bool
}

// Machine is the status of one node.
type Machine struct {
	Address string
	Listed  bool // this node's options list it; otherwise it is removed once it is gone
	Release string
	Load    Load
	Vote    bool          // it is a voter, and counts toward the quorum
	Filling bool          // it is catching up, and does not vote yet
	Err     error         // why it is unreachable, or nil
	Heard   time.Time     // when it answered last; zero: never
	Behind  uint64        // entries of the log that it lacks
	Lags    time.Duration // how long it has been lagging; 0 if it is caught up, or nearly
	Free    uint64        // free bytes on its disk
	Full    bool          // free space is below the reserve
	Hangs   bool          // its disk writes do not return
	Slow    bool          // they are slow
	Ahead   time.Duration // how far its wall clock is ahead of this node's
	Expires time.Time     // when its cluster certificate expires; zero: not known
	Clients time.Time     // when its first certificate for clients expires; zero: there is none
	Differs []string      // sections of the configuration that differ from this node's
	Unfit   string        // why it could not serve as the leader; empty if it could
	Config  string        // see SetConfigProblem
	Removed bool          // it is in a cluster that serves, from which this node was removed
	Apart   bool          // it belongs to another generation (split brain)
	Settles bool          // the split may still resolve itself; otherwise see the constant Apart

	Trailing    bool      // it lacks entries that were committed a moment ago
	Compared    time.Time // when its replica was last compared with this node's; zero: never
	Uncompared  bool      // its replica has not been compared since it connected, and its release supports that
	Diverged    bool      // its replica differs from this node's or, for this node, from those of a quorum
	Connections []string  // why its next connections would fail
	Unverified  []string  // the nodes to which it is not known to be able to connect
}

// Status returns this node's current view of the cluster.
func (n *Node) Status() Status {
	leader, _ := n.Leader()
	n.mu.Lock()
	s := Status{Cluster: n.ClusterID(), Leader: leader, Serves: n.term != nil && n.term.Err() == nil, Err: n.err}
	n.mu.Unlock()
	s.Edges = n.edges.list()
	voters, own := n.voters(), n.ownReport()
	last := own.Last
	add := func(r report, m Machine) {
		m.Release, m.Filling, m.Free, m.Full, m.Hangs, m.Slow = r.Release, r.Blank, r.Free, r.Full, r.Hangs, r.Slow
		m.Vote, m.Behind, m.Listed = slices.Contains(voters, m.Address), r.Last, slices.Contains(n.opts.Machines, m.Address)
		m.Expires, m.Clients, m.Unfit, m.Load, m.Config = r.Expires, r.Clients, r.whyUnfit(own.Release), r.Load, r.Config
		m.Removed = n.isExcludedBy(&r) && slices.Contains(voters, n.opts.Address)
		m.Connections, m.Unverified = r.DialProblems, r.Unverified
		if r.CredentialsProblem != "" {
			m.Connections = append([]string{r.CredentialsProblem}, m.Connections...)
		}
		last = max(last, r.Last)
		s.checksumsPaused = s.checksumsPaused || r.pausesChecksums()
		s.Machines = append(s.Machines, m)
	}
	diverged := n.isDiverged()
	add(own, Machine{Address: n.opts.Address, Heard: own.Time, Diverged: diverged})
	for _, o := range n.allPeers() {
		o.mu.Lock()
		add(o.report, Machine{
			Address: o.address, Err: o.err, Heard: o.lastHeard, Lags: o.lags(n.opts.Timeout), Ahead: o.skew, Differs: o.differs, Apart: !o.splitSince.IsZero(), Settles: !o.splitReported,
			Trailing: o.trailing, Compared: o.comparedAt, Uncompared: o.report.Machine != "" && o.compared == 0, Diverged: o.differing.Index > 0 && !diverged,
		})
		o.mu.Unlock()
	}
	for i := range s.Machines {
		s.Machines[i].Behind = last - s.Machines[i].Behind
	}
	return s
}

// IsRemoved reports whether most of the other nodes say that this one was removed.
func (s *Status) IsRemoved() bool {
	return isMajority(s.count(func(m *Machine) bool { return m.Removed }), len(s.Machines)-1)
}

// MayExclude reports whether the voters that this node knows are most of the nodes other than any one outside them. Otherwise
// this node may be the one that is wrong.
func (s *Status) MayExclude() bool {
	return isMajority(s.count(func(m *Machine) bool { return m.Vote }), len(s.Machines)-1)
}

func (s *Status) count(is func(*Machine) bool) (n int) {
	for i := range s.Machines {
		if is(&s.Machines[i]) {
			n++
		}
	}
	return n
}

// Spare returns how many more nodes may fail before no leader can be elected. It is negative if that is
// already the case.
func (s *Status) Spare() int {
	return s.spare(func(m *Machine) bool { return m.canLead() == nil })
}

// Stores reports whether a quorum of nodes can store data.
func (s *Status) Stores() bool {
	return s.spare(func(m *Machine) bool { return m.canVote() == nil }) >= 0
}

// Reached reports whether a quorum of nodes is reachable, whatever the state of their disks.
func (s *Status) Reached() bool {
	return s.spare(func(m *Machine) bool { return m.Err == nil && !m.Heard.IsZero() && !m.Filling }) >= 0
}

func (s *Status) spare(counts func(*Machine) bool) int {
	voters, all := 0, 0
	for i := range s.Machines {
		m := &s.Machines[i]
		if m.Vote {
			voters++
		}
		if m.Vote && counts(m) {
			all++
		}
	}
	return all - (voters/2 + 1)
}

// canLead returns nil if the node could lead or connect to the leader, and otherwise the reason.
func (m *Machine) canLead() error {
	switch err := m.canVote(); {
	case err != nil:
		return err
	case !m.Expires.IsZero() && time.Now().After(m.Expires): // existing connections continue
		return errExpired
	case m.Diverged:
		return errDiverged
	case m.Unfit != "":
		return unfitError(m.Unfit)
	}
	return nil
}

// canVote returns nil if the node could be part of a working quorum, and otherwise the reason.
func (m *Machine) canVote() error {
	switch {
	case m.Err != nil:
		return fmt.Errorf("the node is unreachable: %w", m.Err)
	case m.Heard.IsZero():
		return errors.New("the node has not responded yet")
	case m.Apart:
		return errGeneration
	case m.Filling || !m.Vote:
		return errors.New("the node has not caught up yet")
	case m.Full:
		return errors.New("the node's disk is full")
	case m.Hangs:
		return errors.New("the node's disk is stalled")
	case m.Lags > 0:
		return errors.New("the node is lagging")
	}
	return nil
}

// ErrNoMachine is returned for the address of a node that is not in the cluster.
var ErrNoMachine = errors.New("no such node")

// notLeaderError is returned for operations that only the leader can perform.
type notLeaderError struct{ Leader string } // its address; empty if none is known

// Error names the node to ask.
func (e *notLeaderError) Error() string {
	if e.Leader == "" {
		return errNoLeader.Error()
	}
	return "send this request to the cluster leader, " + e.Leader
}

func (n *Node) mustLead() error {
	n.mu.Lock()
	serves := n.term != nil
	n.mu.Unlock()
	if serves {
		return nil
	}
	leader, _ := n.Leader()
	return &notLeaderError{Leader: leader}
}

// Add adds a node, which must be running with an empty directory, to the cluster. It
// gets a vote once it has caught up; Status shows when.
func (n *Node) Add(ctx context.Context, node string) error {
	if err := n.mustLead(); err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, n.opts.Timeout)
	defer cancel()
	r, err := probe(dialing, n.dial, &n.opts, node)
	if err == nil {
		if !r.Empty {
			err = errors.New("the node already has cluster data; stop it, move its data directory aside, and start it with an empty directory")
		} else if r.Data {
			err = errOwnStore
		}
	}
	if err == nil {
		err = n.await(ctx, n.raft.AddNonvoter(raft.ServerID(node), raft.ServerAddress(node), 0, n.opts.Timeout))
	}
	if err != nil {
		return fmt.Errorf("add %s to the cluster: %w", node, err)
	}
	return nil
}

// Remove permanently removes a node from the cluster. It can rejoin only with an empty directory.
func (n *Node) Remove(ctx context.Context, node string) error {
	if err := n.mustLead(); err != nil {
		return err
	}
	err := ErrNoMachine
	switch {
	case node == n.opts.Address:
		err = errors.New("the node is the leader; transfer leadership to another node first")
	case slices.ContainsFunc(n.configuration(), func(s raft.Server) bool { return string(s.ID) == node }):
		left := n.Status()
		left.Machines = slices.DeleteFunc(left.Machines, func(m Machine) bool { return m.Address == node })
		if left.Spare() < 0 {
			err = errors.New("the remaining nodes would not have a quorum; start them, or remove the lost nodes first")
			break
		}
		err = n.await(ctx, n.raft.RemoveServer(raft.ServerID(node), 0, n.opts.Timeout))
	}
	if err != nil {
		return fmt.Errorf("remove %s from the cluster: %w", node, err)
	}
	return nil
}

// maxLeaderSkew is the largest clock error of a node that leadership may be transferred to. Certificates and
// tokens depend on the clock.
const maxLeaderSkew = time.Minute

// mayLead returns an error if leadership should not be transferred to m.
func (n *Node) mayLead(m *Machine) error {
	off := m.Ahead + n.wallClock().Sub(n.Now())
	if err := m.canLead(); err != nil || off.Abs() <= maxLeaderSkew {
		return err
	}
	return fmt.Errorf("the node's clock is off by %s; synchronize it with NTP", off.Round(time.Second))
}

// Successor returns a node that can lead next: the given one, or the most up-to-date one if the address is
// empty.
func (n *Node) Successor(node string) (string, error) {
	if err := n.mustLead(); err != nil {
		return "", err
	}
	peers := n.Status().Machines[1:]
	slices.SortStableFunc(peers, func(a, b Machine) int { return cmp.Compare(a.Behind, b.Behind) })
	err := ErrNoMachine
	switch node {
	case "":
		err = errors.New("no other node is available")
	case n.opts.Address:
		err = errors.New("the node is already the leader")
	}
	for i := range peers {
		if m := &peers[i]; node == "" || node == m.Address {
			if err = n.mayLead(m); err == nil {
				return m.Address, nil
			}
			err = fmt.Errorf("%s: %w", m.Address, err)
		}
	}
	return "", fmt.Errorf("transfer leadership: %w", err)
}

// await returns the result of a Raft future. It gives up when ctx ends or this node stops, because Raft may
// shut down without completing the future.
func (n *Node) await(ctx context.Context, request raft.Future) error {
	result := make(chan error, 1)
	go func() { result <- request.Error() }() //arch:ok waits forever if Raft never answers, and uses nothing of the Node
	select {
	case err := <-result:
		return err
	case <-n.ended:
		return kv.ErrClosed
	case <-ctx.Done():
		return fmt.Errorf("%w; the operation may still complete", ctx.Err())
	}
}
